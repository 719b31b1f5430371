/**
 * Lua 5.1 in WebAssembly, through Lua's own C API (https://www.lua.org/manual/5.1/manual.html#3): values are passed on
 * a stack, and an index counts from its bottom (1) or its top (-1).
 *
 * The module (lua_module.ts) is the sandbox: it has its own memory, with a limit, and no access to anything else.
 *
 * An error in Lua unwinds the stack with a JavaScript exception, through host functions too. Any other exception, such
 * as a trap or a stack overflow, can interrupt Lua anywhere. The interpreter must not be used after one.
 */
import { readLength } from "../../../../core/lib/binary_codec.ts";
import { copyBytes, decodeToZero, encode, isAscii } from "../../../../core/lib/bytes.ts";
import { mapPages } from "../../../../core/lib/large_buffers.ts";
import { type LuaFunctions, LuaModule, MEMORY_BYTES_MAX, wrap } from "./lua_module.ts";

/** Types of values, as `typeOf` returns them. */
export const LuaType = {
  None: -1,
  Nil: 0,
  Boolean: 1,
  LightUserdata: 2,
  Number: 3,
  String: 4,
  Table: 5,
  Function: 6,
} as const;

/** Called by a script. Its arguments are on the stack. Returns how many results it has pushed. */
export type HostFunction = (lua: Lua) => number;

const REGISTRY = -10000;
const GLOBALS = -10002;
const FIRST_UPVALUE = GLOBALS - 1;
const SECOND_UPVALUE = GLOBALS - 2;
const MULTIPLE_RESULTS = -1;
/** The first byte of compiled code. */
const COMPILED = 27;
const MASK_LINE = 4;
const MASK_COUNT = 8;
/** The operations of `lua_gc`. */
const Collector = { Restart: 1, Collect: 2, Count: 3, Step: 5, SetPause: 6, SetStepMultiplier: 7 } as const;
/** Lua's default for the collector's pause and step multiplier, in percent. */
const COLLECTOR_DEFAULT = 200;
/** Lua refuses this size without asking for more memory (patches.ts). */
const IMPOSSIBLE_BYTES = 2 ** 31;

/** `pushBytes` keeps a buffer of this size. */
const RETAINED_BYTES = 64 * 1024;
/** `pushBytes` copies a string into Lua's memory, and Lua copies it from there. */
const PUSHED_COPIES = 2;

export class Lua {
  readonly #module = new LuaModule();
  readonly #wasm: LuaFunctions = this.#module.functions;
  /** The Lua state (lua_State) of the running coroutine. */
  #state: number;
  readonly #hostFunctions: HostFunction[] = [];
  readonly #hostIndexes = new Map<HostFunction, number>();
  readonly #callHost: number;
  readonly #hook: number;
  #onInterrupt: (() => void) | undefined;
  /** Zero-terminated names, which never change. */
  readonly #names = new Map<string, number>();
  readonly #buffer = this.#wasm.malloc(RETAINED_BYTES);
  readonly #length: number;

  /** Creates an interpreter with the libraries base, table, string, math and debug. */
  constructor() {
    this.#callHost = this.#module.pointerTo(wrap([1, 0x7f, 1, 0x7f], (state) => this.#runHost(state!)));
    this.#hook = this.#module.pointerTo(wrap([2, 0x7f, 0x7f, 0], (state) => this.#interrupt(state!)));
    this.#length = this.#wasm.malloc(4);
    this.#state = this.#wasm.luaL_newstate();
    for (const library of ["base", "table", "string", "math", "debug"] as const) {
      this.#wasm.lua_pushcclosure(this.#state, this.#module.pointerTo(this.#wasm[`luaopen_${library}`]), 0);
      this.call(0, 0);
    }
  }

  #runHost(state: number): number {
    const before = this.#state;
    this.#state = state;
    try {
      return this.#hostFunctions[this.#wasm.lua_tonumber(state, FIRST_UPVALUE)]!(this);
    } finally {
      this.#state = before;
    }
  }
  #interrupt(state: number): void {
    const before = this.#state;
    this.#state = state;
    try {
      this.#onInterrupt?.();
    } finally {
      this.#state = before;
    }
  }

  // ---- The stack
  get top(): number {
    return this.#wasm.lua_gettop(this.#state);
  }
  set top(index: number) {
    this.#wasm.lua_settop(this.#state, index);
  }
  pop(count = 1): void {
    this.#wasm.lua_settop(this.#state, -count - 1);
  }
  /** Pushes a copy of the value at `index`. */
  copy(index: number): void {
    this.#wasm.lua_pushvalue(this.#state, index);
  }
  /** Moves the top value to `index`. */
  insert(index: number): void {
    this.#wasm.lua_insert(this.#state, index);
  }
  /**
   * Makes room for `count` more values. Raises an error if there is none. Each call of a host function has room for 20.
   */
  reserve(count: number): void {
    if (this.#wasm.lua_checkstack(this.#state, count) === 0) this.error("stack overflow");
  }

  // ---- Reading values
  typeOf(index: number): number {
    return this.#wasm.lua_type(this.#state, index);
  }
  /** True for a number, and for a string that Lua can convert to one. */
  isNumber(index: number): boolean {
    return this.#wasm.lua_isnumber(this.#state, index) !== 0;
  }
  toNumber(index: number): number {
    return this.#wasm.lua_tonumber(this.#state, index);
  }
  toBoolean(index: number): boolean {
    return this.#wasm.lua_toboolean(this.#state, index) !== 0;
  }
  /** The address of a table or a function, which identifies it while it exists. 0 for simple values. */
  addressOf(index: number): number {
    return this.#wasm.lua_topointer(this.#state, index);
  }
  /** The length of a table, as by `#`. */
  lengthOf(index: number): number {
    return this.#wasm.lua_objlen(this.#state, index);
  }
  /** Returns a host function that calls the C function at `index`, which must have no upvalues. */
  toFunction(index: number): HostFunction {
    const call = this.#module.functionAt(this.#wasm.lua_tocfunction(this.#state, index));
    return () => call(this.#state);
  }
  /** Returns the pointer of light userdata, or the offset of a block in `memory`. */
  toPointer(index: number): number {
    return this.#wasm.lua_touserdata(this.#state, index);
  }
  /**
   * The bytes of a string, borrowed until the next call that can allocate memory. Converts a number at `index` to a
   * string. Undefined for other types.
   */
  toBytes(index: number): Uint8Array | undefined {
    const start = this.findBytes(index);
    return start === 0 ? undefined : this.memory.subarray(start, start + this.foundLength);
  }
  /** Like `toBytes`, but returns the string's offset in `memory`, or 0. It has `foundLength` bytes, then a zero. */
  findBytes(index: number): number {
    return this.#wasm.lua_tolstring(this.#state, index, this.#length);
  }
  get foundLength(): number {
    return readLength(this.memory, this.#length);
  }
  /** Replaced by any call that can allocate memory. The offset of a string is valid while it is on the stack. */
  get memory(): Uint8Array {
    return this.#module.memory;
  }
  /** Like `toBytes`, up to the first zero byte, as C reads it. Empty for other types. */
  toText(index: number): string {
    const bytes = this.toBytes(index);
    return bytes === undefined ? "" : decodeToZero(bytes);
  }

  // ---- Pushing values
  pushNil(): void {
    this.#wasm.lua_pushnil(this.#state);
  }
  pushNumber(value: number): void {
    this.#wasm.lua_pushnumber(this.#state, value);
  }
  pushBoolean(value: boolean): void {
    this.#wasm.lua_pushboolean(this.#state, value ? 1 : 0);
  }
  pushPointer(pointer: number): void {
    this.#wasm.lua_pushlightuserdata(this.#state, pointer);
  }
  pushBytes(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    const length = end - start;
    if (bytes === this.memory) return void this.#wasm.lua_pushlstring(this.#state, start, length);
    const isLarge = length > RETAINED_BYTES;
    const target = isLarge ? this.#allocate(length) : this.#buffer;
    copyBytes(bytes, start, end, this.#module.memory, target);
    try {
      this.#wasm.lua_pushlstring(this.#state, target, length);
    } finally {
      if (isLarge) this.#wasm.free(target);
    }
  }
  pushText(text: string): void {
    if (text.length > RETAINED_BYTES || !isAscii(text)) return this.pushBytes(encode(text));
    const { memory } = this;
    for (let i = 0; i < text.length; i++) memory[this.#buffer + i] = text.charCodeAt(i);
    this.#wasm.lua_pushlstring(this.#state, this.#buffer, text.length);
  }
  /** Pushes a block of memory (full userdata), and returns its offset in `memory`. */
  pushBlock(bytes: number): number {
    return this.#wasm.lua_newuserdata(this.#state, bytes);
  }
  /**
   * `call` is kept forever, so it must not be created for a script. Its state can be in a block: `hasBlock` pops one,
   * which `call` finds as `block`.
   */
  pushFunction(call: HostFunction, hasBlock = false): void {
    if (!this.#hostIndexes.has(call)) this.#hostIndexes.set(call, this.#hostFunctions.push(call) - 1);
    this.pushNumber(this.#hostIndexes.get(call)!);
    if (hasBlock) this.insert(-2);
    this.#wasm.lua_pushcclosure(this.#state, this.#callHost, hasBlock ? 2 : 1);
  }
  /** The offset in `memory` of the running host function's block. */
  get block(): number {
    return this.toPointer(SECOND_UPVALUE);
  }
  #allocate(bytes: number): number {
    const pointer = this.#wasm.malloc(bytes);
    if (pointer === 0) this.abort();
    return pointer;
  }

  // ---- Tables
  /** Pushes a new table, with room for `elements` and `fields`. */
  pushTable(elements = 0, fields = 0): void {
    this.#wasm.lua_createtable(this.#state, elements, fields);
  }
  /** Sets `table[name]` to the top value, and pops it. */
  setField(table: number, name: string): void {
    this.#wasm.lua_setfield(this.#state, table, this.#name(name));
  }
  /** Pushes `table[name]`, without metamethods. */
  rawGetField(table: number, name: string): void {
    this.pushText(name);
    this.#wasm.lua_rawget(this.#state, table - 1);
  }
  /** Pops a value and below it a key, and sets it, without metamethods. */
  rawSet(table: number): void {
    this.#wasm.lua_rawset(this.#state, table);
  }
  rawGetIndex(table: number, index: number): void {
    this.#wasm.lua_rawgeti(this.#state, table, index);
  }
  rawSetIndex(table: number, index: number): void {
    this.#wasm.lua_rawseti(this.#state, table, index);
  }
  /** Replaces the key on top by the next key and its value. At the end it only pops the key, and returns false. */
  next(table: number): boolean {
    return this.#wasm.lua_next(this.#state, table) !== 0;
  }
  /** Pushes the metatable of the value at `index`, if it has one. */
  getMetatable(index: number): boolean {
    return this.#wasm.lua_getmetatable(this.#state, index) !== 0;
  }
  /** Pops a table, and makes it the metatable of the value at `index`. */
  setMetatable(index: number): void {
    this.#wasm.lua_setmetatable(this.#state, index);
  }
  /** `name` is kept forever, so it must not come from a script. */
  #name(name: string): number {
    let pointer = this.#names.get(name);
    if (pointer === undefined) {
      const bytes = encode(`${name}\0`);
      pointer = this.#allocate(bytes.length);
      this.#module.memory.set(bytes, pointer);
      this.#names.set(name, pointer);
    }
    return pointer;
  }

  getGlobal(name: string): void {
    this.#wasm.lua_getfield(this.#state, GLOBALS, this.#name(name));
  }
  setGlobal(name: string): void {
    this.setField(GLOBALS, name);
  }
  /** Pops a table and makes it the table of global variables. */
  replaceGlobals(): void {
    this.#wasm.lua_replace(this.#state, GLOBALS);
  }
  /** Pops a value and keeps it. Returns the number by which `pushReference` finds it. */
  reference(): number {
    return this.#wasm.luaL_ref(this.#state, REGISTRY);
  }
  pushReference(reference: number): void {
    this.rawGetIndex(REGISTRY, reference);
  }
  release(reference: number): void {
    this.#wasm.luaL_unref(this.#state, REGISTRY, reference);
  }

  // ---- Code
  /**
   * Compiles `code` and pushes it as a function, or else an error. `name` appears in errors, without its first
   * character (`@`). Returns whether it was compiled. Refuses compiled code, with which a script could escape Lua's
   * safety checks.
   */
  load(code: Uint8Array, name: string): boolean {
    if (code[0] === COMPILED) {
      this.pushText("attempt to load compiled code");
      return false;
    }
    const pointer = this.#allocate(code.length + 1);
    this.#module.memory.set(code, pointer);
    const status = this.#wasm.luaL_loadbuffer(this.#state, pointer, code.length, this.#name(name));
    this.#wasm.free(pointer);
    return status === 0;
  }
  /**
   * Calls the function below its `args` arguments, and replaces all of them by its results, or by an error. Returns
   * whether it succeeded. `handler`: the index of an error handler. `results`: by default all.
   */
  call(args: number, results: number = MULTIPLE_RESULTS, handler = 0): boolean {
    return this.#wasm.lua_pcall(this.#state, args, results, handler) === 0;
  }
  /** Calls `onInterrupt` after every `instructions` instructions, or before each line if that is 0. */
  setInterrupt(instructions: number, onInterrupt: (() => void) | undefined): void {
    this.#onInterrupt = onInterrupt;
    const mask = onInterrupt === undefined ? 0 : instructions === 0 ? MASK_LINE : MASK_COUNT;
    this.#wasm.lua_sethook(this.#state, onInterrupt === undefined ? 0 : this.#hook, mask, instructions);
  }

  // ---- Memory
  get hasRunOutOfMemory(): boolean {
    return this.#module.hasRunOutOfMemory;
  }
  /**
   * Maps the memory in which `pushBytes` will put the bytes `[start, end)` of a string of `length` bytes, if the string
   * fits (large_buffers.ts). The allocator returns about the same block each time, unless scripts keep much meanwhile.
   */
  expectBytes(length: number, start: number, end: number): void {
    const { hasRunOutOfMemory } = this.#module;
    const block = this.#wasm.malloc(PUSHED_COPIES * length);
    this.#module.hasRunOutOfMemory = hasRunOutOfMemory;
    if (block === 0) return;
    mapPages(this.memory, block + PUSHED_COPIES * start, block + PUSHED_COPIES * end);
    this.#wasm.free(block);
  }
  /** The memory of all values, including garbage. */
  get usedBytes(): number {
    return this.#wasm.lua_gc(this.#state, Collector.Count, 0) * 1024;
  }
  /** Frees some of the memory that isn't used any more, or all of it. */
  collectGarbage(amount: "some" | "all"): void {
    this.#wasm.lua_gc(this.#state, amount === "all" ? Collector.Collect : Collector.Step, 50);
  }
  /** Undoes what a script can set with `collectgarbage`. */
  resetCollector(): void {
    this.#wasm.lua_gc(this.#state, Collector.SetPause, COLLECTOR_DEFAULT);
    this.#wasm.lua_gc(this.#state, Collector.SetStepMultiplier, COLLECTOR_DEFAULT);
    this.#wasm.lua_gc(this.#state, Collector.Restart, 0);
  }
  /**
   * Raises `not enough memory` if a string of this size can't exist. A host function calls it while it builds one,
   * because a small table can refer to the same values many times.
   */
  checkSize(bytes: number): void {
    if (bytes > MEMORY_BYTES_MAX) this.abort();
  }

  // ---- Errors. They never return.
  /** Raises the top value as an error. */
  raise(): never {
    this.#wasm.lua_error(this.#state);
    throw new Error("invariant violated: lua_error doesn't return");
  }
  /** Raises `not enough memory`. It is the only error for which Lua calls no handler, so no code runs. */
  abort(): never {
    this.pushBlock(IMPOSSIBLE_BYTES);
    throw new Error("invariant violated: a block of 2 GB can't be allocated");
  }
  /** Raises a message that begins with the position in the script. */
  error(text: string): never {
    this.#wasm.luaL_where(this.#state, 1);
    this.pushText(text);
    this.#wasm.lua_concat(this.#state, 2);
    this.raise();
  }
  /** Raises an error about argument number `arg`. */
  argumentError(arg: number, text: string): never {
    this.pushText(text);
    this.#wasm.luaL_argerror(this.#state, arg, this.findBytes(-1));
    throw new Error("invariant violated: luaL_argerror doesn't return");
  }
  typeError(arg: number, expected: string): never {
    this.#wasm.luaL_typerror(this.#state, arg, this.#name(expected));
    throw new Error("invariant violated: luaL_typerror doesn't return");
  }

  // ---- Arguments of host functions
  checkNumber(arg: number): number {
    if (!this.isNumber(arg)) this.typeError(arg, "number");
    return this.toNumber(arg);
  }
  /** Like `toBytes`, but raises an error for an argument of another type. */
  checkBytes(arg: number): Uint8Array {
    return this.toBytes(arg) ?? this.typeError(arg, "string");
  }
}
