/** The library `cjson` (https://www.kyne.com.au/~mark/software/lua-cjson-manual.html), version 2.1. */
import { formatDouble } from "../../../../core/lib/format_double.ts";
import { ByteWriter, QUOTE } from "../../../../core/lib/bytes.ts";
import { type Lua, LuaType } from "./interpreter.ts";
import { type JsonOptions, JsonReader } from "./json_reader.ts";
import { pushLibrary } from "./library.ts";

const INT_MAX = 2 ** 31 - 1;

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
  readonly #options: JsonOptions;

  constructor(lua: Lua, options: JsonOptions) {
    this.#lua = lua;
    this.#options = options;
  }

  /** Writes the value on top of the stack, which stays. */
  value(depth: number): void {
    const lua = this.#lua;
    const type = lua.typeOf(-1);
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
      else out.ascii(escape);
    }
    out.byte(QUOTE);
  }
  #number(index: number): void {
    const { encodeInvalid, precision } = this.#options;
    const value = this.#lua.toNumber(index);
    if (Number.isFinite(value) || encodeInvalid === "on") this.out.ascii(formatDouble(value, precision));
    else if (encodeInvalid === "null") this.out.ascii("null");
    else this.#refuse(index, "must not be NaN or Inf");
  }
  #table(depth: number): void {
    const { out } = this;
    const lua = this.#lua;
    if (depth > this.#options.encodeDepth) lua.error(`Cannot serialise, excessive nesting (${depth})`);
    lua.reserve(4);
    const length = this.#arrayLength();
    if (length > 0) {
      for (let index = 1; index <= length; index++) {
        out.ascii(index === 1 ? "[" : ",");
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
  /** The highest index of the table on top. 0 or less if it isn't an array. */
  #arrayLength(): number {
    const lua = this.#lua;
    const { sparseRatio, sparseSafe, convertsSparse } = this.#options;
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
    if (sparseRatio === 0 || highest <= count * sparseRatio || highest <= sparseSafe) return highest;
    return convertsSparse ? -1 : this.#refuse(-1, "excessively sparse array");
  }
}

/** Argument `arg` if it isn't nil, an integer within the limits. */
function integerOption(lua: Lua, arg: number, value: number, min: number, max: number): number {
  if (lua.typeOf(arg) <= LuaType.Nil) return value;
  const chosen = Math.trunc(lua.checkNumber(arg));
  if (chosen < min || chosen > max) lua.argumentError(1, `expected integer between ${min} and ${max}`);
  return chosen;
}
/** Argument `arg` if it isn't nil: a boolean, or one of the words. */
function wordOption<Word extends string>(lua: Lua, arg: number, value: Word, words: readonly Word[]): Word {
  const type = lua.typeOf(arg);
  if (type <= LuaType.Nil) return value;
  if (type === LuaType.Boolean) return words[lua.toBoolean(arg) ? 1 : 0]!;
  lua.checkBytes(arg);
  const text = lua.toText(arg);
  return words.find((word) => word === text) ?? lua.argumentError(arg, `invalid option '${text}'`);
}
const switches = ["off", "on"] as const;
const switchOption = (lua: Lua, arg: number, value: boolean) =>
  wordOption(lua, arg, value ? "on" : "off", switches) === "on";

function checkArguments(lua: Lua, max: number): void {
  if (lua.top > max) lua.argumentError(max + 1, "found too many arguments");
}

export function openCjson(lua: Lua): void {
  const options: JsonOptions = {
    convertsSparse: false,
    sparseRatio: 2,
    sparseSafe: 10,
    encodeDepth: 1000,
    decodeDepth: 1000,
    encodeInvalid: "off",
    decodesInvalid: true,
    precision: 14,
    keepsBuffer: true,
  };
  const writer = new JsonWriter(lua, options);
  const pushed = (push: (lua: Lua) => void, max = 1) => (lua: Lua) => {
    checkArguments(lua, max);
    push(lua);
    return max;
  };
  pushLibrary(lua, {
    encode(lua) {
      if (lua.top !== 1) lua.argumentError(1, "expected 1 argument");
      writer.out.clear();
      writer.value(0);
      lua.pushBytes(writer.out.bytes, 0, writer.out.length);
      writer.out.reset();
      return 1;
    },
    decode(lua) {
      if (lua.top !== 1) lua.argumentError(1, "expected 1 argument");
      new JsonReader(lua, options, lua.findBytes(1) || lua.typeError(1, "string")).read(lua.foundLength);
      return 1;
    },
    encode_sparse_array: pushed((lua) => {
      lua.pushBoolean(options.convertsSparse = switchOption(lua, 1, options.convertsSparse));
      lua.pushNumber(options.sparseRatio = integerOption(lua, 2, options.sparseRatio, 0, INT_MAX));
      lua.pushNumber(options.sparseSafe = integerOption(lua, 3, options.sparseSafe, 0, INT_MAX));
    }, 3),
    encode_max_depth: pushed((lua) =>
      lua.pushNumber(options.encodeDepth = integerOption(lua, 1, options.encodeDepth, 1, INT_MAX))
    ),
    decode_max_depth: pushed((lua) =>
      lua.pushNumber(options.decodeDepth = integerOption(lua, 1, options.decodeDepth, 1, INT_MAX))
    ),
    encode_number_precision: pushed((lua) =>
      lua.pushNumber(options.precision = integerOption(lua, 1, options.precision, 1, 14))
    ),
    encode_keep_buffer: pushed((lua) =>
      lua.pushBoolean(options.keepsBuffer = switchOption(lua, 1, options.keepsBuffer))
    ),
    encode_invalid_numbers: pushed((lua) => {
      options.encodeInvalid = wordOption(lua, 1, options.encodeInvalid, ["off", "on", "null"]);
      if (options.encodeInvalid === "null") lua.pushText("null");
      else lua.pushBoolean(options.encodeInvalid === "on");
    }),
    decode_invalid_numbers: pushed((lua) =>
      lua.pushBoolean(options.decodesInvalid = switchOption(lua, 1, options.decodesInvalid))
    ),
    new(lua) {
      openCjson(lua);
      return 1;
    },
    _NAME: "cjson",
    _VERSION: "2.1.0",
  });
  lua.pushPointer(0);
  lua.setField(-2, "null");
}
