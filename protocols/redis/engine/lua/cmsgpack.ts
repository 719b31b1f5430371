/** The library `cmsgpack` (https://github.com/antirez/lua-cmsgpack): MessagePack (https://msgpack.org). */
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import { type Lua, LuaType } from "./interpreter.ts";
import { pushLibrary } from "./library.ts";
import { BadPack, Packed, PackedReader } from "../../effects/message_pack.ts";

/** Tables that are nested deeper become nil. */
const NESTING_MAX = 16;
const INTEGER_MAX = 2 ** 63;

const scratch = new DataView(new ArrayBuffer(9));
const scratchBytes = new Uint8Array(scratch.buffer);

/** Writes a type byte, followed by a number of `size` bytes. */
function writeHead(out: ByteWriter, type: number, size: 1 | 2 | 4 | 8, value: number): void {
  scratch.setUint8(0, type);
  if (size === 1) scratch.setUint8(1, value);
  else if (size === 2) scratch.setUint16(1, value);
  else if (size === 4) scratch.setUint32(1, value);
  else scratch.setBigInt64(1, BigInt(value));
  out.copy(scratchBytes, 0, 1 + size);
}

function writeNumber(out: ByteWriter, value: number): void {
  if (!Number.isInteger(value) || Math.abs(value) >= INTEGER_MAX) {
    scratch.setFloat32(1, value);
    const isExact = scratch.getFloat32(1) === value;
    scratch.setUint8(0, isExact ? 0xca : 0xcb);
    if (!isExact) scratch.setFloat64(1, value);
    out.copy(scratchBytes, 0, isExact ? 5 : 9);
  } else if (value >= 0) {
    if (value < 0x80) out.byte(value);
    else if (value < 0x100) writeHead(out, 0xcc, 1, value);
    else if (value < 0x10000) writeHead(out, 0xcd, 2, value);
    else if (value < 2 ** 32) writeHead(out, 0xce, 4, value);
    else writeHead(out, 0xcf, 8, value);
  } else if (value >= -32) out.byte(value & 0xff);
  else if (value >= -0x80) writeHead(out, 0xd0, 1, value);
  else if (value >= -0x8000) writeHead(out, 0xd1, 2, value);
  else if (value >= -(2 ** 31)) writeHead(out, 0xd2, 4, value);
  else writeHead(out, 0xd3, 8, value);
}

function writeString(out: ByteWriter, bytes: Uint8Array): void {
  const { length } = bytes;
  if (length < 32) out.byte(0xa0 | length);
  else if (length < 0x100) writeHead(out, 0xd9, 1, length);
  else if (length < 0x10000) writeHead(out, 0xda, 2, length);
  else writeHead(out, 0xdb, 4, length);
  out.copy(bytes);
}

/** Writes an array or map header. The type byte is `few` up to 15 elements, `many` up to 65535, else `many + 1`. */
function writeCount(out: ByteWriter, count: number, few: number, many: number): void {
  if (count < 16) out.byte(few | count);
  else if (count < 0x10000) writeHead(out, many, 2, count);
  else writeHead(out, many + 1, 4, count);
}

/** Writes the value on top of the stack, and pops it. */
function writeValue(lua: Lua, out: ByteWriter, level: number): void {
  const type = lua.typeOf(-1);
  lua.checkSize(out.length);
  if (type === LuaType.String) writeString(out, lua.toBytes(-1)!);
  else if (type === LuaType.Boolean) out.byte(lua.toBoolean(-1) ? 0xc3 : 0xc2);
  else if (type === LuaType.Number) writeNumber(out, lua.toNumber(-1));
  else if (type === LuaType.Table && level < NESTING_MAX) writeTable(lua, out, level);
  else out.byte(0xc0);
  lua.pop();
}

function writeTable(lua: Lua, out: ByteWriter, level: number): void {
  lua.reserve(4);
  const { count, isArray } = measure(lua);
  if (isArray) {
    writeCount(out, count, 0x90, 0xdc);
    for (let index = 1; index <= count; index++) {
      lua.rawGetIndex(-1, index);
      writeValue(lua, out, level + 1);
    }
    return;
  }
  writeCount(out, count, 0x80, 0xde);
  lua.pushNil();
  while (lua.next(-2)) {
    lua.copy(-2);
    writeValue(lua, out, level + 1);
    writeValue(lua, out, level + 1);
  }
}

/** Counts the elements of the table on top. It is an array if its keys are the integers from 1 to that count. */
function measure(lua: Lua): { count: number; isArray: boolean } {
  let count = 0;
  let highest = 0;
  let isArray = true;
  lua.pushNil();
  while (lua.next(-2)) {
    lua.pop();
    count++;
    const key = lua.typeOf(-1) === LuaType.Number ? lua.toNumber(-1) : 0;
    if (key < 1 || !Number.isInteger(key)) isArray = false;
    else if (key > highest) highest = key;
  }
  return { count, isArray: isArray && highest === count };
}

function pack(lua: Lua): number {
  const count = lua.top;
  if (count === 0) lua.argumentError(0, "MessagePack pack needs input.");
  const out = new ByteWriter(256);
  for (let arg = 1; arg <= count; arg++) {
    lua.copy(arg);
    writeValue(lua, out, 0);
  }
  lua.pushBytes(out.bytes, 0, out.length);
  return 1;
}

/** Pushes the next value of `reader`. */
function pushValue(lua: Lua, reader: PackedReader): void {
  lua.reserve(4);
  const kind = reader.next();
  if (kind === Packed.Null) return lua.pushNil();
  if (kind === Packed.Number) return lua.pushNumber(Number(reader.number));
  if (kind === Packed.Text) return lua.pushBytes(reader.bytes, reader.textStart, reader.textEnd);
  if (kind === Packed.True || kind === Packed.False) return lua.pushBoolean(kind === Packed.True);
  lua.pushTable();
  for (let index = 1, { count } = reader; index <= count; index++) {
    pushValue(lua, reader);
    if (kind === Packed.Array) {
      lua.rawSetIndex(-2, index);
      continue;
    }
    if (lua.typeOf(-1) === LuaType.Nil) lua.error("table index is nil");
    if (lua.typeOf(-1) === LuaType.Number && Number.isNaN(lua.toNumber(-1))) lua.error("table index is NaN");
    pushValue(lua, reader);
    lua.rawSet(-3);
  }
}

/** Pushes up to `limit` values of argument 1 from `offset` on. Returns how many, and the offset after them. */
function unpackValues(lua: Lua, limit: number, offset: number): { count: number; next: number } {
  const bytes = lua.checkBytes(1).slice();
  if (!(offset >= 0 && limit >= 0)) {
    lua.error(`Invalid request to unpack with offset of ${offset} and limit of ${bytes.length}.`);
  }
  if (offset > bytes.length) lua.error(`Start offset ${offset} greater than input length ${bytes.length}.`);
  const reader = new PackedReader().begin(bytes, offset, bytes.length);
  let count = 0;
  try {
    for (; !reader.isAtEnd && count < limit; count++) pushValue(lua, reader);
  } catch (error) {
    if (error instanceof BadPack) lua.error(error.message);
    throw error;
  }
  return { count, next: reader.offset === bytes.length ? -1 : reader.offset };
}

function unpackSome(lua: Lua, limit: number, offsetArg: number): number {
  const offset = lua.typeOf(offsetArg) <= LuaType.Nil ? 0 : Math.trunc(lua.checkNumber(offsetArg));
  lua.top = 1;
  const { count, next } = unpackValues(lua, limit, offset);
  lua.pushNumber(next);
  lua.insert(2);
  return count + 1;
}

export function openCmsgpack(lua: Lua): void {
  pushLibrary(lua, {
    pack,
    unpack: (lua) => unpackValues(lua, Infinity, 0).count,
    unpack_one: (lua) => unpackSome(lua, 1, 2),
    unpack_limit: (lua) => unpackSome(lua, Math.trunc(lua.checkNumber(2)), 3),
    _NAME: "cmsgpack",
    _VERSION: "lua-cmsgpack 0.4.0",
  });
}
