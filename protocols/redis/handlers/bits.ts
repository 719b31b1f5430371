/** Bit commands. Bit 0 is the highest bit of the first byte. */
import { NO_BYTES } from "../../../core/lib/bytes.ts";
import { ownValue } from "../../../core/lib/own_value.ts";
import { CommandError, fail, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import {
  type BitOperation,
  bitOperations,
  combine,
  countBits,
  findBit,
  forEachDifference,
} from "../../../core/storage/embedded/data_types/bitmaps.ts";
import { STRING_BYTES_MAX, StringForm } from "../../../core/storage/embedded/data_types/strings.ts";
import { parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey } from "./arguments.ts";
import type { Call } from "./call.ts";

export const badOffset = "ERR bit offset is not an integer or out of range";

/** BITPOS reads this many bytes at a time, because a cold string comes from the file. */
const SEARCHED_BYTES = 64 * 1024;

/** Throws if a string can't be long enough for the offset. */
export function parseBitOffset(bytes: Uint8Array): number {
  const offset = parseInteger(bytes);
  if (typeof offset !== "number" || offset < 0 || offset >= STRING_BYTES_MAX * 8) throw new CommandError(badOffset);
  return offset;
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
  const byte = bit === 1 ? old | mask : old & ~mask;
  // A change of the encoding alone aborts no transaction.
  call.isTouched = byte !== old || index >= keyspace.count;
  if (byte === old) strings.reserve(call.arg(1), id, index + 1);
  else strings.patch(call.arg(1), id, index, Uint8Array.of(byte));
  call.out.integer((old & mask) !== 0 ? 1 : 0);
}

export function getbit(call: Call): void {
  const offset = parseBitOffset(call.arg(2));
  const index = Math.floor(offset / 8);
  const byte = call.dataset.strings.range(findKey(call, 1, KeyType.String), index, index + 1)[0] ?? 0;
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
  const { argCount, out, dataset: { strings, keyspace } } = call;
  const { checksBitRanges, hasOpenBitRanges } = call.dialect;
  if (!checksBitRanges && findKey(call, 1, KeyType.String) === 0) return out.integer(0);
  if ((argCount === 3 && !hasOpenBitRanges) || argCount > 5) throw new CommandError(syntaxError);
  const start = argCount > 2 ? call.count(2) : 0;
  const end = argCount > 3 ? call.count(3) : -1;
  const isEmpty = start < 0 && end < 0 && start > end;
  const inBits = argCount === 5 && (checksBitRanges || !isEmpty) && readUnit(call, 4);
  const id = findKey(call, 1, KeyType.String);
  const range = isEmpty ? undefined : bitRange(start, end, inBits, keyspace.count);
  if (range === undefined) return out.integer(0);
  const first = Math.floor(range.from / 8);
  const bytes = strings.range(id, first, Math.ceil(range.to / 8));
  out.integer(countBits(call.bitBlocks, bytes, range.from % 8, range.to - 8 * first));
}

export function bitpos(call: Call): void {
  const { argCount, out, dataset: { strings, keyspace } } = call;
  const bit = call.integer(2);
  if (bit !== 0n && bit !== 1n) throw new CommandError("ERR The bit argument must be 1 or 0.");
  const ifMissing = bit === 1n ? -1 : 0;
  if (!call.dialect.checksBitRanges && findKey(call, 1, KeyType.String) === 0) {
    return out.integer(ifMissing);
  }
  if (argCount > 6) throw new CommandError(syntaxError);
  const start = argCount > 3 ? call.count(3) : 0;
  const inBits = argCount === 6 && readUnit(call, 5);
  const end = argCount > 4 ? call.count(4) : -1;
  const id = findKey(call, 1, KeyType.String);
  if (id === 0) return out.integer(ifMissing);
  const range = bitRange(start, end, inBits, keyspace.count);
  if (range === undefined) return out.integer(-1);
  for (let { from } = range; from < range.to;) {
    const first = Math.floor(from / 8);
    const to = Math.min(range.to, 8 * (first + SEARCHED_BYTES));
    const found = findBit(strings.range(id, first, Math.ceil(to / 8)), from % 8, to - 8 * first, bit === 1n);
    if (found >= 0) return out.integer(8 * first + found);
    from = to;
  }
  // Without an end argument the string counts as followed by zeros.
  out.integer(bit === 0n && argCount < 5 ? range.to : -1);
}

export function bitop(call: Call): void {
  const name = call.word(1);
  const operation = ownValue(bitOperations, name) ?? fail(syntaxError);
  if (name === "not" && call.argCount !== 4) {
    throw new CommandError("ERR BITOP NOT must be called with a single source key.");
  }
  if ((name === "diff" || name === "diff1" || name === "andor") && call.argCount < 5) {
    throw new CommandError(`ERR BITOP ${name.toUpperCase()} must be called with at least two source keys.`);
  }
  // A key that is named twice must not expire, and be freed, in between.
  call.out.integer(call.dataset.expiry.stopDuring(() => storeCombined(call, operation)));
}

/** Returns the length of the result. */
function storeCombined(call: Call, operation: BitOperation): number {
  const { strings, keyspace, keyspace: { records } } = call.dataset;
  const ids = Array.from({ length: call.argCount - 3 }, (_, i) => findKey(call, 3 + i, KeyType.String));
  const sources = ids.map((id) => strings.range(id, 0, Infinity));
  const length = sources.reduce((max, { length }) => Math.max(max, length), 0);
  const key = call.arg(2);
  const id = keyspace.find(key);
  if (keyspace.type !== KeyType.String || keyspace.count > length || length === 0 || records.isCold(id)) {
    const result = new Uint8Array(length);
    combine(call.bitBlocks, operation, sources, length, (part, offset) => result.set(part, offset));
    if (id !== 0) keyspace.remove(id);
    if (length > 0) strings.create(key, result, StringForm.Changed);
    return length;
  }
  // A result that is computed again mostly changes little, so write only the differences.
  if (keyspace.expiresAt !== 0) keyspace.setExpiry(id, 0);
  strings.patch(key, id, length, NO_BYTES);
  // The destination may be a source, and may have moved.
  const target = strings.range(id, 0, length);
  combine(call.bitBlocks, operation, sources.map((old, i) => ids[i] === id ? target : old), length, (part, offset) => {
    const write = (start: number, end: number) => strings.patch(key, id, offset + start, part.subarray(start, end));
    forEachDifference(target.subarray(offset, offset + part.length), part, write);
  });
  return length;
}
