/**
 * The names of segments: `node.db.5`, `node.db.6`, and `node.db` for the last one. A new one is created as
 * `node.db.next`, and takes changes at once. When both are fsynced, the former one gets its number, and the new one its
 * name. If the process stops in between, the next start completes the steps, unless a power failure has taken the end
 * of the former segment: then the new one is discarded, like any writes after a lost one.
 *
 * The folder is fsynced after each of these steps, because a power failure could keep a later step and undo an earlier
 * one. A write to the new segment waits only for the first of these fsyncs. A deleted segment may come back: the header
 * of the last one says that it isn't needed.
 *
 * That header also says which numbers are needed. Other files can have such names, for example `node.db.20261231`. They
 * are never loaded or deleted. If a segment needs the name of one, that file is renamed to `NAME-foreign`.
 */
import { basename, dirname } from "node:path";
import {
  damagedPath,
  foreignPath,
  nextPath,
  numberedPath,
  reservePath,
  sealPath,
  segmentNumbers,
} from "../../../system/data_file_names.ts";
import type { FileSystem } from "../../../system/file_system.ts";
import { FileDamage } from "./damage.ts";
import { type FileStep, folderOf, runStep } from "./ordered_steps.ts";
import { isBlank, peekHeader, Segment } from "./segment.ts";
import { BATCH_HEAD_BYTES } from "./segment_format.ts";

/**
 * Opens all segments, in their order. Creates the first one if there is none. Throws if one is missing. The segments
 * and their names are on the disk when this returns, even if the process that wrote them was killed.
 */
export function openSegments(files: FileSystem, path: string): Segment[] {
  const next = nextPath(path);
  if (files.stat(next) !== undefined) {
    files.flushFolder(dirname(path));
    if (files.stat(path) === undefined && awaitsName(files, path)) files.rename(next, path);
    else if (!hasSuccessor(files, path)) freeNextPath(files, path);
  }
  const exists = files.stat(path) !== undefined;
  // An empty file may have been created to give it an owner.
  const isNew = !exists || isBlank(files, path);
  const complete = isNew ? completeSegments(files, path).at(-1) : undefined;
  if (complete !== undefined) {
    throw new FileDamage(path, `${path} is ${exists ? "empty" : "missing"}, but ${complete} exists`);
  }
  const segments: Segment[] = [];
  try {
    const last = isNew
      ? Segment.create(files, path)
      : Segment.open(files, path, files.stat(sealPath(path)) !== undefined);
    segments.push(last);
    for (let number = last.number - 1; number >= last.header.first; number--) {
      const name = numberedPath(path, number);
      if (files.stat(name) === undefined) throw new FileDamage(name, `${name} is missing`);
      segments.unshift(Segment.open(files, name, true));
      if (!segments[1]!.mayFollow(segments[0]!)) throw new FileDamage(name, `${name} was replaced by another file`);
    }
    // A segment that was cut within its header can look like an empty one from before 0.5.
    const isCut = last.fileBytes > last.size && last.fileBytes < last.size + BATCH_HEAD_BYTES;
    if (isCut && segments.at(-2)?.header.extension && !last.header.extension) throw FileDamage.at(path, last.fileBytes);
    last.sync();
    files.flushFolder(dirname(path));
    for (const name of completeSegments(files, path)) {
      if (!segments.some((segment) => segment.path === name)) files.remove(name);
    }
  } catch (error) {
    for (const segment of segments) segment.close();
    throw error;
  }
  return segments;
}

/**
 * True if `node.db.next` was begun as the segment after the file `former`. A copy counts only if `former` is one too,
 * as when the whole folder was copied.
 */
export function hasSuccessor(files: FileSystem, path: string, former = path): boolean {
  const [next, last] = [peekHeader(files, nextPath(path)), peekHeader(files, former)];
  if (next?.extension === undefined || last === undefined || next.number !== last.number + 1) return false;
  if (last.extension === undefined) return true;
  return last.extension.lineage === next.extension.lineage && (last.isCopy || !next.isCopy);
}
/** If `node.db` is missing: true if `node.db.next` was about to take its name. */
function awaitsName(files: FileSystem, path: string): boolean {
  const next = peekHeader(files, nextPath(path));
  if (next === undefined) return false;
  return !next.isCopy || hasSuccessor(files, path, numberedPath(path, next.number - 1));
}

/** Gives the new segment the name `path`, which `renameFormer` frees. The segment must be on the disk. */
export function takeName(files: FileSystem, segment: Segment, path: string, renameFormer: () => void): void {
  renamingSteps(files, path, renameFormer, () => segment.rename(path)).forEach(runStep);
}
/** The steps of `takeName`. The first one makes the segment's present name durable. */
export function renamingSteps(
  files: FileSystem,
  path: string,
  renameFormer: () => void,
  renameNew: () => void,
): [FileStep, ...FileStep[]] {
  const folder = folderOf(files, dirname(path));
  return [folder, renameFormer, folder, () => moveForeign(files, path), renameNew, folder];
}

/** The paths of the segments before the last one, in their order. Includes those that a crash has left undeleted. */
export function completeSegments(files: FileSystem, path: string): string[] {
  const last = peekHeader(files, path);
  return segmentNumbers(path, files.list(dirname(path))).filter((number) => {
    if (last !== undefined && number >= last.first) return number < last.number;
    const name = numberedPath(path, number);
    const header = peekHeader(files, name);
    // A file with a reserve is the data file of another node.
    if (header?.number !== number || files.stat(reservePath(name)) !== undefined) return false;
    return last === undefined || (!header.isCopy && header.extension?.lineage === last.extension?.lineage);
  }).map((number) => numberedPath(path, number));
}

/** Gives a complete segment its numbered name. */
export function giveNumber(files: FileSystem, segment: Segment): void {
  const name = numberedPath(segment.path, segment.number);
  moveForeign(files, name);
  segment.rename(name);
}

/** Returns the path for a new segment. Deletes what an earlier attempt has left there. */
export function freeNextPath(files: FileSystem, path: string): string {
  const next = nextPath(path);
  if (files.stat(next) === undefined) return next;
  const [header, last] = [peekHeader(files, next), peekHeader(files, path)];
  const isOwn = header?.isCopy === false && header.number === (last?.number ?? 0) + 1;
  if (isOwn || isBlank(files, next)) files.remove(next);
  else moveForeign(files, next);
  return next;
}

function moveForeign(files: FileSystem, name: string): void {
  let aside = name;
  while (files.stat(aside) !== undefined) aside = foreignPath(aside);
  if (aside === name) return;
  files.rename(name, aside);
  files.flushFolder(dirname(name));
}

// ---- Damaged segments are kept in `node.db-damaged/1`, `node.db-damaged/2` and so on.
export function damageFolders(files: FileSystem, path: string): string[] {
  const parent = damagedPath(path);
  return files.stat(parent) === undefined ? [] : files.list(parent).map((name) => `${parent}/${name}`);
}
export function createDamageFolder(files: FileSystem, path: string): string {
  const parent = damagedPath(path);
  if (files.stat(parent) === undefined) files.createFolder(parent);
  let number = 1;
  while (files.stat(`${parent}/${number}`) !== undefined) number++;
  files.createFolder(`${parent}/${number}`);
  files.flushFolder(parent);
  files.flushFolder(dirname(path));
  return `${parent}/${number}`;
}
/**
 * Closes a segment that is no longer needed, and deletes it unless it is damaged. With `mayLag`, a large one is deleted
 * in the background, and the result is a promise for that.
 */
export function retire(files: FileSystem, path: string, segment: Segment, mayLag: boolean): Promise<void> | undefined {
  const exists = segment.exists();
  // The blocks of an open file would be freed by the call that closes it.
  segment.close();
  if (!exists) return;
  if (segment.damage !== undefined) segment.rename(`${createDamageFolder(files, path)}/${basename(segment.path)}`);
  else if (mayLag && segment.size > files.unitBytes) return files.removeInBackground(segment.path);
  else files.remove(segment.path);
}
