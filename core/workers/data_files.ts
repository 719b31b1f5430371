/**
 * Gives each worker its data file (file_layout.ts). If the number of workers, their tokens or the hash have changed, the
 * keys are redistributed before the workers start:
 *
 *     copy the keys to the next generation -> flush it -> replace layout.json -> delete the old files
 *
 * The process can end at any point: the old files count until layout.json is replaced, and the next start deletes what
 * it doesn't name. The generation of a single worker is then renamed to `node.db`.
 */
import { basename, dirname } from "node:path";
import type { Conf } from "../../conf/schema.ts";
import type { DataStoreAddress } from "../../conf/value_types.ts";
import { ownWorkers } from "../../conf/worker_conf.ts";
import { describeHashing } from "../node_report.ts";
import { AllocatedFile } from "../storage/embedded/file/allocated_file.ts";
import { sizeOf } from "../storage/embedded/file/segment_names.ts";
import { type Logger, messageOf } from "../system/logger.ts";
import { divideKeys } from "./divide_keys.ts";
import {
  folderOf,
  isDivided,
  type Layout,
  layoutPath,
  readLayout,
  sync,
  workerPaths,
  writeLayout,
} from "./file_layout.ts";

export interface DataFiles {
  /** The datastore of each worker; undefined if each uses `Conf.server`. */
  readonly servers: readonly DataStoreAddress[] | undefined;
  /** Lets other processes use the files. */
  readonly close: () => void;
}

/** Throws, with the data unchanged, if the files can't be used or divided. */
export function openDataFiles(conf: Conf, logger: Logger): DataFiles {
  const { server, workers } = conf;
  const path = server.kind === "embedded" ? server.path : undefined;
  if (path === undefined || (workers === 1 && !isDivided(path))) return { servers: conf.workerServers, close() {} };
  let lock: AllocatedFile | undefined;
  try {
    if (sizeOf(folderOf(path)) === undefined) Deno.mkdirSync(folderOf(path));
    lock = new AllocatedFile(`${folderOf(path)}/lock`);
    if (!lock.tryLock()) throw new Error("it is in use by another process");
    const layout = arrange(path, conf, logger);
    const servers = layout && workerPaths(path, layout).map((path) => ({ ...server, path }));
    return { servers, close: () => lock!.close() };
  } catch (error) {
    lock?.close();
    throw new Error(`cannot use the data file ${path}: ${messageOf(error)}`, { cause: error });
  }
}

/** Returns undefined if the data is in the file itself. */
function arrange(path: string, conf: Conf, logger: Logger): Layout | undefined {
  const before = finishChange(path, readLayout(path));
  if (before === undefined && conf.workers === 1) return undefined;
  const hasFile = filesOf(path).some((file) => !file.endsWith("-reserve") && sizeOf(file) !== 0);
  const sources = before === undefined ? (hasFile ? [path] : []) : workerPaths(path, before);
  if (before !== undefined) {
    if (hasFile) throw new Error(`both it and ${folderOf(path)} have data: move one of them away`);
    const missing = sources.find((source) => filesOf(source).length === 0);
    // Other racks can fill the file again.
    if (missing !== undefined && !sharesLogs(conf)) {
      throw new Error(`${missing} is missing: restore it, or create an empty file to go on without its keys`);
    }
  }
  const tokens = ownWorkers(conf).map(({ tokens }) => [...tokens].sort((a, b) => a - b));
  const hashing = describeHashing({ ...conf, hashTag: conf.hash === "redis_slots" ? "{}" : conf.hashTag });
  if (before?.hashing === hashing && JSON.stringify(before.tokens) === JSON.stringify(tokens)) return before;
  if (sources.length > 0 && sharesLogs(conf)) {
    const was = sources.length === conf.workers ? "other tokens or another hash" : `workers: ${sources.length}`;
    throw new Error(
      `it was written with ${was}, and its keys can't be redistributed while it shares logs with other racks. Start as ` +
        "before, or stop all nodes and start them once with replication: leaderless",
    );
  }
  const layout = { generation: (before?.generation ?? 0) + 1, tokens, hashing, replacesFile: before === undefined };
  const generation = `${folderOf(path)}/${layout.generation}`;
  Deno.mkdirSync(generation);
  try {
    const targets = workerPaths(path, layout);
    if (sources.length > 0) divideKeys(sources, targets, tokens, conf, logger);
    else for (const target of targets) Deno.createSync(target).close();
    for (const { name } of Deno.readDirSync(generation)) sync(`${generation}/${name}`);
    for (const folder of [generation, folderOf(path), dirname(path)]) sync(folder);
  } catch (error) {
    Deno.removeSync(generation, { recursive: true });
    throw error;
  }
  writeLayout(path, layout);
  return finishChange(path, layout);
}

/** Does what is left of the last change. Returns the layout after that. */
function finishChange(path: string, layout: Layout | undefined): Layout | undefined {
  const folder = folderOf(path);
  const unused = [...Deno.readDirSync(folder)].filter(({ name }) => /^\d+$/.test(name) && +name !== layout?.generation);
  // Without a layout, only a copy of the file itself is known to be unfinished.
  if (layout === undefined && !sizeOf(path) && unused.some(({ name }) => wasUsed(`${folder}/${name}`))) {
    throw new Error(`${layoutPath(path)} is missing: restore it, or move ${folder} away`);
  }
  for (const { name } of unused) Deno.removeSync(`${folder}/${name}`, { recursive: true });
  if (layout === undefined) return undefined;
  if (layout.replacesFile) {
    for (const file of filesOf(path)) Deno.removeSync(file);
    sync(dirname(path));
    writeLayout(path, layout = { ...layout, replacesFile: false });
  }
  if (layout.tokens.length > 1) return layout;
  const [only] = workerPaths(path, layout) as [string];
  for (const file of filesOf(only)) Deno.renameSync(file, path + file.slice(only.length));
  sync(dirname(path));
  Deno.removeSync(layoutPath(path));
  sync(folder);
  Deno.removeSync(dirname(only), { recursive: true });
  return undefined;
}

function wasUsed(generation: string): boolean {
  return [...Deno.readDirSync(generation)].some(({ name }) => sizeOf(`${generation}/${name}`) !== 0);
}

/** The segments of a data file, and its reserve. */
function filesOf(path: string): string[] {
  const prefix = basename(path);
  return [...Deno.readDirSync(dirname(path))].filter(({ name }) => name.startsWith(prefix))
    .map(({ name }) => name.slice(prefix.length)).filter((rest) => /^(|\.[1-9]\d*|\.next|-reserve)$/.test(rest))
    .map((rest) => path + rest);
}

/** The files then also have the state of logs, which belongs to the former workers. */
function sharesLogs(conf: Conf): boolean {
  const { replication, enableGossip, dynSeedProvider, dynSeeds, rack, datacenter } = conf;
  if (replication !== "ordered") return false;
  return enableGossip || dynSeedProvider !== "simple_provider" ||
    dynSeeds.some((seed) => seed.rack !== rack || seed.datacenter !== datacenter);
}
