/** Reads configuration files. A node is started with the resulting `Conf`. */
export { defaultConf, loadConf } from "./load.ts";
export { parseConf, type ParsedConf } from "./parse.ts";
export type { Conf } from "./schema.ts";
export type { DataStoreAddress, SeedAddress } from "./value_types.ts";
