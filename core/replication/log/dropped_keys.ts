/**
 * The names of keys whose entries have been dropped from a replication log, each with the position of the last entry
 * that changed it. A partial resync sends these keys. There can be a million names, and every write updates one. So an
 * update touches only two memory locations: a slot of a hash table, and the key's record, which doesn't move:
 *
 *     record    position (7 bytes; 0 if it was removed) | own (7) | sent (7) | database (4) | length (4) | name
 *
 * For a resync of another datacenter, `own` is the position of this one's last change, and `sent` that of its last change
 * or snapshot; 0 if there is none.
 *
 * Even so, cache misses take most of the time. Keys are therefore added in batches whose slots are prefetched, so that
 * the misses overlap.
 */
import { FIXED_BYTES, readFixed, readLength, writeFixed, writeLength } from "../../lib/binary_codec.ts";
import { copyBytes, decodeLatin1, encodeLatin1, equalBytes, NO_BYTES } from "../../lib/bytes.ts";
import { fnv1a } from "../../lib/fnv1a.ts";

const OWN = FIXED_BYTES;
const SENT = OWN + FIXED_BYTES;
const DATABASE = SENT + FIXED_BYTES;
const LENGTH = DATABASE + 4;
const NAME = LENGTH + 4;

const TABLE_SIZE_MIN = 128;
/** The typical size of a name. */
const NAME_BYTES = 16;
const NONE = -1;
const BATCH_SIZE = 64;
/** Integers per key in a batch: database, start, end, hash and author. */
const FIELDS = 5;
/** Number of buckets in the histogram of positions that is used to find the oldest names. */
const PARTS = 1024;
const STEP_BYTES = 8192;

export const Author = { Other: 0, Own: 1, OwnSnapshot: 2 } as const;
export type Author = typeof Author[keyof typeof Author];

export class DroppedKeys {
  #count = 0;
  /** Every key that changed after this position is recorded. */
  after = 0;
  /** Position of the last change. */
  #last = 0;
  #records = new Uint8Array(0);
  #end = 0;
  /** Size of the records that weren't removed. */
  #usedBytes = 0;
  /** Hash table of record offsets, with linear probing. */
  #table = new Int32Array(TABLE_SIZE_MIN).fill(NONE);
  /** Number of occupied slots, including those of removed records. At least half of the slots are empty. */
  #taken = 0;
  /** The keys in `#source` that are waiting to be added. */
  readonly #batch = new Int32Array(FIELDS * BATCH_SIZE);
  readonly #batchPositions = new Float64Array(BATCH_SIZE);
  #batchCount = 0;
  #source: Uint8Array = NO_BYTES;
  /** Never read. It stops V8 from optimizing away the prefetching reads. */
  #lastRead = 0;

  get allocatedBytes(): number {
    return this.#records.length + this.#table.byteLength;
  }
  /** Number of names. */
  get count(): number {
    this.#addBatch();
    return this.#count;
  }
  clear(after: number): void {
    this.after = this.#last = after;
    this.#count = this.#batchCount = 0;
    this.#source = NO_BYTES;
    this.#allocate(0);
  }

  /**
   * Records that the key `bytes[start, end)` changed at `position`, which must be the highest so far. The bytes are
   * borrowed until `count` is read.
   */
  add(
    database: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    position: number,
    author: Author = Author.Other,
  ): void {
    if (this.#batchCount === BATCH_SIZE || bytes !== this.#source) this.#addBatch();
    this.#source = bytes;
    this.#last = position;
    this.#batchPositions[this.#batchCount] = position;
    const batch = this.#batch;
    const index = FIELDS * this.#batchCount++;
    batch[index] = database;
    batch[index + 1] = start;
    batch[index + 2] = end;
    batch[index + 3] = hashOf(database, bytes, start, end);
    batch[index + 4] = author;
  }
  #addBatch(): void {
    if (this.#batchCount === 0) return;
    const bytes = this.#source;
    const batch = this.#batch;
    const length = FIELDS * this.#batchCount;
    this.#batchCount = 0;
    this.#source = NO_BYTES;
    this.#prefetchSlots(length);
    for (let i = 0; i < length; i += FIELDS) {
      const position = this.#batchPositions[i / FIELDS]!;
      const record = this.#add(batch[i]!, bytes, batch[i + 1]!, batch[i + 2]!, batch[i + 3]!, position);
      if (batch[i + 4] === Author.Own) writeFixed(position, this.#records, record + OWN);
      if (batch[i + 4] !== Author.Other) writeFixed(position, this.#records, record + SENT);
    }
  }
  #prefetchSlots(length: number): void {
    const table = this.#table;
    const records = this.#records;
    const batch = this.#batch;
    const mask = table.length - 1;
    let read = 0;
    for (let i = 3; i < length; i += FIELDS) read ^= table[batch[i]! & mask]!;
    for (let i = 3; i < length; i += FIELDS) {
      const record = table[batch[i]! & mask]!;
      if (record !== NONE) read ^= records[record + NAME]!;
    }
    this.#lastRead = read;
  }
  #add(database: number, bytes: Uint8Array, start: number, end: number, hash: number, position: number): number {
    const slot = this.#find(database, bytes, start, end, hash);
    const record = this.#table[slot]!;
    if (record === NONE || isRemoved(this.#records, record)) {
      return this.#append(slot, database, bytes, start, end, hash, position);
    }
    writeFixed(position, this.#records, record);
    return record;
  }
  /** The field `own` of a key (in latin-1). */
  ownPositionOf(database: number, key: string): number {
    this.#addBatch();
    const bytes = encodeLatin1(key);
    const record = this.#table[this.#find(database, bytes, 0, bytes.length, hashOf(database, bytes, 0, bytes.length))]!;
    return record === NONE ? 0 : readFixed(this.#records, record + OWN);
  }
  /** Returns the key's slot in the table, or the empty slot where it belongs. */
  #find(database: number, bytes: Uint8Array, start: number, end: number, hash: number): number {
    const table = this.#table;
    const records = this.#records;
    const mask = table.length - 1;
    let slot = hash & mask;
    for (let record = table[slot]!; record !== NONE; record = table[slot]!) {
      const name = record + NAME;
      const isEqual = readLength(records, record + LENGTH) === end - start &&
        readLength(records, record + DATABASE) === database &&
        equalBytes(bytes, start, end, records, name, name + end - start);
      if (isEqual) break;
      slot = (slot + 1) & mask;
    }
    return slot;
  }
  #append(
    slot: number,
    database: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    hash: number,
    position: number,
  ): number {
    const size = NAME + end - start;
    if (this.#end + size > this.#records.length || 2 * this.#taken >= this.#table.length) {
      this.#compact(size);
      slot = this.#find(database, bytes, start, end, hash);
    }
    const record = this.#end;
    const records = this.#records;
    if (this.#table[slot] === NONE) this.#taken++;
    this.#table[slot] = record;
    writeFixed(position, records, record);
    writeLength(database, records, record + DATABASE);
    writeLength(end - start, records, record + LENGTH);
    copyBytes(bytes, start, end, records, record + NAME);
    this.#end += size;
    this.#usedBytes += size;
    this.#count++;
    return record;
  }

  /** Removes the `count` least recently changed names, or slightly more. */
  removeOldest(count: number): void {
    this.#addBatch();
    const records = this.#records;
    const { after } = this;
    const length = this.#last - after;
    const partOf = (position: number) => Math.floor((position - after - 1) * PARTS / length);
    const counts = new Uint32Array(PARTS);
    for (let record = 0; record < this.#end; record = endOf(records, record)) {
      if (!isRemoved(records, record)) counts[partOf(readFixed(records, record))]!++;
    }
    let end = 0;
    for (; count > 0 && end < PARTS; end++) count -= counts[end]!;
    for (let record = 0; record < this.#end; record = endOf(records, record)) {
      const position = readFixed(records, record);
      if (position === 0 || partOf(position) >= end) continue;
      if (position > this.after) this.after = position;
      writeFixed(0, records, record);
      this.#usedBytes -= endOf(records, record) - record;
      this.#count--;
    }
  }

  /** Calls `visit` with each key (in latin-1) that changed after the position `after`. */
  forEach(after: number, visit: (database: number, key: string) => void): void {
    this.#addBatch();
    visitNames(this.#records, 0, this.#end, after, visit);
  }

  /** Like `forEach`, a few names with each step. It visits the names that were there at the first step. */
  *forEachInSteps(after: number, visit: (database: number, key: string) => void): Generator<void, void> {
    this.#addBatch();
    const records = this.#records.slice(0, this.#end);
    for (let record = 0; record < records.length; yield) {
      record = visitNames(records, record, Math.min(records.length, record + STEP_BYTES), after, visit);
    }
  }

  /** Yields for each name that is there now: its key if `sent` follows `after`, and otherwise undefined. */
  *sentAfter(after: number): Generator<{ database: number; key: string } | undefined, void> {
    this.#addBatch();
    const records = this.#records.slice(0, this.#end);
    for (let record = 0; record < records.length; record = endOf(records, record)) {
      if (readFixed(records, record + SENT) <= after) yield undefined;
      else {
        const key = decodeLatin1(records, record + NAME, endOf(records, record));
        yield { database: readLength(records, record + DATABASE), key };
      }
    }
  }

  /** Discards removed records, and allocates space for twice the remaining ones plus `size` bytes. */
  #compact(size: number): void {
    const [old, end] = [this.#records, this.#end];
    this.#allocate(2 * this.#usedBytes + size);
    this.#end = this.#usedBytes = copyRemaining(old, end, this.#records);
    this.#taken = this.#count;
    fillTable(this.#table, this.#records, this.#count);
  }
  #allocate(byteCount: number): void {
    let size = TABLE_SIZE_MIN;
    while (size < 4 * this.#count) size *= 2;
    this.#records = new Uint8Array(Math.max(byteCount, size / 2 * (NAME + NAME_BYTES)));
    this.#table = new Int32Array(size).fill(NONE);
    this.#taken = this.#end = this.#usedBytes = 0;
  }
}

/** Copies the records that weren't removed, adjacent ones together. Returns their size. */
function copyRemaining(records: Uint8Array, end: number, target: Uint8Array): number {
  let length = 0;
  for (let record = 0; record < end;) {
    while (record < end && isRemoved(records, record)) record = endOf(records, record);
    const start = record;
    while (record < end && !isRemoved(records, record)) record = endOf(records, record);
    copyBytes(records, start, record, target, length);
    length += record - start;
  }
  return length;
}
/** Enters `count` records with distinct names. Their slots are computed first, so that the cache misses overlap. */
function fillTable(table: Int32Array, records: Uint8Array, count: number): void {
  const mask = table.length - 1;
  const slots = new Int32Array(count);
  for (let i = 0, record = 0; i < count; i++, record = endOf(records, record)) {
    slots[i] = hashOf(readLength(records, record + DATABASE), records, record + NAME, endOf(records, record)) & mask;
  }
  for (let i = 0, record = 0; i < count; i++, record = endOf(records, record)) {
    let slot = slots[i]!;
    while (table[slot] !== NONE) slot = (slot + 1) & mask;
    table[slot] = record;
  }
}

/** Visits the records that begin before `end`. Returns the next one. */
function visitNames(
  records: Uint8Array,
  record: number,
  end: number,
  after: number,
  visit: (database: number, key: string) => void,
): number {
  for (; record < end; record = endOf(records, record)) {
    if (isRemoved(records, record) || readFixed(records, record) <= after) continue;
    visit(readLength(records, record + DATABASE), decodeLatin1(records, record + NAME, endOf(records, record)));
  }
  return record;
}
function isRemoved(records: Uint8Array, record: number): boolean {
  return readFixed(records, record) === 0;
}
function endOf(records: Uint8Array, record: number): number {
  return record + NAME + readLength(records, record + LENGTH);
}

function hashOf(database: number, bytes: Uint8Array, start: number, end: number): number {
  const hash = fnv1a(bytes, start, end, database);
  return hash ^ (hash >>> 15);
}
