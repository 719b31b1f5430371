/**
 * Lua 5.1 as a WebAssembly module: its memory, its functions, and its system imports. C code handles errors with setjmp
 * and longjmp, which are emulated with an exception here.
 */
import { CommandError } from "../../../../core/storage/embedded/command_error.ts";
import { patchLua } from "./patches.ts";
import bytes from "./wasm.js";

const PAGE_BYTES = 64 * 1024;
/** The interpreter's memory limit. A script that exceeds it fails with `not enough memory`. */
export const MEMORY_BYTES_MAX = 256 * 1024 * 1024;
const MEMORY_PAGES_MAX = MEMORY_BYTES_MAX / PAGE_BYTES;
type Functions =
  | "lua_gettop"
  | "lua_settop"
  | "lua_pushvalue"
  | "lua_insert"
  | "lua_checkstack"
  | "lua_type"
  | "lua_isnumber"
  | "lua_tonumber"
  | "lua_toboolean"
  | "lua_touserdata"
  | "lua_tolstring"
  | "lua_topointer"
  | "lua_tocfunction"
  | "lua_objlen"
  | "lua_newuserdata"
  | "lua_getmetatable"
  | "lua_setmetatable"
  | "lua_pushnil"
  | "lua_pushnumber"
  | "lua_pushboolean"
  | "lua_pushlightuserdata"
  | "lua_pushlstring"
  | "lua_pushcclosure"
  | "lua_createtable"
  | "lua_getfield"
  | "lua_setfield"
  | "lua_rawget"
  | "lua_rawset"
  | "lua_rawgeti"
  | "lua_rawseti"
  | "lua_next"
  | "lua_replace"
  | "lua_pcall"
  | "lua_error"
  | "lua_sethook"
  | "lua_gc"
  | "luaL_where"
  | "luaL_argerror"
  | "luaL_typerror"
  | "luaL_loadbuffer"
  | "luaL_newstate"
  | "luaL_ref"
  | "luaL_unref"
  | "lua_concat"
  | "luaopen_base"
  | "luaopen_table"
  | "luaopen_string"
  | "luaopen_math"
  | "luaopen_debug"
  | "malloc"
  | "free"
  | "emscripten_stack_get_current"
  | "_emscripten_stack_restore"
  | "setThrew";

export type LuaFunctions = Readonly<Record<Functions, (...args: number[]) => number>>;

interface Exports extends LuaFunctions {
  readonly memory: WebAssembly.Memory;
  readonly __indirect_function_table: WebAssembly.Table;
  readonly __wasm_call_ctors: () => void;
}

/** Thrown to unwind the stack to the last protected call, as longjmp does in C. */
const longJump = { name: "longjmp" };

/** Lua has raised an error outside of a protected call, where C would exit the process. */
export class LuaPanic extends Error {}

/** False if Lua's bytes can't be imported. Creating an interpreter then throws a CommandError that says why. */
export const hasLua: boolean = bytes instanceof Uint8Array;

let compiled: WebAssembly.Module | undefined;
/** Compiles the module when the first script needs it. */
function compile(): WebAssembly.Module {
  if (bytes instanceof Uint8Array) return compiled ??= new WebAssembly.Module(patchLua(bytes));
  const reason = bytes.message.split("\n")[0];
  throw new CommandError(`ERR scripts need Deno's flag --unstable-raw-imports; failed to import Lua: ${reason}`);
}

/**
 * A module that exports the function that it imports. Only functions of WebAssembly can be called through a pointer.
 * `type` is its signature: the counts and types of parameters and results; 0x7f is a 32-bit integer.
 */
export function wrap(
  type: readonly number[],
  call: (...args: number[]) => number | void,
): (...args: number[]) => number {
  const module = new WebAssembly.Module(
    // deno-fmt-ignore
    new Uint8Array([
      0, 0x61, 0x73, 0x6d, 1, 0, 0, 0,
      1, type.length + 2, 1, 0x60, ...type,
      2, 7, 1, 1, 0x65, 1, 0x66, 0, 0,
      7, 5, 1, 1, 0x66, 0, 0,
    ]),
  );
  return new WebAssembly.Instance(module, { e: { f: call } }).exports.f as (...args: number[]) => number;
}

export class LuaModule {
  readonly functions: LuaFunctions;
  readonly #exports: Exports;
  /** A view of the module's memory. It is replaced when the memory grows, which any call can cause. */
  memory: Uint8Array;
  /** An allocation has failed. */
  hasRunOutOfMemory = false;
  /** The functions that run in protected calls, by pointer. Reading the module's table is slow. */
  readonly #protected = new Map<number, (first: number, second: number) => void>();

  constructor() {
    const wasm = compile();
    const imports = this.#imports(wasm);
    this.functions = this.#exports = new WebAssembly.Instance(wasm, imports).exports as unknown as Exports;
    this.memory = new Uint8Array(this.#exports.memory.buffer);
    this.#exports.__wasm_call_ctors();
  }

  /** A pointer by which Lua can call a function that `wrap` returned, or one of its own. */
  pointerTo(call: (...args: number[]) => number): number {
    const { __indirect_function_table: table } = this.#exports;
    const pointer = table.grow(1);
    table.set(pointer, call);
    return pointer;
  }

  /** The function behind a pointer. */
  functionAt(pointer: number): (...args: number[]) => number {
    return this.#exports.__indirect_function_table.get(pointer) as (...args: number[]) => number;
  }

  /** The module's imports. There is no access to files, the environment or the time: unlisted imports return -1. */
  #imports(module: WebAssembly.Module): WebAssembly.Imports {
    const env: Record<string, (...args: number[]) => number | void> = {
      invoke_vii: (pointer, first, second) => this.#callProtected(pointer!, first!, second!),
      _emscripten_throw_longjmp: () => {
        throw longJump;
      },
      emscripten_resize_heap: (bytes) => this.#grow(bytes! >>> 0),
      exit: () => {
        throw new LuaPanic("the Lua interpreter has exited");
      },
    };
    const refuse = () => -1;
    const functions = new Proxy(env, { get: (known, name) => known[name as string] ?? refuse });
    return Object.fromEntries(WebAssembly.Module.imports(module).map(({ module }) => [module, functions]));
  }
  #callProtected(pointer: number, first: number, second: number): void {
    const { emscripten_stack_get_current: stackSave, _emscripten_stack_restore: stackRestore, setThrew } =
      this.#exports;
    const stack = stackSave();
    if (!this.#protected.has(pointer)) this.#protected.set(pointer, this.functionAt(pointer));
    try {
      this.#protected.get(pointer)!(first, second);
    } catch (error) {
      if (error !== longJump) throw error;
      stackRestore(stack);
      setThrew(1, 0);
    }
  }
  /** Returns 0 if there is no memory left. */
  #grow(bytes: number): number {
    const { memory } = this.#exports;
    const pages = Math.ceil(bytes / PAGE_BYTES);
    const current = memory.buffer.byteLength / PAGE_BYTES;
    if (pages > MEMORY_PAGES_MAX) {
      this.hasRunOutOfMemory = true;
      return 0;
    }
    memory.grow(Math.min(MEMORY_PAGES_MAX, Math.max(pages, Math.ceil(current * 1.5))) - current);
    this.memory = new Uint8Array(memory.buffer);
    return 1;
  }
}
