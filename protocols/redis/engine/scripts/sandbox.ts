/**
 * A Lua interpreter with the libraries that Redis gives to scripts. Scripts can read all libraries and global
 * variables, but change none: the next script finds everything as it was.
 *
 * Redis marks the tables as read-only, using a patched Lua. Here, scripts see each table through an empty proxy that
 * forwards reads.
 */
import { encode } from "../../../../core/lib/bytes.ts";
import { openBit } from "../lua/bit.ts";
import { openCjson } from "../lua/cjson.ts";
import { openCmsgpack } from "../lua/cmsgpack.ts";
import { Lua } from "../lua/interpreter.ts";
import { type Library, pushLibrary, setFields } from "../lua/library.ts";
import { openStruct } from "../lua/struct.ts";

const libraries = { cjson: openCjson, struct: openStruct, cmsgpack: openCmsgpack, bit: openBit };
const readOnly = "Attempt to modify a readonly table";

/**
 * Lua code that sets up the sandbox. Its arguments are the handlers for a write to a protected table and for a missing
 * global, and the globals for loading a function library. It returns the error handler, the real globals, their proxy,
 * the proxy's metatable, the globals for loading, and the function behind `setRestricted`.
 */
const protection = `
local refuse, missing, loading = ...
local globals = _G
local raw_pcall, raw_pairs, raw_rawset, raw_setfenv, raw_setmetatable = pcall, pairs, rawset, setfenv, setmetatable
local type, tostring, next, error, getinfo = type, tostring, next, error, debug.getinfo
local getmetatable, loadstring, byte, concat = getmetatable, loadstring, string.byte, table.concat

-- From each table that scripts have to the real one.
local real = setmetatable({}, { __mode = "k" })
local function protect(target)
  local proxy = {}
  real[proxy] = target
  return raw_setmetatable(proxy, { __index = target, __newindex = refuse })
end
local function seal(proxy)
  getmetatable(proxy).__metatable = protect({})
  return proxy
end
local function check(target)
  if real[target] then error("${readOnly}", 0) end
end

local environment = protect(globals)
local metatable = getmetatable(environment)
seal(environment)
raw_setmetatable(globals, { __index = missing })
raw_setmetatable(loading, { __index = missing })
raw_setmetatable(loading.redis, { __index = missing })
loading.redis = seal(protect(loading.redis))
loading.server = rawget(globals, "server") and loading.redis
-- The functions below belong to this environment, too.
raw_setfenv(1, environment)

for _, name in raw_pairs({ "dofile", "loadfile", "print", "debug" }) do globals[name] = nil end
local strings = getmetatable("")
for name, value in raw_pairs(globals) do
  if type(value) == "table" and value ~= globals then globals[name] = seal(protect(value)) end
end
strings.__metatable = seal(protect({ __index = globals.string }))
globals._G = environment

-- An error of redis.call is a table, but older scripts expect a text.
local function result(succeeded, value, ...)
  if succeeded then return succeeded, value, ... end
  if type(value) == "table" and type(value.err) == "string" then value = value.err end
  return false, value
end
function globals.pcall(...)
  return result(raw_pcall(...))
end
function globals.pairs(target)
  local values = real[target]
  if values == nil then return raw_pairs(target) end
  return function(_, key) return next(values, key) end, target, nil
end
function globals.rawset(target, key, value)
  check(target)
  return raw_rawset(target, key, value)
end
function globals.setmetatable(target, metatable)
  check(target)
  return raw_setmetatable(target, metatable)
end
function globals.setfenv(target, variables)
  if target == 0 then error("${readOnly}", 0) end
  if type(target) == "number" then target = target + 1 end
  return raw_setfenv(target, variables)
end

-- Compiled code could leave the rules of Lua.
function globals.loadstring(code, name)
  if byte(code) == 27 then return nil, "attempt to load compiled code" end
  return loadstring(code, name)
end
function globals.load(reader, name)
  local parts = {}
  for part in reader do
    if part == "" then break end
    parts[#parts + 1] = part
  end
  return globals.loadstring(concat(parts), name or "=(load)")
end

local source = getinfo(1, "S").source
local function describe(err)
  local level = 2
  local info = getinfo(level, "Sl")
  while info and (info.what == "C" or info.source == source) do
    level = level + 1
    info = getinfo(level, "Sl")
  end
  if type(err) ~= "table" then err = { err = "ERR " .. tostring(err) } end
  if info then
    err.source = info.source
    err.line = info.currentline
  end
  return err
end

-- With these, a script could leave code behind that runs during the script of another user, such as a finalizer.
local privileged = { getfenv = globals.getfenv, setfenv = globals.setfenv, newproxy = globals.newproxy }
local function restrict(is_restricted)
  for name, value in raw_pairs(privileged) do globals[name] = not is_restricted and value or nil end
end
return describe, globals, environment, metatable, loading, restrict
`;

export class Sandbox {
  readonly lua = new Lua();
  /** References: the error handler, the real global variables, and the global variables while a library is loaded. */
  readonly #handler: number;
  readonly #globals: number;
  readonly #metatable: number;
  readonly #loading: number;
  readonly #restrict: number;
  #isRestricted = false;

  /**
   * `redis`: the functions of the library `redis`. `whileLoading`: those that a library of functions has while it is
   * loaded. `names`: the global variables with that library.
   */
  constructor(
    redis: Library,
    whileLoading: Library,
    random: Library,
    { names, os }: { names: readonly string[]; os: Library | undefined },
  ) {
    const { lua } = this;
    for (const [name, open] of Object.entries(libraries)) {
      open(lua);
      lua.setGlobal(name);
    }
    for (const name of names) {
      pushLibrary(lua, redis);
      lua.setGlobal(name);
    }
    if (os !== undefined) {
      pushLibrary(lua, os);
      lua.setGlobal("os");
    }
    lua.getGlobal("math");
    setFields(lua, random);
    lua.pop();
    if (!lua.load(encode(protection), "=sandbox")) throw new Error(lua.toText(-1));
    lua.pushFunction((lua) => lua.error(readOnly));
    lua.pushFunction((lua) => lua.error(`Script attempted to access nonexistent global variable '${lua.toText(2)}'`));
    lua.pushTable();
    pushLibrary(lua, whileLoading);
    lua.setField(-2, "redis");
    if (!lua.call(3, 6)) throw new Error(lua.toText(-1));
    this.#restrict = lua.reference();
    this.#loading = lua.reference();
    this.#metatable = lua.reference();
    lua.replaceGlobals();
    this.#globals = lua.reference();
    this.#handler = lua.reference();
  }

  /** Removes the functions that restricted users may not call, or puts them back. */
  setRestricted(isRestricted: boolean): void {
    if (isRestricted === this.#isRestricted) return;
    const { lua } = this;
    lua.pushReference(this.#restrict);
    lua.pushBoolean(isRestricted);
    if (!lua.call(1, 0)) throw new Error(lua.toText(-1));
    this.#isRestricted = isRestricted;
  }
  pushHandler(): void {
    this.lua.pushReference(this.#handler);
  }
  /** Sets a global variable to the top value, and pops it. */
  setGlobal(name: string): void {
    const { lua } = this;
    lua.pushReference(this.#globals);
    lua.insert(-2);
    lua.setField(-2, name);
    lua.pop();
  }
  /** Gives scripts the global variables that a library of functions has while it is loaded, or the normal ones. */
  setLoading(isLoading: boolean): void {
    const { lua } = this;
    lua.pushReference(this.#metatable);
    lua.pushReference(isLoading ? this.#loading : this.#globals);
    lua.setField(-2, "__index");
    lua.pop();
  }
}
