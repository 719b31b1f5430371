/**
 * Stores the value of a replicated write once. A batch has the change of a key, followed by the replication log entry,
 * which contains the same value. The entry is written with a reference in place of it:
 *
 *     String "k" <value> ... SharedLogEntry: own bytes | distance, length | own bytes | distance, length | own bytes
 *                ^-------------------------------------------'
 *
 * Own bytes are length-prefixed. A distance counts back from the address of the entry. References stay within the
 * batch, so the file has both or neither after a crash, and a segment that an entry keeps alive has its values.
 *
 * Values are found by comparing bytes, in the order of the changes. One that is missed is only stored twice.
 */
import { Buffer } from "node:buffer";
import { BinaryReader, integer, sizeOfInteger } from "../../../lib/binary_codec.ts";
import { ByteWriter, equalBytes } from "../../../lib/bytes.ts";

/** A reference to a shorter value saves too little. */
export const SHARED_BYTES_MIN = 24;
/** Number of values that are tried in a row: not every changed value is in an entry. */
const TRIES = 4;
/** Limits the comparisons for an entry to this multiple of its length. */
const EFFORT = 8;
/** Beyond this length, the runtime compares faster than a loop. */
const LOOP_BYTES_MAX = 200;
/** A longer list of values is freed with its batch. */
const RETAINED_LENGTH_MAX = 1 << 16;

export class SharedValues {
  /** The start and the end of each value in the batch. */
  readonly #values: number[] = [];
  #length = 0;
  /** Index in `#values` of the first value that later entries can refer to. */
  #next = 0;
  /** What `#next` was for the latest entry that had new values. */
  #latest = 0;
  #comparisonsLeft = 0;
  /** For each value that was found in the current entry: its offset there, and its index in `#values`. */
  readonly #matches: number[] = [];
  #matchesLength = 0;
  /** How far into the previous entry its first value was. Consecutive commands often have the same layout. */
  #usualOffset = 0;
  /** The distance between the last two values of an entry, such as those of an MSET. */
  #usualGap = 0;

  /** The batch has a value at `[start, end)`. */
  add(start: number, end: number): void {
    this.#values[this.#length++] = start;
    this.#values[this.#length++] = end;
  }
  /** Another batch begins. */
  clear(): void {
    this.#length = this.#next = this.#latest = 0;
    if (this.#values.length > RETAINED_LENGTH_MAX) this.#values.length = this.#matches.length = 0;
  }

  /**
   * Appends the shared form of the entry `bytes[start, end)` to the batch, prefixed with its length. Returns false,
   * and writes nothing, if the entry has none of the values.
   */
  writeEntry(bytes: Uint8Array, start: number, end: number, batch: ByteWriter): boolean {
    const next = this.#next;
    this.#matchesLength = 0;
    this.#comparisonsLeft = EFFORT * (end - start);
    let offset = this.#matchUsual(bytes, start, end, batch.bytes);
    offset = this.#match(this.#next, bytes, offset, end, batch.bytes);
    if (offset > start) this.#latest = next;
    // An entry has the elements of some commands twice (effect.ts), and can have the values of the one before it.
    if (this.#match(this.#latest, bytes, offset, end, batch.bytes) === start) return false;
    this.#usualOffset = this.#matches[0]! - start;
    this.#write(bytes, start, end, batch);
    return true;
  }

  /** Like `#match`, but only checks whether the next value is at the usual offset. */
  #matchUsual(bytes: Uint8Array, start: number, end: number, batch: Uint8Array): number {
    const index = this.#next;
    if (index === this.#length) return start;
    const offset = start + this.#usualOffset;
    const length = this.#lengthAt(index);
    const isThere = offset + length <= end && this.#isEqual(bytes, offset, batch, this.#values[index]!, length);
    return isThere ? this.#addMatch(offset, index) : start;
  }
  /** Finds the values from index `first` on in `bytes[offset, end)`. Returns the offset after the last match. */
  #match(first: number, bytes: Uint8Array, offset: number, end: number, batch: Uint8Array): number {
    for (let i = first; i < this.#length && i < first + 2 * TRIES; i += 2) {
      if (this.#lengthAt(i) > end - offset) continue;
      const found = this.#find(bytes, offset, end, batch, i);
      if (found < 0) continue;
      this.#usualGap = found - offset;
      offset = this.#addMatch(found, i);

      first = i + 2;
    }
    return offset;
  }
  /** Returns the offset after the value. */
  #addMatch(offset: number, index: number): number {
    this.#matches[this.#matchesLength++] = offset;
    this.#matches[this.#matchesLength++] = index;
    this.#next = Math.max(this.#next, index + 2);
    return offset + this.#lengthAt(index);
  }
  #lengthAt(index: number): number {
    return this.#values[index + 1]! - this.#values[index]!;
  }

  /** The offset of the value at `index` in `bytes[from, end)`; -1 if it isn't found. */
  #find(bytes: Uint8Array, from: number, end: number, batch: Uint8Array, index: number): number {
    const start = this.#values[index]!;
    const length = this.#lengthAt(index);
    const usual = from + this.#usualGap;
    if (usual + length <= end && this.#isEqual(bytes, usual, batch, start, length)) return usual;
    const first = batch[start];

    const final = batch[start + length - 1];
    const last = Math.min(end - length, from + this.#comparisonsLeft);
    for (let offset = from; offset <= last; offset++) {
      if (bytes[offset] !== first || bytes[offset + length - 1] !== final) continue;
      if (this.#isEqual(bytes, offset, batch, start, length)) return offset;
      if (this.#comparisonsLeft < 0) return -1;
    }
    this.#comparisonsLeft -= Math.max(0, last - from);
    return -1;
  }
  /** Charges a mismatch to `#comparisonsLeft`. */
  #isEqual(bytes: Uint8Array, offset: number, batch: Uint8Array, start: number, length: number): boolean {
    const looped = Math.min(length, LOOP_BYTES_MAX);
    const startsEqual = equalBytes(bytes, offset, offset + looped, batch, start, start + looped);
    const isEqual = startsEqual && (looped === length ||
      Buffer.compare(bytes.subarray(offset, offset + length), batch.subarray(start, start + length)) === 0);
    if (!isEqual) this.#comparisonsLeft -= startsEqual ? length : looped >> 3;
    return isEqual;
  }

  #write(bytes: Uint8Array, start: number, end: number, batch: ByteWriter): void {
    const entryOffset = batch.length;
    integer.write(this.#sharedLength(start, end, entryOffset), batch);
    for (let i = 0; i < this.#matchesLength; i += 2) {
      const found = this.#matches[i]!;
      const index = this.#matches[i + 1]!;
      writeOwn(bytes, start, found, batch);
      integer.write(entryOffset - this.#values[index]!, batch);
      integer.write(this.#lengthAt(index), batch);
      start = found + this.#lengthAt(index);
    }
    writeOwn(bytes, start, end, batch);
  }
  /** The number of bytes that `#write` adds after the length. */
  #sharedLength(start: number, end: number, entryOffset: number): number {
    let sum = 0;
    for (let i = 0; i < this.#matchesLength; i += 2) {
      const own = this.#matches[i]! - start;
      const index = this.#matches[i + 1]!;
      const length = this.#lengthAt(index);
      sum += sizeOfInteger(own) + own + sizeOfInteger(entryOffset - this.#values[index]!) + sizeOfInteger(length);
      start += own + length;
    }
    return sum + sizeOfInteger(end - start) + end - start;
  }
}

function writeOwn(bytes: Uint8Array, start: number, end: number, out: ByteWriter): void {
  integer.write(end - start, out);
  out.copy(bytes, start, end);
}

/** Returns the entry whose shared form is `shared`. `read` returns a value, which is borrowed. */
export function joinEntry(shared: Uint8Array, read: (distance: number, length: number) => Uint8Array): Uint8Array {
  const input = new BinaryReader(shared);
  const out = new ByteWriter(2 * shared.length);
  for (;;) {
    const start = input.take(input.count());
    out.copy(shared, start, input.offset);
    if (input.offset === input.end) return out.bytes.slice(0, out.length);
    out.copy(read(integer.read(input), integer.read(input)));
  }
}
