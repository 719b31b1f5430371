/** The compact forms in which Redis dumps small collections: `listpack.md` and `intset.c` in its sources. */
import { ByteWriter, encode } from "../../../core/lib/bytes.ts";
import { appendView, BadPayload, PayloadReader } from "./encoding.ts";

/** Total bytes and number of elements. */
const LISTPACK_HEADER_BYTES = 6;
const LISTPACK_END = 0xff;
/** The size of an integer in bytes, by its encoding. */
const integerBytes: Readonly<Record<number, number>> = { 0xf1: 2, 0xf2: 3, 0xf3: 4, 0xf4: 8 };

/** Returns the elements of a listpack; integers as text. */
export function readListpack(bytes: Uint8Array): Uint8Array[] {
  const reader = new PayloadReader(bytes);
  const elements: Uint8Array[] = [];
  reader.skip(LISTPACK_HEADER_BYTES);
  while (bytes[reader.offset] !== LISTPACK_END) {
    const start = reader.offset;
    elements.push(readElement(reader));
    reader.skip(backLengthBytes(reader.offset - start));
  }
  return elements;
}

function readElement(reader: PayloadReader): Uint8Array {
  const first = reader.byte();
  if (first < 0x80) return encode(String(first));
  if (first < 0xc0) return reader.take(first & 0x3f);
  // A signed 13-bit integer.
  if (first < 0xe0) return encode(String((first << 8 | reader.byte()) << 19 >> 19));
  if (first < 0xf0) return reader.take((first & 0x0f) * 256 + reader.byte());
  if (first === 0xf0) return reader.take(reader.view(4).getUint32(0, true));
  if (integerBytes[first] === undefined) throw new BadPayload("an unknown listpack element");
  return reader.digits(integerBytes[first]);
}

/** Each element is followed by its length, in 7 bits per byte. The limits are those of `lpEncodeBacklen`. */
function backLengthBytes(length: number): number {
  if (length <= 127) return 1;
  if (length < 16383) return 2;
  if (length < 2097151) return 3;
  return length < 268435455 ? 4 : 5;
}

/** Writes listpacks, one after the other. */
export class ListpackWriter {
  readonly #out = new ByteWriter(256);
  #count = 0;

  get byteCount(): number {
    return this.#out.length;
  }
  begin(): void {
    this.#out.length = LISTPACK_HEADER_BYTES;
    this.#count = 0;
  }
  /** Writes a signed 32-bit integer. */
  integer(value: number): void {
    const out = this.#out;
    out.reserve(6);
    const { bytes, length: start } = out;
    let end = start;
    if ((value & 0x7f) === value) bytes[end++] = value;
    else {
      const isShort = value << 16 >> 16 === value;
      bytes[end++] = isShort ? 0xf1 : 0xf3;
      for (let shift = 0; shift < (isShort ? 16 : 32); shift += 8) bytes[end++] = value >> shift;
    }
    bytes[end] = end - start;
    out.length = end + 1;
    this.#count++;
  }
  /** Writes the low 64 bits of an integer. */
  bigInteger(value: bigint): void {
    this.#out.byte(0xf4);
    appendView(this.#out, 8).setBigInt64(0, value, true);
    this.#end(this.#out.length - 9);
  }
  string(bytes: Uint8Array, from: number, to: number): void {
    const out = this.#out;
    const start = out.length;
    const length = to - from;
    if (length < 64) out.byte(0x80 | length);
    else if (length < 4096) {
      out.byte(0xe0 | (length >> 8));
      out.byte(length);
    } else {
      out.byte(0xf0);
      for (let shift = 0; shift < 32; shift += 8) out.byte(length >>> shift);
    }
    out.copy(bytes, from, to);
    this.#end(start);
  }
  /** Writes the length of the element, the lowest 7 bits last. */
  #end(start: number): void {
    const length = this.#out.length - start;
    const last = backLengthBytes(length) - 1;
    for (let i = last; i >= 0; i--) this.#out.byte(length >>> 7 * i & 0x7f | (i === last ? 0 : 0x80));
    this.#count++;
  }
  /** Replaces the first element. Both are integers from 0 to 127. */
  replaceFirst(value: number): void {
    this.#out.bytes[LISTPACK_HEADER_BYTES] = value;
  }
  /** The result is borrowed until `begin`. */
  finish(): Uint8Array {
    const out = this.#out;
    out.byte(LISTPACK_END);
    const view = new DataView(out.bytes.buffer);
    view.setUint32(0, out.length, true);
    // The element count saturates at 65535.
    view.setUint16(4, Math.min(this.#count, 0xffff), true);
    return out.bytes.subarray(0, out.length);
  }
}

/** Returns the members of a set of integers, as text. */
export function readIntegerSet(bytes: Uint8Array): Uint8Array[] {
  const reader = new PayloadReader(bytes);
  const size = reader.view(4).getUint32(0, true);
  const count = reader.view(4).getUint32(0, true);
  const isValid = (size === 2 || size === 4 || size === 8) && bytes.length === reader.offset + size * count;
  if (!isValid) throw new BadPayload("a set of integers with a wrong length");
  return Array.from({ length: count }, () => reader.digits(size));
}
