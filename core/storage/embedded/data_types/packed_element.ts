/**
 * An element of a list in memory: `length | bytes | length`, so that a list can be read in both directions. A length
 * below `LONG` takes one byte. Other lengths take four, and a byte `LONG` on the outer side.
 */
import { writeLength } from "../../../lib/binary_codec.ts";
import { copyBytes } from "../../../lib/bytes.ts";

export const LONG = 255;

/** What an element of `length` bytes takes in a chunk. */
export function sizeOf(length: number): number {
  return length < LONG ? length + 2 : length + 10;
}

/** Writes the element `source[from, to)`. */
export function writeElement(bytes: Uint8Array, offset: number, source: Uint8Array, from: number, to: number): void {
  const length = to - from;
  if (length < LONG) {
    bytes[offset] = length;
    bytes[copyBytes(source, from, to, bytes, offset + 1)] = length;
    return;
  }
  bytes[offset] = LONG;
  writeLength(length, bytes, offset + 1);
  const end = copyBytes(source, from, to, bytes, offset + 5);
  writeLength(length, bytes, end);
  bytes[end + 4] = LONG;
}
