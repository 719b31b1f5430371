/**
 * Gives each worker its data file (file_layout.ts). If the number of workers, their tokens or the hash have changed, the
 * keys are redistributed before the workers start:
 *
 *     copy the keys to the next generation -> fsync it -> replace layout.json -> delete the old files
 *
 * The process can end at any point: the old files stay in use until layout.json is replaced, and the next start deletes what
 * it doesn't name. The generation of a single worker is then renamed to `node.db`.
 *
 * With gossip, the cluster moves the keys. Each worker then keeps its file, and added workers start empty.
 */
import { dirname } from "node:path";
import { completeSegments } from "../../../core/storage/embedded/file/segment_names.ts";
import { nextPath, reservePath, sealPath, workersFolder } from "../../../core/system/data_file_names.ts";
import { hashTagOf } from "../../options/own_node.ts";
import type { Conf } from "../../options/schema.ts";
import type { DataStoreAddress } from "../../options/value_types.ts";
import { ownWorkers } from "../../options/worker_conf.ts";
import { describeHashing } from "../../../core/reports/node_report.ts";
import { hasHandedOver, readMap } from "../../../core/replication/cluster/cluster_map.ts";
import { AllocatedFile } from "../../../core/storage/embedded/file/allocated_file.ts";
import { denoFileSystem } from "../../../core/system/deno_file_system.ts";
import type { FileSystem } from "../../../core/system/file_system.ts";
import { type Logger, messageOf } from "../../../core/system/logger.ts";
import { divideKeys, openEngine } from "./divide_keys.ts";
import { isDivided, type Layout, layoutPath, readLayout, workerPaths, writeLayout } from "../file_layout.ts";

export interface DataFiles {
  /** The datastore of each worker; undefined if they all use `Conf.server`. */
  readonly servers: readonly DataStoreAddress[] | undefined;
  /** Lets other processes use the files. */
  readonly close: () => void;
}

/** Throws, with the data unchanged, if the files can't be used or divided. */
export async function openDataFiles(
  conf: Conf,
  logger: Logger,
  files: FileSystem = denoFileSystem,
): Promise<DataFiles> {
  const { server, workers } = conf;
  const path = server.kind === "embedded" ? server.path : undefined;
  if (path === undefined || (workers === 1 && !isDivided(files, path))) {
    return { servers: conf.workerServers, close() {} };
  }
  let lock: AllocatedFile | undefined;
  try {
    if (files.stat(workersFolder(path)) === undefined) files.createFolder(workersFolder(path));
    lock = new AllocatedFile(files, `${workersFolder(path)}/lock`);
    if (!lock.tryLock()) throw new Error("it is in use by another process");
    const layout = await arrange(files, path, conf, logger);
    const servers = layout && workerPaths(path, layout).map((path) => ({ ...server, path }));
    return { servers, close: () => lock!.close() };
  } catch (error) {
    lock?.close();
    throw new Error(`cannot use the data file ${path}: ${messageOf(error)}`, { cause: error });
  }
}

/** Adapts the files to the configured workers. Returns their layout, or undefined for a single, undivided file. */
async function arrange(files: FileSystem, path: string, conf: Conf, logger: Logger): Promise<Layout | undefined> {
  const before = finishChange(files, path, readLayout(files, path));
  if (before === undefined && conf.workers === 1) return undefined;
  const hasFile = hasData(files, path);
  const sources = before === undefined ? (hasFile ? [path] : []) : workerPaths(path, before);
  if (before !== undefined) {
    if (hasFile) throw new Error(`both it and ${workersFolder(path)} have data: move one of them away`);
    const missing = sources.find((source) => filesOf(files, source).length === 0);
    // With ordered replication, a missing file can be resynced from other racks.
    if (missing !== undefined && !sharesLogs(conf)) {
      throw new Error(`${missing} is missing: restore it, or create an empty file to continue without its keys`);
    }
  }
  const tokens = ownWorkers(conf).map(({ tokens }) => [...tokens].sort((a, b) => a - b));
  const hashing = describeHashing({ ...conf, hashTag: hashTagOf(conf) });
  if (before?.hashing === hashing && JSON.stringify(before.tokens) === JSON.stringify(tokens)) return before;
  if (sources.length > 0 && sharesLogs(conf)) {
    const keepsFiles = conf.enableGossip && (before === undefined || before.hashing === hashing) &&
      (before?.tokens ?? []).every((own, i) => tokens[i]?.some((token) => own.includes(token)) ?? true) &&
      !(await Array.fromAsync(sources.slice(conf.workers), (one) => hasOwnKeys(files, one, conf, logger))).includes(
        true,
      );
    if (keepsFiles) return changeWorkers(files, path, before, { tokens, hashing });
    const was = sources.length === conf.workers ? "other tokens or another hash" : `workers: ${sources.length}`;
    const ways = conf.enableGossip
      ? `make the change with dynomite ring plan. Its worker_tokens are ${JSON.stringify(before?.tokens.map(String))}`
      : "stop all nodes and start them once with replication: leaderless";
    throw new Error(
      `it was written with ${was}, and its keys can't be redistributed while it replicates with other racks. ` +
        `Start as before, or ${ways}`,
    );
  }
  const layout = { generation: (before?.generation ?? 0) + 1, tokens, hashing, replacesFile: before === undefined };
  const generation = `${workersFolder(path)}/${layout.generation}`;
  files.createFolder(generation);
  try {
    const targets = workerPaths(path, layout);
    if (sources.length > 0) await divideKeys(files, sources, targets, tokens, conf, logger);
    else for (const target of targets) files.open(target, "create").close();
    for (const name of files.list(generation)) {
      using file = files.open(`${generation}/${name}`, "write");
      file.flush();
    }
    for (const folder of [generation, workersFolder(path), dirname(path)]) files.flushFolder(folder);
  } catch (error) {
    files.removeFolder(generation);
    throw error;
  }
  writeLayout(files, path, layout);
  return finishChange(files, path, layout);
}

/** Creates files for added workers, and then deletes the files of removed workers. */
function changeWorkers(
  files: FileSystem,
  path: string,
  before: Layout | undefined,
  workers: Pick<Layout, "tokens" | "hashing">,
): Layout | undefined {
  const layout = { ...workers, generation: before?.generation ?? 1, replacesFile: false, takesFile: !before };
  const generation = `${workersFolder(path)}/${layout.generation}`;
  if (before === undefined) files.createFolder(generation);
  for (const added of workerPaths(path, layout).slice(before?.tokens.length ?? 1)) {
    using file = files.open(added, "create");
    file.flush();
  }
  for (const folder of [generation, workersFolder(path), dirname(path)]) files.flushFolder(folder);
  writeLayout(files, path, layout);
  return finishChange(files, path, layout);
}

/** False if the worker of this file has left the ring, or has no keys. */
async function hasOwnKeys(files: FileSystem, path: string, conf: Conf, logger: Logger): Promise<boolean> {
  if (!hasData(files, path)) return false;
  const engine = openEngine(files, path, conf.maxMemoryBytes, logger);
  try {
    const map = readMap(engine.file!.logs.map);
    return engine.keyCount > 0 && (map === undefined || !hasHandedOver(map));
  } finally {
    await engine.close();
  }
}

/** Completes the last change, which may have been interrupted. Returns the resulting layout. */
function finishChange(files: FileSystem, path: string, layout: Layout | undefined): Layout | undefined {
  const folder = workersFolder(path);
  // A killed process may have renamed the layout file without an fsync of the folder.
  files.flushFolder(folder);
  const unused = files.list(folder).filter((name) => /^\d+$/.test(name) && +name !== layout?.generation);
  // Without a layout, a generation is known to be an unfinished copy only if the undivided file still has data.
  if (layout === undefined && !hasData(files, path) && unused.some((name) => wasUsed(files, `${folder}/${name}`))) {
    throw new Error(`${layoutPath(path)} is missing: restore it, or move ${folder} away`);
  }
  for (const name of unused) files.removeFolder(`${folder}/${name}`);
  if (layout === undefined) return undefined;
  if (layout.replacesFile) {
    for (const file of filesOf(files, path)) files.remove(file);
    files.flushFolder(dirname(path));
    writeLayout(files, path, layout = { ...layout, replacesFile: false });
  }
  const [first] = workerPaths(path, layout) as [string];
  const generation = dirname(first);
  if (layout.takesFile) {
    for (const file of filesOf(files, path)) files.rename(file, first + file.slice(path.length));
    for (const changed of [generation, dirname(path)]) files.flushFolder(changed);
    writeLayout(files, path, layout = { ...layout, takesFile: false });
  }
  const count = layout.tokens.length;
  for (const name of files.list(generation)) if (parseInt(name) > count) files.remove(`${generation}/${name}`);
  if (count > 1) return layout;
  for (const file of filesOf(files, first)) files.rename(file, path + file.slice(first.length));
  files.flushFolder(dirname(path));
  files.remove(layoutPath(path));
  files.flushFolder(folder);
  files.removeFolder(generation);
  return undefined;
}

function wasUsed(files: FileSystem, generation: string): boolean {
  return files.list(generation).some((name) => files.stat(`${generation}/${name}`)?.size !== 0);
}
function hasData(files: FileSystem, path: string): boolean {
  const withoutData = [reservePath(path), sealPath(path)];
  return filesOf(files, path).some((file) => !withoutData.includes(file) && files.stat(file)?.size !== 0);
}

/** The segments of a data file, its reserve and its seal. */
function filesOf(files: FileSystem, path: string): string[] {
  const others = [path, nextPath(path), reservePath(path), sealPath(path)];
  return [...completeSegments(files, path), ...others.filter((name) => files.stat(name) !== undefined)];
}

/** True if ordered replication may span racks. The files then hold replication state tied to the current workers. */
function sharesLogs(conf: Conf): boolean {
  const { replication, enableGossip, dynSeedProvider, dynSeeds, rack, datacenter } = conf;
  if (replication === "leaderless") return false;
  return enableGossip || dynSeedProvider !== "simple_provider" ||
    dynSeeds.some((seed) => seed.rack !== rack || seed.datacenter !== datacenter);
}
