/** Array commands that address elements by position. The search commands are in array_searches.ts. */
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError, wrongArgumentCount } from "../../../core/storage/embedded/command_error.ts";
import { POSITION_END } from "../../../core/storage/embedded/data_types/arrays.ts";
import { CHUNK_MAX } from "../../../core/storage/embedded/memory/order_index.ts";
import { INT64_MAX } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findExistingKey, findKey, findOrCreateKey } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { writeData } from "./reply_data.ts";

/** Maximum length of an ARGETRANGE range. Gaps count too, so the size of the array doesn't bound the reply. */
const RANGE_MAX = 1_000_000n;
/** What C's `strtoull` accepts. */
const UNSIGNED = /^[ \t\n\v\f\r]*(?:\+|-(?=0+$))?0*(\d{1,20})$/;

export function readPosition(call: Call, arg: number, max: bigint = POSITION_END - 1n): bigint {
  const digits = UNSIGNED.exec(decodeLatin1(call.arg(arg)))?.[1];
  if (digits === undefined || BigInt(digits) > max) throw new CommandError("ERR invalid array index");
  return BigInt(digits);
}
/** Reads every `step`th argument after the key as a position. */
function readPositions(call: Call, step = 1): bigint[] {
  return Array.from({ length: (call.argCount - 2) / step }, (_, i) => readPosition(call, 2 + step * i));
}

/** Writes a position, as a big number if it doesn't fit RESP's signed 64-bit integer. */
export function writePosition({ out }: Call, position: bigint): void {
  if (position <= INT64_MAX) out.integer(position);
  else out.bigNumber(String(position));
}
function writeValue(call: Call, id: number, position: bigint): void {
  call.bulkOrNil(id === 0 ? undefined : call.dataset.arrays.get(id, position));
}

// ---- Reads
export function arget(call: Call): void {
  const id = findKey(call, 1, KeyType.Array);
  writeValue(call, id, readPosition(call, 2));
}
export function armget(call: Call): void {
  const id = findKey(call, 1, KeyType.Array);
  const positions = readPositions(call);
  call.out.array(positions.length);
  for (const position of positions) writeValue(call, id, position);
}
export function argetrange(call: Call): void {
  const [from, to] = [readPosition(call, 2), readPosition(call, 3)];
  const id = findKey(call, 1, KeyType.Array);
  const step = from <= to ? 1n : -1n;
  const count = (to - from) * step + 1n;
  if (count > RANGE_MAX) throw new CommandError(`ERR range exceeds maximum of ${RANGE_MAX} items`);
  call.out.array(Number(count));
  for (let position = from; position !== to + step; position += step) writeValue(call, id, position);
}

export function arlen(call: Call): void {
  const id = findKey(call, 1, KeyType.Array);
  writePosition(call, id === 0 ? 0n : call.dataset.arrays.length(id));
}
export function arnext(call: Call): void {
  const id = findKey(call, 1, KeyType.Array);
  const next = id === 0 ? 0n : call.dataset.arrays.next(id);
  if (next === POSITION_END) call.out.nil();
  else writePosition(call, next);
}

/** Replies with the values before the next insert position, gaps included, up to the number of elements. */
export function arlastitems(call: Call): void {
  const { arrays, keyspace } = call.dataset;
  const wanted = BigInt(call.number(2, "ERR invalid COUNT"));
  if (wanted <= 0n) return call.out.array(0);
  if (call.argCount > 4) throw wrongArgumentCount(call.word(0));
  if (call.argCount === 4 && call.word(3) !== "rev") throw new CommandError(syntaxError);
  const id = findKey(call, 1, KeyType.Array);
  if (id === 0) return call.out.array(0);
  const length = arrays.length(id);
  let position = arrays.next(id);
  const positions = Array.from({ length: Math.min(Number(wanted), keyspace.count) }, () => {
    return position = (position || length) - 1n;
  });
  if (call.argCount === 3) positions.reverse();
  call.out.array(positions.length);
  for (const position of positions) writeValue(call, id, position);
}

/** ARINFO. The slice statistics describe this engine's chunks, which are all sparse. */
export function arinfo(call: Call): void {
  const { out, dataset: { arrays, keyspace } } = call;
  const isFull = call.argCount > 2;
  if (isFull && (call.argCount > 3 || call.word(2) !== "full")) throw new CommandError(syntaxError);
  const id = findExistingKey(call, 1, KeyType.Array);
  const chunks = arrays.chunks(id);
  const details = {
    "dense-slices": 0,
    "sparse-slices": chunks,
    "avg-dense-size": () => out.double(0),
    "avg-dense-fill": () => out.double(0),
    "avg-sparse-size": () => out.double(keyspace.count / chunks),
  };
  writeData(out, {
    count: keyspace.count,
    len: () => writePosition(call, arrays.length(id)),
    "next-insert-index": () => writePosition(call, arrays.next(id) % POSITION_END),
    slices: chunks,
    "directory-size": chunks,
    "super-dir-entries": 0,
    "slice-size": CHUNK_MAX,
    ...isFull ? details : {},
  });
}

// ---- Writes
/** Sets the arguments from `firstArg` on, with `step` between them. Returns how many elements are new. */
function setValues(call: Call, id: number, firstArg: number, step: number, positionOf: (i: number) => bigint): number {
  const { arrays, keyspace } = call.dataset;
  let added = 0;
  for (let arg = firstArg, i = 0; arg < call.argCount; arg += step) {
    if (arrays.set(id, positionOf(i++), call.arg(arg))) added++;
  }
  keyspace.setCount(id, keyspace.count + added);
  return added;
}

export function arset(call: Call): void {
  const first = readPosition(call, 2);
  if (first + BigInt(call.argCount - 3) > POSITION_END) throw new CommandError("ERR array index overflow");
  call.out.integer(setValues(call, findOrCreateKey(call, 1, KeyType.Array), 3, 1, (i) => first + BigInt(i)));
}
export function armset(call: Call): void {
  if (call.argCount % 2 !== 0) throw wrongArgumentCount(call.word(0));
  const positions = readPositions(call, 2);
  call.out.integer(setValues(call, findOrCreateKey(call, 1, KeyType.Array), 3, 2, (i) => positions[i]!));
}

export function arinsert(call: Call): void {
  const { arrays } = call.dataset;
  const id = findOrCreateKey(call, 1, KeyType.Array);
  const first = arrays.next(id);
  const end = first + BigInt(call.argCount - 2);
  if (end > POSITION_END) throw new CommandError("ERR insert index overflow");
  setValues(call, id, 2, 1, (i) => first + BigInt(i));
  arrays.setNext(id, end);
  writePosition(call, end - 1n);
}
export function arseek(call: Call): void {
  const position = readPosition(call, 2, POSITION_END);
  const id = findKey(call, 1, KeyType.Array);
  if (id !== 0) call.dataset.arrays.setNext(id, position);
  call.out.integer(id === 0 ? 0 : 1);
}

export function arring(call: Call): void {
  const { arrays } = call.dataset;
  const size = BigInt(call.number(2, "ERR invalid size"));
  if (size <= 0n) throw new CommandError("ERR size must be positive");
  const id = findOrCreateKey(call, 1, KeyType.Array);
  resizeRing(call, id, size);
  const first = arrays.next(id);
  setValues(call, id, 3, 1, (i) => (first + BigInt(i)) % size);
  const last = (first + BigInt(call.argCount - 4)) % size;
  arrays.setNext(id, last + 1n);
  writePosition(call, last);
}
/**
 * If the ring shrinks, or grows after it has wrapped, its newest elements move to the front, the oldest of them first.
 * Those before a gap are dropped.
 */
function resizeRing({ dataset: { arrays, keyspace } }: Call, id: number, size: bigint): void {
  const [length, next] = [arrays.length(id), arrays.next(id)];
  const hasWrapped = next !== 0n && next < length;
  if (size === length || (size > length && !hasWrapped)) return;
  const kept: Uint8Array[] = [];
  for (let position = next % length; kept.length < size && kept.length < length;) {
    const value = arrays.get(id, position = (position || length) - 1n);
    if (value === undefined) break;
    kept.push(value.slice());
  }
  arrays.remove(id, 0n, length - 1n);
  kept.reverse().forEach((value, i) => arrays.set(id, BigInt(i), value));
  arrays.setNext(id, BigInt(kept.length));
  keyspace.setLength(id, kept.length);
}

/** `step`: 1 for single positions, 2 for the ends of ranges. */
const remove = (step: number): Handler => (call) => {
  const { arrays, keyspace } = call.dataset;
  if (call.argCount % step !== 0) throw wrongArgumentCount(call.word(0));
  const positions = readPositions(call);
  const id = findKey(call, 1, KeyType.Array);
  let removed = 0;
  for (let i = 0; id !== 0 && i < positions.length; i += step) {
    const [a, b] = [positions[i]!, positions[i + step - 1]!];
    removed += a <= b ? arrays.remove(id, a, b) : arrays.remove(id, b, a);
  }
  if (removed > 0) keyspace.setCount(id, keyspace.count - removed);
  call.out.integer(removed);
};
export const ardel = remove(1);
export const ardelrange = remove(2);
