/** Lengths, strings and times in the payload of DUMP (payload.ts). */
import { ByteWriter, copyBytes, encode } from "../../../core/lib/bytes.ts";
import type { ValueWriter } from "../../../core/pipeline/reply_writer.ts";
import { decompress } from "./lzf.ts";

/** Encodings of a string, in place of its length. */
const Encoding = { Int8: 0, Int16: 1, Int32: 2, Lzf: 3 } as const;
const LENGTH_BYTES_MAX = 9;

/** Thrown for a payload that is damaged, or has a type that this engine doesn't store. */
export class BadPayload extends Error {}

/** The bytes end within a value. */
export class Truncated extends BadPayload {
  constructor() {
    super("it ends too early");
  }
}

/** Reads a payload, and checks every length against the remaining bytes before using it. */
export class PayloadReader {
  offset = 0;
  readonly bytes: Uint8Array;
  /** `length` found the encoding of a string. */
  #isEncoded = false;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  byte(): number {
    this.skip(1);
    return this.bytes[this.offset - 1]!;
  }
  take(count: number): Uint8Array {
    this.skip(count);
    return this.bytes.subarray(this.offset - count, this.offset);
  }
  view(count: number): DataView {
    return new DataView(this.bytes.buffer, this.take(count).byteOffset, count);
  }
  /** Reads a signed little-endian integer of `size` bytes, and returns its decimal digits. */
  digits(size: number): Uint8Array {
    const view = this.view(size);
    if (size === 8) return encode(String(view.getBigInt64(0, true)));
    let value = view.getInt8(size - 1);
    for (let i = size - 2; i >= 0; i--) value = value * 256 + view.getUint8(i);
    return encode(String(value));
  }
  skip(count: number): void {
    if (!(this.offset + count <= this.bytes.length)) throw new Truncated();
    this.offset += count;
  }

  /** Unix time in ms; -1 for never. */
  time(): number {
    return Number(this.view(8).getBigInt64(0, true));
  }

  /** Reads a length, encoded in 6 bits, 14 bits, or 4 or 8 additional bytes. */
  length(): number {
    const first = this.byte();
    this.#isEncoded = first >= 0xc0;
    if (this.#isEncoded || first < 0x40) return first & 0x3f;
    if (first < 0x80) return (first & 0x3f) * 256 + this.byte();
    if (first > 0x81) throw new BadPayload("an unknown length");
    let length = 0;
    for (const byte of this.take(first === 0x80 ? 4 : 8)) length = length * 256 + byte;
    return length;
  }
  /** A length that can have 64 bits. */
  integer(): bigint {
    if (this.bytes[this.offset] !== 0x81) return BigInt(this.length());
    this.offset++;
    return this.view(8).getBigUint64(0);
  }
  /** The number of elements that follow. Each takes at least one byte. */
  count(): number {
    const count = this.length();
    if (count > this.bytes.length - this.offset) throw new Truncated();
    return count;
  }

  string(): Uint8Array {
    const length = this.length();
    if (!this.#isEncoded) return this.take(length);
    if (length === Encoding.Lzf) {
      const compressed = this.length();
      const size = this.length();
      const value = decompress(this.take(compressed), size);
      if (value === undefined) throw new BadPayload("a string that can't be decompressed");
      return value;
    }
    if (length > Encoding.Int32) throw new BadPayload("an unknown encoding");
    return this.digits(2 ** length);
  }

  skipString(): void {
    const length = this.length();
    if (!this.#isEncoded) return this.skip(length);
    if (length <= Encoding.Int32) return this.skip(2 ** length);
    if (length !== Encoding.Lzf) throw new BadPayload("an unknown encoding");
    const compressed = this.length();
    this.length();
    this.skip(compressed);
  }

  strings(count: number): Uint8Array[] {
    if (count > this.bytes.length - this.offset) throw new Truncated();
    return Array.from({ length: count }, () => this.string());
  }
}

/** Appends `count` bytes to `out`, and returns a view with which the caller sets them. */
export function appendView(out: ByteWriter, count: number): DataView {
  out.reserve(count);
  out.length += count;
  return new DataView(out.bytes.buffer, out.length - count, count);
}

export function writeLength(length: number | bigint, out: ByteWriter): void {
  if (length > 0xffffffff) {
    out.byte(0x81);
    return appendView(out, 8).setBigUint64(0, BigInt(length));
  }
  length = Number(length);
  if (length < 0x40) return out.byte(length);
  if (length < 0x4000) {
    out.byte(0x40 | (length >> 8));
    return out.byte(length);
  }
  out.byte(0x80);
  for (let shift = 24; shift >= 0; shift -= 8) out.byte(length >>> shift);
}

/** Creating a view for each number would take longer than writing it. */
const number = new DataView(new ArrayBuffer(8));
const numberBytes = new Uint8Array(number.buffer);

export function writeTime(ms: number, out: ByteWriter): void {
  number.setInt32(0, ms, true);
  number.setInt32(4, Math.floor(ms / 2 ** 32), true);
  out.copy(numberBytes);
}
export function writeScore(score: number, out: ByteWriter): void {
  number.setFloat64(0, score, true);
  out.copy(numberBytes);
}

export function writeString(bytes: Uint8Array, out: ByteWriter): void {
  writeLength(bytes.length, out);
  out.copy(bytes);
}
/** Lets the data types write their elements as strings, without a copy of each. */
export function stringWriter(out: ByteWriter): Pick<ValueWriter, "bulk"> {
  return {
    bulk(bytes: Uint8Array, start = 0, end = bytes.length) {
      out.reserve(end - start + LENGTH_BYTES_MAX);
      if (end - start < 0x40) out.bytes[out.length++] = end - start;
      else writeLength(end - start, out);
      out.length = copyBytes(bytes, start, end, out.bytes, out.length);
    },
  };
}
