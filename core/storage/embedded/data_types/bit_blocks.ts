/**
 * Four blocks of bits, and loops over them. The loops are WebAssembly, because JavaScript has neither fast 64-bit words
 * nor an instruction that counts bits. They use no vector instructions, which some virtual machines lack.
 *
 * The encoding: https://webassembly.github.io/spec/core/binary/
 */
import { encode } from "../../../lib/bytes.ts";

export const BLOCK_BYTES = 16 * 1024;
/** The address of each block. Together they fill one page of WebAssembly's memory. */
export const Block = { Result: 0, Other: BLOCK_BYTES, Spare: 2 * BLOCK_BYTES, Temporary: 3 * BLOCK_BYTES } as const;
/** The offsets of the words in one iteration. */
const WORDS = [0, 8, 16, 24];
const STEP_BYTES = 8 * WORDS.length;

type Code = readonly number[];
const Op = {
  Loop: 0x03,
  End: 0x0b,
  BranchIf: 0x0d,
  Get: 0x20,
  Set: 0x21,
  Load64: 0x29,
  Store64: 0x37,
  Const32: 0x41,
  Const64: 0x42,
  Less32: 0x49,
  Add32: 0x6a,
  Popcount64: 0x7b,
  And64: 0x83,
  Or64: 0x84,
  Xor64: 0x85,
  Wrap64: 0xa7,
} as const;
const Type = { None: 0x40, Function: 0x60, Int32: 0x7f } as const;
const Section = { Types: 1, Functions: 3, Memories: 5, Exports: 7, Code: 10 } as const;
const Export = { Function: 0, Memory: 2 } as const;
/** The parameters of each loop: three addresses that advance, the end of `Target`, and the result so far. */
const Local = { Target: 0, A: 1, B: 2, End: 3, Sum: 4 } as const;
const ALIGNED = 3;
const MINUS_ONE = 0x7f;
const NOT: Code = [Op.Const64, MINUS_ONE, Op.Xor64];

const load = (local: number, offset: number): Code => [Op.Get, local, Op.Load64, ALIGNED, offset];
const add = (local: number, value: Code): Code => [Op.Get, local, ...value, Op.Add32, Op.Set, local];
const store = (offset: number, value: Code): Code => [Op.Get, Local.Target, ...value, Op.Store64, ALIGNED, offset];
const binary = (...code: Code) => (offset: number): Code =>
  store(offset, [...load(Local.A, offset), ...load(Local.B, offset), ...code]);

/** What each loop does with one word. */
const loops = {
  and: binary(Op.And64),
  or: binary(Op.Or64),
  xor: binary(Op.Xor64),
  andNot: binary(...NOT, Op.And64),
  not: (offset: number): Code => store(offset, [...load(Local.A, offset), ...NOT]),
  count: (offset: number): Code => add(Local.Sum, [...load(Local.A, offset), Op.Popcount64, Op.Wrap64]),
};
export type Loop = "and" | "or" | "xor" | "andNot" | "not" | "count";

function assemble(): Uint8Array<ArrayBuffer> {
  const sized = (code: Iterable<number>, all = [...code]): Code => [all.length & 127 | 128, all.length >> 7, ...all];
  const section = (id: number, items: readonly Code[]): Code => [id, ...sized([items.length, ...items.flat()])];
  const bodies = Object.values(loops).map((word) =>
    sized([
      ...[0, Op.Loop, Type.None],
      ...WORDS.flatMap(word),
      ...[Local.Target, Local.A, Local.B].flatMap((local) => add(local, [Op.Const32, STEP_BYTES])),
      ...[Op.Get, Local.Target, Op.Get, Local.End, Op.Less32, Op.BranchIf, 0, Op.End],
      ...[Op.Get, Local.Sum, Op.End],
    ])
  );
  const exports = Object.keys(loops).map((name, i) => [...sized(encode(name)), Export.Function, i]);
  return Uint8Array.of(
    ...encode("\0asm\x01\0\0\0"),
    ...section(Section.Types, [[Type.Function, ...sized(Object.keys(Local).map(() => Type.Int32)), 1, Type.Int32]]),
    ...section(Section.Functions, bodies.map(() => [0])),
    ...section(Section.Memories, [[0, 1]]),
    ...section(Section.Exports, [...exports, [...sized(encode("memory")), Export.Memory, 0]]),
    ...section(Section.Code, bodies),
  );
}

type Exports = Record<Loop, (...locals: number[]) => number> & { memory: WebAssembly.Memory };

export class BitBlocks {
  readonly #exports = new WebAssembly.Instance(new WebAssembly.Module(assemble())).exports as Exports;
  readonly #bytes = new Uint8Array(this.#exports.memory.buffer);
  /** How many bytes of each block are in use, from 1 to `BLOCK_BYTES`. */
  length = BLOCK_BYTES;

  /** Fills a block with the bytes of `source` from `offset` on, and then with zeros. */
  load(block: number, source: Uint8Array, offset: number): void {
    const part = source.subarray(offset, offset + this.length);
    this.#bytes.fill(0, block + part.length, block + Math.ceil(this.length / STEP_BYTES) * STEP_BYTES).set(part, block);
  }
  /** Computes the block `target` from the blocks `a` and `b`. `count` instead returns the number of set bits. */
  run(loop: Loop, target: number, a: number = target, b: number = a): number {
    return this.#exports[loop](target, a, b, target + this.length, 0);
  }
  /** Borrows a block. */
  read(block: number): Uint8Array {
    return this.#bytes.subarray(block, block + this.length);
  }
}
