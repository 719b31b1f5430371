/**
 * Stores the times of a log's keys (key_times.ts) in files, next to its entries (backlog_files.ts). Each file has the
 * records that have changed since the previous one, so storing costs no more than the lost entries did.
 *
 *     LOG.N.times    format, the previous file's N, the N of the first file that is needed, the table's head | records
 *
 * Once the files are much larger than the table, each new one also repeats some unchanged records. When all have been
 * repeated, the files from before are deleted.
 */
import { type BinaryReader, integer, optional, struct } from "../../lib/binary_codec.ts";
import { ByteWriter } from "../../lib/bytes.ts";
import { type BacklogFolder, decoded, encoded, numberOf } from "./backlog_folder.ts";
import type { KeyTimes } from "./key_times.ts";
import { type TimesHead, timesHead } from "../messages/times_parts.ts";

export const TIMES_SUFFIX = ".times";
const FORMAT = 2;
/** Compaction begins when the files are this much larger than the table. */
const GROWTH_MAX = 2;
/** A file counts as at least this share of the usual size, which bounds their number. */
const SHARE_MIN = 1 / 8;

interface FileHead {
  /** 0 in the first file. */
  readonly previous: number;
  readonly first: number;
  /** Undefined if more changed records follow in the next file. */
  readonly head: TimesHead | undefined;
}
const fileHead = struct<FileHead>({ previous: integer, first: integer, head: optional(timesHead) });

export class TimesFiles {
  /** The stored table describes the entries up to this position. */
  end = 0;
  readonly #folder: BacklogFolder;
  readonly #newName: (suffix: string) => string;
  #files: { readonly name: string; readonly bytes: number }[] = [];
  /** The running compaction, and the number of its first file. */
  #compaction: { readonly read: ReturnType<KeyTimes["reader"]>; readonly first: number } | undefined;

  constructor(folder: BacklogFolder, newName: (suffix: string) => string) {
    this.#folder = folder;
    this.#newName = newName;
  }
  get isEmpty(): boolean {
    return this.#files.length === 0;
  }
  clear(): void {
    this.#removeBefore(Infinity);
    this.#compaction = undefined;
    this.end = 0;
  }
  #removeBefore(first: number): void {
    for (const { name } of this.#files) if (numberOf(name) < first) this.#folder.remove(name);
    this.#files = this.#files.filter(({ name }) => numberOf(name) >= first);
  }
  #add(name: string, bytes: number): void {
    this.#files.push({ name, bytes: Math.max(bytes, SHARE_MIN * this.#folder.unitBytes) });
  }

  /** Stores what has changed. If that fails, the next call tries again. */
  save(times: KeyTimes): void {
    while (this.#write(times) && times.changedCount > 0);
  }
  #write(times: KeyTimes): boolean {
    const { unitBytes } = this.#folder;
    const name = this.#newName(TIMES_SUFFIX);
    const out = new ByteWriter(unitBytes);
    const taken = times.takeChanged(out, unitBytes);
    const head = times.changedCount > 0 ? undefined : times.head;
    let first = numberOf(this.#files[0]?.name ?? name);
    if (this.#files.reduce((sum, { bytes }) => sum + bytes, 0) > GROWTH_MAX * times.bytes + unitBytes) {
      this.#compaction ??= { read: times.reader(), first: numberOf(name) };
    }
    const compaction = this.#compaction;
    const isCompacted = compaction?.read(out, 2 * out.length + SHARE_MIN * unitBytes) === false && head !== undefined;
    if (isCompacted) first = compaction.first;
    const previous = this.isEmpty ? 0 : numberOf(this.#files.at(-1)!.name);
    const payloads = [encoded(FORMAT, fileHead, { previous, first, head }), encoded(FORMAT, rest, out)];
    if (!this.#folder.append({ name, size: 0, checksum: 0 }, payloads)) {
      this.#folder.remove(name);
      times.keepChanged(taken);
      this.#compaction = undefined;
      return false;
    }
    this.#add(name, out.length);
    this.end = head?.end ?? this.end;
    if (isCompacted) this.#compaction = undefined;
    this.#removeBefore(first);
    return true;
  }

  /**
   * Fills the empty `times` from these files, oldest first, and returns the files that it doesn't need. It uses the last
   * head that `fits`, and whose files are all there. Without one, `times` is incomplete up to its end.
   */
  load(names: readonly string[], times: KeyTimes, fits: (head: TimesHead) => boolean): string[] {
    /** The latest files that follow each other. */
    let run: { readonly name: string; readonly bytes: number }[] = [];
    let waiting: Uint8Array[] = [];
    let last: TimesHead | undefined;
    for (const name of names) {
      const file = this.#read(name);
      if (file === undefined) this.#folder.warnOfDamage(name, "it is damaged");
      if (file === undefined || (file.head !== undefined && !fits(file.head))) continue;
      const count = run.findLastIndex(({ name }) => numberOf(name) === file.previous) + 1;
      if (count < run.length) [run, waiting] = [run.slice(0, count), []];
      run.push({ name, bytes: file.records.length });
      waiting.push(file.records);
      if (file.head === undefined) continue;
      for (const records of waiting.splice(0)) times.merge(records, file.head.end, true);
      if (file.first < numberOf(run[0]!.name)) continue;
      last = file.head;
      this.#files = run.filter(({ name }) => numberOf(name) >= file.first);
    }
    for (const { name, bytes } of this.#files.splice(0)) this.#add(name, bytes);
    if (last !== undefined) times.restore(last);
    this.end = last?.end ?? 0;
    const used = new Set(this.#files.map(({ name }) => name));
    return names.filter((name) => !used.has(name));
  }
  #read(name: string): (FileHead & { readonly records: Uint8Array }) | undefined {
    const [first, second] = this.#folder.read(name);
    const [head, records] = [decoded(FORMAT, fileHead, first), decoded(FORMAT, rest, second)];
    return head && records && { ...head, records };
  }
}

/** The remaining bytes of a payload. */
const rest = {
  write: ({ bytes, length }: ByteWriter, out: ByteWriter) => out.copy(bytes, 0, length),
  read: (input: BinaryReader) => input.bytes.subarray(input.take(0)),
};
