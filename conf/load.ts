/** Reads configuration files. */
import { ConfError } from "./conf_error.ts";
import builtInText from "./dynomite.yml" with { type: "text" };
import { parseConf, type ParsedConf } from "./parse.ts";
import type { Conf, Values } from "./schema.ts";
import { readTextFile } from "./text_file.ts";

/** Used without `-c`, if it exists. */
const DEFAULT_PATH = "conf/dynomite.yml";

const BUILT_IN_NAME = "conf/dynomite.yml (built in)";

/**
 * Reads the configuration file at `path`.
 *
 * @throws {ConfError} when the file can't be read, or with every problem in it.
 */
export async function loadConf(path: string, adjust?: (values: Values) => Values): Promise<ParsedConf> {
  const text = await readTextFile(path).catch((error) => {
    throw new ConfError(path, [{ line: 0, key: "", text: error.message }]);
  });
  return parseConf(text, path, adjust);
}

/**
 * The configuration of the program, and its name: the file of `-c`, or else `conf/dynomite.yml` in the working directory,
 * or else the built-in one.
 */
export async function loadProgramConf(
  path: string | undefined,
  adjust?: (values: Values) => Values,
): Promise<ParsedConf & { readonly source: string }> {
  const source = path ??
    await Deno.stat(DEFAULT_PATH).then((info) => info.isFile && DEFAULT_PATH, () => false as const);
  if (source) return { ...await loadConf(source, adjust), source };
  return { ...parseConf(builtInText, BUILT_IN_NAME, adjust), source: BUILT_IN_NAME };
}

/** The built-in configuration. */
export function defaultConf(): Conf {
  return parseConf(builtInText, BUILT_IN_NAME).conf;
}
