/**
 * Fixes for the pinned build of Lua 5.1.5, which are applied to its bytes before it is compiled. They give it the fixes
 * of Redis' Lua, and the 64-bit integers of the machines that Redis runs on (docs/internals/scripts.md).
 *
 * A patch replaces whole instructions in one function, and is padded with `nop`, so nothing else moves. It relies on
 * the offsets, locals and function numbers of this very build, as `wasm-objdump -d` shows them, so the whole module is
 * checked first.
 */
import { createHash } from "node:crypto";
import { assert } from "../../../../core/lib/assert.ts";

const PINNED_SHA256 = "cba969b97e8a319eba8996b5df488aed5cdd22a56f2de53b42598e474014e610";

/** The instructions that patches use (https://webassembly.github.io/spec/core/binary/instructions.html). */
const NOP = 0x01;
const IF_I32 = [0x04, 0x7f];
const BR_0 = [0x0c, 0];
const DROP = 0x1a;
const SELECT = 0x1b;
const get = (local: number) => [0x20, local];
const set = (local: number) => [0x21, local];
const tee = (local: number) => [0x22, local];
const call = (index: number) => [0x10, ...signedLeb128(index)];
const i32 = {
  const: (value: number) => [0x41, ...signedLeb128(value)],
  load8: (offset: number) => [0x2d, 0, offset],
  gtUnsigned: 0x4b,
  le: 0x4c,
  add: 0x6a,
  sub: 0x6b,
  or: 0x72,
  shl: 0x74,
  shr: 0x75,
  saturate: [0xfc, 2],
};
const i64 = {
  const: (value: number) => [0x42, ...signedLeb128(value)],
  load: [0x29, 3, 0],
  store: (offset: number) => [0x37, 3, offset],
  sub: 0x7d,
  xor: 0x85,
  shl: 0x86,
  extend: 0xac,
  saturate: [0xfc, 6],
  saturateUnsigned: [0xfc, 7],
};
const f64 = {
  const(value: number): number[] {
    const view = new DataView(new ArrayBuffer(8));
    view.setFloat64(0, value, true);
    return [0x44, ...new Uint8Array(view.buffer)];
  },
  lt: 0x63,
  abs: 0x99,
  convertUnsigned: 0xba,
};

function signedLeb128(value: number): number[] {
  return value >= -64 && value < 64 ? [value & 0x7f] : [value & 0x7f | 0x80, ...signedLeb128(value >> 7)];
}

const LUA_PUSHNUMBER = 57;
const L_ALLOC = 132;
const LUAD_GROWSTACK = 234;
/** The offset of `numparams` in a `Proto`. */
const NUMPARAMS = 73;
/** The length modifier of printf for `intmax_t`, which has 64 bits. `long` has 32 here. */
const INTMAX = "j".charCodeAt(0);

/** Whether the double in a local fits a 64-bit integer. If not, x86 converts it to the lowest integer. */
const fitsInteger = (local: number) => [...get(local), f64.abs, ...f64.const(2 ** 63), f64.lt];

/** The code that replaces the module's bytes from `start` up to `end`. */
type Patch = readonly [start: number, end: number, ...code: (number | readonly number[])[]];

// deno-fmt-ignore
const patches: readonly Patch[] = [
  // luaS_newlstr hashes every byte of a string below 4 MB: its step is (length >> 22) + 1 instead of (length >> 5) + 1.
  // Hashing 64 MB would take 90 ms, and fewer than 64 longer strings fit into the memory, so few can collide.
  // That gives `pairs` the order of Redis, which Valkey's faster hash would change.
  [0x1a774, 0x1a776, i32.const(22)],

  // lua_checkstack refuses a negative size, such as the count of `unpack` after an overflow. The other half of Redis'
  // fix is already compiled as an unsigned comparison.
  [0x10f1, 0x10f2, i32.gtUnsigned],

  // luaD_precall also makes room for the fixed parameters, which a vararg function copies.
  // Locals: 0 the state, 6 maxstacksize (also on the stack), 11 the prototype.
  [0xadce, 0xadee,
    get(11), i32.load8(NUMPARAMS), i32.add, i32.const(4), i32.shl, i32.le,
    IF_I32, get(0), get(6), get(11), i32.load8(NUMPARAMS), i32.add, call(LUAD_GROWSTACK)],

  // luaM_realloc_ turns a size of 2 GB or more into the highest one, which the allocator refuses. For a size just below
  // 4 GB, its pointers would wrap around, and it would return a small block. Locals: 1 the block, 2 and 3 its sizes.
  [0x135f5, 0x13606, get(1), get(2), get(3), get(3), i32.const(31), i32.shr, i32.or, call(L_ALLOC)],

  // GCTM never calls a finalizer. It would run during another script, or between scripts, and without a time limit.
  [0xc7dc, 0xc7df, DROP, BR_0],

  // lua_tointeger saturates, so that a position above 2^31 is after the end of a string, and not before its start.
  [0x2484, 0x249f, tee(3), i32.saturate, i32.const(-(2 ** 31)), fitsInteger(3), SELECT],

  // str_format passes 64 bits for %d and %i. The empty patch removes the start of a block. Local 12 is the number.
  [0x1b321, 0x1b324, i32.const(INTMAX)],
  [0x1b337, 0x1b339],
  [0x1b33f, 0x1b35e,
    tee(12), i64.saturate, i64.const(1), i64.const(63), i64.shl, fitsInteger(12), SELECT, i64.store(32)],
  // It does so for %o, %u, %x and %X too, where a negative number wraps around.
  [0x1b391, 0x1b394, i32.const(INTMAX)],
  [0x1b3a7, 0x1b3a9],
  [0x1b3af, 0x1b3d6,
    tee(12), i64.saturate, get(12), i64.saturateUnsigned, get(12), f64.const(0), f64.lt, SELECT, i64.store(48)],

  // strtoul also leaves all 64 bits of its result at the start of its frame.
  // Locals: 1 whether it has overflowed, 5 the sign (0 or -1), 7 the frame, 10 the magnitude, 11 the result.
  [0x27991, 0x279e3,
    i64.const(-1), get(10), get(5), i64.extend, tee(11), i64.xor, get(11), i64.sub, get(1), SELECT, set(11),
    get(7), get(11), i64.store(0)],
  // luaB_tonumber with a base takes them from there: 16 bytes below its own frame, which is local 3.
  [0x6a68, 0x6a89, get(0), get(3), i32.const(16), i32.sub, i64.load, f64.convertUnsigned, call(LUA_PUSHNUMBER)],
];

/** Returns a patched copy of the module. Throws if it isn't the build that the patches were made for. */
export function patchLua(module: Uint8Array): Uint8Array<ArrayBuffer> {
  const digest = createHash("sha256").update(module).digest("hex");
  if (digest !== PINNED_SHA256) {
    throw new Error(`failed to patch Lua: its module has the SHA-256 ${digest}, expected ${PINNED_SHA256}`);
  }
  const patched = new Uint8Array(module);
  for (const [start, end, ...instructions] of patches) {
    const code = instructions.flat();
    assert(code.length <= end - start, "a patch fits the code that it replaces");
    patched.fill(NOP, start, end).set(code, start);
  }
  return patched;
}
