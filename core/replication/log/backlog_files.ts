/**
 * The entries of one log that another datacenter is missing, in files that survive a restart. Each file has the entries
 * of one segment (entry_store.ts), and is also its archive.
 *
 *     LOG.N          head: format, the position before its first entry, the log's base there | entries | entries ...
 *     LOG.N.times    the times of the keys whose entries are lost (times_files.ts)
 *
 * `N` grows with each file. A start trusts nothing: it uses only the files that continue each other, and whose entries
 * add up to exactly the base that the datastore has stored. So a torn, damaged or stale file only shortens the backlog.
 */
import { integer, struct } from "../../lib/binary_codec.ts";
import { checkEntries, endOfEntry, type EntryRange, epochOf, positionOf } from "../../effects/entry_codec.ts";
import { logBase } from "../../effects/log_codec.ts";
import type { LogBase } from "../../effects/log_entry.ts";
import type { ArchivedBytes } from "../../system/log_archive.ts";
import { type BacklogFolder, decoded, encoded, type FramedFile, numberOf, orUndefined } from "./backlog_folder.ts";
import type { KeyTimes } from "./key_times.ts";
import type { TimesHead } from "../messages/times_parts.ts";
import { TIMES_SUFFIX, TimesFiles } from "./times_files.ts";
import { VersionVector } from "./version_vector.ts";

const FORMAT = 1;

/** A position of the log, with the summary of the entries up to there. */
export interface LogPoint {
  readonly after: number;
  readonly base: LogBase;
}
const logPoint = struct<LogPoint>({ after: integer, base: logBase });

interface EntryFile extends FramedFile, LogPoint {
  end: number;
  /** The size of its entries. */
  length: number;
}
/** A file that a start has found. */
interface FoundFile extends EntryFile {
  offsets: Uint32Array<ArrayBuffer>;
  version: VersionVector;
}

/** The entries of a file, for `EntryStore.restore`. */
export interface RestoredSegment extends LogPoint {
  readonly offsets: Uint32Array<ArrayBuffer>;
  readonly archived: ArchivedBytes;
}

export class BacklogFiles {
  /** Where the next entries go; undefined if there are no files. */
  next: LogPoint | undefined;
  /** The entries up to this position can't be read any more. */
  damagedEnd = 0;
  readonly #folder: BacklogFolder;
  readonly #log: number;
  #files: EntryFile[] = [];
  readonly #times: TimesFiles;
  /** The files of an earlier process, oldest first, until they are loaded or deleted. */
  #found: string[];
  #number: number;

  constructor(folder: BacklogFolder, log: number) {
    this.#folder = folder;
    this.#log = log;
    this.#times = new TimesFiles(folder, (suffix) => this.#newFile(suffix).name);
    this.#found = folder.list().filter((name) => name.startsWith(`${log}.`) && numberOf(name) > 0)
      .sort((a, b) => numberOf(a) - numberOf(b));
    this.#number = this.#found.length === 0 ? 0 : numberOf(this.#found.at(-1)!);
  }
  get isFull(): boolean {
    return this.#folder.bytes >= this.#folder.maxBytes;
  }
  get maxBytes(): number {
    return this.#folder.maxBytes;
  }
  get unitBytes(): number {
    return this.#folder.unitBytes;
  }
  get isEmpty(): boolean {
    return this.#files.length + this.#found.length === 0 && this.#times.isEmpty;
  }
  sync(): void {
    this.#folder.sync();
  }

  // ---- Writing
  /** Writes the entries that follow `start`, to a new file if they begin a segment. Returns false if that has failed. */
  append(start: LogPoint, entries: EntryRange, base: LogBase, beginsSegment: boolean): boolean {
    this.#removeFound();
    const payloads = [entries.bytes.subarray(entries.start, entries.end)];
    if (beginsSegment || this.#files.length === 0) {
      this.#files.push({ ...this.#newFile(""), ...start, end: start.after, length: 0 });
      payloads.unshift(encoded(FORMAT, logPoint, start));
    }
    const file = this.#files.at(-1)!;
    if (!this.#folder.append(file, payloads)) return false;
    file.end += entries.count;
    file.length += entries.end - entries.start;
    this.#folder.bytes += entries.end - entries.start;
    this.next = { after: file.end, base };
    return true;
  }
  #newFile(suffix: string): FramedFile {
    return { name: `${this.#log}.${++this.#number}${suffix}`, size: 0, checksum: 0 };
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
      if (join(this.#folder.read(file.name).slice(1), bytes.subarray(length - file.length))) return bytes;
      this.damagedEnd = Math.max(this.damagedEnd, file.end);
      this.#folder.warnOfDamage(file.name, "it is damaged");
      throw new Error(`the backlog file ${file.name} is damaged`);
    };
    return { length, read, delete() {} };
  }

  /** Deletes the files that end at `position` or before. First stores `times`, unless a start can do without that. */
  release(position: number, times?: KeyTimes): void {
    const kept = this.#files.findIndex(({ end }) => end > position);
    if (times !== undefined && this.#times.end < (this.#files[kept]?.after ?? position)) this.saveTimes(times);
    this.#remove(this.#files.splice(0, kept < 0 ? Infinity : kept));
    if (this.#files.length === 0) this.next = undefined;
  }
  /** Deletes the files that reach `end`. The caller writes their remaining entries again. */
  truncate(end: number): void {
    const first = this.#files.findIndex((file) => file.end >= end);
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
  #removeFound(): void {
    for (const name of this.#found.splice(0)) this.#folder.remove(name);
  }
  saveTimes(times: KeyTimes): void {
    this.#times.save(times);
  }
  removeTimes(): void {
    this.#removeFound();
    this.#times.clear();
  }

  // ---- After a restart
  /** Fills the empty `times` with the latest stored table that `fits` accepts. To be called before `load`. */
  loadTimes(times: KeyTimes, fits: (head: TimesHead) => boolean): void {
    const hasTimes = (name: string) => name.endsWith(TIMES_SUFFIX);
    const unused = this.#times.load(this.#found.filter(hasTimes), times, fits);
    this.#found = [...this.#found.filter((name) => !hasTimes(name)), ...unused];
  }
  /** Returns the consecutive segments that end at `point`, and deletes all other files. */
  load(point: LogPoint): RestoredSegment[] {
    let chain: FoundFile[] = [];
    for (const name of this.#found.filter((name) => !name.endsWith(TIMES_SUFFIX))) {
      const file = this.#check(name, point.after);
      if (file === undefined || file.after >= point.after) continue;
      while (chain.length > 0 && chain.at(-1)!.after >= file.after) chain.pop();
      chain = this.#endingAt(chain, file);
      chain.push(file);
    }
    chain = this.#endingAt(chain, point);
    const used = new Set(chain.map(({ name }) => name));
    this.#found = this.#found.filter((name) => !used.has(name));
    this.#removeFound();
    this.#files = chain;
    this.next = chain.length === 0 ? undefined : point;
    for (const { length } of chain) this.#folder.bytes += length;
    return chain.map((file) => ({ ...file, archived: this.#archived(file, file.length) }));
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
  /** Reads the valid entries of a file up to the position `end`. */
  #check(name: string, end: number): FoundFile | undefined {
    const [head, ...frames] = this.#folder.read(name);
    const start = decoded(FORMAT, logPoint, head);
    if (start === undefined) return undefined;
    const version = new VersionVector(start.base.version);
    const offsets: number[] = [];
    let length = 0;
    for (const bytes of frames) {
      if (orUndefined(() => checkEntries({ bytes, start: 0, end: bytes.length })) === undefined) break;
      let offset = 0;
      for (; offset < bytes.length && start.after + offsets.length < end; offset = endOfEntry(bytes, offset)) {
        offsets.push(length + offset);
        version.addEntry(epochOf(bytes, offset), positionOf(bytes, offset));
      }
      length += offset;
    }
    const file = { name, size: NaN, checksum: NaN, ...start, end: start.after + offsets.length, length };
    return { ...file, offsets: Uint32Array.from(offsets), version };
  }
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
