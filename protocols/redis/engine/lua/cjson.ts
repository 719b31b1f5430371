/** The library `cjson` (https://www.kyne.com.au/~mark/software/lua-cjson-manual.html), version 2.1. */
import { formatDouble } from "../../../../core/lib/format_double.ts";
import { ByteWriter, QUOTE } from "../../../../core/lib/bytes.ts";
import { type HostFunction, type Lua, LuaType } from "./interpreter.ts";
import { arraySettings, InvalidNumbers, JsonOption, optionOf, pushOptions, settings } from "./json_options.ts";
import { JsonReader } from "./json_reader.ts";
import { pushLibrary } from "./library.ts";

/** A table is an array if this field of its metatable is true. */
export const ARRAY_MARK = "__is_cjson_array";

/** How a character is written in a string, if not as itself. */
const escapes: readonly (string | undefined)[] = Array.from({ length: 256 }, (_, code) => {
  const short: Readonly<Record<number, string>> = {
    8: "\\b",
    9: "\\t",
    10: "\\n",
    12: "\\f",
    13: "\\r",
    34: '\\"',
    47: "\\/",
    92: "\\\\",
  };
  return short[code] ?? (code < 32 || code === 127 ? `\\u${code.toString(16).padStart(4, "0")}` : undefined);
});

class JsonWriter {
  readonly out = new ByteWriter();
  readonly #lua: Lua;
  readonly #arrayMetatable: number;
  /** The options of the running call. */
  #block = 0;

  constructor(lua: Lua, arrayMetatable: number) {
    this.#lua = lua;
    this.#arrayMetatable = arrayMetatable;
  }

  /** Pushes the value on top of the stack as JSON. */
  encode(): void {
    const { out } = this;
    this.#block = this.#lua.block;
    // An error handler can encode a value before the failed call has ended.
    out.clear();
    try {
      this.value(0);
      this.#lua.pushBytes(out.bytes, 0, out.length);
    } finally {
      out.reset();
    }
  }
  #option(option: JsonOption): number {
    return optionOf(this.#lua, this.#block, option);
  }
  /** Writes the value on top of the stack, which stays. */
  value(depth: number): void {
    const lua = this.#lua;
    const type = lua.typeOf(-1);
    lua.checkSize(this.out.length);
    if (type === LuaType.String) this.#string(-1);
    else if (type === LuaType.Number) this.#number(-1);
    else if (type === LuaType.Boolean) this.out.ascii(lua.toBoolean(-1) ? "true" : "false");
    else if (type === LuaType.Nil || (type === LuaType.LightUserdata && lua.toPointer(-1) === 0)) {
      this.out.ascii("null");
    } else if (type === LuaType.Table) this.#table(depth + 1);
    else this.#refuse(-1, "type not supported");
  }
  #refuse(index: number, reason: string): never {
    const names = ["nil", "boolean", "userdata", "number", "string", "table", "function", "userdata", "thread"];
    return this.#lua.error(`Cannot serialise ${names[this.#lua.typeOf(index)]}: ${reason}`);
  }
  #string(index: number): void {
    const { out } = this;
    const start = this.#lua.findBytes(index);
    const { memory, foundLength } = this.#lua;
    out.reserve(foundLength + 2);
    out.byte(QUOTE);
    for (let i = start; i < start + foundLength; i++) {
      const byte = memory[i]!;
      const escape = escapes[byte];
      if (escape === undefined) out.byte(byte);
      else {
        this.#lua.checkSize(out.length);
        out.ascii(escape);
      }
    }
    out.byte(QUOTE);
  }
  #number(index: number): void {
    const invalid = this.#option(JsonOption.EncodeInvalid);
    const value = this.#lua.toNumber(index);
    if (Number.isFinite(value) || invalid === InvalidNumbers.Number) {
      this.out.ascii(formatDouble(value, this.#option(JsonOption.Precision)));
    } else if (invalid === InvalidNumbers.Null) this.out.ascii("null");
    else this.#refuse(index, "must not be NaN or Inf");
  }
  #table(depth: number): void {
    const { out } = this;
    const lua = this.#lua;
    if (depth > this.#option(JsonOption.EncodeDepth)) lua.error(`Cannot serialise, excessive nesting (${depth})`);
    lua.reserve(4);
    const isMarked = this.#isMarkedArray();
    const length = isMarked ? lua.lengthOf(-1) : this.#arrayLength();
    if (isMarked || length > 0) {
      out.ascii("[");
      for (let index = 1; index <= length; index++) {
        if (index > 1) out.ascii(",");
        lua.rawGetIndex(-1, index);
        this.value(depth);
        lua.pop();
      }
      return out.ascii("]");
    }
    out.ascii("{");
    let isFirst = true;
    lua.pushNil();
    while (lua.next(-2)) {
      if (!isFirst) out.ascii(",");
      isFirst = false;
      const type = lua.typeOf(-2);
      if (type === LuaType.String) this.#string(-2);
      else if (type === LuaType.Number) {
        out.byte(QUOTE);
        this.#number(-2);
        out.byte(QUOTE);
      } else this.#refuse(-2, "table key must be a number or string");
      out.ascii(":");
      this.value(depth);
      lua.pop();
    }
    out.ascii("}");
  }
  /** Whether the metatable of the table on top is the one for arrays, or has the same mark. */
  #isMarkedArray(): boolean {
    const lua = this.#lua;
    if (this.#arrayMetatable === 0 || !lua.getMetatable(-1)) return false;
    lua.rawGetField(-1, ARRAY_MARK);
    lua.pushReference(this.#arrayMetatable);
    const isMarked = lua.toBoolean(-2) || lua.addressOf(-1) === lua.addressOf(-3);
    lua.pop(3);
    return isMarked;
  }
  /** The highest index of the table on top. 0 or less if it isn't an array. */
  #arrayLength(): number {
    const lua = this.#lua;
    let highest = 0;
    let count = 0;
    lua.pushNil();
    while (lua.next(-2)) {
      lua.pop();
      const key = lua.typeOf(-1) === LuaType.Number ? lua.toNumber(-1) : 0;
      if (key < 1 || !Number.isInteger(key)) {
        lua.pop();
        return -1;
      }
      highest = Math.max(highest, key);
      count++;
    }
    const ratio = this.#option(JsonOption.SparseRatio);
    if (ratio === 0 || highest <= count * ratio || highest <= this.#option(JsonOption.SparseSafe)) return highest;
    return this.#option(JsonOption.ConvertsSparse) !== 0 ? -1 : this.#refuse(-1, "excessively sparse array");
  }
}

function decode(lua: Lua): number {
  if (lua.top !== 1) lua.argumentError(1, "expected 1 argument");
  new JsonReader(lua, lua.findBytes(1) || lua.typeError(1, "string")).read(lua.foundLength);
  return 1;
}

/** `arrayMetatable`: a reference to the metatable that marks arrays, or 0 if the imitated server has none. */
export function openCjson(lua: Lua, arrayMetatable: number): void {
  const writer = new JsonWriter(lua, arrayMetatable);
  const functions = Object.entries<HostFunction>({
    encode(lua) {
      if (lua.top !== 1) lua.argumentError(1, "expected 1 argument");
      writer.encode();
      return 1;
    },
    decode,
    new: create,
    ...settings,
    ...arrayMetatable === 0 ? {} : arraySettings,
  });
  function create(lua: Lua): number {
    pushLibrary(lua, { _NAME: "cjson", _VERSION: "2.1.0" });
    lua.pushPointer(0);
    lua.setField(-2, "null");
    pushOptions(lua, arrayMetatable);
    for (const [name, call] of functions) {
      lua.copy(-1);
      lua.pushFunction(call, true);
      lua.setField(-3, name);
    }
    lua.pop();
    return 1;
  }
  create(lua);
}
