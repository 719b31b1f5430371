/**
 * A Lua interpreter with the libraries that Redis gives to scripts. Scripts can read all libraries and global
 * variables, but change none: the next script finds everything as it was.
 *
 * Redis marks the tables as read-only, using a patched Lua. Here, scripts see each table through an empty proxy that
 * forwards reads.
 */
import { encode } from "../../../../core/lib/bytes.ts";
import { openBit } from "../lua/bit.ts";
import { ARRAY_MARK, openCjson } from "../lua/cjson.ts";
import { openCmsgpack } from "../lua/cmsgpack.ts";
import { Lua } from "../lua/interpreter.ts";
import { type Library, pushLibrary, setFields } from "../lua/library.ts";
import { openStruct } from "../lua/struct.ts";

const libraries = { struct: openStruct, cmsgpack: openCmsgpack, bit: openBit };
const readOnly = "Attempt to modify a readonly table";
/** The number of script runs between garbage collection steps. */
const COLLECTION_PERIOD = 50;
/** All garbage is collected after a script if the memory in use has grown by this much since the last time. */
const GARBAGE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Lua code that sets up the sandbox. Its arguments are the handlers for a write to a protected table and for a missing
 * global, the globals for loading a function library, cjson's metatable for arrays, and a function that is told of each
 * proxy. It returns the error handler, the real globals, their proxy, the proxy's metatable, the globals for loading,
 * and the function behind `setRestricted`.
 */
const protection = `
local refuse, missing, loading, array_metatable, on_proxy = ...
local globals = _G
local raw_pcall, raw_pairs, raw_setfenv, setmetatable = pcall, pairs, setfenv, setmetatable
local type, tonumber, tostring, next, error, getinfo = type, tonumber, tostring, next, error, debug.getinfo
local getmetatable, loadstring, byte, concat = getmetatable, loadstring, string.byte, table.concat

local source = getinfo(1, "S").source

-- From each table that scripts have to the real one.
local real = {}
local hidden = {}
-- Scripts get the proxy "hidden" as the metatable of every proxy. Returns the proxy and its real metatable.
local function protect(target, proxy)
  local metatable = { __index = target, __newindex = refuse, __metatable = hidden }
  proxy = setmetatable(proxy or {}, metatable)
  real[proxy] = target
  on_proxy(proxy)
  return proxy, metatable
end
protect({}, hidden)
protect({ ${ARRAY_MARK} = true }, array_metatable)

local environment, metatable = protect(globals)
setmetatable(globals, { __index = missing })
setmetatable(loading, { __index = missing })
setmetatable(loading.redis, { __index = missing })
loading.redis = protect(loading.redis)
loading.server = rawget(globals, "server") and loading.redis
-- Only the functions below run during scripts. They get this environment, so getfenv can't find the real globals.
raw_setfenv(1, environment)

for _, name in raw_pairs({ "dofile", "loadfile", "print", "debug" }) do globals[name] = nil end
local strings = getmetatable("")
for name, value in raw_pairs(globals) do
  if type(value) == "table" and value ~= globals then globals[name] = protect(value) end
end
strings.__metatable = protect({ __index = globals.string })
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
function globals.setfenv(target, variables)
  local level = tonumber(target)
  if level then
    -- Level 0 is the environment of all later scripts.
    if not (level >= 1) then error("${readOnly}", 0) end
    target = level + 1
  end
  local info = (level or type(target) == "function") and getinfo(target, "S")
  if info and info.source == source then error("${readOnly}", 0) end
  return raw_setfenv(target, variables)
end

-- Compiled code could leave the rules of Lua.
function globals.loadstring(code, name)
  if byte(code) == 27 then return nil, "attempt to load compiled code" end
  return loadstring(code, name)
end
-- The parser never calls the reader, which could have the collector free the chunk's name.
function globals.load(reader, name)
  local parts = {}
  for part in reader do
    if part == "" then break end
    parts[#parts + 1] = part
  end
  return globals.loadstring(concat(parts), name or "=(load)")
end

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

-- Redis has removed these. A cached script can change its own environment with them, which outlasts the run.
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
  /** The addresses of the proxies. */
  readonly #proxies = new Set<number>();
  #isRestricted = false;
  #hasUsedCollector = false;
  #runCount = 0;
  /** The memory in use after the last full collection. */
  #survivingBytes = 0;

  /**
   * `redis`: the functions of the library `redis`. `whileLoading`: those that a library of functions has while it is
   * loaded. `names`: the global variables with that library. `marksArrays`: cjson has a metatable for arrays.
   */
  constructor(
    redis: Library,
    whileLoading: Library,
    random: Library,
    { names, os, marksArrays }: { names: readonly string[]; os: Library | undefined; marksArrays: boolean },
  ) {
    const { lua } = this;
    lua.pushTable();
    const arrayMetatable = lua.reference();
    openCjson(lua, marksArrays ? arrayMetatable : 0);
    lua.setGlobal("cjson");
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
    // These ignore metatables, so they would change the proxy itself. Other functions of `table` leave it empty.
    const refuseProxy = () => {
      if (!this.#proxies.has(lua.addressOf(1))) return;
      lua.pushText(readOnly);
      lua.raise();
    };
    this.#intercept("_G", "rawset", refuseProxy);
    this.#intercept("_G", "setmetatable", refuseProxy);
    this.#intercept("table", "insert", refuseProxy);
    this.#intercept("_G", "collectgarbage", () => this.#hasUsedCollector = true);
    if (!lua.load(encode(protection), "=sandbox")) throw new Error(lua.toText(-1));
    lua.pushFunction((lua) => lua.error(readOnly));
    lua.pushFunction((lua) => lua.error(`Script attempted to access nonexistent global variable '${lua.toText(2)}'`));
    lua.pushTable();
    pushLibrary(lua, whileLoading);
    lua.setField(-2, "redis");
    lua.pushReference(arrayMetatable);
    lua.pushFunction((lua) => {
      this.#proxies.add(lua.addressOf(1));
      return 0;
    });
    if (!lua.call(5, 6)) throw new Error(lua.toText(-1));
    this.#restrict = lua.reference();
    this.#loading = lua.reference();
    this.#metatable = lua.reference();
    lua.replaceGlobals();
    this.#globals = lua.reference();
    this.#handler = lua.reference();
  }

  /** Makes a library's C function call `before` first. Unlike a wrapper in Lua, this doesn't change its errors. */
  #intercept(library: string, name: string, before: () => void): void {
    const { lua } = this;
    lua.getGlobal(library);
    lua.rawGetField(-1, name);
    const call = lua.toFunction(-1);
    lua.pop();
    lua.pushFunction((lua) => {
      before();
      return call(lua);
    });
    lua.setField(-2, name);
    lua.pop();
  }

  /**
   * To be called after each script. Lua doesn't collect garbage when an allocation fails, so the next script would
   * otherwise lack the memory that this one has used.
   */
  cleanUp(): void {
    const { lua } = this;
    if (this.#hasUsedCollector) lua.resetCollector();
    this.#hasUsedCollector = false;
    if (lua.usedBytes > this.#survivingBytes + GARBAGE_BYTES_MAX) {
      for (const name of ["KEYS", "ARGV"]) {
        lua.pushNil();
        this.setGlobal(name);
      }
      lua.collectGarbage("all");
      this.#survivingBytes = lua.usedBytes;
    } else if (++this.#runCount % COLLECTION_PERIOD === 0) lua.collectGarbage("some");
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
