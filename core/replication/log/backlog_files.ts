/**
 * The entries of one log that another datacenter is missing, in files that survive a restart. Each file has the entries
 * of one segment (entry_store.ts), and is also its archive.
 *
 *     LOG.N          head: format, the position before its first entry, the log's base there | entries | entries ...
 *     LOG.N          compacted: a head that also says which files it replaces | positions | entries
 *
 * `N` grows with each file. A start trusts nothing: it uses only the files that continue each other, and whose entries
 * add up to exactly the base that the datastore has stored. So a torn, damaged or stale file only shortens the backlog.
 */
import { assert } from "../../lib/assert.ts";
import { integer, struct } from "../../lib/binary_codec.ts";
import {
  checkEntries,
  endOfEntry,
  EntryFlags,
  type EntryRange,
  epochOf,
  hasFlag,
  positionOf,
} from "../../effects/entry_codec.ts";
import { logBase } from "../../effects/log_codec.ts";
import type { LogBase } from "../../effects/log_entry.ts";
import type { ArchivedBytes } from "../../system/log_archive.ts";
import { type BacklogFolder, decoded, encoded, type FramedFile, numberOf, orUndefined } from "./backlog_folder.ts";
import { OVERRUN_SEGMENTS, RECEIVING_SHARE } from "./backlog_pressure.ts";
import type { Compacted } from "./compaction.ts";
import { TIMES_SUFFIX } from "./former_times.ts";
import { VersionVector } from "./version_vector.ts";

const FORMAT = 1;
const COMPACTED_FORMAT = 2;

/** A position of the log, with the summary of the entries up to there. */
export interface LogPoint {
  readonly after: number;
  readonly base: LogBase;
}
const logPoint = struct<LogPoint>({ after: integer, base: logBase });

/** The `N` of the first and last file whose entries were written to this one. */
interface Sources {
  readonly first: number;
  readonly last: number;
}
interface CompactedHead extends LogPoint, Sources, Pick<Compacted, "basis"> {}
const compactedHead = struct<CompactedHead>({
  after: integer,
  base: logBase,
  first: integer,
  last: integer,
  basis: integer,
});

interface EntryFile extends FramedFile, LogPoint, Sources {
  readonly positions: Uint32Array | undefined;
  end: number;
  /** The size of its entries. */
  length: number;
}
/** A file that a start has found. */
interface FoundFile extends EntryFile {
  offsets: Uint32Array<ArrayBuffer>;
  version: VersionVector;
  hasGaps: boolean;
}

/** The entries of a file, for `EntryStore.restore`. */
export interface RestoredSegment extends LogPoint {
  readonly offsets: Uint32Array<ArrayBuffer>;
  readonly positions: Uint32Array | undefined;
  readonly archived: ArchivedBytes;
  readonly end: number;
  readonly hasGaps: boolean;
}

export class DamagedBacklog extends Error {}

export class BacklogFiles {
  /** Where the next entries go; undefined if there are no files. */
  next: LogPoint | undefined;
  /** The entries up to this position can't be read any more. */
  damagedEnd = 0;
  /** True if the datastore fsyncs the log's position but no entries. The files must then never be behind it. */
  syncsAtOnce: () => boolean = () => false;
  readonly #folder: BacklogFolder;
  readonly #log: number;
  #files: EntryFile[] = [];
  /** The files of an earlier process, oldest first, until they are loaded or deleted. */
  #found: string[];
  #number: number;

  constructor(folder: BacklogFolder, log: number) {
    this.#folder = folder;
    this.#log = log;
    this.#found = folder.list().filter((name) => name.startsWith(`${log}.`) && numberOf(name) > 0)
      .sort((a, b) => numberOf(a) - numberOf(b));
    this.#number = this.#found.length === 0 ? 0 : numberOf(this.#found.at(-1)!);
  }
  get isFull(): boolean {
    return !this.isKept && this.#folder.bytes >= this.#folder.maxBytes;
  }
  /** True if the files of all logs, with `addedBytes` more, leave no room for entries of other datacenters. */
  isOverrun(addedBytes: number): boolean {
    const { bytes, replacedBytes, maxBytes, unitBytes } = this.#folder;
    return this.isKept &&
      bytes + replacedBytes + addedBytes >= Math.max(RECEIVING_SHARE * maxBytes, OVERRUN_SEGMENTS * unitBytes);
  }
  get isKept(): boolean {
    return this.#folder.isKept();
  }
  get unitBytes(): number {
    return this.#folder.unitBytes;
  }
  get isEmpty(): boolean {
    return this.#files.length + this.#found.length === 0;
  }
  sync(): void {
    this.#folder.sync();
  }

  // ---- Writing
  /** Writes the entries that follow `start`, to a new file if they begin a segment. Returns false if that has failed. */
  append(start: LogPoint, entries: EntryRange, base: LogBase, beginsSegment: boolean): boolean {
    this.removeFound();
    const payloads = [entries.bytes.subarray(entries.start, entries.end)];
    const isNew = beginsSegment || this.#files.length === 0;
    if (isNew) payloads.unshift(encoded(FORMAT, logPoint, start));
    const file = isNew ? this.#newEntryFile(start) : this.#files.at(-1)!;
    if (!this.#folder.append(file, payloads, this.syncsAtOnce())) return false;
    if (isNew) this.#files.push(file);
    file.end += entries.count;
    file.length += entries.end - entries.start;
    this.#folder.bytes += entries.end - entries.start;
    this.next = { after: file.end, base };
    return true;
  }
  #newEntryFile({ after, base }: LogPoint): EntryFile {
    const [file, number] = [this.#newFile(), this.#number];
    return { ...file, after, base, first: number, last: number, positions: undefined, end: after, length: 0 };
  }
  /** Replaces the files of a compacted range. `oldest` is where the log begins. Returns undefined if that has failed. */
  replace({ after, positions, bytes, basis }: Compacted, oldest: LogPoint): ArchivedBytes | undefined {
    const end = after + positions.at(-1)!;
    const from = this.#files.findIndex((file) => file.end > after);
    const old = this.#files.slice(from, this.#files.findLastIndex((file) => file.end <= end) + 1);
    assert(old.at(-1)?.end === end, "each archived segment has a file");
    const { base } = after === oldest.after ? oldest : old[0]!;
    const head = { after, base, first: old[0]!.first, last: old.at(-1)!.last, basis };
    const file = { ...this.#newFile(), ...head, positions, end, length: bytes.length };
    const payloads = [encoded(COMPACTED_FORMAT, compactedHead, head), new Uint8Array(positions.buffer), bytes];
    if (!this.#folder.append(file, payloads)) return undefined;
    this.#files.splice(from, old.length, file);
    this.#folder.bytes += old.reduce((added, { length }) => added - length, bytes.length);
    this.#folder.removeReplaced(old);
    return this.#archived(file, file.length);
  }
  #newFile(): FramedFile {
    return { name: `${this.#log}.${++this.#number}`, size: 0, checksum: 0 };
  }
  /** Returns the archived form of the segment with `length` bytes that ends at `end`; undefined if it wasn't written. */
  archived(end: number, length: number): ArchivedBytes | undefined {
    const file = this.#files.findLast((file) => file.end === end);
    return file && this.#archived(file, length);
  }
  #archived(file: EntryFile, length: number): ArchivedBytes {
    const read = () => {
      // The first file lacks the entries that its segment had already released.
      const bytes = new Uint8Array(length);
      const frames = this.#folder.read(file.name).slice(file.positions === undefined ? 1 : 2);
      if (join(frames, bytes.subarray(length - file.length))) return bytes;
      this.damagedEnd = Math.max(this.damagedEnd, file.end);
      this.#folder.warnOfDamage(file.name, "it is damaged");
      throw new DamagedBacklog(`the backlog file ${file.name} is damaged`);
    };
    return { length, read, delete() {} };
  }

  /** Deletes the files that end at `position` or before. */
  release(position: number): void {
    const kept = this.#files.findIndex(({ end }) => end > position);
    this.#remove(this.#files.splice(0, kept < 0 ? Infinity : kept));
    if (this.#files.length === 0) this.next = undefined;
  }
  /** Deletes the files that reach `end`. The caller writes their remaining entries again. */
  truncate(end: number): void {
    const first = this.#files.findIndex((file) => file.end >= end && file.positions === undefined);
    if (first < 0) return;
    const { after, base } = this.#files[first]!;
    this.#remove(this.#files.splice(first));
    this.next = first === 0 ? undefined : { after, base };
  }
  #remove(files: readonly EntryFile[]): void {
    for (const { name, length } of files) {
      this.#folder.bytes -= length;
      this.#folder.remove(name);
    }
  }
  /** Deletes the files of an earlier process that weren't loaded. */
  removeFound(): void {
    for (const name of this.#found.splice(0)) this.#folder.remove(name);
  }

  // ---- After a restart
  /** Returns the consecutive segments that end at `point`, and deletes all other files. The log goes on to `end`. */
  load(point: LogPoint, end: number): RestoredSegment[] {
    const chain = this.#chainTo(point, end);
    const used = new Set(chain.map(({ name }) => name));
    const unused = this.#found.splice(0).filter((name) => !used.has(name));
    this.#folder.adopt(used);
    this.#folder.removeReplaced(unused.map((name) => ({ name, size: 0, checksum: 0 })));
    this.#files = chain;
    this.next = chain.length === 0 ? undefined : point;
    for (const { length } of chain) this.#folder.bytes += length;
    return chain.map((file) => ({ ...file, archived: this.#archived(file, file.length) }));
  }
  /** True if `load` would find files up to the end of the log, and they are compacted beyond the position `after`. */
  isCompactedAfter(after: number, end: LogPoint): boolean {
    return this.#chainTo(end, end.after).some((file) => file.positions !== undefined && file.end > after);
  }
  #chainTo(point: LogPoint, end: number): FoundFile[] {
    let chain: FoundFile[] = [];
    const names = this.#found.filter((name) => !name.endsWith(TIMES_SUFFIX));
    for (const file of withoutReplaced(names.flatMap((name) => this.#check(name, point.after, end) ?? []))) {
      if (file.after >= point.after) continue;
      while (chain.length > 0 && chain.at(-1)!.after >= file.after) chain.pop();
      chain = this.#endingAt(chain, file);
      chain.push(file);
    }
    return this.#endingAt(chain, point);
  }
  /** Cuts the chain at `point`. Returns an empty one if it doesn't lead there. */
  #endingAt(chain: FoundFile[], { after, base }: LogPoint): FoundFile[] {
    let last = chain.pop();
    if (last === undefined) return chain;
    const { name } = last;
    if (last.end > after) last = this.#check(name, after);
    const version = new VersionVector(base.version);
    if (last?.end === after && last.version.ids.every((id) => version.has(id))) {
      if (base.version.every((id) => last.version.has(id))) return chain.concat(last);
    }
    this.#folder.warnOfDamage(name, "the log doesn't continue where it ends");
    return [];
  }
  /**
   * Reads the valid entries of a file up to the position `end`. A compacted file is only valid as a whole, and if the
   * log, which ends at `logEnd`, has the entries that have replaced its missing ones.
   */
  #check(name: string, end: number, logEnd = Infinity): FoundFile | undefined {
    const [head, ...frames] = this.#folder.read(name);
    const compacted = decoded(COMPACTED_FORMAT, compactedHead, head);
    const start = compacted ?? decoded(FORMAT, logPoint, head);
    if (start === undefined || (compacted !== undefined && (frames.length < 2 || compacted.basis > logEnd))) return;
    const positions = compacted && new Uint32Array(frames.shift()!.slice().buffer);
    const version = new VersionVector(start.base.version);
    const offsets: number[] = [];
    let [length, hasGaps] = [0, compacted !== undefined];
    for (const bytes of frames) {
      if (orUndefined(() => checkEntries({ bytes, start: 0, end: bytes.length })) === undefined) break;
      let offset = 0;
      for (; offset < bytes.length && start.after + offsets.length < end; offset = endOfEntry(bytes, offset)) {
        offsets.push(length + offset);
        version.addEntry(epochOf(bytes, offset), positionOf(bytes, offset));
        hasGaps ||= hasFlag(bytes, offset, EntryFlags.Gap);
      }
      length += offset;
    }
    const last = start.after + (positions?.at(-1) ?? offsets.length);
    if (positions !== undefined && (last > end || offsets.length !== positions.length)) return undefined;
    const file = { name, size: length, checksum: NaN, first: numberOf(name), last: numberOf(name), ...start };
    return { ...file, end: last, length, positions, offsets: Uint32Array.from(offsets), version, hasGaps };
  }
}

/** Puts compacted files in the place of those that they have replaced, which a crash can leave behind. */
function withoutReplaced(files: readonly FoundFile[]): FoundFile[] {
  const sorted = files.toSorted((a, b) => a.first - b.first || numberOf(b.name) - numberOf(a.name));
  let covered = 0;
  return sorted.filter(({ first, last }) => first > covered && (covered = last) > 0);
}

/** Fills `target` from the payloads. Returns false if they are too short. */
function join(payloads: readonly Uint8Array[], target: Uint8Array): boolean {
  let length = 0;
  for (const payload of payloads) {
    const part = payload.subarray(0, target.length - length);
    target.set(part, length);
    length += part.length;
  }
  return length === target.length;
}
