/**
 * Replaces a data file that is too damaged to be loaded. Its segments are kept in a new folder:
 *
 *     node.db-damaged/1/node.db.6         the damaged segment
 *     node.db-damaged/1/intact/node.db    the others, if other replicas have the data: deleted if the disk fills up
 */
import { basename, dirname } from "node:path";
import { nextPath, reservePath, sealPath } from "../../../system/data_file_names.ts";
import type { FileSystem } from "../../../system/file_system.ts";
import { ChangeBuffer } from "./change_buffer.ts";
import { FileDamage } from "./damage.ts";
import { NodeChanges } from "./node_changes.ts";
import { type BatchVisitor, peekHeader, Segment } from "./segment.ts";
import { BATCH_HEAD_BYTES } from "./segment_format.ts";
import {
  completeSegments,
  createDamageFolder,
  damageFolders,
  freeNextPath,
  hasSuccessor,
  takeName,
} from "./segment_names.ts";
import { recordRemovalOfLogs } from "./stored_logs.ts";

/**
 * Leaves an empty data file, for a node that gets its keys from other replicas. Returns the folder with the old one.
 */
export function discardFile(files: FileSystem, path: string, damage: FileDamage): string {
  return replaceFile(
    files,
    path,
    () => {},
    (name) => name !== damage.path && peekHeader(files, name)?.isCopy === false,
  );
}

/**
 * Leaves a data file with the longest intact sequence of changes. Keys may be missing or outdated, so the replication
 * logs are removed. Returns the folder with the old file.
 */
export function salvageFile(files: FileSystem, path: string): string {
  return replaceFile(files, path, (target, names) => {
    const copy: BatchVisitor = (bytes, start, end) => target.append(bytes.slice(start - BATCH_HEAD_BYTES, end), false);
    for (const name of findLongestRun(files, names)) readIntact(files, name, copy);
    const buffer = new ChangeBuffer();
    buffer.isRecording = true;
    recordRemovalOfLogs(new NodeChanges(buffer));
    target.append(buffer.out.bytes.subarray(0, buffer.out.length), false);
  }, () => false);
}

/** Deletes the intact segments that `discardFile` has kept. Returns their folders. */
export function deleteIntactSegments(files: FileSystem, path: string): string[] {
  const folders = damageFolders(files, path).map((folder) => `${folder}/intact`).filter((name) => files.stat(name));
  for (const folder of folders) files.removeFolder(folder);
  return folders;
}

/** After a crash at any step, a start finds either the damaged file or the whole new one. */
function replaceFile(
  files: FileSystem,
  path: string,
  fill: (target: Segment, names: readonly string[]) => void,
  isExpendable: (name: string) => boolean,
): string {
  using reserve = files.open(reservePath(path), "create");
  if (!reserve.tryLock()) throw new Error(`${path} is in use by another process`);
  reserve.truncate(0);
  const complete = completeSegments(files, path);
  const last = files.stat(path) === undefined ? [] : [path];
  const next = hasSuccessor(files, path) ? [nextPath(path)] : [];
  const folder = createDamageFolder(files, path);
  if ([...complete, ...last, ...next].some(isExpendable)) files.createFolder(`${folder}/intact`);
  const moveAside = (name: string) =>
    files.rename(name, `${folder}/${isExpendable(name) ? "intact/" : ""}${basename(name)}`);
  const target = Segment.create(files, `${folder}/${basename(path)}.new`);
  try {
    fill(target, [...complete, ...last, ...next]);
    target.writeHeader();
    files.flushFolder(folder);
  } catch (error) {
    target.close();
    files.removeFolder(folder);
    throw error;
  }
  try {
    if (files.stat(sealPath(path)) !== undefined) files.remove(sealPath(path));
    next.forEach(moveAside);
    target.rename(freeNextPath(files, path));
    takeName(files, target, path, () => last.forEach(moveAside));
  } finally {
    target.close();
  }
  complete.forEach(moveAside);
  files.flushFolder(dirname(path));
  return folder;
}

/** Changes can be replayed from the start of any segment, but not across a gap. */
function findLongestRun(files: FileSystem, names: readonly string[]): string[] {
  const runs = [{ names: [] as string[], bytes: 0 }];
  let former: Segment | undefined;
  for (const name of names) {
    const segment = readIntact(files, name, () => {});
    if (segment === undefined) continue;
    if (former === undefined || former.damage || !segment.follows(former)) runs.push({ names: [], bytes: 0 });
    runs.at(-1)!.names.push(name);
    runs.at(-1)!.bytes += segment.size;
    former = segment;
  }
  return runs.reduce((longest, run) => run.bytes >= longest.bytes ? run : longest).names;
}

/** Reads a segment up to its first damage, and closes it. Returns undefined if its header is damaged. */
function readIntact(files: FileSystem, name: string, visit: BatchVisitor): Segment | undefined {
  let segment: Segment | undefined;
  try {
    segment = Segment.open(files, name, true);
    segment.read(visit, false);
  } catch (error) {
    if (!(error instanceof FileDamage)) throw error;
  } finally {
    segment?.close();
  }
  return segment;
}
