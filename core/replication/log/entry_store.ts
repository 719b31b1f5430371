/**
 * Stores the encoded entries of a replication log (effects/entry_codec.ts). They are split into segments, so that the
 * log can grow and be trimmed without copying:
 *
 *     archived   segment    segment    segment
 *     |########| |--------| |--------| |---|.....|
 *     ^oldest       ^after                 ^end
 *
 * Followers are sent contiguous slices of a segment. Dropped entries can move to an archive, from which other
 * datacenters can still receive them. A *compacted* segment has entries for only some of its positions, always
 * including the last (compaction.ts).
 */
import { assert } from "../../lib/assert.ts";
import { ByteWriter, type Loans } from "../../lib/bytes.ts";
import type { ArchivedBytes } from "../../system/log_archive.ts";

/** A larger entry has a segment of its own. */
const SEGMENT_BYTES = 2 ** 20;
const FIRST_SEGMENT_BYTES = 1024;
/** Overhead per entry: its element in `offsets`. */
const OFFSET_BYTES = 4;
/** This fraction of the segments is pooled for reuse, because allocating memory costs more than writing an entry. */
const SPARE_PART = 1 / 4;
/** Number of archived segments that are cached in memory (LRU). */
const LOADED_MAX = 4;

export interface Amount {
  readonly bytes: number;
  readonly count: number;
}

export class EntrySegment {
  /** Empty if the segment is archived. */
  out: ByteWriter;
  /** Counts the links that are still sending from this segment, which can't be reused until they finish. */
  readonly loans: Loans = { count: 0 };
  archived: ArchivedBytes | undefined;
  /** Where each entry begins: `offsets[0, entryCount)`. */
  offsets: Uint32Array<ArrayBuffer> = new Uint32Array(8);
  /** The number of positions. */
  count = 0;
  /** The position before its first one. */
  after = 0;
  /** Only if it is compacted: the position of each entry, minus `after`. */
  positions: Uint32Array | undefined = undefined;
  /** The entries that only a later overwrite could remove. Undefined until a compaction has read the segment. */
  merged: Amount | undefined = undefined;

  constructor(capacity: number) {
    this.out = new ByteWriter(capacity);
  }
  /** Removes all entries. */
  begin(after: number): this {
    this.after = after;
    this.count = this.out.length = 0;
    return this;
  }
  add(offset: number): void {
    if (this.count === this.offsets.length) {
      const offsets = new Uint32Array(2 * this.count);
      offsets.set(this.offsets);
      this.offsets = offsets;
    }
    this.offsets[this.count++] = offset;
  }
  get end(): number {
    return this.after + this.count;
  }
  get entryCount(): number {
    return this.positions?.length ?? this.count;
  }
  get length(): number {
    return (this.archived ?? this.out).length;
  }
  /** The offset of the first entry from `position` on, or the end of the data if there is none. */
  offsetOf(position: number): number {
    return position > this.end ? this.length : this.offsets[this.indexOf(position)]!;
  }
  /** The index of the first entry from `position` on. */
  indexOf(position: number): number {
    const { positions, after } = this;
    if (positions === undefined) return position - after - 1;
    let [low, high] = [0, positions.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (after + positions[middle]! < position) low = middle + 1;
      else high = middle;
    }
    return low;
  }
  positionAt(index: number): number {
    return this.after + (this.positions?.[index] ?? index + 1);
  }
  /** False if compaction has removed the entry at this position of the segment. */
  has(position: number): boolean {
    return this.positions === undefined || this.positionAt(this.indexOf(position)) === position;
  }
}

/** Stores a segment outside of memory. Returns undefined if that has failed. */
export type Archiver = (bytes: Uint8Array, end: number) => ArchivedBytes | undefined;

/** A segment outside of memory. */
export type StoredSegment = Pick<EntrySegment, "after" | "offsets" | "positions" | "archived">;

function segmentFrom({ after, offsets, positions, archived }: StoredSegment): EntrySegment {
  const count = positions?.at(-1) ?? offsets.length;
  return Object.assign(new EntrySegment(0), { after, offsets, positions, archived, count });
}

export class EntryStore {
  /** The entries up to this position were dropped. */
  after = 0;
  end = 0;
  /** The entries after this position can still be read, from memory or from the archive. */
  oldest = 0;
  #segments: EntrySegment[] = [new EntrySegment(FIRST_SEGMENT_BYTES)];
  #last = this.#segments[0]!;
  /** Pool of empty segments. */
  readonly #spare: EntrySegment[] = [];
  readonly #loaded = new Map<ArchivedBytes, EntrySegment>();
  readonly #segmentBytes: number;

  constructor(segmentBytes = SEGMENT_BYTES) {
    this.#segmentBytes = segmentBytes;
  }

  /** Returns the segment for about `byteCount` bytes of new entries. Call `added` for each entry written to it. */
  next(byteCount: number): EntrySegment {
    const last = this.#last;
    const { length } = last.out;
    if (length === 0 || length + byteCount <= this.#segmentBytes) return last;
    const segment = (byteCount <= this.#segmentBytes ? this.#spare.pop() : undefined) ??
      new EntrySegment(Math.max(byteCount, this.#segmentBytes));
    this.#segments.push(segment.begin(this.end));
    return this.#last = segment;
  }
  get allocatedBytes(): number {
    const segments = [...this.#segments, ...this.#spare, ...this.#loaded.values()];
    return segments.reduce((sum, { out, offsets }) => sum + out.bytes.length + offsets.byteLength, 0);
  }
  /** Free bytes in the last segment. */
  get room(): number {
    return this.#segmentBytes - this.#last.out.length;
  }
  /** Registers the entry that has just been written at `offset` of the last segment. */
  added(offset: number): void {
    this.#last.add(offset);
    this.end++;
  }

  /** Returns the segment with the entry at `position`. */
  segmentOf(position: number): EntrySegment {
    const segment = this.#segments[this.#indexOf(position)]!;
    return segment.archived === undefined ? segment : this.#load(segment, segment.archived);
  }
  #indexOf(position: number): number {
    assert(position > this.oldest && position <= this.end, "a log is read where it has entries");
    const segments = this.#segments;
    let [low, high] = [0, segments.length - 1];
    // The binary search starts at the last segment, which is the usual hit.
    for (let middle = high; low < high; middle = (low + high + 1) >> 1) {
      if (segments[middle]!.after < position) low = middle;
      else high = middle - 1;
    }
    return low;
  }
  /** The position of the `count`th entry after `position`, or `end`. It reads nothing from the archive. */
  forward(position: number, count: number): number {
    if (position >= this.after) return Math.min(this.end, position + count);
    for (let index = this.#indexOf(position + 1); index < this.#segments.length; index++) {
      const segment = this.#segments[index]!;
      const first = segment.indexOf(Math.max(position, segment.after) + 1);
      if (first + count <= segment.entryCount) return segment.positionAt(first + count - 1);
      count -= segment.entryCount - first;
    }
    return this.end;
  }
  /** The position of the last entry before `position`, or `oldest`. It reads nothing from the archive. */
  previous(position: number): number {
    if (position > this.after) return position - 1;
    const segment = this.#segments[this.#indexOf(position)]!;
    const index = segment.indexOf(position);
    return Math.max(this.oldest, index === 0 ? segment.after : segment.positionAt(index - 1));
  }
  /** Memory used by the entries in `(after, end]`. */
  bytesBetween(after: number, end: number): number {
    return (end - after) * OFFSET_BYTES + this.lengthBetween(after, end);
  }
  /** Encoded size of the entries in `(after, end]`. It reads nothing from the archive. */
  lengthBetween(after: number, end: number): number {
    let bytes = 0;
    for (let index = after < end ? this.#indexOf(after + 1) : 0; after < end; index++) {
      const segment = this.#segments[index]!;
      const next = Math.min(end, segment.end);
      bytes += segment.offsetOf(next + 1) - segment.offsetOf(after + 1);
      after = next;
    }
    return bytes;
  }

  /** Drops the entries up to `after`. They stay in memory until they are archived or released. */
  drop(after: number): void {
    assert(after >= this.after && after <= this.end, "entries are dropped once, oldest first");
    this.after = after;
  }
  /** Moves the segments whose entries are all dropped to the archive. Returns false if that has failed. */
  archive(store: Archiver): boolean {
    for (const segment of this.#segments) {
      if (segment.end > this.after || segment === this.#last) break;
      if (segment.archived === undefined && !this.#archive(segment, store)) return false;
    }
    return true;
  }
  /** Puts archived segments in front of a log from which nothing has been dropped since `clear`. */
  restore(segments: readonly StoredSegment[]): void {
    const restored = segments.map(segmentFrom);
    assert((restored.at(-1)?.end ?? this.oldest) === this.#segments[0]!.after, "the archive ends where memory begins");
    this.#segments = restored.concat(this.#segments);
    this.oldest = this.#segments[0]!.after;
  }
  /** Removes the entries up to `oldest` for good. */
  release(oldest: number): void {
    assert(oldest <= this.after, "only dropped entries are released");
    this.oldest = oldest;
    let count = 0;
    while (count < this.#segments.length - 1 && this.#segments[count]!.end <= oldest) count++;
    if (count === 0) return;
    for (const segment of this.#segments.splice(0, count)) {
      if (segment.archived !== undefined) this.#delete(segment.archived);
      else this.#reuse(segment, segment.offsets);
    }
  }
  #reuse({ out, loans }: EntrySegment, offsets?: Uint32Array<ArrayBuffer>): void {
    if (loans.count > 0) return;
    if (this.#spare.length >= this.#segments.length * SPARE_PART || out.bytes.length !== this.#segmentBytes) return;
    const segment = new EntrySegment(0);
    segment.out = out;
    if (offsets !== undefined) segment.offsets = offsets;
    this.#spare.push(segment);
  }
  /** The position of the last entry in the first segment. */
  get firstEnd(): number {
    return this.#segments[0]!.end;
  }

  // ---- The archive
  get segmentBytes(): number {
    return this.#segmentBytes;
  }
  /** The archived segments, oldest first. */
  get archived(): readonly EntrySegment[] {
    return this.#segments.slice(0, this.#segments.findLastIndex(({ archived }) => archived !== undefined) + 1);
  }
  has(segment: EntrySegment): boolean {
    const { end } = segment;
    return end > this.oldest && end <= this.end && this.#segments[this.#indexOf(end)] === segment;
  }
  /** Replaces consecutive archived segments with their compacted form. */
  replace(segments: readonly EntrySegment[], compacted: StoredSegment): EntrySegment {
    const segment = segmentFrom(compacted);
    assert(
      segments.every((old) => this.has(old)) && segment.end === segments.at(-1)!.end,
      "compaction keeps positions",
    );
    this.#segments.splice(this.#indexOf(segments[0]!.end), segments.length, segment);
    for (const { archived } of segments) this.#delete(archived!);
    return segment;
  }
  #archive(segment: EntrySegment, store: Archiver): boolean {
    const { out } = segment;
    segment.archived = store(out.bytes.subarray(0, out.length), segment.end);
    if (segment.archived === undefined) return false;
    this.#reuse(segment);
    segment.out = new ByteWriter();
    return true;
  }
  /** Reads an archived segment back into memory. */
  #load({ offsets, positions, count, after }: EntrySegment, archived: ArchivedBytes): EntrySegment {
    const segment = this.#loaded.get(archived) ?? new EntrySegment(0);
    if (segment.out.length === 0) {
      segment.out.bytes = archived.read();
      segment.out.length = archived.length;
      Object.assign(segment, { offsets, positions, count, after });
    }
    // Reinserting keeps the map in LRU order.
    this.#loaded.delete(archived);
    this.#loaded.set(archived, segment);
    if (this.#loaded.size > LOADED_MAX) this.#loaded.delete(this.#loaded.keys().next().value!);
    return segment;
  }
  #delete(archived: ArchivedBytes): void {
    this.#loaded.delete(archived);
    archived.delete();
  }

  /** Removes the entries after `end`. */
  truncate(end: number): void {
    assert(end >= this.after, "dropped entries are never truncated");
    this.end = end;
    const segments = this.#segments;
    while (segments.length > 1 && segments.at(-1)!.after >= end && !segments.at(-2)!.positions) segments.pop();
    const last = this.#last = this.#segments.at(-1)!;
    if (last.archived !== undefined) {
      last.out = this.#load(last, last.archived).out;
      this.#delete(last.archived);
      last.archived = undefined;
    }
    // A link may still be sending the entries that the next ones overwrite.
    last.out.length = last.offsetOf(end + 1);
    // A large entry that stays is never overwritten, because the next one begins a new segment.
    if (last.out.length <= this.#segmentBytes) last.out.bytes = last.out.bytes.slice(0, this.#segmentBytes);
    last.count = end - last.after;
  }
  /** Removes all entries. The next entry will have the position `after + 1`. */
  clear(after: number): void {
    for (const { archived } of this.#segments) if (archived !== undefined) this.#delete(archived);
    this.after = this.end = this.oldest = after;
    this.#last = new EntrySegment(FIRST_SEGMENT_BYTES).begin(after);
    this.#segments = [this.#last];
    this.#spare.length = 0;
  }
}
