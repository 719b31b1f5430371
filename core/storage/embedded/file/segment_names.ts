/**
 * The names of segments: `node.db.5`, `node.db.6`, and `node.db` for the last one. A new one is created as
 * `node.db.next`. Then the last one gets its number, and the new one its name. If the process stops in between, the
 * next start goes on.
 */
import { encode, equalBytes } from "../../../lib/bytes.ts";
import { Segment } from "./segment.ts";

export function numberedPath(path: string, number: number): string {
  return `${path}.${number}`;
}
export function nextPath(path: string): string {
  return `${path}.next`;
}

export function sizeOf(path: string): number | undefined {
  try {
    return Deno.statSync(path).size;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** Opens all segments, in their order. Creates the first one if there is none. Throws if one is missing. */
export function openSegments(path: string): Segment[] {
  const next = nextPath(path);
  if (sizeOf(next) !== undefined) {
    if (sizeOf(path) === undefined) Deno.renameSync(next, path);
    else Deno.removeSync(next);
  }
  const numbers = completeSegments(path);
  const size = sizeOf(path);
  if (size === undefined && numbers.length > 0) {
    throw new Error(`${path} is missing, but ${numberedPath(path, numbers.at(-1)!)} exists: restore all files`);
  }
  // An empty file may have been created to give it an owner.
  if (!size) return [Segment.create(path, 1, 1, 0)];
  const segments: Segment[] = [];
  try {
    for (const number of numbers) segments.push(Segment.open(numberedPath(path, number)));
    segments.push(Segment.open(path));
    checkSequence(path, segments);
  } catch (error) {
    for (const segment of segments) segment.close();
    throw error;
  }
  return segments;
}

/** Returns the numbers of the complete segments in ascending order. */
function completeSegments(path: string): number[] {
  const slash = path.lastIndexOf("/");
  const folder = slash < 0 ? "." : path.slice(0, slash + 1);
  const prefix = `${path.slice(slash + 1)}.`;
  return [...Deno.readDirSync(folder)].map(({ name }) => name.startsWith(prefix) ? name.slice(prefix.length) : "")
    .filter((rest) => /^[1-9]\d*$/.test(rest)).map(Number).sort((a, b) => a - b);
}

/** Deletes segments that are no longer needed. Throws if one is missing. */
function checkSequence(path: string, segments: Segment[]): void {
  const { number: last, first } = segments.at(-1)!;
  while (segments[0]!.number < first) segments.shift()!.delete();
  for (let number = first; number <= last; number++) {
    if (segments[number - first]?.number !== number) {
      throw new Error(`${numberedPath(path, number)} is missing: restore all files`);
    }
  }
}

// ---- Files of earlier versions
const SQLITE = encode("SQLite format 3\0");

export function isOldFile(path: string): boolean {
  if (!sizeOf(path)) return false;
  using file = Deno.openSync(path);
  const start = new Uint8Array(SQLITE.length);
  return file.readSync(start) === start.length && equalBytes(start, 0, start.length, SQLITE);
}
function backupPath(path: string): string {
  return `${path}.backup`;
}
/** Creates the first segment beside an old file, until that is replaced. */
export function createReplacement(path: string): Segment {
  const backup = backupPath(path);
  if (sizeOf(backup) !== undefined) {
    throw new Error(`it must be converted, but there is a file ${backup} already: move that away`);
  }
  return Segment.create(nextPath(path), 1, 1, 0);
}
/** Returns the new path of the old file. */
export function replaceOldFile(path: string, segment: Segment): string {
  const backup = backupPath(path);
  Deno.renameSync(path, backup);
  segment.rename(path);
  return backup;
}
