/** Lengths, strings and times in the payload of DUMP (payload.ts). */
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import { BadPayload } from "./listpack.ts";
import { decompress } from "./lzf.ts";

/** Encodings of a string, in place of its length. */
const Encoding = { Int8: 0, Int16: 1, Int32: 2, Lzf: 3 } as const;

/** The bytes end within a value. */
export class Truncated extends BadPayload {
  constructor() {
    super("it ends too early");
  }
}

/** Checks every length against what is left, before it is used. */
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
  skip(count: number): void {
    if (!(this.offset + count <= this.bytes.length)) throw new Truncated();
    this.offset += count;
  }

  /** Unix time in ms; -1 for never. */
  time(): number {
    const bytes = this.take(8);
    return Number(new DataView(bytes.buffer, bytes.byteOffset).getBigInt64(0, true));
  }

  /** 6 bits, 14 bits, or 4 or 8 more bytes. */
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
    const bytes = this.take(8);
    return new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0);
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
    const bytes = this.take(2 ** length);
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    const value = length === Encoding.Int8
      ? view.getInt8(0)
      : length === Encoding.Int16
      ? view.getInt16(0, true)
      : view.getInt32(0, true);
    return encode(String(value));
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

export function writeLength(length: number | bigint, out: ByteWriter): void {
  if (length > 0xffffffff) {
    out.byte(0x81);
    out.reserve(8);
    new DataView(out.bytes.buffer).setBigUint64(out.length, BigInt(length));
    out.length += 8;
    return;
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

export function writeTime(ms: number, out: ByteWriter): void {
  out.reserve(8);
  new DataView(out.bytes.buffer).setBigInt64(out.length, BigInt(ms), true);
  out.length += 8;
}

export function writeString(bytes: Uint8Array, out: ByteWriter): void {
  writeLength(bytes.length, out);
  out.copy(bytes);
}
