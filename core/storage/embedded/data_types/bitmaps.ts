/** Computations on long strings of bits, a word at a time. Bit 0 is the highest bit of the first byte. */
import { NO_BYTES } from "../../../lib/bytes.ts";
import { type BitBlocks, Block, BLOCK_BYTES, type Loop } from "./bit_blocks.ts";

/** The unit in which `forEachDifference` compares. */
const COMPARED_BYTES = 16;
/** Differences that are closer are joined, because a range takes as long to record as this many bytes. */
const GAP_BYTES_MIN = 512;

function countInByte(byte: number): number {
  return byte === 0 ? 0 : 1 + countInByte(byte & byte - 1);
}

/** The mask for the bits of byte `index` that are in [from, to). */
function maskOf(index: number, from: number, to: number): number {
  let mask = 255;
  if (from > index * 8) mask &= 255 >> (from - index * 8);
  if (to < index * 8 + 8) mask &= 255 << (index * 8 + 8 - to);
  return mask & 255;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** The number of set bits in [from, to). `from` is in the first byte, and `to - 1` in the last. */
export function countBits(blocks: BitBlocks, bytes: Uint8Array, from: number, to: number): number {
  let count = 0;
  for (let offset = 0; offset < bytes.length; offset += BLOCK_BYTES) {
    blocks.length = Math.min(BLOCK_BYTES, bytes.length - offset);
    blocks.load(Block.Other, bytes, offset);
    count += blocks.run("count", Block.Other);
  }
  const last = bytes.length - 1;
  return count - countInByte(bytes[0]! >> 8 - from) - countInByte(bytes[last]! & ~maskOf(last, 0, to));
}

/** The first bit in [from, to) that is set (or clear), or -1. The range is as for `countBits`. */
export function findBit(bytes: Uint8Array, from: number, to: number, set: boolean): number {
  const skipped = set ? 0 : -1;
  for (let index = 0; index < bytes.length; index = index === 0 ? skipWords(viewOf(bytes), 1, skipped) : index + 1) {
    const matches = (bytes[index]! ^ skipped) & maskOf(index, from, to);
    if (matches !== 0) return 8 * index + Math.clz32(matches) - 24;
  }
  return -1;
}
/** Returns the offset after the groups of four words that all equal `word`. */
function skipWords(view: DataView, offset: number, word: number): number {
  for (const last = view.byteLength - 16 | 0; offset <= last; offset += 16) {
    if (view.getInt32(offset, true) !== word || view.getInt32(offset + 4, true) !== word) break;
    if (view.getInt32(offset + 8, true) !== word || view.getInt32(offset + 12, true) !== word) break;
  }
  return offset;
}

/** Calls `visit` with ranges that cover all bytes of `old` which differ in `value`. `value` is at least as long. */
export function forEachDifference(
  old: Uint8Array,
  value: Uint8Array,
  visit: (start: number, end: number) => void,
): void {
  const [a, b] = [viewOf(old), viewOf(value)];
  const end = old.length - old.length % COMPARED_BYTES;
  for (let next = skipEqual(a, b, 0, end); next < end;) {
    const start = next;
    let after;
    do next = skipEqual(a, b, after = next + COMPARED_BYTES, end); while (next < end && next - after < GAP_BYTES_MIN);
    visit(start, after);
  }
  if (end < old.length) visit(end, old.length);
}
function skipEqual(a: DataView, b: DataView, i: number, end: number): number {
  for (; i < end; i += COMPARED_BYTES) {
    if (a.getBigInt64(i, true) !== b.getBigInt64(i, true)) break;
    if (a.getBigInt64(i + 8, true) !== b.getBigInt64(i + 8, true)) break;
  }
  return i;
}

type Instruction = readonly [loop: Loop, target: number, a: number, b?: number];
/** At first, the block `Result` has the first string, and `Spare` has zeros. */
export interface BitOperation {
  /** Runs for each other string, which is in `Other`. */
  readonly each: readonly Instruction[];
  readonly last?: Instruction;
}

const { Result, Other, Spare, Temporary } = Block;
/** The operations of BITOP. */
export const bitOperations: Readonly<Record<string, BitOperation>> = {
  and: { each: [["and", Result, Result, Other]] },
  or: { each: [["or", Result, Result, Other]] },
  xor: { each: [["xor", Result, Result, Other]] },
  not: { each: [], last: ["not", Result, Result] },
  diff: { each: [["andNot", Result, Result, Other]] },
  diff1: { each: [["or", Spare, Spare, Other]], last: ["andNot", Result, Spare, Result] },
  andor: { each: [["or", Spare, Spare, Other]], last: ["and", Result, Result, Spare] },
  // The bits that are set in exactly one string. `Spare` collects those that repeat.
  one: {
    each: [["and", Temporary, Result, Other], ["or", Spare, Spare, Temporary], ["or", Result, Result, Other]],
    last: ["andNot", Result, Result, Spare],
  },
};

/**
 * Passes the result to `take` in borrowed parts. Sources shorter than `length` count as padded with zeros. No byte of a
 * source is read after the part with its offset, so the result may overwrite a source.
 */
export function combine(
  blocks: BitBlocks,
  { each, last }: BitOperation,
  sources: readonly Uint8Array[],
  length: number,
  take: (part: Uint8Array, offset: number) => void,
): void {
  for (let offset = 0; offset < length; offset += BLOCK_BYTES) {
    blocks.length = Math.min(BLOCK_BYTES, length - offset);
    blocks.load(Result, sources[0]!, offset);
    if (last !== undefined) blocks.load(Spare, NO_BYTES, 0);
    for (let i = 1; i < sources.length; i++) {
      blocks.load(Other, sources[i]!, offset);
      for (const instruction of each) blocks.run(...instruction);
    }
    if (last !== undefined) blocks.run(...last);
    take(blocks.read(Result), offset);
  }
}
