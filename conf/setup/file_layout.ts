/**
 * Where the workers of `embedded:node.db` have their data, and how it is divided:
 *
 *     node.db-workers/layout.json    the generation in use, and the tokens of its workers
 *     node.db-workers/3/1.db         generation 3, worker 1: a data file like that of a node
 *     node.db-workers/3/2.db
 */
import {
  array,
  boolean,
  type InferOutput,
  integer,
  minValue,
  number,
  object,
  optional,
  parse,
  pipe,
  string,
} from "valibot";
import { workersFolder } from "../../core/system/data_file_names.ts";
import type { DataStoreAddress } from "../options/value_types.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";
import type { FileSystem } from "../../core/system/file_system.ts";
import { messageOf } from "../../core/system/logger.ts";
import { readWhole, replaceWhole } from "../../core/system/whole_file.ts";

const layoutSchema = object({
  generation: pipe(number(), integer(), minValue(1)),
  /** The tokens of each worker. */
  tokens: array(array(number())),
  /** The hash options by which the keys were divided, as `describeHashing` formats them. */
  hashing: string(),
  /** `node.db` was divided, and is still to be deleted. */
  replacesFile: boolean(),
  /** `node.db` is still to be renamed to the file of the first worker. */
  takesFile: optional(boolean()),
});
export type Layout = InferOutput<typeof layoutSchema>;

export function layoutPath(path: string): string {
  return `${workersFolder(path)}/layout.json`;
}
export function workerPaths(path: string, { generation, tokens }: Layout): string[] {
  return tokens.map((_, index) => `${workersFolder(path)}/${generation}/${index + 1}.db`);
}

/** Returns undefined if the data isn't divided. Throws if the layout is damaged. */
export function readLayout(files: FileSystem, path: string): Layout | undefined {
  if (files.stat(layoutPath(path)) === undefined) return undefined;
  try {
    return parse(layoutSchema, JSON.parse(decode(readWhole(files, layoutPath(path)))));
  } catch (error) {
    throw new Error(`can't read ${layoutPath(path)}: ${messageOf(error)}`, { cause: error });
  }
}

/** Replaces the layout atomically, and fsyncs it. */
export function writeLayout(files: FileSystem, path: string, layout: Layout): void {
  replaceWhole(files, layoutPath(path), ".next", encode(`${JSON.stringify(layout)}\n`));
}

/** True if the data is divided among workers. Errors are ignored here, and reported when the file is opened. */
export function isDivided(files: FileSystem, path: string): boolean {
  try {
    return files.stat(layoutPath(path)) !== undefined;
  } catch {
    return false;
  }
}

/** Throws if workers have the data of this datastore: a node would start without it. */
export function refuseDividedFile(server: DataStoreAddress): void {
  if (server.kind !== "embedded" || server.path === undefined || !isDivided(denoFileSystem, server.path)) return;
  throw new Error(
    `cannot use the data file ${server.path}: workers have its data in ${workersFolder(server.path)}; ` +
      "start the program once with workers: 1 to merge it, without --host",
  );
}
