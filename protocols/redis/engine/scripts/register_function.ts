/**
 * The arguments of redis.register_function:
 *
 *     redis.register_function("name", callback)
 *     redis.register_function{ function_name = "name", callback = f, description = "...", flags = { "no-writes" } }
 */
import { decode } from "../../../../core/lib/bytes.ts";
import { type ScriptFlag, scriptFlags } from "../../effects/lua/flags.ts";
import { type Lua, LuaType } from "../lua/interpreter.ts";
import { raise } from "./values.ts";

export interface LibraryFunction {
  readonly name: string;
  readonly description: string | undefined;
  readonly flags: ReadonlySet<ScriptFlag>;
  /** A reference to the callback, for `Lua.pushReference`. */
  readonly reference: number;
}

export function readFunction(lua: Lua): LibraryFunction {
  const count = lua.top;
  if (count < 1 || count > 2) raise(lua, "wrong number of arguments to redis.register_function");
  if (count === 1) return readFields(lua);
  const name = readString(lua, 1) ?? raise(lua, "first argument to redis.register_function must be a string");
  if (lua.typeOf(2) !== LuaType.Function) raise(lua, "second argument to redis.register_function must be a function");
  return { name, description: undefined, flags: new Set(), reference: lua.reference() };
}

function readString(lua: Lua, index: number): string | undefined {
  const type = lua.typeOf(index);
  return type === LuaType.String || type === LuaType.Number ? decode(lua.toBytes(index)!) : undefined;
}

function readFields(lua: Lua): LibraryFunction {
  if (lua.typeOf(1) !== LuaType.Table) {
    raise(
      lua,
      "calling redis.register_function with a single argument is only applicable to Lua table " +
        "(representing named arguments).",
    );
  }
  let name: string | undefined;
  let description: string | undefined;
  let flags: ReadonlySet<ScriptFlag> = new Set();
  let reference: number | undefined;
  lua.pushNil();
  while (lua.next(1)) {
    if (lua.typeOf(-2) !== LuaType.String) {
      raise(lua, "named argument key given to redis.register_function is not a string");
    }
    const field = lua.toText(-2).toLowerCase();
    const needsString = () =>
      readString(lua, -1) ?? raise(lua, `${field} argument given to redis.register_function must be a string`);
    if (field === "function_name") name = needsString();
    else if (field === "description") description = needsString();
    else if (field === "callback") {
      if (lua.typeOf(-1) !== LuaType.Function) {
        raise(lua, "callback argument given to redis.register_function must be a function");
      }
      reference = lua.reference();
      continue;
    } else if (field === "flags") {
      if (lua.typeOf(-1) !== LuaType.Table) {
        raise(lua, "flags argument to redis.register_function must be a table representing function flags");
      }
      flags = readFlags(lua);
    } else raise(lua, "unknown argument given to redis.register_function");
    lua.pop();
  }
  if (name === undefined) raise(lua, "redis.register_function must get a function name argument");
  if (reference === undefined) raise(lua, "redis.register_function must get a callback argument");
  return { name, description, flags, reference };
}

/** The flags in the table on top. */
function readFlags(lua: Lua): ReadonlySet<ScriptFlag> {
  const flags = new Set<ScriptFlag>();
  for (let index = 1;; index++) {
    lua.rawGetIndex(-1, index);
    const isLast = lua.typeOf(-1) === LuaType.Nil;
    const text = lua.toText(-1).toLowerCase();
    lua.pop();
    if (isLast) return flags;
    flags.add(scriptFlags.find((flag) => flag === text) ?? raise(lua, "unknown flag given"));
  }
}
