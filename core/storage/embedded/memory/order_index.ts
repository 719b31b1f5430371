/**
 * The order of the records of sorted sets, streams and arrays. An index has only their handles; what they contain, and
 * therefore how they compare, is up to the `Target` of a search.
 *
 *     index ---> directory    chunk 3 of 8     chunk 5 of 8     chunk 2 of 8
 *                               |                |                |
 *                             [ a b c . . ]    [ d e f g h ]    [ i j . . . ]
 *
 * A search takes two binary searches: over the first records of the chunks, then within one chunk. A rank is the sum of
 * the lengths before, for which the directory is a Fenwick tree (Fenwick, 1994). After a chunk was added or removed,
 * the later sums are computed on demand. All of it is in the arena, and one `OrderIndex` serves all indexes.
 *
 * It has one position, which `seek` sets and the other methods use, so no call allocates objects. The position is lost
 * when another index is searched.
 *
 * Invariant: no chunk is empty, except the only one of an empty index.
 */
import { assert } from "../../../lib/assert.ts";
import type { Arena } from "./arena.ts";

/** What a search looks for. */
export interface Target {
  /** Negative if the record comes before the target, positive if it comes after it. */
  compare(record: number): number;
}

/** Words of an index. `Summed` is the number of leading chunks whose sums are up to date. */
const Index = { Length: 0, Chunks: 1, Directory: 2, Summed: 3 } as const;
const INDEX_BYTES = 16;
/** Words of a chunk in the directory. */
const Entry = { Chunk: 0, Length: 1, Sum: 2 } as const;
const ENTRY_WORDS = 3;
const ENTRY_BYTES = 4 * ENTRY_WORDS;

/** Records in a chunk. More make inserts slower, fewer make the directory larger. */
export const CHUNK_MAX = 512;
/** Initial size of the first chunk, which doubles when it is full. */
const FIRST_BYTES = 16;
/** Two neighbors with fewer records are merged. */
const MERGED_MAX = CHUNK_MAX / 2;

export class OrderIndex {
  readonly #arena: Arena;
  /** The index that was searched last, and the number of its chunks. */
  #index = 0;
  #chunks = 0;
  /** Its directory: `#directory[#first]` is its first word. */
  #directory: Int32Array = new Int32Array(0);
  #first = 0;
  /** The position is before the record `#offset` of the chunk `#chunk`, or at the end of the chunk. */
  #chunk = 0;
  #offset = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  create(): number {
    const arena = this.#arena;
    const index = arena.allocate(INDEX_BYTES);
    const directory = arena.allocate(ENTRY_BYTES);
    arena.set(directory, Entry.Chunk, arena.allocate(FIRST_BYTES));
    arena.set(directory, Entry.Length, 0);
    arena.set(index, Index.Length, 0);
    arena.set(index, Index.Chunks, 1);
    arena.set(index, Index.Summed, 0);
    arena.set(index, Index.Directory, directory);
    return index;
  }

  /** Frees an index, but not its records. */
  free(index: number): void {
    this.#open(index);
    for (let chunk = 0; chunk < this.#chunks; chunk++) this.#arena.free(this.#get(chunk, Entry.Chunk));
    this.#arena.free(this.#arena.get(index, Index.Directory));
    this.#arena.free(index);
    this.#index = 0;
  }

  /** Number of records. */
  length(index: number): number {
    return this.#arena.get(index, Index.Length);
  }

  chunks(index: number): number {
    return this.#arena.get(index, Index.Chunks);
  }
  /** Estimates the memory of all records from the first `samples` (0 for all). */
  estimateBytes(index: number, samples: number): number {
    const length = this.length(index);
    const examined = Math.min(samples || length, length);
    this.seekRank(index, 0);
    let bytes = 0;
    for (let i = 0; i < examined; i++) bytes += this.#arena.sizeOf(this.next()) + 4;
    return examined === 0 ? 0 : Math.round(bytes / examined * length);
  }

  /** Goes to the first record that isn't before the target. */
  seek(index: number, target: Target): void {
    this.#open(index);
    this.#chunk = 0;
    this.#offset = 0;
    if (this.length(index) === 0) return;
    const arena = this.#arena;
    let low = 0;
    let high = this.#chunks;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (target.compare(arena.get(this.#get(middle, Entry.Chunk), 0)) < 0) low = middle + 1;
      else high = middle;
    }
    if (low === 0) return;
    this.#chunk = low - 1;
    const chunk = this.#get(this.#chunk, Entry.Chunk);
    const words = arena.wordsOf(chunk);
    const first = arena.firstWordOf(chunk);
    low = 1;
    high = this.#get(this.#chunk, Entry.Length);
    // Most streams and many sorted sets grow at the end.
    if (target.compare(words[first + high - 1]!) < 0) low = high;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (target.compare(words[first + middle]!) < 0) low = middle + 1;
      else high = middle;
    }
    this.#offset = low;
  }

  /** Like `seek`. Returns the record at the new position if it equals the target, else 0. */
  find(index: number, target: Target): number {
    this.seek(index, target);
    const record = this.next();
    if (record === 0) return 0;
    this.previous();
    return target.compare(record) === 0 ? record : 0;
  }

  /** Goes to the record with this rank; past the last one if `rank` is the length. */
  seekRank(index: number, rank: number): void {
    this.#open(index);
    const length = this.length(index);
    assert(rank >= 0 && rank <= length, "a rank is at most the number of records");
    let chunk = 0;
    const last = this.#chunks - 1;
    const beforeLast = length - this.#get(last, Entry.Length);
    if (rank >= beforeLast) {
      chunk = last;
      rank -= beforeLast;
    } else if (rank > this.#get(0, Entry.Length)) {
      this.#sum(last);
      for (let step = 1 << 31 - Math.clz32(last); step > 0; step >>= 1) {
        if (chunk + step > last || this.#get(chunk + step - 1, Entry.Sum) > rank) continue;
        chunk += step;
        rank -= this.#get(chunk - 1, Entry.Sum);
      }
    }
    this.#chunk = chunk;
    this.#offset = rank;
  }

  /** The number of records before the position. */
  get rank(): number {
    let rank = this.#offset;
    const chunk = this.#chunk;
    if (chunk === this.#chunks - 1) return rank + this.length(this.#index) - this.#get(chunk, Entry.Length);
    this.#sum(chunk);
    for (let end = chunk; end > 0; end &= end - 1) rank += this.#get(end - 1, Entry.Sum);
    return rank;
  }

  /** Returns the record at the position, and moves past it. 0 at the end. */
  next(): number {
    if (this.#offset === this.#get(this.#chunk, Entry.Length)) {
      if (this.#chunk + 1 === this.#chunks) return 0;
      this.#chunk++;
      this.#offset = 0;
    }
    return this.#arena.get(this.#get(this.#chunk, Entry.Chunk), this.#offset++);
  }

  /** Returns the record before the position, and moves before it. 0 at the start. */
  previous(): number {
    if (this.#offset === 0) {
      if (this.#chunk === 0) return 0;
      this.#offset = this.#get(--this.#chunk, Entry.Length);
    }
    return this.#arena.get(this.#get(this.#chunk, Entry.Chunk), --this.#offset);
  }

  /** Inserts a record at the position, and moves past it. */
  insert(record: number): void {
    const arena = this.#arena;
    const capacity = Math.min(CHUNK_MAX, arena.sizeOf(this.#get(this.#chunk, Entry.Chunk)) >>> 2);
    if (this.#get(this.#chunk, Entry.Length) === capacity) this.#makeRoom();
    const chunk = this.#get(this.#chunk, Entry.Chunk);
    const length = this.#get(this.#chunk, Entry.Length);
    const words = arena.wordsOf(chunk);
    const position = arena.firstWordOf(chunk) + this.#offset;
    if (this.#offset < length) words.copyWithin(position + 1, position, position + length - this.#offset);
    words[position] = record;
    this.#offset++;
    this.#setLength(this.#chunk, length + 1);
    arena.set(this.#index, Index.Length, this.length(this.#index) + 1);
  }

  /** Replaces the record at the position, and moves past it. */
  replace(record: number): void {
    this.next();
    this.#arena.set(this.#get(this.#chunk, Entry.Chunk), this.#offset - 1, record);
  }

  /** Removes `count` records from the position on. */
  remove(count = 1): void {
    const arena = this.#arena;
    arena.set(this.#index, Index.Length, this.length(this.#index) - count);
    while (count > 0) {
      if (this.#offset === this.#get(this.#chunk, Entry.Length)) {
        this.#chunk++;
        this.#offset = 0;
      }
      assert(this.#chunk < this.#chunks, "only records after the position are removed");
      const length = this.#get(this.#chunk, Entry.Length);
      const removed = Math.min(count, length - this.#offset);
      const chunk = this.#get(this.#chunk, Entry.Chunk);
      const first = arena.firstWordOf(chunk);
      arena.wordsOf(chunk).copyWithin(first + this.#offset, first + this.#offset + removed, first + length);
      this.#setLength(this.#chunk, length - removed);
      if (removed === length && this.#chunks > 1) this.#removeChunk(this.#chunk);
      count -= removed;
    }
    this.#merge(this.#chunk);
    this.#merge(this.#chunk - 1);
  }

  /** Removes and frees the `count` records from `rank` on. */
  freeRecords(index: number, rank: number, count: number): void {
    this.seekRank(index, rank);
    for (let i = 0; i < count; i++) this.#arena.free(this.next());
    this.seekRank(index, rank);
    this.remove(count);
  }

  /**
   * Like `ValueType.relocate`, with a rank as the cursor. `move` returns the new handle of a record, and must not use
   * this object.
   */
  relocate(index: number, rank: number, count: number, move: (record: number) => number): number {
    const directory = this.#arena.relocateAt(index, Index.Directory);
    const end = Math.min(rank + count, this.length(index));
    this.seekRank(index, Math.min(rank, end));
    const first = this.#chunk;
    for (; rank < end; rank++) {
      const record = move(this.next());
      this.#arena.set(this.#get(this.#chunk, Entry.Chunk), this.#offset - 1, record);
    }
    for (let i = first; i <= this.#chunk; i++) this.#arena.relocateAt(directory, ENTRY_WORDS * i + Entry.Chunk);
    return end < this.length(index) ? end : 0;
  }

  /** Brings the sums of the first `count` chunks up to date. */
  #sum(count: number): void {
    for (let chunk = this.#arena.get(this.#index, Index.Summed); chunk < count; chunk++) {
      let sum = this.#get(chunk, Entry.Length);
      for (let bit = 1; (chunk & bit) !== 0; bit *= 2) sum += this.#get(chunk - bit, Entry.Sum);
      this.#directory[this.#first + ENTRY_WORDS * chunk + Entry.Sum] = sum;
      this.#arena.set(this.#index, Index.Summed, chunk + 1);
    }
  }
  #forgetSumsFrom(chunk: number): void {
    this.#arena.set(this.#index, Index.Summed, Math.min(chunk, this.#arena.get(this.#index, Index.Summed)));
  }

  #open(index: number): void {
    const directory = this.#arena.get(index, Index.Directory);
    this.#index = index;
    this.#chunks = this.#arena.get(index, Index.Chunks);
    this.#directory = this.#arena.wordsOf(directory);
    this.#first = this.#arena.firstWordOf(directory);
  }
  #get(chunk: number, word: number): number {
    return this.#directory[this.#first + ENTRY_WORDS * chunk + word]!;
  }
  #setLength(chunk: number, length: number): void {
    const added = length - this.#get(chunk, Entry.Length);
    for (let i = chunk, summed = this.#arena.get(this.#index, Index.Summed); i < summed; i |= i + 1) {
      this.#directory[this.#first + ENTRY_WORDS * i + Entry.Sum]! += added;
    }
    this.#directory[this.#first + ENTRY_WORDS * chunk + Entry.Length] = length;
  }

  /**
   * Makes room in the full chunk at the position: doubles it, begins a new one at the end, or moves half of it to a new
   * one.
   */
  #makeRoom(): void {
    const arena = this.#arena;
    const full = this.#get(this.#chunk, Entry.Chunk);
    const length = this.#get(this.#chunk, Entry.Length);
    if (length < CHUNK_MAX) {
      this.#directory[this.#first + ENTRY_WORDS * this.#chunk + Entry.Chunk] = arena.resize(full, 8 * length);
      return;
    }
    const isLast = this.#chunk === this.#chunks - 1 && this.#offset === length;
    const kept = isLast ? length : length / 2;
    const added = arena.allocate(4 * CHUNK_MAX);
    const start = arena.firstWordOf(full);
    arena.wordsOf(added).set(arena.wordsOf(full).subarray(start + kept, start + length), arena.firstWordOf(added));
    this.#setLength(this.#chunk, kept);
    this.#addChunk(this.#chunk + 1, added, length - kept);
    if (this.#offset < kept) return;
    this.#chunk++;
    this.#offset -= kept;
  }

  #addChunk(at: number, chunk: number, length: number): void {
    const arena = this.#arena;
    this.#forgetSumsFrom(at);
    const directory = arena.get(this.#index, Index.Directory);
    const bytes = ENTRY_BYTES * (this.#chunks + 1);
    if (bytes > arena.sizeOf(directory)) arena.set(this.#index, Index.Directory, arena.resize(directory, 2 * bytes));
    arena.set(this.#index, Index.Chunks, this.#chunks + 1);
    this.#open(this.#index);
    const entry = this.#first + ENTRY_WORDS * at;
    this.#directory.copyWithin(entry + ENTRY_WORDS, entry, this.#first + ENTRY_WORDS * (this.#chunks - 1));
    this.#directory[entry + Entry.Chunk] = chunk;
    this.#directory[entry + Entry.Length] = length;
  }

  /** Removes a chunk, and keeps the position valid. */
  #removeChunk(at: number): void {
    this.#forgetSumsFrom(at);
    this.#arena.free(this.#get(at, Entry.Chunk));
    const entry = this.#first + ENTRY_WORDS * at;
    this.#directory.copyWithin(entry, entry + ENTRY_WORDS, this.#first + ENTRY_WORDS * this.#chunks);
    this.#arena.set(this.#index, Index.Chunks, --this.#chunks);
    if (this.#chunk < this.#chunks) return;
    this.#chunk = this.#chunks - 1;
    this.#offset = this.#get(this.#chunk, Entry.Length);
  }

  /** Moves the records of the next chunk to this one if both have few. */
  #merge(at: number): void {
    if (at < 0 || at + 1 >= this.#chunks) return;
    const arena = this.#arena;
    const length = this.#get(at, Entry.Length);
    const added = this.#get(at + 1, Entry.Length);
    if (length + added > MERGED_MAX) return;
    const [chunk, next] = [this.#get(at, Entry.Chunk), this.#get(at + 1, Entry.Chunk)];
    const start = arena.firstWordOf(next);
    arena.wordsOf(chunk).set(arena.wordsOf(next).subarray(start, start + added), arena.firstWordOf(chunk) + length);
    this.#setLength(at, length + added);
    if (this.#chunk === at + 1) {
      this.#chunk = at;
      this.#offset += length;
    }
    this.#removeChunk(at + 1);
  }
}
