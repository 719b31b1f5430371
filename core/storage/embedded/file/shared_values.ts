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
import { BinaryReader, integer } from "../../../lib/binary_codec.ts";
import { ByteWriter } from "../../../lib/bytes.ts";

/** A reference to a shorter value saves too little. */
export const SHARED_BYTES_MIN = 24;
/** Number of values that are tried in a row: not every changed value is in an entry. */
const TRIES = 4;
/** Limits the comparisons for an entry to this multiple of its length. */
const EFFORT = 8;
/** Beyond this length, the runtime compares faster than a loop. */
const LOOP_BYTES_MAX = 256;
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
  readonly #out = new ByteWriter();

  /** The batch has a value at `[start, end)`. */
  add(start: number, end: number): void {
    this.#values[this.#length++] = start;
    this.#values[this.#length++] = end;
  }
  /** Another batch begins. */
  clear(): void {
    this.#length = this.#next = this.#latest = 0;
    if (this.#values.length > RETAINED_LENGTH_MAX) this.#values.length = 0;
    this.#out.reset();
  }

  /**
   * Returns the form of an entry that is to be written at `entryOffset` in the batch, valid until the next call.
   * Returns undefined if it has none of the values.
   */
  share(entry: Uint8Array, batch: Uint8Array, entryOffset: number): ByteWriter | undefined {
    const next = this.#next;
    this.#out.clear();
    this.#comparisonsLeft = EFFORT * entry.length;
    let offset = this.#replace(next, entry, 0, batch, entryOffset);
    if (offset > 0) this.#latest = next;
    // An entry has the elements of some commands twice (effect.ts), and can have the values of the one before it.
    offset = this.#replace(this.#latest, entry, offset, batch, entryOffset);
    if (offset === 0) return undefined;
    writeOwn(entry, offset, entry.length, this.#out);
    return this.#out;
  }

  /**
   * Writes the entry from `offset` on, with references to the values from index `first` on. Returns the offset after
   * the last value that was replaced.
   */
  #replace(first: number, entry: Uint8Array, offset: number, batch: Uint8Array, entryOffset: number): number {
    const values = this.#values;
    for (let i = first; i < this.#length && i < first + 2 * TRIES; i += 2) {
      const start = values[i]!;
      const length = values[i + 1]! - start;
      const found = this.#find(entry, offset, batch, start, length);
      if (found < 0) continue;
      writeOwn(entry, offset, found, this.#out);
      integer.write(entryOffset - start, this.#out);
      integer.write(length, this.#out);
      offset = found + length;
      first = i + 2;
      this.#next = Math.max(this.#next, first);
    }
    return offset;
  }

  /** The offset of `batch[start, start + length)` in the entry, from `from` on; -1 if it isn't found. */
  #find(entry: Uint8Array, from: number, batch: Uint8Array, start: number, length: number): number {
    const first = batch[start];
    const looped = Math.min(length, LOOP_BYTES_MAX);
    const last = Math.min(entry.length - length, from + this.#comparisonsLeft);
    for (let offset = from; offset <= last; offset++) {
      if (entry[offset] !== first) continue;
      let equal = 1;
      while (equal < looped && entry[offset + equal] === batch[start + equal]) equal++;
      if (equal === length) return offset;
      if (equal === looped) {
        if (Buffer.compare(entry.subarray(offset, offset + length), batch.subarray(start, start + length)) === 0) {
          return offset;
        }
        equal = length;
      }
      if ((this.#comparisonsLeft -= equal) < 0) return -1;
    }
    this.#comparisonsLeft -= Math.max(0, last - from);
    return -1;
  }
}

function writeOwn(entry: Uint8Array, start: number, end: number, out: ByteWriter): void {
  integer.write(end - start, out);
  out.copy(entry, start, end);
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
