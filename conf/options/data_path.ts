/** The path of a data file. Symbolic links are resolved, or renaming the last segment would replace the link itself. */
import { dirname, resolve } from "node:path";
import { numberedPath, reservePath, segmentNumbers } from "../../core/system/data_file_names.ts";
import { exists } from "./text_file.ts";
import type { DataStoreAddress } from "./value_types.ts";

/** The program's data file if the operator names no datastore. It is in the working directory. */
export const DEFAULT_DATA = "dynomite.db";

const LINKS_MAX = 40;

/** Returns the file that `path` leads to, which needn't exist yet. */
export function followLinks(path: string): string {
  try {
    for (let links = 0; links < LINKS_MAX; links++) {
      const link = Deno.readLinkSync(path);
      const target = resolve(Deno.realPathSync(dirname(path)), link);
      if (hasOwnSegments(path, target)) break;
      path = target;
    }
  } catch {
    // The path isn't a link. Any other problem is reported when the file is opened.
  }
  return path;
}

export function withRealPath(server: DataStoreAddress): DataStoreAddress {
  return server.kind === "embedded" && server.path !== undefined
    ? { ...server, path: followLinks(server.path) }
    : server;
}

/** True if segments exist only beside the link, as up to version 0.4.0. The reserve file marks the location in use. */
function hasOwnSegments(link: string, target: string): boolean {
  if (!exists(reservePath(link)) || exists(reservePath(target))) return false;
  const numbers = segmentNumbers(link, [...Deno.readDirSync(dirname(link))].map(({ name }) => name));
  return numbers.some((number) => !exists(numberedPath(target, number)));
}
