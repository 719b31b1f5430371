/**
 * The library `struct` (http://www.inf.puc-rio.br/~roberto/struct/): packs values into a string by a format, and
 * unpacks them.
 *
 *     > <       big or little endian          ![n]     alignment
 *     b h l i[n]  signed integers             B H L I[n] T  unsigned ones
 *     f d       float, double                 x        a byte 0
 *     c[n]      n characters; c0: as many as the previous number says     s   up to a byte 0
 */
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import type { Lua } from "./interpreter.ts";
import { pushLibrary } from "./library.ts";

const INTEGER_BYTES_MAX = 32;
const MAX_ALIGNMENT = 8;
const INT_MAX = 2 ** 31 - 1;

// deno-fmt-ignore
const sizes: Readonly<Record<string, number>> = {
  b: 1, B: 1, h: 2, H: 2, l: 8, L: 8, T: 8, i: 4, I: 4, f: 4, d: 8, x: 1, c: 1,
};

/** Reads a format option by option. */
class Format {
  option = "";
  /** The bytes of the current option; 0 for those without a value, and for `s` and `c0`. */
  size = 0;
  isLittleEndian = true;
  #alignment = 1;
  #index = 0;
  readonly #lua: Lua;
  readonly #text: string;

  constructor(lua: Lua) {
    lua.checkBytes(1);
    this.#lua = lua;
    this.#text = lua.toText(1);
  }

  /** Returns false at the end. */
  next(): boolean {
    if (this.#index >= this.#text.length) return false;
    const option = this.option = this.#text[this.#index++]!;
    const size = sizes[option] ?? 0;
    this.size = /[ciI]/.test(option) ? this.#number(size) : size;
    if (option !== "c" && this.size > INTEGER_BYTES_MAX) {
      this.#lua.error(`integral size ${this.size} is larger than limit of ${INTEGER_BYTES_MAX}`);
    }
    return true;
  }
  /** The number of bytes to skip at `position` before the value. */
  padding(position: number): number {
    if (this.size === 0 || this.option === "c") return 0;
    const size = Math.min(this.size, this.#alignment);
    return (size - (position & (size - 1))) & (size - 1);
  }
  get isInteger(): boolean {
    return /[bBhHlLTiI]/.test(this.option);
  }
  get isSigned(): boolean {
    return /[bhli]/.test(this.option);
  }
  /** Carries out an option that has no value. */
  control(): void {
    if (this.option === ">") this.isLittleEndian = false;
    else if (this.option === "<") this.isLittleEndian = true;
    else if (this.option === "!") {
      const alignment = this.#number(MAX_ALIGNMENT);
      if (alignment === 0 || (alignment & (alignment - 1)) !== 0) {
        this.#lua.error(`alignment ${alignment} is not a power of 2`);
      }
      this.#alignment = alignment;
    } else if (this.option !== " ") this.#lua.argumentError(1, `invalid format option '${this.option}'`);
  }
  #number(missing: number): number {
    const digits = /^\d*/.exec(this.#text.slice(this.#index))![0];
    this.#index += digits.length;
    if (digits === "") return missing;
    const value = Number(digits);
    return value > INT_MAX ? this.#lua.error("integral size overflow") : value;
  }
}

function pack(lua: Lua): number {
  const format = new Format(lua);
  const out = new ByteWriter(64);
  let arg = 2;
  while (format.next()) {
    const { option, size, isLittleEndian } = format;
    for (let padding = format.padding(out.length); padding > 0; padding--) out.byte(0);
    if (format.isInteger) writeInteger(out, lua.checkNumber(arg++), size, isLittleEndian);
    else if (option === "x") out.byte(0);
    else if (option === "f" || option === "d") {
      const view = new DataView(new ArrayBuffer(size));
      const value = lua.checkNumber(arg++);
      if (option === "f") view.setFloat32(0, value, isLittleEndian);
      else view.setFloat64(0, value, isLittleEndian);
      out.copy(new Uint8Array(view.buffer));
    } else if (option === "c" || option === "s") {
      const bytes = lua.checkBytes(arg++);
      const length = size === 0 ? bytes.length : size;
      if (bytes.length < length) lua.argumentError(arg, "string too short");
      lua.checkSize(out.length + length);
      out.copy(bytes, 0, length);
      if (option === "s") out.byte(0);
    } else format.control();
  }
  lua.pushBytes(out.bytes, 0, out.length);
  return 1;
}

function writeInteger(out: ByteWriter, value: number, size: number, isLittleEndian: boolean): void {
  let rest = BigInt.asUintN(64, Number.isFinite(value) ? BigInt(Math.trunc(value)) : 1n << 63n);
  const bytes = new Uint8Array(size);
  for (let i = 0; i < size; i++, rest >>= 8n) bytes[isLittleEndian ? i : size - 1 - i] = Number(rest & 0xffn);
  out.copy(bytes);
}

function unpack(lua: Lua): number {
  const format = new Format(lua);
  const data = lua.checkBytes(2).slice();
  let position = lua.typeOf(3) <= 0 ? 0 : Math.trunc(lua.checkNumber(3)) - 1;
  if (!(position >= 0)) lua.argumentError(3, "offset must be 1 or greater");
  const view = new DataView(data.buffer);
  let results = 0;
  const check = (size: number) => {
    if (position + size > data.length) lua.argumentError(2, "data string too short");
  };
  while (format.next()) {
    const { option, isLittleEndian } = format;
    let { size } = format;
    position += format.padding(position);
    check(size);
    lua.reserve(2);
    if (format.isInteger) {
      lua.pushNumber(readInteger(data, position, size, isLittleEndian, format.isSigned));
      results++;
    } else if (option === "f" || option === "d") {
      lua.pushNumber(
        option === "f" ? view.getFloat32(position, isLittleEndian) : view.getFloat64(position, isLittleEndian),
      );
      results++;
    } else if (option === "c") {
      if (size === 0) {
        if (results === 0 || !lua.isNumber(-1)) lua.error("format 'c0' needs a previous size");
        size = Math.trunc(lua.toNumber(-1));
        lua.pop();
        results--;
        if (!(size >= 0)) lua.argumentError(2, "data string too short");
        check(size);
      }
      lua.pushBytes(data, position, position + size);
      results++;
    } else if (option === "s") {
      const end = data.indexOf(0, position);
      if (end < 0) lua.error("unfinished string in data");
      lua.pushBytes(data, position, end);
      size = end - position + 1;
      results++;
    } else if (option !== "x") format.control();
    position += size;
  }
  lua.pushNumber(position + 1);
  return results + 1;
}

function readInteger(
  data: Uint8Array,
  start: number,
  size: number,
  isLittleEndian: boolean,
  isSigned: boolean,
): number {
  let value = 0n;
  for (let i = 0; i < size; i++) {
    value = (value << 8n) | BigInt(data[isLittleEndian ? start + size - 1 - i : start + i]!);
  }
  return Number(isSigned ? BigInt.asIntN(Math.min(64, size * 8), value) : BigInt.asUintN(64, value));
}

function size(lua: Lua): number {
  const format = new Format(lua);
  let position = 0;
  while (format.next()) {
    position += format.padding(position);
    if (format.option === "s") lua.argumentError(1, "option 's' has no fixed size");
    if (format.option === "c" && format.size === 0) lua.argumentError(1, "option 'c0' has no fixed size");
    if (!/[a-zA-Z0-9]/.test(format.option)) format.control();
    position += format.size;
  }
  lua.pushNumber(position);
  return 1;
}

export function openStruct(lua: Lua): void {
  pushLibrary(lua, { pack, unpack, size });
}
