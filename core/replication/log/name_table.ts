/**
 * A hash table from key names to a few integers, for tens of millions of keys. It is outside the JavaScript heap, and
 * never blocks the node to grow: records are appended to pages and don't move, and the index has many parts that double
 * one by one. Records can't be removed.
 *
 *     record    fields (7 bytes each) | database (4) | length of the name (4) | name
 *
 * A record is addressed by its page and offset, as one integer.
 */
import { FIXED_BYTES, readFixed, readLength, writeFixed, writeLength } from "../../lib/binary_codec.ts";
import { copyBytes, decodeLatin1, equalBytes } from "../../lib/bytes.ts";
import { fnv1a } from "../../lib/fnv1a.ts";

export const NO_RECORD = -1;

const PAGE_BITS = 20;
/** A larger record has a page of its own. */
const PAGE_BYTES = 2 ** PAGE_BITS;
const FIRST_PAGE_BYTES = 1024;
/** Keeps addresses within 32 bits. */
const PAGES_MAX = 2 ** (32 - PAGE_BITS) - 1;
const PART_BITS = 8;
const FIRST_SLOTS = 4;
/** The average size of a record's share of the index. */
const INDEX_BYTES = 16;

export class NameTable {
  size = 0;
  /** The memory of the records and the index. */
  bytes = 0;
  /** The offset of the name in a record. */
  readonly #name: number;
  readonly #pages: Uint8Array[] = [];
  readonly #lengths: number[] = [];
  /** By the highest bits of the hash. A slot is a hash and an address plus 1. Probing is linear. */
  readonly #parts: (Uint32Array | undefined)[] = new Array(2 ** PART_BITS);
  readonly #counts = new Uint32Array(2 ** PART_BITS);
  /** The key of the last call of `#parse`. */
  #key = new Uint8Array(64);
  #keyLength = 0;

  constructor(fieldCount: number) {
    this.#name = fieldCount * FIXED_BYTES + 8;
  }

  // ---- Lookups
  /** Returns the key's record. With `adds`, a missing one is added with all fields 0, unless the table is full. */
  find(database: number, bytes: Uint8Array, start: number, end: number, adds: boolean): number {
    const mixed = fnv1a(bytes, start, end, database);
    const hash = Math.imul(mixed ^ (mixed >>> 15), 0x2c1b3c6d) >>> 0;
    const part = hash >>> (32 - PART_BITS);
    const slots = this.#parts[part] ??= new Uint32Array(2 * FIRST_SLOTS);
    const mask = slots.length - 1;
    let slot = (hash << 1) & mask;
    for (; slots[slot + 1] !== 0; slot = (slot + 2) & mask) {
      const record = slots[slot + 1]! - 1;
      if (slots[slot] === hash && this.#isOf(record, database, bytes, start, end)) return record;
    }
    const record = adds ? this.#append(database, bytes, start, end) : NO_RECORD;
    if (record === NO_RECORD) return record;
    slots[slot] = hash;
    slots[slot + 1] = record + 1;
    if (++this.#counts[part]! >= slots.length * (3 / 8)) this.#parts[part] = doubled(slots);
    return record;
  }
  /** Like `find`, for `database:key`. */
  findName(name: string, adds = false): number {
    if (this.size === 0 && !adds) return NO_RECORD;
    const database = this.#parse(name);
    return this.find(database, this.#key, 0, this.#keyLength, adds);
  }
  /** Returns the database. */
  #parse(name: string): number {
    const start = name.indexOf(":") + 1;
    const length = this.#keyLength = name.length - start;
    if (length > this.#key.length) this.#key = new Uint8Array(length);
    for (let i = 0; i < length; i++) this.#key[i] = name.charCodeAt(start + i);
    return parseInt(name);
  }
  #isOf(record: number, database: number, bytes: Uint8Array, start: number, end: number): boolean {
    const page = this.#pageOf(record);
    const name = offsetOf(record) + this.#name;
    return readLength(page, name - 8) === database &&
      equalBytes(bytes, start, end, page, name, name + readLength(page, name - 4));
  }
  #append(database: number, bytes: Uint8Array, start: number, end: number): number {
    const size = this.#name + end - start;
    let index = this.#pages.length - 1;
    if (index < 0 || this.#lengths[index]! + size > this.#pages[index]!.length) {
      if (++index === PAGES_MAX) return NO_RECORD;
      this.#pages.push(new Uint8Array(Math.max(size, Math.min(PAGE_BYTES, FIRST_PAGE_BYTES * 2 ** index))));
      this.#lengths.push(0);
    }
    const page = this.#pages[index]!;
    const offset = this.#lengths[index]!;
    const name = offset + this.#name;
    writeLength(database, page, name - 8);
    writeLength(end - start, page, name - 4);
    copyBytes(bytes, start, end, page, name);
    this.#lengths[index] = offset + size;
    this.size++;
    this.bytes += size + INDEX_BYTES;
    return index * PAGE_BYTES + offset;
  }

  // ---- Records
  #pageOf(record: number): Uint8Array {
    return this.#pages[record >>> PAGE_BITS]!;
  }
  /** The offset that follows the record in its page. */
  #endOf(record: number): number {
    const name = offsetOf(record) + this.#name;
    return name + readLength(this.#pageOf(record), name - 4);
  }
  get(record: number, field: number): number {
    return readFixed(this.#pageOf(record), offsetOf(record) + field * FIXED_BYTES);
  }
  /** `value` is an integer from 0 to 2 ** 53 - 1. */
  set(record: number, field: number, value: number): void {
    writeFixed(value, this.#pageOf(record), offsetOf(record) + field * FIXED_BYTES);
  }
  /** The key, as `database:key`. */
  nameOf(record: number): string {
    const page = this.#pageOf(record);
    const name = offsetOf(record) + this.#name;
    return `${readLength(page, name - 8)}:${decodeLatin1(page, name, this.#endOf(record))}`;
  }
  /** The record that was added after this one. `NO_RECORD` precedes the first, and follows the last. */
  next(record: number): number {
    if (record === NO_RECORD) return this.size === 0 ? NO_RECORD : 0;
    const index = record >>> PAGE_BITS;
    const end = this.#endOf(record);
    if (end < this.#lengths[index]!) return index * PAGE_BYTES + end;
    return index + 1 < this.#pages.length ? (index + 1) * PAGE_BYTES : NO_RECORD;
  }
}

function offsetOf(record: number): number {
  return record & (PAGE_BYTES - 1);
}
function doubled(old: Uint32Array): Uint32Array {
  const slots = new Uint32Array(2 * old.length);
  const mask = slots.length - 1;
  for (let i = 0; i < old.length; i += 2) {
    if (old[i + 1] === 0) continue;
    let slot = (old[i]! << 1) & mask;
    while (slots[slot + 1] !== 0) slot = (slot + 2) & mask;
    slots[slot] = old[i]!;
    slots[slot + 1] = old[i + 1]!;
  }
  return slots;
}
