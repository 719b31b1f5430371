/**
 * Where the workers of `embedded:node.db` have their data, and how it is divided:
 *
 *     node.db-workers/layout.json    the generation in use, and the tokens of its workers
 *     node.db-workers/3/1.db         generation 3, worker 1: a data file like that of a node
 *     node.db-workers/3/2.db
 */
import { array, boolean, type InferOutput, integer, minValue, number, object, parse, pipe, string } from "valibot";
import type { DataStoreAddress } from "../../conf/value_types.ts";
import { encode } from "../lib/bytes.ts";
import { sizeOf } from "../storage/embedded/file/segment_names.ts";
import { messageOf } from "../system/logger.ts";

const layoutSchema = object({
  generation: pipe(number(), integer(), minValue(1)),
  /** For each worker. */
  tokens: array(array(number())),
  /** See `describeHashing`. */
  hashing: string(),
  /** `node.db` was divided, and is still to be deleted. */
  replacesFile: boolean(),
});
export type Layout = InferOutput<typeof layoutSchema>;

export function folderOf(path: string): string {
  return `${path}-workers`;
}
export function layoutPath(path: string): string {
  return `${folderOf(path)}/layout.json`;
}
export function workerPaths(path: string, { generation, tokens }: Layout): string[] {
  return tokens.map((_, index) => `${folderOf(path)}/${generation}/${index + 1}.db`);
}

/** Returns undefined if the data isn't divided. Throws if the layout is damaged. */
export function readLayout(path: string): Layout | undefined {
  if (sizeOf(layoutPath(path)) === undefined) return undefined;
  try {
    return parse(layoutSchema, JSON.parse(Deno.readTextFileSync(layoutPath(path))));
  } catch (error) {
    throw new Error(`can't read ${layoutPath(path)}: ${messageOf(error)}`, { cause: error });
  }
}

/** Replaces the layout in one step. It is on the disk when this returns. */
export function writeLayout(path: string, layout: Layout): void {
  const next = `${layoutPath(path)}.next`;
  Deno.writeFileSync(next, encode(`${JSON.stringify(layout)}\n`));
  sync(next);
  Deno.renameSync(next, layoutPath(path));
  sync(folderOf(path));
}

/** Flushes a file, or the names in a folder, to the disk. */
export function sync(path: string): void {
  using file = Deno.openSync(path);
  file.syncSync();
}

/** True if workers have used the file. If that can't be found out, opening the file says why. */
export function isDivided(path: string): boolean {
  try {
    return sizeOf(layoutPath(path)) !== undefined;
  } catch {
    return false;
  }
}

/** Throws if workers have the data of this datastore: a node would start without it. */
export function refuseDividedFile(server: DataStoreAddress): void {
  if (server.kind !== "embedded" || server.path === undefined || !isDivided(server.path)) return;
  throw new Error(
    `cannot use the data file ${server.path}: workers have its data in ${folderOf(server.path)}; ` +
      "start the program once with workers: 1 to join it",
  );
}
