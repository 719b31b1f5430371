/** The checksum at the end of a DUMP payload: CRC-64/Redis, reflected, with the polynomial of D. T. Jones. */

import { readLength, writeLength } from "../../../core/lib/binary_codec.ts";

/** 0xad93d23594c935a9 with its bits reversed. Split into halves, because numbers have no 64-bit operations. */
const POLYNOMIAL_HIGH = 0x95ac9329;
const POLYNOMIAL_LOW = 0xac4bc9b5;

/** Entry `256 * n + byte` is the checksum of that byte followed by `n` zeros, so that a step can take 8 bytes. */
const tableHigh = new Int32Array(8 * 256);
const tableLow = new Int32Array(8 * 256);
/** Maps the highest byte of a table entry, which is unique, to the entry's index. */
const indexOfHigh = new Uint8Array(256);
for (let byte = 0; byte < 256; byte++) {
  let high = 0;
  let low = byte;
  for (let bit = 0; bit < 8; bit++) {
    const isSet = (low & 1) !== 0;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (isSet) {
      low ^= POLYNOMIAL_LOW;
      high ^= POLYNOMIAL_HIGH;
    }
  }
  tableHigh[byte] = high;
  tableLow[byte] = low;
  indexOfHigh[high >>> 24] = byte;
}
for (let i = 256; i < tableLow.length; i++) {
  const [low, high] = [tableLow[i - 256]!, tableHigh[i - 256]!];
  tableLow[i] = ((low >>> 8) | (high << 24)) ^ tableLow[low & 255]!;
  tableHigh[i] = (high >>> 8) ^ tableHigh[low & 255]!;
}

function lookUp(table: Int32Array, low: number, high: number): number {
  return table[0x700 | low & 255]! ^ table[0x600 | low >> 8 & 255]! ^ table[0x500 | low >> 16 & 255]! ^
    table[0x400 | low >>> 24]! ^ table[0x300 | high & 255]! ^ table[0x200 | high >> 8 & 255]! ^
    table[0x100 | high >> 16 & 255]! ^ table[high >>> 24]!;
}

/**
 * Returns the checksum of `bytes`: 8 bytes, little-endian. If `checksum` is that of the bytes before them, it is
 * updated in place.
 */
export function crc64(bytes: Uint8Array, checksum: Uint8Array = new Uint8Array(8)): Uint8Array {
  let low = readLength(checksum, 0) | 0;
  let high = readLength(checksum, 4) | 0;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let i = 0;
  for (const last = bytes.length - 8; i <= last; i += 8) {
    const first = low ^ view.getInt32(i, true);
    const second = high ^ view.getInt32(i + 4, true);
    low = lookUp(tableLow, first, second);
    high = lookUp(tableHigh, first, second);
  }
  for (; i < bytes.length; i++) {
    const index = (low ^ bytes[i]!) & 255;
    low = ((low >>> 8) | (high << 24)) ^ tableLow[index]!;
    high = (high >>> 8) ^ tableHigh[index]!;
  }
  writeLength(low, checksum, 0);
  writeLength(high, checksum, 4);
  return checksum;
}

/**
 * Replaces the bytes `[end - last.length, end)` with `last`, and updates the checksum stored at `end`. Runs the CRC
 * backwards over the replaced bytes, so it doesn't read the rest of the payload.
 */
export function replaceEnd(bytes: Uint8Array, end: number, last: readonly number[]): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset + end, 8);
  let low = view.getInt32(0, true);
  let high = view.getInt32(4, true);
  const start = end - last.length;
  for (let i = end - 1; i >= start; i--) {
    const index = indexOfHigh[high >>> 24]!;
    const shifted = low ^ tableLow[index]!;
    high = ((high ^ tableHigh[index]!) << 8) | (shifted >>> 24);
    low = (shifted << 8) | (index ^ bytes[i]!);
  }
  bytes.set(last, start);
  view.setInt32(0, low, true);
  view.setInt32(4, high, true);
  crc64(bytes.subarray(start, end), bytes.subarray(end));
}
