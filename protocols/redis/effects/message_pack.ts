/**
 * Reads the values that a script has packed with `cmsgpack.pack` (https://github.com/msgpack/msgpack/blob/master/spec.md),
 * and writes them as a reply of the command that the script has called.
 */
import { type ByteWriter, decode } from "../../../core/lib/bytes.ts";
import { formatDouble } from "../../../core/lib/format_double.ts";

/** Kinds of values. */
export const Packed = { Null: 0, Number: 1, Text: 2, Array: 3, Map: 4, True: 5 } as const;
export type Packed = typeof Packed[keyof typeof Packed];

export class PackedReader {
  bytes: Uint8Array = new Uint8Array(0);
  end = 0;
  offset = 0;
  /** The last text is `bytes[textStart, textEnd)`, and the last number is `digits`. */
  textStart = 0;
  textEnd = 0;
  digits = "";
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

  /** Goes to the next value. */
  next(): Packed {
    const type = this.bytes[this.offset++]!;
    if (type < 0x80) return this.#number(type);
    if (type < 0x90) return this.#aggregate(Packed.Map, type & 15);
    if (type < 0xa0) return this.#aggregate(Packed.Array, type & 15);
    if (type < 0xc0) return this.#text(type & 31);
    if (type >= 0xe0) return this.#number(type - 256);
    const view = this.#view;
    const start = this.offset;
    switch (type) {
      case 0xc0:
      case 0xc2:
        return Packed.Null;
      case 0xc3:
        return Packed.True;
      case 0xca:
        this.offset += 4;
        return this.#number(view.getFloat32(start));
      case 0xcb:
        this.offset += 8;
        return this.#number(view.getFloat64(start));
      case 0xcf:
        this.offset += 8;
        return this.#number(view.getBigUint64(start));
      case 0xd3:
        this.offset += 8;
        return this.#number(view.getBigInt64(start));
      case 0xd0:
        return this.#number(view.getInt8(this.offset++));
      case 0xd1:
        this.offset += 2;
        return this.#number(view.getInt16(start));
      case 0xd2:
        this.offset += 4;
        return this.#number(view.getInt32(start));
      case 0xcc:
        return this.#number(this.#length(1));
      case 0xcd:
        return this.#number(this.#length(2));
      case 0xce:
        return this.#number(this.#length(4));
      case 0xc4:
      case 0xd9:
        return this.#text(this.#length(1));
      case 0xc5:
      case 0xda:
        return this.#text(this.#length(2));
      case 0xc6:
      case 0xdb:
        return this.#text(this.#length(4));
      case 0xdc:
        return this.#aggregate(Packed.Array, this.#length(2));
      case 0xdd:
        return this.#aggregate(Packed.Array, this.#length(4));
      case 0xde:
        return this.#aggregate(Packed.Map, this.#length(2));
      case 0xdf:
        return this.#aggregate(Packed.Map, this.#length(4));
      default:
        throw new Error(`a script has packed a value of type 0x${type.toString(16)}, expected a type of MessagePack`);
    }
  }
  #length(size: 1 | 2 | 4): number {
    const start = this.offset;
    this.offset += size;
    return size === 1 ? this.bytes[start]! : size === 2 ? this.#view.getUint16(start) : this.#view.getUint32(start);
  }
  #number(value: number | bigint): Packed {
    this.digits = typeof value === "bigint" ? String(value) : formatDouble(value);
    return Packed.Number;
  }
  #text(length: number): Packed {
    this.textStart = this.offset;
    this.textEnd = this.offset += length;
    return Packed.Text;
  }
  #aggregate(kind: Packed, count: number): Packed {
    this.count = count;
    return kind;
  }

  /**
   * Writes the next value, which is the Lua form of a reply, in RESP3. A status, a double, a set and a map are tables
   * with one field.
   */
  copyReply(out: ByteWriter): void {
    const kind = this.next();
    if (kind === Packed.Null) return out.ascii("_\r\n");
    if (kind === Packed.True) return out.ascii("#t\r\n");
    if (kind === Packed.Number) return out.ascii(`:${this.digits}\r\n`);
    if (kind === Packed.Text) return this.#copyText(out);
    if (kind === Packed.Array) return this.#copyElements("*", this.count, out);
    const pairs = this.count;
    const { offset } = this;
    const name = pairs === 1 && this.next() === Packed.Text
      ? decode(this.bytes.subarray(this.textStart, this.textEnd))
      : "";
    if (name === "ok" && this.next() === Packed.Text) return out.ascii("+OK\r\n");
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
        // It is true.
        this.next();
      }
      return;
    }
    // An array with null elements.
    this.offset = offset;
    this.#copySparse(pairs, out);
  }
  #copyText(out: ByteWriter): void {
    out.ascii(`$${this.textEnd - this.textStart}\r\n`);
    out.copy(this.bytes, this.textStart, this.textEnd);
    out.ascii("\r\n");
  }
  #copyElements(type: "*" | "%", count: number, out: ByteWriter): void {
    out.ascii(`${type}${count}\r\n`);
    for (let left = type === "%" ? 2 * count : count; left > 0; left--) this.copyReply(out);
  }
  #copySparse(pairs: number, out: ByteWriter): void {
    const elements = new Map<number, number>();
    for (let left = pairs; left > 0; left--) {
      this.next();
      elements.set(Number(this.digits), this.offset);
      this.#skip();
    }
    const { offset } = this;
    const length = Math.max(0, ...elements.keys());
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
