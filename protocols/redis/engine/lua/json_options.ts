/**
 * The options of `cjson`, and the functions that set them. Each copy of the library, as `cjson.new` creates one, has
 * them in a block of Lua's memory, so they are collected with it. Each is a 32-bit integer.
 */
import { readLength, writeLength } from "../../../../core/lib/binary_codec.ts";
import { type HostFunction, type Lua, LuaType } from "./interpreter.ts";

/** The index of each option in the block. */
export const JsonOption = {
  /** An array with more gaps than `SparseRatio` allows becomes an object, or else is an error. */
  ConvertsSparse: 0,
  SparseRatio: 1,
  /** An array of up to this length is never too sparse. */
  SparseSafe: 2,
  EncodeDepth: 3,
  DecodeDepth: 4,
  /** One of `InvalidNumbers`. */
  EncodeInvalid: 5,
  DecodesInvalid: 6,
  Precision: 7,
  KeepsBuffer: 8,
  /** Decoded arrays get `ArrayMetatable`, so that they are encoded as arrays even if they are empty. */
  MarksArrays: 9,
  /** A reference for `Lua.pushReference`; 0 if the imitated server has no such metatable. */
  ArrayMetatable: 10,
} as const;
export type JsonOption = typeof JsonOption[keyof typeof JsonOption];

/** What infinity and NaN are encoded as. */
export const InvalidNumbers = { Error: 0, Number: 1, Null: 2 } as const;

const INT_MAX = 2 ** 31 - 1;
const OPTION_BYTES = 4;

export function optionOf(lua: Lua, block: number, option: JsonOption): number {
  return readLength(lua.memory, block + option * OPTION_BYTES);
}
function setOption(lua: Lua, block: number, option: number, value: number): void {
  writeLength(value, lua.memory, block + option * OPTION_BYTES);
}

/** Pushes a block with the default options. */
export function pushOptions(lua: Lua, arrayMetatable: number): void {
  const defaults: Readonly<Record<JsonOption, number>> = {
    [JsonOption.ConvertsSparse]: 0,
    [JsonOption.SparseRatio]: 2,
    [JsonOption.SparseSafe]: 10,
    [JsonOption.EncodeDepth]: 1000,
    [JsonOption.DecodeDepth]: 1000,
    [JsonOption.EncodeInvalid]: InvalidNumbers.Error,
    [JsonOption.DecodesInvalid]: 1,
    [JsonOption.Precision]: 14,
    [JsonOption.KeepsBuffer]: 1,
    [JsonOption.MarksArrays]: 0,
    [JsonOption.ArrayMetatable]: arrayMetatable,
  };
  const values = Object.values(defaults);
  const block = lua.pushBlock(values.length * OPTION_BYTES);
  values.forEach((value, option) => setOption(lua, block, option, value));
}

/** Sets an option to argument `arg`, unless that is nil, and pushes the option's value. */
type Setter = (lua: Lua, arg: number) => void;

function integer(option: JsonOption, min: number, max = INT_MAX): Setter {
  return (lua, arg) => {
    if (lua.typeOf(arg) > LuaType.Nil) {
      const value = Math.trunc(lua.checkNumber(arg));
      if (!(value >= min && value <= max)) lua.argumentError(1, `expected integer between ${min} and ${max}`);
      setOption(lua, lua.block, option, value);
    }
    lua.pushNumber(optionOf(lua, lua.block, option));
  };
}
/** The option is an index in `words`. The first two can also be given as booleans, and are returned as such. */
function word(option: JsonOption, words: readonly string[] = ["off", "on"]): Setter {
  return (lua, arg) => {
    const type = lua.typeOf(arg);
    if (type === LuaType.Boolean) setOption(lua, lua.block, option, lua.toBoolean(arg) ? 1 : 0);
    else if (type > LuaType.Nil) {
      lua.checkBytes(arg);
      const text = lua.toText(arg);
      if (!words.includes(text)) lua.argumentError(arg, `invalid option '${text}'`);
      setOption(lua, lua.block, option, words.indexOf(text));
    }
    const value = optionOf(lua, lua.block, option);
    if (value > 1) lua.pushText(words[value]!);
    else lua.pushBoolean(value === 1);
  };
}
/** A function with one argument and one result for each setter. */
function setting(...setters: readonly Setter[]): HostFunction {
  return (lua) => {
    if (lua.top > setters.length) lua.argumentError(setters.length + 1, "found too many arguments");
    lua.top = setters.length;
    setters.forEach((set, index) => set(lua, index + 1));
    return setters.length;
  };
}

export const settings: Readonly<Record<string, HostFunction>> = {
  encode_sparse_array: setting(
    word(JsonOption.ConvertsSparse),
    integer(JsonOption.SparseRatio, 0),
    integer(JsonOption.SparseSafe, 0),
  ),
  encode_max_depth: setting(integer(JsonOption.EncodeDepth, 1)),
  decode_max_depth: setting(integer(JsonOption.DecodeDepth, 1)),
  encode_number_precision: setting(integer(JsonOption.Precision, 1, 14)),
  encode_keep_buffer: setting(word(JsonOption.KeepsBuffer)),
  encode_invalid_numbers: setting(word(JsonOption.EncodeInvalid, ["off", "on", "null"])),
  decode_invalid_numbers: setting(word(JsonOption.DecodesInvalid)),
};
/** Only for a library that has `ArrayMetatable`. */
export const arraySettings: Readonly<Record<string, HostFunction>> = {
  decode_array_with_array_mt: setting(word(JsonOption.MarksArrays)),
};
