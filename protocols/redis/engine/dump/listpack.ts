/** The compact forms in which Redis dumps small collections: `listpack.md` and `intset.c` in its sources. */
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";

/** Total bytes and number of elements. */
const LISTPACK_HEADER_BYTES = 6;
const LISTPACK_END = 0xff;
const INTSET_HEADER_BYTES = 8;

/** Thrown for a payload that is damaged, or has a type that this engine doesn't store. */
export class BadPayload extends Error {}

/** Returns the elements of a listpack; integers as text. */
export function readListpack(bytes: Uint8Array): Uint8Array[] {
  const elements: Uint8Array[] = [];
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let offset = LISTPACK_HEADER_BYTES;
  try {
    while (view.getUint8(offset) !== LISTPACK_END) {
      const start = offset;
      const first = view.getUint8(offset);
      let value: Uint8Array | number | bigint;
      if (first < 0x80) [value, offset] = [first, offset + 1];
      else if (first < 0xc0) [value, offset] = readString(bytes, offset + 1, first & 0x3f);
      else if (first < 0xe0) {
        const unsigned = (first & 0x1f) * 256 + view.getUint8(offset + 1);
        [value, offset] = [unsigned >= 4096 ? unsigned - 8192 : unsigned, offset + 2];
      } else if (first < 0xf0) {
        [value, offset] = readString(bytes, offset + 2, (first & 0x0f) * 256 + view.getUint8(offset + 1));
      } else if (first === 0xf0) [value, offset] = readString(bytes, offset + 5, view.getUint32(offset + 1, true));
      else if (first === 0xf1) [value, offset] = [view.getInt16(offset + 1, true), offset + 3];
      else if (first === 0xf2) {
        [value, offset] = [view.getInt8(offset + 3) * 65536 + view.getUint16(offset + 1, true), offset + 4];
      } else if (first === 0xf3) [value, offset] = [view.getInt32(offset + 1, true), offset + 5];
      else if (first === 0xf4) [value, offset] = [view.getBigInt64(offset + 1, true), offset + 9];
      else throw new BadPayload("an unknown listpack element");
      elements.push(value instanceof Uint8Array ? value : encode(String(value)));
      offset += backLengthBytes(offset - start);
    }
  } catch (error) {
    if (error instanceof RangeError) throw new BadPayload("a listpack without an end");
    throw error;
  }
  return elements;
}

function readString(bytes: Uint8Array, start: number, length: number): [Uint8Array, number] {
  const end = start + length;
  if (end >= bytes.length) throw new BadPayload("a listpack element is too long");
  return [bytes.subarray(start, end), end];
}

/** Each element is followed by its length, in 7 bits per byte. The limits are those of `lpEncodeBacklen`. */
function backLengthBytes(length: number): number {
  if (length <= 127) return 1;
  if (length < 16383) return 2;
  if (length < 2097151) return 3;
  return length < 268435455 ? 4 : 5;
}

/** Writes a listpack. */
export class ListpackWriter {
  readonly #out = new ByteWriter(256);
  #count = 0;

  constructor() {
    this.#out.length = LISTPACK_HEADER_BYTES;
  }

  integer(value: number | bigint): void {
    const out = this.#out;
    const start = out.length;
    if (value >= 0 && value < 0x80) out.byte(Number(value));
    else {
      out.reserve(9);
      out.byte(0xf4);
      new DataView(out.bytes.buffer).setBigInt64(out.length, BigInt(value), true);
      out.length += 8;
    }
    this.#end(start);
  }
  string(bytes: Uint8Array): void {
    const out = this.#out;
    const start = out.length;
    const { length } = bytes;
    if (length < 64) out.byte(0x80 | length);
    else if (length < 4096) {
      out.byte(0xe0 | (length >> 8));
      out.byte(length);
    } else {
      out.byte(0xf0);
      for (let shift = 0; shift < 32; shift += 8) out.byte(length >>> shift);
    }
    out.copy(bytes);
    this.#end(start);
  }
  /** Writes the length of the element, the lowest 7 bits last. */
  #end(start: number): void {
    const length = this.#out.length - start;
    const bytes = backLengthBytes(length);
    for (let i = bytes - 1; i >= 0; i--) {
      this.#out.byte((Math.floor(length / 2 ** (7 * i)) & 0x7f) | (i === bytes - 1 ? 0 : 0x80));
    }
    this.#count++;
  }
  finish(): Uint8Array {
    const out = this.#out;
    out.byte(LISTPACK_END);
    const bytes = out.take();
    const view = new DataView(bytes.buffer);
    view.setUint32(0, bytes.length, true);
    // 65535 if there are more.
    view.setUint16(4, Math.min(this.#count, 0xffff), true);
    return bytes;
  }
}

/** Returns the members of a set of integers, as text. */
export function readIntegerSet(bytes: Uint8Array): Uint8Array[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < INTSET_HEADER_BYTES) throw new BadPayload("a set of integers without a header");
  const size = view.getUint32(0, true);
  const count = view.getUint32(4, true);
  const isValid = (size === 2 || size === 4 || size === 8) && bytes.length === INTSET_HEADER_BYTES + size * count;
  if (!isValid) throw new BadPayload("a set of integers with a wrong length");
  return Array.from({ length: count }, (_, i) => {
    const offset = INTSET_HEADER_BYTES + i * size;
    if (size === 8) return encode(String(view.getBigInt64(offset, true)));
    return encode(String(size === 2 ? view.getInt16(offset, true) : view.getInt32(offset, true)));
  });
}
