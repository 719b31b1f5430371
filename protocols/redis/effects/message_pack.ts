/**
 * Reads the values that a script has packed with `cmsgpack.pack`
 * (https://github.com/msgpack/msgpack/blob/master/spec.md), and writes them as a reply of the command that the script
 * has called.
 */
import { type ByteWriter, decodeLatin1 } from "../../../core/lib/bytes.ts";
import { formatDouble } from "../../../core/lib/format_double.ts";
import { writeBulk } from "../wire/build_request.ts";

/** Kinds of values. */
export const Packed = { Null: 0, Number: 1, Text: 2, Array: 3, Map: 4, True: 5, False: 6 } as const;
export type Packed = typeof Packed[keyof typeof Packed];

/** The input isn't valid MessagePack. The message matches the error of `cmsgpack`. */
export class BadPack extends Error {}

/** For each type byte that a number follows: the kind of the value, the size of the number, and how it is read. */
const heads: Readonly<Record<number, readonly [Packed, number, (view: DataView, at: number) => number | bigint]>> = {
  0xca: [Packed.Number, 4, (view, at) => view.getFloat32(at)],
  0xcb: [Packed.Number, 8, (view, at) => view.getFloat64(at)],
  0xcc: [Packed.Number, 1, (view, at) => view.getUint8(at)],
  0xcd: [Packed.Number, 2, (view, at) => view.getUint16(at)],
  0xce: [Packed.Number, 4, (view, at) => view.getUint32(at)],
  0xcf: [Packed.Number, 8, (view, at) => view.getBigUint64(at)],
  0xd0: [Packed.Number, 1, (view, at) => view.getInt8(at)],
  0xd1: [Packed.Number, 2, (view, at) => view.getInt16(at)],
  0xd2: [Packed.Number, 4, (view, at) => view.getInt32(at)],
  0xd3: [Packed.Number, 8, (view, at) => view.getBigInt64(at)],
  0xd9: [Packed.Text, 1, (view, at) => view.getUint8(at)],
  0xda: [Packed.Text, 2, (view, at) => view.getUint16(at)],
  0xdb: [Packed.Text, 4, (view, at) => view.getUint32(at)],
  0xdc: [Packed.Array, 2, (view, at) => view.getUint16(at)],
  0xdd: [Packed.Array, 4, (view, at) => view.getUint32(at)],
  0xde: [Packed.Map, 2, (view, at) => view.getUint16(at)],
  0xdf: [Packed.Map, 4, (view, at) => view.getUint32(at)],
};

export class PackedReader {
  bytes: Uint8Array = new Uint8Array(0);
  end = 0;
  offset = 0;
  /** The last string is `bytes[textStart, textEnd)`. */
  textStart = 0;
  textEnd = 0;
  number: number | bigint = 0;
  /** Elements of an array, or pairs of a map. */
  count = 0;
  #view: DataView = new DataView(new ArrayBuffer(0));

  begin(bytes: Uint8Array, start: number, end: number): this {
    this.bytes = bytes;
    this.offset = start;
    this.end = end;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    return this;
  }
  get isAtEnd(): boolean {
    return this.offset >= this.end;
  }

  /** The last string, with one character for each byte. */
  get text(): string {
    return decodeLatin1(this.bytes, this.textStart, this.textEnd);
  }
  /** The last number, as Redis prints it. */
  get digits(): string {
    return typeof this.number === "bigint" ? String(this.number) : formatDouble(this.number);
  }

  /** Goes to the next value. Throws `BadPack`. */
  next(): Packed {
    const type = this.bytes[this.#take(1)]!;
    if (type < 0x80) return this.#found(Packed.Number, type);
    if (type < 0xa0) return this.#found(type < 0x90 ? Packed.Map : Packed.Array, type & 15);
    if (type < 0xc0) return this.#found(Packed.Text, type & 31);
    if (type >= 0xe0) return this.#found(Packed.Number, type - 256);
    if (type === 0xc0) return Packed.Null;
    if (type === 0xc2 || type === 0xc3) return type === 0xc3 ? Packed.True : Packed.False;
    const head = heads[type];
    if (head === undefined) throw new BadPack("Bad data format in input.");
    return this.#found(head[0], head[2](this.#view, this.#take(head[1])));
  }
  /** `number` is the value of a number, and the length of anything else. */
  #found(kind: Packed, number: number | bigint): Packed {
    if (kind === Packed.Number) this.number = number;
    else if (kind !== Packed.Text) this.count = Number(number);
    else {
      this.textStart = this.#take(Number(number));
      this.textEnd = this.offset;
    }
    return kind;
  }
  /** Skips `count` bytes, and returns the offset of the first one. */
  #take(count: number): number {
    if (this.offset + count > this.end) throw new BadPack("Missing bytes in input.");
    return (this.offset += count) - count;
  }

  /**
   * Writes the next value, which is the Lua form of a reply, in RESP3. A status, an error, a double, a set and a map
   * are tables with one field.
   */
  copyReply(out: ByteWriter): void {
    const kind = this.next();
    if (kind === Packed.Null || kind === Packed.False) return out.ascii("_\r\n");
    if (kind === Packed.True) return out.ascii("#t\r\n");
    if (kind === Packed.Number) return out.ascii(`:${this.digits}\r\n`);
    if (kind === Packed.Text) return void writeBulk(this.bytes, this.textStart, this.textEnd, out);
    if (kind === Packed.Array) return this.#copyElements("*", this.count, out);
    const pairs = this.count;
    const { offset } = this;
    const name = pairs === 1 && this.next() === Packed.Text ? this.text : "";
    if (name === "ok" && this.next() === Packed.Text) return out.ascii("+OK\r\n");
    if (name === "err" && this.next() === Packed.Text) return out.ascii("-ERR\r\n");
    if (name === "double" && this.next() === Packed.Number) return out.ascii(`,${this.digits}\r\n`);
    if (name === "map") {
      this.next();
      return this.#copyElements("%", this.count, out);
    }
    if (name === "set") {
      this.next();
      out.ascii(`~${this.count}\r\n`);
      for (let left = this.count; left > 0; left--) {
        this.copyReply(out);
        // Skip the member's value, which is always true.
        this.next();
      }
      return;
    }
    // An array with null elements.
    this.offset = offset;
    this.#copySparse(pairs, out);
  }
  #copyElements(type: "*" | "%", count: number, out: ByteWriter): void {
    out.ascii(`${type}${count}\r\n`);
    for (let left = type === "%" ? 2 * count : count; left > 0; left--) this.copyReply(out);
  }
  #copySparse(pairs: number, out: ByteWriter): void {
    const elements = new Map<number, number>();
    for (let left = pairs; left > 0; left--) {
      this.next();
      elements.set(Number(this.number), this.offset);
      this.#skip();
    }
    const { offset } = this;
    const length = elements.keys().reduce((max, index) => Math.max(max, index), 0);
    out.ascii(`*${length}\r\n`);
    for (let i = 1; i <= length; i++) {
      const element = elements.get(i);
      if (element === undefined) out.ascii("_\r\n");
      else {
        this.offset = element;
        this.copyReply(out);
      }
    }
    this.offset = offset;
  }
  #skip(): void {
    const kind = this.next();
    if (kind !== Packed.Array && kind !== Packed.Map) return;
    for (let left = kind === Packed.Map ? 2 * this.count : this.count; left > 0; left--) this.#skip();
  }
}
