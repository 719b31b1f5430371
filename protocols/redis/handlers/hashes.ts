/** Hash commands. */
import { ByteWriter } from "../../../core/lib/bytes.ts";
import {
  CommandError,
  fail,
  notFloat,
  wouldOverflow,
  wrongArgumentCount,
} from "../../../core/storage/embedded/command_error.ts";
import { pickElements, pickFrom } from "../../../core/storage/embedded/data_types/random_picks.ts";
import { INT64_MAX, INT64_MIN, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey, findOrCreateKey, readRandomOptions } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { LongDouble } from "./long_double.ts";
import { scanElements } from "./scan.ts";
import { floatSum } from "./strings.ts";

/** Sets the field-value pairs from argument 2 on, without expiry times. Returns the number of new fields. */
function setPairs(call: Call): number {
  const { hashes, keyspace } = call.dataset;
  const id = findOrCreateKey(call, 1, KeyType.Hash);
  let added = 0;
  for (let i = 2; i < call.argCount; i += 2) if (setPair(call, id, i)) added++;
  if (keyspace.records.hasExpiringFields(id)) {
    for (let i = 2; i < call.argCount; i += 2) hashes.setExpiry(id, call.arg(i), 0);
  }
  if (added > 0) keyspace.setCount(id, keyspace.count + added);
  return added;
}

/** Sets the field in argument `index` to the value in the next one. Returns true if the field is new. */
function setPair(call: Call, id: number, index: number): boolean {
  return call.dataset.hashes.setRange(
    id,
    call.bytes,
    call.startOf(index),
    call.endOf(index),
    call.bytes,
    call.startOf(index + 1),
    call.endOf(index + 1),
  );
}

export function hset(call: Call): void {
  if (call.argCount % 2 !== 0) throw wrongArgumentCount("hset");
  call.out.integer(setPairs(call));
}

export function hmset(call: Call): void {
  if (call.argCount % 2 !== 0) throw wrongArgumentCount("hmset");
  setPairs(call);
  call.out.status("OK");
}

export function hsetnx(call: Call): void {
  const { hashes, keyspace } = call.dataset;
  const id = findOrCreateKey(call, 1, KeyType.Hash);
  const added = hashes.insert(id, call.arg(2), call.arg(3));
  if (added) keyspace.setCount(id, keyspace.count + 1);
  call.out.integer(added ? 1 : 0);
}

/** Looks up the field in argument `index` of the hash `id`. */
function findField(call: Call, id: number, index: number): number {
  return call.dataset.hashes.find(id, call.bytes, call.startOf(index), call.endOf(index));
}

function writeValue(call: Call, id: number, index: number): void {
  const { hashes } = call.dataset;
  const element = findField(call, id, index);
  if (element === 0) call.out.nil();
  else hashes.writeValue(id, element, call.out);
}

export function hget(call: Call): void {
  writeValue(call, findKey(call, 1, KeyType.Hash), 2);
}

export function hmget(call: Call): void {
  const id = findKey(call, 1, KeyType.Hash);
  call.out.array(call.argCount - 2);
  for (let i = 2; i < call.argCount; i++) writeValue(call, id, i);
}

/** HGETALL, HKEYS and HVALS. */
function writeAll(names: boolean, values: boolean): Handler {
  return (call) => {
    const { hashes, keyspace } = call.dataset;
    const { out } = call;
    const id = findKey(call, 1, KeyType.Hash);
    if (names && values) out.map(keyspace.count);
    else out.array(keyspace.count);
    if (id !== 0) hashes.writeAll(id, names, values, out);
  };
}

export function hdel(call: Call): void {
  const { hashes, keyspace } = call.dataset;
  const id = findKey(call, 1, KeyType.Hash);
  if (id === 0) return call.out.integer(0);
  let removed = 0;
  for (let i = 2; i < call.argCount; i++) {
    const field = call.arg(i);
    if (!hashes.delete(id, field)) continue;
    removed++;
    call.noteField("hdel", field);
  }
  if (removed > 0) keyspace.setCount(id, keyspace.count - removed);
  call.out.integer(removed);
}

export function hexists(call: Call): void {
  call.out.integer(findField(call, findKey(call, 1, KeyType.Hash), 2) === 0 ? 0 : 1);
}

export function hstrlen(call: Call): void {
  const { hashes } = call.dataset;
  const id = findKey(call, 1, KeyType.Hash);
  const element = findField(call, id, 2);
  call.out.integer(element === 0 ? 0 : hashes.lengthOf(id, element));
}

/**
 * Stores the result of HINCRBY or HINCRBYFLOAT in the key that was looked up last. A second lookup could find that the
 * field has expired since.
 */
function store(call: Call, value: Uint8Array): void {
  const { hashes, keyspace } = call.dataset;
  const id = keyspace.id || keyspace.create(call.arg(1), KeyType.Hash);
  if (hashes.set(id, call.arg(2), value)) keyspace.setCount(id, keyspace.count + 1);
}

const digits = new ByteWriter();

export function hincrby(call: Call): void {
  const { hashes } = call.dataset;
  const increment = call.integer(3);
  const id = findKey(call, 1, KeyType.Hash);
  const element = findField(call, id, 2);
  const value = element === 0 ? 0 : parseInteger(hashes.valueAt(id, element));
  if (value === undefined) throw new CommandError("ERR hash value is not an integer");
  const sum = BigInt(value) + increment;
  if (sum > INT64_MAX || sum < INT64_MIN) throw new CommandError(wouldOverflow);
  digits.clear();
  digits.decimal(sum);
  store(call, digits.bytes.subarray(0, digits.length));
  call.out.integer(sum);
}

export function hincrbyfloat(call: Call): void {
  const { hashes } = call.dataset;
  const increment = LongDouble.parse(call.arg(3)) ?? fail(notFloat);
  if (!increment.isFinite) throw new CommandError("ERR value is NaN or Infinity");
  const old = hashes.get(findKey(call, 1, KeyType.Hash), call.arg(2));
  const value = old === undefined ? LongDouble.ZERO : LongDouble.parse(old);
  if (value === undefined) throw new CommandError("ERR hash value is not a float");
  const text = floatSum(value, increment);
  store(call, text);
  call.out.bulk(text);
}

/** Picks from the hash that was found last. Its table can have more fields than are visible. */
function pickFields({ dataset: { hashes, keyspace, random } }: Call, id: number, count: number): number[] {
  const hidesFields = keyspace.count < keyspace.records.sizeOf(id);
  return hidesFields ? pickFrom(hashes.elementsOf(id), count, random) : pickElements(hashes, id, count, random);
}

export function hrandfield(call: Call): void {
  const { hashes } = call.dataset;
  const { out } = call;
  if (call.argCount === 2) {
    const id = findKey(call, 1, KeyType.Hash);
    if (id === 0) out.nil();
    else hashes.writeName(id, pickFields(call, id, -1)[0]!, out);
    return;
  }
  const { count, paired: withValues } = readRandomOptions(call, "withvalues");
  const id = findKey(call, 1, KeyType.Hash);
  if (id === 0 || count === 0) return out.array(0);
  const elements = pickFields(call, id, count);
  const nested = withValues && out.replyFormat === 1;
  out.array(withValues && !nested ? elements.length * 2 : elements.length);
  for (const element of elements) {
    if (nested) out.array(2);
    hashes.writeName(id, element, out);
    if (withValues) hashes.writeValue(id, element, out);
  }
}

export function hscan(call: Call): void {
  const { hashes } = call.dataset;
  scanElements(call, KeyType.Hash, hashes, 2, (id, element) => {
    hashes.writeName(id, element, call.out);
    hashes.writeValue(id, element, call.out);
  });
}

export const hgetall = writeAll(true, true);
export const hkeys = writeAll(true, false);
export const hvals = writeAll(false, true);
