/**
 * Fixes for the pinned build of Lua 5.1.5, which are applied to its bytes before it is compiled. They give it the fixes
 * of Redis' Lua, and the 64-bit integers of the machines that Redis runs on (docs/internals/scripts.md).
 *
 * A patch replaces whole instructions in one function. It relies on the offsets, locals and function numbers of this
 * very build, as `wasm-objdump -d` shows them, so the whole module is checked first. For another build, also check that
 * the compiler hasn't inlined a patched function elsewhere.
 */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { assert } from "../../../../core/lib/assert.ts";

const PINNED_SHA256 = "8293dd63b447c3f55ea5a5d0497ae84eb1eb9182fe7b2250ae02a1442c8d2c7b";
/** The offsets of the code section's size, and of its end. */
const CODE_START = 0x1009;
const CODE_END = 0x2c044;

/** The instructions that patches use (https://webassembly.github.io/spec/core/binary/instructions.html). */
const IF_I32 = [0x04, 0x7f];
const BR_0 = [0x0c, 0];
const DROP = 0x1a;
const SELECT = 0x1b;
const get = (local: number) => [0x20, local];
const set = (local: number) => [0x21, local];
const tee = (local: number) => [0x22, local];
const call = (index: number) => [0x10, ...signedLeb128(index)];
/** Declares the locals of a function: `count` integers, then one double. */
const localsWithDouble = (count: number) => [2, count, 0x7f, 1, 0x7c];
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

const LUAD_GROWSTACK = 233;
/** The offset of `numparams` in a `Proto`. */
const NUMPARAMS = 73;
/** The length modifier of printf for `intmax_t`, which has 64 bits. `long` has 32 here. */
const INTMAX = "j".charCodeAt(0);

/** Whether the double in a local fits an integer of that many bits. If not, x86 converts it to the lowest integer. */
const fits = (local: number, bits: number) => [...get(local), f64.abs, ...f64.const(2 ** (bits - 1)), f64.lt];

/** The code that replaces the module's bytes from `start` up to `end`. */
type Patch = readonly [start: number, end: number, ...code: (number | readonly number[])[]];

// deno-fmt-ignore
const patches: readonly Patch[] = [
  // luaS_newlstr hashes every byte of a string below 4 MB: its step is (length >> 22) + 1 instead of (length >> 5) + 1.
  // Hashing 64 MB would take 90 ms, and fewer than 64 longer strings fit into the memory, so few can collide.
  // That gives `pairs` the order of Redis, which Valkey's faster hash would change.
  [0x1a6c8, 0x1a6ca, i32.const(22)],

  // lua_checkstack refuses a negative size, such as the count of `unpack` after an overflow. The other half of Redis'
  // fix is already compiled as an unsigned comparison.
  [0x1102, 0x1103, i32.gtUnsigned],
  // luaB_unpack asks for -1 slots if its count, local 3, has overflowed to 0. The compiler has removed Lua's own check.
  [0x6b90, 0x6b92, tee(3), i32.const(-1), get(3), SELECT],

  // luaD_precall also makes room for the fixed parameters, which a vararg function copies.
  // Locals: 0 the state, 6 maxstacksize (also on the stack), 11 the prototype.
  [0xac86, 0xaca6,
    get(11), i32.load8(NUMPARAMS), i32.add, i32.const(4), i32.shl, i32.le,
    IF_I32, get(0), get(6), get(11), i32.load8(NUMPARAMS), i32.add, call(LUAD_GROWSTACK)],

  // luaM_realloc_ turns a size of 2 GB or more into the highest one, which the allocator refuses. For a size just below
  // 4 GB, its pointers would wrap around, and it would return a small block. Local 3 is the size.
  [0x1356a, 0x1356c, get(3), get(3), i32.const(31), i32.shr, i32.or],

  // GCTM never calls a finalizer. It would run during another script, or between scripts, and without a time limit.
  [0xc67b, 0xc67e, DROP, BR_0],

  // lua_tointeger returns the lowest integer for a number that doesn't fit 64 bits. Other numbers saturate, so a
  // position above 2^31 is after the end of a string.
  [0x23ba, 0x23bd, localsWithDouble(1)],
  [0x24a9, 0x24ab, tee(3), i32.saturate, i32.const(-(2 ** 31)), fits(3, 64), SELECT],

  // str_format passes 64 bits for %d and %i. Local 12 is the number.
  [0x1adcd, 0x1add0, localsWithDouble(11)],
  [0x1b093, 0x1b096, i32.const(INTMAX)],
  [0x1b0af, 0x1b0b4,
    tee(12), i64.saturate, i64.const(1), i64.const(63), i64.shl, fits(12, 64), SELECT, i64.store(32)],
  // It does so for %o, %u, %x and %X too, where a negative number wraps around.
  [0x1b0e3, 0x1b0e6, i32.const(INTMAX)],
  [0x1b0ff, 0x1b104,
    tee(12), i64.saturate, get(12), i64.saturateUnsigned, get(12), f64.const(0), f64.lt, SELECT, i64.store(48)],
  // %c takes 32 bits.
  [0x1b34e, 0x1b350, tee(12), i32.saturate, i32.const(-(2 ** 31)), fits(12, 32), SELECT],

  // strtoul also leaves all 64 bits of its result at the start of its frame.
  // Locals: 1 whether it has overflowed, 5 the sign (0 or -1), 7 the frame, 10 the magnitude, 11 the result.
  [0x27a4e, 0x27aa7,
    i64.const(-1), get(10), get(5), i64.extend, tee(11), i64.xor, get(11), i64.sub, get(1), SELECT, set(11),
    get(7), get(11), i64.store(0)],
  // luaB_tonumber with a base takes them from there: 16 bytes below its own frame, which is local 3.
  [0x6a21, 0x6a24, get(3), i32.const(16), i32.sub, i64.load, f64.convertUnsigned],
];

/** Returns a patched copy of the module. Throws if it isn't the build that the patches were made for. */
export function patchLua(module: Uint8Array): Uint8Array<ArrayBuffer> {
  const digest = createHash("sha256").update(module).digest("hex");
  if (digest !== PINNED_SHA256) {
    throw new Error(`failed to patch Lua: its module has the SHA-256 ${digest}, expected ${PINNED_SHA256}`);
  }
  // The code section has its size, the number of functions, and then each function after its size.
  const countStart = readLeb128(module, CODE_START).end;
  let offset = readLeb128(module, countStart).end;
  const code = [module.subarray(countStart, offset)];
  while (offset < CODE_END) {
    const { value: size, end: start } = readLeb128(module, offset);
    offset = start + size;
    code.push(withSize(patchFunction(module, start, offset)));
  }
  return Buffer.concat([module.subarray(0, CODE_START), withSize(code), module.subarray(CODE_END)]);
}

/** The parts of the function between these offsets, with its patches. */
function patchFunction(module: Uint8Array, start: number, end: number): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let offset = start;
  for (const [from, to, ...code] of patches.filter(([from]) => from >= start && from < end)) {
    assert(from >= offset, "the patches of a function are in order");
    parts.push(module.subarray(offset, from), new Uint8Array(code.flat()));
    offset = to;
  }
  return [...parts, module.subarray(offset, end)];
}

function withSize(parts: readonly Uint8Array[]): Uint8Array {
  const content = Buffer.concat(parts);
  return Buffer.concat([new Uint8Array(signedLeb128(content.length)), content]);
}

function readLeb128(bytes: Uint8Array, offset: number): { value: number; end: number } {
  const byte = bytes[offset]!;
  if (byte < 0x80) return { value: byte, end: offset + 1 };
  const { value, end } = readLeb128(bytes, offset + 1);
  return { value: value << 7 | byte & 0x7f, end };
}
