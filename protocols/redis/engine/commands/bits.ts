/** Bit commands. Bit 0 is the highest bit of the first byte. */
import { NO_BYTES } from "../../../../core/lib/bytes.ts";
import { CommandError, fail, syntaxError } from "../../../../core/storage/embedded/command_error.ts";
import { STRING_BYTES_MAX, StringForm } from "../../../../core/storage/embedded/data_types/strings.ts";
import { parseInteger } from "../../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";
import type { Call } from "../call.ts";
import { ownValue } from "../../../../core/lib/own_value.ts";

export const badOffset = "ERR bit offset is not an integer or out of range";

/** Throws if a string can't be long enough for the offset. */
export function parseBitOffset(bytes: Uint8Array): number {
  const offset = parseInteger(bytes);
  if (typeof offset !== "number" || offset < 0 || offset >= STRING_BYTES_MAX * 8) throw new CommandError(badOffset);
  return offset;
}

/** Returns `value`, or a copy padded with zeros if it is shorter than `length`. */
export function padded(value: Uint8Array, length: number): Uint8Array {
  if (value.length >= length) return value;
  const longer = new Uint8Array(length);
  longer.set(value);
  return longer;
}

export function setbit(call: Call): void {
  const { strings, keyspace } = call.dataset;
  const offset = parseBitOffset(call.arg(2));
  const bit = parseInteger(call.arg(3));
  if (bit !== 0 && bit !== 1) throw new CommandError("ERR bit is not an integer or out of range");
  const id = keyspace.find(call.arg(1), KeyType.String);
  const index = Math.floor(offset / 8);
  const old = index < keyspace.count ? strings.bytesOf(id)[strings.startOf(id) + index]! : 0;
  const mask = 128 >> (offset % 8);
  strings.patch(call.arg(1), id, index, Uint8Array.of(bit === 1 ? old | mask : old & ~mask));
  call.out.integer((old & mask) !== 0 ? 1 : 0);
}

export function getbit(call: Call): void {
  const offset = parseBitOffset(call.arg(2));
  const value = call.dataset.strings.view(call.arg(1)) ?? NO_BYTES;
  const byte = value[Math.floor(offset / 8)] ?? 0;
  call.out.integer((byte >> (7 - offset % 8)) & 1);
}

/** Resolves a range of bytes or bits, `end` included, to bits [from, to). Returns undefined if it is empty. */
function bitRange(
  start: number,
  end: number,
  inBits: boolean,
  byteLength: number,
): { from: number; to: number } | undefined {
  const length = inBits ? byteLength * 8 : byteLength;
  const first = Math.max(0, start < 0 ? start + length : start);
  const last = Math.min(length - 1, Math.max(0, end < 0 ? end + length : end));
  if (first > last) return undefined;
  return inBits ? { from: first, to: last + 1 } : { from: first * 8, to: (last + 1) * 8 };
}

/** Reads the unit of a range, BYTE or BIT. Returns true for BIT. */
function readUnit(call: Call, index: number): boolean {
  const word = call.word(index);
  if (word !== "bit" && word !== "byte") throw new CommandError(syntaxError);
  return word === "bit";
}

export function bitcount(call: Call): void {
  const { argCount, out } = call;
  const { checksBitRanges, hasOpenBitRanges } = call.dialect;
  if (!checksBitRanges && call.dataset.strings.view(call.arg(1)) === undefined) return out.integer(0);
  if ((argCount === 3 && !hasOpenBitRanges) || argCount > 5) throw new CommandError(syntaxError);
  const start = argCount > 2 ? call.count(2) : 0;
  const end = argCount > 3 ? call.count(3) : -1;
  const isEmpty = start < 0 && end < 0 && start > end;
  const inBits = argCount === 5 && (checksBitRanges || !isEmpty) && readUnit(call, 4);
  const value = call.dataset.strings.view(call.arg(1)) ?? NO_BYTES;
  const range = isEmpty ? undefined : bitRange(start, end, inBits, value.length);
  out.integer(range === undefined ? 0 : countBits(value, range.from, range.to));
}

export function bitpos(call: Call): void {
  const { argCount, out } = call;
  const bit = call.integer(2);
  if (bit !== 0n && bit !== 1n) throw new CommandError("ERR The bit argument must be 1 or 0.");
  const ifMissing = bit === 1n ? -1 : 0;
  if (!call.dialect.checksBitRanges && call.dataset.strings.view(call.arg(1)) === undefined) {
    return out.integer(ifMissing);
  }
  if (argCount > 6) throw new CommandError(syntaxError);
  const start = argCount > 3 ? call.count(3) : 0;
  const inBits = argCount === 6 && readUnit(call, 5);
  const end = argCount > 4 ? call.count(4) : -1;
  const value = call.dataset.strings.view(call.arg(1));
  if (value === undefined) return out.integer(ifMissing);
  const range = bitRange(start, end, inBits, value.length);
  if (range === undefined) return out.integer(-1);
  const found = findBit(value, range.from, range.to, bit === 1n);
  // Without an end argument the string counts as followed by zeros.
  if (found < 0 && bit === 0n && argCount < 5) out.integer(range.to);
  else out.integer(found);
}

/** Combines strings into the first one, which is as long as the longest. */
type Operation = (first: Uint8Array, others: readonly Uint8Array[]) => Uint8Array;

function folding(combine: (a: number, b: number) => number): Operation {
  return (first, others) => {
    for (const other of others) {
      for (let i = 0; i < first.length; i++) first[i] = combine(first[i]!, other[i] ?? 0);
    }
    return first;
  };
}
const or = folding((a, b) => a | b);
const andNot = folding((a, b) => a & ~b);
/** Combines the first string with the union of the others. */
function withUnion(operation: Operation): Operation {
  return (first, others) => operation(first, [or(new Uint8Array(first.length), others)]);
}

const operations: Readonly<Record<string, Operation | undefined>> = {
  and: folding((a, b) => a & b),
  or,
  xor: folding((a, b) => a ^ b),
  not: (first) => first.map((byte) => ~byte),
  diff: andNot,
  diff1: withUnion(folding((a, b) => ~a & b)),
  andor: withUnion(folding((a, b) => a & b)),
  // The bits that are set in exactly one string.
  one(first, others) {
    const repeated = new Uint8Array(first.length);
    for (const other of others) {
      for (let i = 0; i < other.length; i++) {
        repeated[i]! |= first[i]! & other[i]!;
        first[i]! |= other[i]!;
      }
    }
    return andNot(first, [repeated]);
  },
};

export function bitop(call: Call): void {
  const { strings, keyspace } = call.dataset;
  const name = call.word(1);
  const operation = ownValue(operations, name) ?? fail(syntaxError);
  if (name === "not" && call.argCount !== 4) {
    throw new CommandError("ERR BITOP NOT must be called with a single source key.");
  }
  if ((name === "diff" || name === "diff1" || name === "andor") && call.argCount < 5) {
    throw new CommandError(`ERR BITOP ${name.toUpperCase()} must be called with at least two source keys.`);
  }
  const sources: Uint8Array[] = [];
  let length = 0;
  for (let i = 3; i < call.argCount; i++) {
    const source = strings.get(call.arg(i)) ?? NO_BYTES;
    sources.push(source);
    length = Math.max(length, source.length);
  }
  keyspace.delete(call.arg(2));
  if (length > 0) {
    strings.create(call.arg(2), operation(padded(sources[0]!, length), sources.slice(1)), StringForm.Changed);
  }
  call.out.integer(length);
}

/** The number of set bits in a 32-bit integer, summed in parallel: pairs, nibbles, bytes. */
function popcount32(word: number): number {
  word -= (word >>> 1) & 0x55555555;
  word = (word & 0x33333333) + ((word >>> 2) & 0x33333333);
  return Math.imul((word + (word >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

/** The mask for the bits of byte `index` that are in [from, to). */
function maskOf(index: number, from: number, to: number): number {
  let mask = 255;
  if (from > index * 8) mask &= 255 >> (from - index * 8);
  if (to < index * 8 + 8) mask &= 255 << (index * 8 + 8 - to);
  return mask & 255;
}

/** The number of set bits in [from, to). */
function countBits(bytes: Uint8Array, from: number, to: number): number {
  if (from >= to) return 0;
  const first = Math.floor(from / 8);
  const last = Math.floor((to - 1) / 8);
  if (first === last) return popcount32(bytes[first]! & maskOf(first, from, to));
  let count = popcount32(bytes[first]! & maskOf(first, from, to)) + popcount32(bytes[last]! & maskOf(last, from, to));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let index = first + 1;
  for (; index + 4 <= last; index += 4) count += popcount32(view.getInt32(index));
  for (; index < last; index++) count += popcount32(bytes[index]!);
  return count;
}

/** The first bit in [from, to) that is set (or clear), or -1. */
function findBit(bytes: Uint8Array, from: number, to: number, set: boolean): number {
  if (from >= to) return -1;
  const skip = set ? 0 : 255;
  const last = Math.floor((to - 1) / 8);
  for (let index = Math.floor(from / 8); index <= last; index++) {
    if (bytes[index] === skip) continue;
    const matches = (set ? bytes[index]! : ~bytes[index]!) & maskOf(index, from, to);
    if (matches !== 0) return index * 8 + Math.clz32(matches) - 24;
  }
  return -1;
}
