/**
 * Hash tables in the arena: from names to records. One `HashTable` object serves all tables whose records have the same
 * form; a table itself is a block.
 *
 *     table     size, buckets, mask, first chunk, directory, shortcuts (record_order.ts)
 *     chunk     1024 buckets: each the first record of a chain. The first chunk is smaller in a small table.
 *     record    next record, hash, length of the name; what the owner adds; from byte `nameAt` on, the name
 *
 * A table grows and shrinks by one bucket at a time, so no operation has to move many records (linear hashing: Litwin,
 * 1980). A new bucket takes the records of an existing one whose hash has one more bit set.
 *
 * Chains are sorted by the reversed bits of the hash, then by name. So a bucket is split by cutting its chain, and the
 * records of a table have an order that depends only on their names (split-ordered lists: Shalev and Shavit, 2006). It
 * is the same on every replica, and a place in it, the `position`, is a cursor that stays valid while the table
 * changes.
 */
import { assert } from "../../../lib/assert.ts";
import { compareBytes, equalBytes } from "../../../lib/bytes.ts";
import type { Random } from "../../../system/random.ts";
import type { Arena } from "./arena.ts";
import { hashOf } from "./hash.ts";
import { comesBefore, Link, LONG_CHAIN, LongChains, SHORTCUTS } from "./record_order.ts";

export { Link };

/** The words of a table. */
export const Table = { Size: 0, Buckets: 1, Mask: 2, FirstChunk: 3, Directory: 4 } as const;
const TABLE_BYTES = 4 * (SHORTCUTS + 1);

export const CHUNK_BITS = 10;
export const CHUNK_BUCKETS = 1 << CHUNK_BITS;
const HASH_BITS = 31;
/** Cursors are below this number. */
const POSITIONS = 2 ** HASH_BITS;
/** Buckets per record before a table shrinks. */
const SPARSE = 4;
/** `random` is uniform for chains up to this length. Few are longer. */
const USUAL_CHAIN_MAX = 8;
/** A scan ends early after this many buckets for each record that is asked for. */
const SCANNED_BUCKETS = 256;
/** This many buckets are loaded together, so that their cache misses overlap. */
const BATCH_BUCKETS = 64;
/** A shorter scan gains nothing from loading its buckets together. */
const LOADED_BUCKETS_MIN = 16;
const scannedHeads: number[] = [];
const ahead: number[] = [];

export class HashTable {
  readonly #arena: Arena;
  readonly #longChains: LongChains;
  /** Byte offset of the name in a record. */
  readonly nameAt: number;

  constructor(arena: Arena, nameAt: number) {
    this.#arena = arena;
    this.nameAt = nameAt;
    this.#longChains = new LongChains(arena, nameAt);
  }

  /** Returns a new, empty table. */
  create(): number {
    const arena = this.#arena;
    const table = arena.allocate(TABLE_BYTES);
    arena.set(table, Table.Size, 0);
    arena.set(table, Table.Buckets, 1);
    arena.set(table, Table.Mask, 0);
    const chunk = arena.allocate(4);
    arena.set(chunk, 0, 0);
    arena.set(table, Table.FirstChunk, chunk);
    arena.set(table, Table.Directory, 0);
    arena.set(table, SHORTCUTS, 0);
    return table;
  }

  /** Frees a table, but not its records. */
  free(table: number): void {
    const arena = this.#arena;
    const chunks = this.#chunkCount(table);
    const directory = arena.get(table, Table.Directory);
    for (let i = 1; i < chunks; i++) arena.free(arena.get(directory, i));
    if (directory !== 0) arena.free(directory);
    arena.free(arena.get(table, Table.FirstChunk));
    this.#longChains.forgetAll(table);
    arena.free(table);
  }

  /** Frees a table and its records, like `ValueType.free`. */
  freeAll(table: number, cursor: number, count: number): number {
    const next = this.scan(table, cursor, count, (record) => this.#arena.free(record));
    if (next === 0) this.free(table);
    return next;
  }
  /** Copies a table and its records. */
  copy(table: number): number {
    const copy = this.create();
    this.reserve(copy, this.size(table));
    this.scan(table, 0, Infinity, (record) => this.add(copy, this.#arena.duplicate(record)));
    return copy;
  }

  /** Number of records. */
  size(table: number): number {
    return this.#arena.get(table, Table.Size);
  }

  /** The name of a record is `bytesOf(record)[nameStart(record), nameEnd(record))`. */
  bytesOf(record: number): Uint8Array<ArrayBuffer> {
    return this.#arena.bytesOf(record);
  }
  nameStart(record: number): number {
    return this.#arena.startOf(record) + this.nameAt;
  }
  nameEnd(record: number): number {
    return this.nameStart(record) + this.#arena.get(record, Link.NameLength);
  }
  /** The name, borrowed. */
  nameOf(record: number): Uint8Array<ArrayBuffer> {
    return this.bytesOf(record).subarray(this.nameStart(record), this.nameEnd(record));
  }
  /** Negative if the name of `record` comes before that of `other`. */
  compareNames(record: number, other: number): number {
    const [bytes, others] = [this.bytesOf(record), this.bytesOf(other)];
    const [start, end] = [this.nameStart(record), this.nameEnd(record)];
    return compareBytes(bytes, others, start, end, this.nameStart(other), this.nameEnd(other));
  }

  /** Returns the record with the name `bytes[start, end)`, whose hash is `hash`; 0 if there is none. */
  find(table: number, hash: number, bytes: Uint8Array, start: number, end: number): number {
    const arena = this.#arena;
    const nameAt = this.nameAt;
    let record = this.#headOf(table, hash);
    for (let steps = 0; record !== 0; steps++) {
      if (steps === LONG_CHAIN) return this.#findInLongChain(table, hash, bytes.subarray(start, end));
      const words = arena.wordsOf(record);
      const first = arena.firstWordOf(record);
      if (words[first + Link.Hash] === hash && words[first + Link.NameLength] === end - start) {
        const name = 4 * first + nameAt;
        if (equalBytes(bytes, start, end, arena.bytesOf(record), name, name + end - start)) return record;
      }
      record = words[first + Link.Next]!;
    }
    return 0;
  }

  /** Returns a record with this hash; 0 if there is none among the first of its chain. */
  findByHash(table: number, hash: number): number {
    let record = this.#headOf(table, hash);
    for (let steps = 0; record !== 0 && steps < LONG_CHAIN; steps++) {
      if (this.#arena.get(record, Link.Hash) === hash) return record;
      record = this.#arena.get(record, Link.Next);
    }
    return 0;
  }
  /** Returns the record with this name; 0 if there is none, or if `table` is 0. */
  findNamed(table: number, name: Uint8Array): number {
    return table === 0 ? 0 : this.find(table, hashOf(name), name, 0, name.length);
  }
  /** Adds and returns a new record that ends with this name. The table has no other record with it. */
  addNamed(table: number, name: Uint8Array): number {
    return this.addNew(table, hashOf(name), name, 0, name.length, 0);
  }
  /**
   * Like `addNamed`, for the name `bytes[start, end)`, whose hash is `hash`. The record has `room` bytes after the
   * name.
   */
  addNew(table: number, hash: number, bytes: Uint8Array, start: number, end: number, room: number): number {
    const arena = this.#arena;
    const record = arena.allocate(this.nameAt + end - start + room);
    arena.set(record, Link.Hash, hash);
    arena.set(record, Link.NameLength, end - start);
    arena.write(record, this.nameAt, bytes, start, end);
    this.add(table, record);
    return record;
  }

  /** Adds a record whose hash and name are set. The table has no other record with this name. */
  add(table: number, record: number): void {
    const arena = this.#arena;
    const words = arena.wordsOf(table);
    const first = arena.firstWordOf(table);
    const bucket = this.#bucketOf(table, arena.get(record, Link.Hash));
    const chunk = this.#chunkOf(table, bucket);
    const heads = arena.wordsOf(chunk);
    const head = arena.firstWordOf(chunk) + (bucket & (CHUNK_BUCKETS - 1));
    let previous = 0;
    let next = heads[head]!;
    for (let steps = 0; next !== 0 && this.#comesBefore(next, record); next = arena.get(previous, Link.Next)) {
      previous = ++steps === LONG_CHAIN ? this.#previousInLongChain(table, record) : next;
    }
    arena.set(record, Link.Next, next);
    if (previous === 0) heads[head] = record;
    else arena.set(previous, Link.Next, record);
    const size = words[first + Table.Size]! + 1;
    words[first + Table.Size] = size;
    if (size > words[first + Table.Buckets]!) this.#addBucket(table);
  }

  /** Makes room for `size` records in an empty table. It would also grow on demand, but more slowly. */
  reserve(table: number, size: number): void {
    assert(this.size(table) === 0, "only an empty table is replaced by a larger one");
    const arena = this.#arena;
    const chunks = Math.ceil(size / CHUNK_BUCKETS);
    if (chunks < 2) return;
    const directory = arena.allocate(4 * directorySize(chunks));
    for (let i = 0; i < chunks; i++) {
      const chunk = arena.allocate(4 * CHUNK_BUCKETS);
      const first = arena.firstWordOf(chunk);
      arena.wordsOf(chunk).fill(0, first, first + CHUNK_BUCKETS);
      arena.set(directory, i, chunk);
    }
    arena.free(arena.get(table, Table.FirstChunk));
    arena.set(table, Table.FirstChunk, arena.get(directory, 0));
    arena.set(table, Table.Directory, directory);
    arena.set(table, Table.Buckets, chunks * CHUNK_BUCKETS);
    arena.set(table, Table.Mask, directorySize(chunks) * CHUNK_BUCKETS - 1);
  }

  /** Removes a record from the table, but doesn't free it. */
  remove(table: number, record: number): void {
    const arena = this.#arena;
    const bucket = this.#bucketOf(table, arena.get(record, Link.Hash));
    this.#setNext(table, bucket, this.#release(table, bucket, record), arena.get(record, Link.Next));
    const size = arena.get(table, Table.Size) - 1;
    arena.set(table, Table.Size, size);
    while (arena.get(table, Table.Buckets) > Math.max(1, SPARSE * size)) this.#removeBucket(table);
  }

  /** Changes the size of a record. Returns its new handle. */
  resize(table: number, record: number, bytes: number): number {
    return this.#move(table, record, bytes);
  }
  /** Like `Arena.relocate`, for a record. */
  relocateRecord(table: number, record: number): number {
    return this.#arena.mustMove(record) ? this.#move(table, record, 0) : record;
  }
  /** Like `scan`, and relocates the buckets on the way. `visit` may call `relocateRecord`. */
  relocate(table: number, cursor: number, count: number, visit: (record: number) => void): number {
    const arena = this.#arena;
    const directory = arena.relocateAt(table, Table.Directory);
    arena.relocateAt(table, Table.FirstChunk);
    if (cursor === 0) this.#longChains.forgetAll(table);
    const next = this.scan(table, cursor, count, visit);
    // Each part of the scan takes its share of the chunks.
    const chunkAt = (position: number) => Math.ceil(this.#chunkCount(table) * position / POSITIONS);
    for (let i = Math.max(1, chunkAt(cursor)); i < chunkAt(next || POSITIONS); i++) arena.relocateAt(directory, i);
    return next;
  }
  /** Resizes a record, or relocates it if `bytes` is 0. */
  #move(table: number, record: number, bytes: number): number {
    const bucket = this.#bucketOf(table, this.#arena.get(record, Link.Hash));
    const previous = this.#release(table, bucket, record);
    const moved = bytes === 0 ? this.#arena.relocate(record) : this.#arena.resize(record, bytes);
    this.#setNext(table, bucket, previous, moved);
    return moved;
  }

  /** Returns a random record; 0 if the table is empty. */
  random(table: number, random: Random): number {
    const arena = this.#arena;
    const buckets = arena.get(table, Table.Buckets);
    while (arena.get(table, Table.Size) > 0) {
      const head = this.#head(table, random.below(buckets));
      let length = 0;
      for (let record = head; record !== 0; record = arena.get(record, Link.Next)) length++;
      // A longer chain is chosen more often, so that each of its records has the same chance as others.
      if (random.below(USUAL_CHAIN_MAX) >= length) continue;
      let record = head;
      for (let skipped = random.below(length); skipped > 0; skipped--) record = arena.get(record, Link.Next);
      return record;
    }
    return 0;
  }

  /** All records in the order of the table; none if `table` is 0. */
  all(table: number): number[] {
    const records: number[] = [];
    for (let record = table && this.first(table); record !== 0; record = this.next(table, record)) records.push(record);
    return records;
  }
  /** The first record in the order of the table; 0 if it is empty. */
  first(table: number): number {
    return this.#firstFrom(table, 0);
  }
  /** The record after `record`; 0 at the end. */
  next(table: number, record: number): number {
    const next = this.#arena.get(record, Link.Next);
    return next !== 0 ? next : this.#firstFrom(table, this.#endOfBucket(table, this.#arena.get(record, Link.Hash)));
  }

  /**
   * Calls `visit` for at least `count` records from the position `cursor` on. Returns the next cursor; 0 at the end. A
   * record that exists from the first call to the last is visited once. `visit` may remove the record.
   *
   * It visits fewer in a long run of empty buckets, which is left where records are removed in their order. It visits
   * more if that makes the next cursor a multiple of `step`, a power of two.
   */
  scan(table: number, cursor: number, count: number, visit: (record: number) => void, step = 1): number {
    const arena = this.#arena;
    let position = cursor;
    let visited = 0;
    let buckets = SCANNED_BUCKETS * count;
    if (count >= LOADED_BUCKETS_MIN) this.#load(table, cursor, Math.min(count, BATCH_BUCKETS), scannedHeads);
    while (position < POSITIONS && ((visited < count && buckets-- > 0) || position % step !== 0)) {
      const hash = reverse(position);
      const end = this.#endOfBucket(table, hash);
      let record = this.#head(table, this.#bucketOf(table, hash));
      while (record !== 0) {
        const next = arena.get(record, Link.Next);
        // A bucket that has become larger also has records before the cursor.
        if (reverse(arena.get(record, Link.Hash)) >= position) {
          visited++;
          visit(record);
        }
        record = next;
      }
      position = end;
    }
    return position < POSITIONS ? position : 0;
  }

  /** Visits all records in order. The table must not change. */
  forEach(table: number, visit: (record: number) => void): void {
    const arena = this.#arena;
    const heads: number[] = [];
    for (let position = 0; position < POSITIONS;) {
      position = this.#load(table, position, BATCH_BUCKETS, heads);
      for (let i = 0; heads[i] !== 0; i++) {
        for (let record = heads[i]!; record !== 0; record = arena.get(record, Link.Next)) visit(record);
      }
    }
  }
  /**
   * Brings the records of some buckets from `position` on into the processor's cache, and returns the position after
   * them. `heads` gets the first record of each that isn't empty, and then 0.
   */
  #load(table: number, position: number, bucketsMax: number, heads: number[]): number {
    const arena = this.#arena;
    let buckets = 0, count = 0;
    while (buckets < bucketsMax && position < POSITIONS) {
      const hash = reverse(position);
      heads[buckets++] = this.#bucketOf(table, hash);
      position = this.#endOfBucket(table, hash);
    }
    for (let i = 0; i < buckets; i++) heads[i] = this.#head(table, heads[i]!);
    for (let i = 0; i < buckets; i++) if (heads[i] !== 0) heads[count] = ahead[count++] = heads[i]!;
    heads[count] = 0;
    // Follow all chains in step, only to load their records.
    for (let left = count, next; left > 0; left = next) {
      for (let i = 0; i < left; i++) ahead[i] = arena.get(ahead[i]!, Link.Next);
      for (let i = next = 0; i < left; i++) if (ahead[i] !== 0) ahead[next++] = ahead[i]!;
    }
    return position;
  }

  /** A cursor from which `scan` visits this record first, or after others with the same hash. */
  positionOf(record: number): number {
    return reverse(this.#arena.get(record, Link.Hash));
  }

  /** The first record of the first bucket from `position` on that isn't empty. */
  #firstFrom(table: number, position: number): number {
    while (position < POSITIONS) {
      const hash = reverse(position);
      const record = this.#head(table, this.#bucketOf(table, hash));
      if (record !== 0) return record;
      position = this.#endOfBucket(table, hash);
    }
    return 0;
  }

  /** The position after the bucket that has `hash`. */
  #endOfBucket(table: number, hash: number): number {
    const mask = this.#arena.get(table, Table.Mask);
    const bucket = this.#bucketOf(table, hash);
    // The bucket has all hashes with these low bits. It was split if its other half exists.
    const isSplit = (bucket | (mask + 1) >>> 1) < this.#arena.get(table, Table.Buckets);
    const positions = POSITIONS >>> 32 - Math.clz32(isSplit ? mask : mask >>> 1);
    return reverse(bucket) + positions;
  }

  /** The first record of the bucket that has `hash`. Does the same as the methods below, but in fewer steps. */
  #headOf(table: number, hash: number): number {
    const arena = this.#arena;
    const words = arena.wordsOf(table);
    const first = arena.firstWordOf(table);
    const mask = words[first + Table.Mask]!;
    let bucket = hash & mask;
    if (bucket >= words[first + Table.Buckets]!) bucket &= mask >>> 1;
    if (bucket < CHUNK_BUCKETS) return arena.get(words[first + Table.FirstChunk]!, bucket);
    const chunk = arena.get(words[first + Table.Directory]!, bucket >>> CHUNK_BITS);
    return arena.get(chunk, bucket & (CHUNK_BUCKETS - 1));
  }

  #bucketOf(table: number, hash: number): number {
    const words = this.#arena.wordsOf(table);
    const first = this.#arena.firstWordOf(table);
    const mask = words[first + Table.Mask]!;
    const bucket = hash & mask;
    return bucket < words[first + Table.Buckets]! ? bucket : bucket & (mask >>> 1);
  }

  #chunkOf(table: number, bucket: number): number {
    if (bucket < CHUNK_BUCKETS) return this.#arena.get(table, Table.FirstChunk);
    return this.#arena.get(this.#arena.get(table, Table.Directory), bucket >>> CHUNK_BITS);
  }
  /** The first record of a bucket; 0 if it is empty. */
  #head(table: number, bucket: number): number {
    return this.#arena.get(this.#chunkOf(table, bucket), bucket & (CHUNK_BUCKETS - 1));
  }
  #setHead(table: number, bucket: number, record: number): void {
    this.#arena.set(this.#chunkOf(table, bucket), bucket & (CHUNK_BUCKETS - 1), record);
  }
  /** Sets the record after `previous`; with 0, the first one of the bucket. */
  #setNext(table: number, bucket: number, previous: number, record: number): void {
    if (previous === 0) this.#setHead(table, bucket, record);
    else this.#arena.set(previous, Link.Next, record);
  }

  /** Prepares a record for its removal or move. Returns the one before it in its chain; 0 if it is the first. */
  #release(table: number, bucket: number, record: number): number {
    const arena = this.#arena;
    let previous = 0;
    for (let next = this.#head(table, bucket), steps = 0; next !== record; next = arena.get(previous, Link.Next)) {
      previous = ++steps === LONG_CHAIN ? this.#previousInLongChain(table, record) : next;
    }
    if (arena.get(table, SHORTCUTS) !== 0) {
      this.#longChains.forget(table, arena.get(record, Link.Hash), this.nameOf(record));
    }
    return previous;
  }
  #previousInLongChain(table: number, record: number): number {
    const hash = this.#arena.get(record, Link.Hash);
    return this.#longChains.findPrevious(table, this.#headOf(table, hash), hash, this.nameOf(record));
  }
  #findInLongChain(table: number, hash: number, name: Uint8Array): number {
    const head = this.#headOf(table, hash);
    const previous = this.#longChains.findPrevious(table, head, hash, name);
    const record = previous === 0 ? head : this.#arena.get(previous, Link.Next);
    return record !== 0 && this.#longChains.compare(record) === 0 ? record : 0;
  }

  #comesBefore(record: number, other: number): boolean {
    const hash = this.#arena.get(record, Link.Hash);
    const otherHash = this.#arena.get(other, Link.Hash);
    return hash === otherHash ? this.compareNames(record, other) < 0 : comesBefore(hash, otherHash);
  }

  /** Splits the bucket whose turn it is. */
  #addBucket(table: number): void {
    const arena = this.#arena;
    const bucket = arena.get(table, Table.Buckets);
    let mask = arena.get(table, Table.Mask);
    if (bucket > mask) {
      // A table that is filled in its own order, as by a resync, has long chains only at first.
      this.#longChains.forgetAll(table);
      mask = 2 * mask + 1;
      arena.set(table, Table.Mask, mask);
      if (bucket < CHUNK_BUCKETS) this.#resizeFirstChunk(table, 2 * bucket);
    }
    if (bucket >= CHUNK_BUCKETS && bucket % CHUNK_BUCKETS === 0) this.#addChunk(table, bucket >>> CHUNK_BITS);
    arena.set(table, Table.Buckets, bucket + 1);
    const bit = (mask + 1) >>> 1;
    const split = bucket - bit;
    let last = 0;
    let record = this.#head(table, split);
    while (record !== 0 && (arena.get(record, Link.Hash) & bit) === 0) {
      last = record;
      record = arena.get(record, Link.Next);
    }
    this.#setNext(table, split, last, 0);
    this.#setHead(table, bucket, record);
  }

  /** Undoes the last `#addBucket`. */
  #removeBucket(table: number): void {
    const arena = this.#arena;
    const bucket = arena.get(table, Table.Buckets) - 1;
    const mask = arena.get(table, Table.Mask);
    const bit = (mask + 1) >>> 1;
    const merged = bucket - bit;
    let last = 0;
    for (let record = this.#head(table, merged); record !== 0; record = arena.get(record, Link.Next)) last = record;
    this.#setNext(table, merged, last, this.#head(table, bucket));
    arena.set(table, Table.Buckets, bucket);
    if (bucket >= CHUNK_BUCKETS && bucket % CHUNK_BUCKETS === 0) this.#removeChunk(table, bucket >>> CHUNK_BITS);
    if (bucket > bit) return;
    arena.set(table, Table.Mask, mask >>> 1);
    if (bucket < CHUNK_BUCKETS) this.#resizeFirstChunk(table, bucket);
  }

  #resizeFirstChunk(table: number, size: number): void {
    const chunk = this.#arena.resize(this.#arena.get(table, Table.FirstChunk), 4 * size);
    this.#arena.set(table, Table.FirstChunk, chunk);
  }

  #chunkCount(table: number): number {
    return Math.ceil(this.#arena.get(table, Table.Buckets) / CHUNK_BUCKETS);
  }
  /** `index`: number of chunks before the new one. */
  #addChunk(table: number, index: number): void {
    const arena = this.#arena;
    let directory = arena.get(table, Table.Directory);
    const bytes = 4 * directorySize(index + 1);
    directory = directory === 0 ? arena.allocate(bytes) : arena.resize(directory, bytes);
    arena.set(table, Table.Directory, directory);
    arena.set(directory, index, arena.allocate(4 * CHUNK_BUCKETS));
  }
  /** Removes the last chunk. */
  #removeChunk(table: number, index: number): void {
    const arena = this.#arena;
    const directory = arena.get(table, Table.Directory);
    arena.free(arena.get(directory, index));
    if (index === 1) arena.free(directory);
    arena.set(table, Table.Directory, index === 1 ? 0 : arena.resize(directory, 4 * directorySize(index)));
  }
}

/** The size of the directory for this number of chunks: a power of 2. */
function directorySize(chunks: number): number {
  return 2 ** Math.ceil(Math.log2(chunks));
}

/** The position of the names with this hash, in the order of any table. */
export function positionOf(hash: number): number {
  return reverse(hash);
}

/** Reverses the 31 bits of a hash or position. */
function reverse(bits: number): number {
  bits = (bits >>> 1 & 0x55555555) | (bits & 0x55555555) << 1;
  bits = (bits >>> 2 & 0x33333333) | (bits & 0x33333333) << 2;
  bits = (bits >>> 4 & 0x0f0f0f0f) | (bits & 0x0f0f0f0f) << 4;
  bits = (bits >>> 8 & 0x00ff00ff) | (bits & 0x00ff00ff) << 8;
  return (bits >>> 16 | bits << 16) >>> 1;
}
