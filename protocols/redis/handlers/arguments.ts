/** Arguments that several commands have in common, with the error texts of Redis. */
import {
  CommandError,
  fail,
  noSuchKey,
  notInteger,
  outOfRange,
  syntaxError,
} from "../../../core/storage/embedded/command_error.ts";
import { clampToSafe, INT64_MAX, INT64_MIN, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import type { KeyType } from "../../../core/storage/embedded/schema.ts";
import type { Call } from "./call.ts";

const notPositive = "ERR value is out of range, must be positive";

/** Looks up the key in argument `index`, like `Keyspace.find`. */
export function findKey(call: Call, index: number, type: KeyType | 0 = 0): number {
  return call.dataset.keyspace.findRange(call.bytes, call.startOf(index), call.endOf(index), type);
}
/** Like `findKey`, but throws if the key doesn't exist. */
export function findExistingKey(call: Call, index: number, type: KeyType | 0 = 0): number {
  return findKey(call, index, type) || fail(noSuchKey);
}
/**
 * Finds the first existing key among the arguments `[first, end)`, and starts the reply to a pop: an array of `length`
 * values that begins with the key. `keyspace.id` is then the key's id. If no key exists, replies with null and returns
 * false.
 */
export function beginPop(call: Call, first: number, end: number, type: KeyType, length: number): boolean {
  for (let i = first; i < end; i++) {
    if (findKey(call, i, type) === 0) continue;
    call.out.array(length);
    call.out.bulk(call.arg(i));
    return true;
  }
  call.out.nilArray();
  return false;
}
/** Like `findKey`, but creates a missing key. */
export function findOrCreateKey(call: Call, index: number, type: KeyType): number {
  const id = findKey(call, index, type);
  return id !== 0 ? id : call.dataset.keyspace.create(call.arg(index), type);
}

/** Reads a count of at least `min`. Throws `error` for anything else. */
export function readCount(call: Call, index: number, min: number, error: string = notPositive): number {
  const value = parseInteger(call.arg(index));
  if (value === undefined || value < min) throw new CommandError(error);
  return clampToSafe(value);
}

/** Reads `numkeys`, the number of keys that follow. */
export function readKeyCount(call: Call, index: number): number {
  return readCount(call, index, 1, "ERR numkeys should be greater than 0");
}

/** Reads the last option of LMPOP and ZMPOP: `COUNT count`, or nothing for 1. */
export function readPopCount(call: Call, index: number): number {
  if (index === call.argCount) return 1;
  if (call.word(index) !== "count" || index + 1 === call.argCount) throw new CommandError(syntaxError);
  const count = readCount(call, index + 1, 1, "ERR count should be greater than 0");
  if (index + 2 !== call.argCount) throw new CommandError(syntaxError);
  return count;
}

/** Checks the timeout of a blocking command, in seconds. */
export function checkTimeout(call: Call, index: number): void {
  const seconds = call.float(index, "ERR timeout is not a float or out of range");
  if (seconds < 0) throw new CommandError("ERR timeout is negative");
  if (seconds * 1000 > Number(INT64_MAX)) throw new CommandError("ERR timeout is out of range");
}

/** Reads a count whose sign selects a mode. The smallest 64-bit integer can't be negated and is refused. */
export function readSignedCount(call: Call, index: number): number {
  const value = parseInteger(call.arg(index)) ?? fail(notInteger);
  if (value === INT64_MIN) {
    throw new CommandError(`${outOfRange}, value must between -9223372036854775807 and 9223372036854775807`);
  }
  return clampToSafe(value);
}

/** Reads `count [WITHVALUES]` of HRANDFIELD and `count [WITHSCORES]` of ZRANDMEMBER. */
export function readRandomOptions(call: Call, option: "withvalues" | "withscores"): { count: number; paired: boolean } {
  const count = readSignedCount(call, 2);
  const paired = call.argCount > 3;
  if (call.argCount > 4 || (paired && call.word(3) !== option)) throw new CommandError(syntaxError);
  if (paired) {
    // The reply has two elements for each pair, and their number must fit 64 bits.
    const exact = call.integer(2);
    if (exact > INT64_MAX / 2n || exact < -(INT64_MAX / 2n)) throw new CommandError(outOfRange);
  }
  return { count, paired };
}
