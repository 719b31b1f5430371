/**
 * Converts replies of commands to Lua values, and the result of a script to a reply
 * (https://redis.io/docs/latest/develop/interact/programmability/lua-api/#data-type-conversion).
 *
 *     integer      number                    null     false; nil after redis.setresp(3)
 *     bulk string  string                    status   { ok = text }       error   { err = text }
 *     array        table                     double   { double = n }      map     { map = {} }      set  { set = {} }
 */
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import type { ReusableValueWriter } from "../../../../core/pipeline/reply_writer.ts";
import { CommandError } from "../../../../core/storage/embedded/command_error.ts";
import { type Lua, LuaType } from "../lua/interpreter.ts";

const Kind = { Array: 0, Map: 1, Set: 2 } as const;

/** An array, map or set whose elements follow. */
interface Aggregate {
  readonly kind: typeof Kind[keyof typeof Kind];
  /** Values that are still missing: a map has two for each element. */
  missing: number;
  index: number;
}

/**
 * Pushes the reply of a command. If Lua runs out of memory, the rest of the reply is dropped, and `end` raises the
 * error. The command isn't interrupted, so its change is complete, and logged.
 */
export class LuaValueWriter implements ReusableValueWriter {
  /** Not used. */
  out = new ByteWriter();
  replyFormat = 0;
  isError = false;
  readonly #lua: Lua;
  #bottom = 0;
  readonly #open: Aggregate[] = [];
  /** The exception that has interrupted Lua. Nothing may call Lua until it is thrown again. */
  #exception: unknown;

  constructor(lua: Lua, readonly formatNumber: (value: number) => string) {
    this.#lua = lua;
  }

  /** To be called before each reply. */
  begin(replyFormat: number): void {
    this.replyFormat = replyFormat;
    this.isError = false;
    this.#exception = undefined;
    this.#bottom = this.#lua.top;
    if (this.#open.length > 0) this.#open.length = 0;
  }
  /** To be called after each reply. */
  end(): void {
    if (this.#exception !== undefined) throw this.#exception;
  }

  status(text: string): void {
    this.#field("ok", () => this.#lua.pushText(text));
  }
  /** Pushes an error, and discards any partial reply. */
  error(text: string): void {
    this.#open.length = 0;
    this.isError = true;
    this.#value(() => {
      this.#lua.top = this.#bottom;
      pushError(this.#lua, text);
    });
  }
  integer(value: number | bigint): void {
    this.#value(() => this.#lua.pushNumber(Number(value)));
  }
  double(value: number, text: string = this.formatNumber(value)): void {
    if (this.replyFormat === 0) this.bulkText(text);
    else this.#field("double", () => this.#lua.pushNumber(value));
  }
  boolean(value: boolean): void {
    if (this.replyFormat === 0) this.integer(value ? 1 : 0);
    else this.#value(() => this.#lua.pushBoolean(value));
  }
  bigNumber(text: string): void {
    if (this.replyFormat === 0) this.bulkText(text);
    else this.#field("big_number", () => this.#lua.pushText(text));
  }
  verbatim(text: string | Uint8Array, format = "txt"): void {
    const bytes = typeof text === "string" ? encode(text) : text;
    if (this.replyFormat === 0) return this.bulk(bytes);
    this.#field("verbatim_string", () => {
      const lua = this.#lua;
      lua.pushTable(0, 2);
      lua.pushText(format);
      lua.setField(-2, "format");
      lua.pushBytes(bytes);
      lua.setField(-2, "string");
    });
  }
  bulk(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    this.#value(() => this.#lua.pushBytes(bytes, start, end));
  }
  bulkText(text: string): void {
    this.#value(() => this.#lua.pushText(text));
  }
  nil(): void {
    this.#value(() => this.replyFormat === 0 ? this.#lua.pushBoolean(false) : this.#lua.pushNil());
  }
  nilArray(): void {
    this.nil();
  }
  array(count: number): void {
    this.#begin(Kind.Array, count, count);
  }
  map(pairs: number): void {
    this.#begin(this.replyFormat === 0 ? Kind.Array : Kind.Map, pairs, pairs * 2);
  }
  set(count: number): void {
    this.#begin(this.replyFormat === 0 ? Kind.Array : Kind.Set, count, count);
  }

  /** All calls of Lua go through here. `isComplete`: `push` leaves a whole value on the stack. */
  #value(push: () => void, isComplete = true): void {
    if (this.#exception !== undefined) return;
    try {
      push();
      if (isComplete) this.#complete();
    } catch (exception) {
      this.#exception = exception;
    }
  }
  #field(name: string, push: () => void): void {
    this.#value(() => {
      this.#lua.reserve(4);
      this.#lua.pushTable(0, 1);
      push();
      this.#lua.setField(-2, name);
    });
  }
  #begin(kind: Aggregate["kind"], size: number, values: number): void {
    this.#value(() => {
      this.#lua.reserve(6);
      this.#lua.pushTable(kind === Kind.Array ? values : 0, kind === Kind.Array ? 0 : size);
      this.#open.push({ kind, missing: values, index: 0 });
      if (values === 0) this.#close();
    }, false);
  }
  /** A value is complete, and on top of the stack. */
  #complete(): void {
    const aggregate = this.#open.at(-1);
    if (aggregate === undefined) return;
    const lua = this.#lua;
    aggregate.missing--;
    if (aggregate.kind === Kind.Array) lua.rawSetIndex(-2, ++aggregate.index);
    else if (aggregate.kind === Kind.Set) {
      lua.pushBoolean(true);
      lua.rawSet(-3);
    } else if (aggregate.missing % 2 === 0) lua.rawSet(-3);
    if (aggregate.missing === 0) this.#close();
  }
  #close(): void {
    const lua = this.#lua;
    const { kind } = this.#open.pop()!;
    if (kind !== Kind.Array) {
      lua.pushTable(0, 1);
      lua.insert(-2);
      lua.setField(-2, kind === Kind.Map ? "map" : "set");
    }
    this.#complete();
  }
}

/** Pushes `{ err = text }`. */
export function pushError(lua: Lua, text: string): void {
  lua.reserve(4);
  lua.pushTable(0, 1);
  lua.pushText(text);
  lua.setField(-2, "err");
}

/** Raises an error with the code ERR, as redis.call does. */
export function raise(lua: Lua, text: string): never {
  pushError(lua, `ERR ${text}`);
  return lua.raise();
}

/** Tables may be nested this deep in a reply. */
const DEPTH_MAX = 500;
/**
 * The limit of a script's reply, and of a command that it calls. That is twice Lua's memory, but a table or a list of
 * arguments can refer to the same values many times.
 */
export const MESSAGE_BYTES_MAX = 512 * 1024 * 1024;

interface Result {
  readonly out: ReusableValueWriter;
  /** What the script has chosen with redis.setresp. */
  readonly scriptFormat: number;
  /** The length of the output before the reply. */
  readonly start: number;
}

/** Writes the top value as a reply, and pops it. Throws a CommandError if the reply is too large. */
export function writeResult(lua: Lua, out: ReusableValueWriter, scriptFormat: number): void {
  writeValue(lua, { out, scriptFormat, start: out.out.length }, 0);
}

function writeValue(lua: Lua, result: Result, depth: number): void {
  const { out, scriptFormat, start } = result;
  if (out.out.length - start > MESSAGE_BYTES_MAX) {
    throw new CommandError(`ERR the reply of the script is larger than ${MESSAGE_BYTES_MAX} bytes`);
  }
  if (depth > DEPTH_MAX) {
    lua.pop();
    return out.error("ERR reached lua stack limit");
  }
  lua.reserve(6);
  const type = lua.typeOf(-1);
  if (type === LuaType.String) out.bulk(lua.toBytes(-1)!);
  else if (type === LuaType.Number) out.integer(toInteger(lua.toNumber(-1)));
  else if (type === LuaType.Boolean) {
    const value = lua.toBoolean(-1);
    if (scriptFormat !== 0) out.boolean(value);
    else if (value) out.integer(1);
    else out.nil();
  } else if (type === LuaType.Table) writeTable(lua, result, depth + 1);
  else out.nil();
  lua.pop();
}

/** Converts a double to a 64-bit integer as C does. */
function toInteger(value: number): number | bigint {
  if (Number.isSafeInteger(Math.trunc(value))) return Math.trunc(value);
  return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);
}

function writeTable(lua: Lua, result: Result, depth: number): void {
  const { out } = result;
  const hasField = (name: string, type: number) => {
    lua.rawGetField(-1, name);
    if (lua.typeOf(-1) === type) return true;
    lua.pop();
    return false;
  };
  if (hasField("err", LuaType.String)) out.error(lua.toText(-1));
  else if (hasField("ok", LuaType.String)) out.status(lua.toText(-1));
  else if (hasField("double", LuaType.Number)) out.double(lua.toNumber(-1));
  else if (hasField("big_number", LuaType.String)) out.bigNumber(lua.toText(-1).replace(/[\r\n]/g, " "));
  else if (hasField("verbatim_string", LuaType.Table)) {
    lua.rawGetField(-1, "format");
    lua.rawGetField(-2, "string");
    const isComplete = lua.typeOf(-2) === LuaType.String && lua.typeOf(-1) === LuaType.String;
    if (isComplete) out.verbatim(lua.toBytes(-1)!, lua.toText(-2));
    else out.array(0);
    lua.pop(2);
  } else if (hasField("map", LuaType.Table)) {
    out.map(countFields(lua));
    lua.pushNil();
    while (lua.next(-2)) {
      lua.copy(-2);
      writeValue(lua, result, depth);
      writeValue(lua, result, depth);
    }
  } else if (hasField("set", LuaType.Table)) {
    out.set(countFields(lua));
    lua.pushNil();
    while (lua.next(-2)) {
      lua.pop();
      lua.copy(-1);
      writeValue(lua, result, depth);
    }
  } else return writeArray(lua, result, depth);
  lua.pop();
}

/** Writes the table on top as an array, up to its first nil. */
function writeArray(lua: Lua, result: Result, depth: number): void {
  let count = 0;
  for (let isNil = false; !isNil; lua.pop()) {
    lua.rawGetIndex(-1, count + 1);
    isNil = lua.typeOf(-1) === LuaType.Nil;
    if (!isNil) count++;
  }
  result.out.array(count);
  for (let index = 1; index <= count; index++) {
    lua.rawGetIndex(-1, index);
    writeValue(lua, result, depth);
  }
}

function countFields(lua: Lua): number {
  let count = 0;
  lua.pushNil();
  for (; lua.next(-2); count++) lua.pop();
  return count;
}
