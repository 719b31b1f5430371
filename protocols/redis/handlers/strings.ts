/** String commands. */
import { compareBytes, encode, NO_BYTES } from "../../../core/lib/bytes.ts";
import {
  CommandError,
  fail,
  notFloat,
  notInteger,
  syntaxError,
  wouldOverflow,
  wrongArgumentCount,
} from "../../../core/storage/embedded/command_error.ts";
import { STRING_BYTES_MAX, StringForm } from "../../../core/storage/embedded/data_types/strings.ts";
import { INT64_MAX, INT64_MIN, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { readExpireTime, type TimeUnit, timeUnitOf, timeUnits } from "./expire_time.ts";
import { LongDouble, TEXT_MAX } from "./long_double.ts";
import { xxh3 } from "./xxh3.ts";

function checkLength(length: number): void {
  if (length > STRING_BYTES_MAX) {
    throw new CommandError("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  }
}

export function get(call: Call): void {
  const { keyspace } = call.dataset;
  const id = keyspace.findRange(call.bytes, call.startOf(1), call.endOf(1), KeyType.String);
  if (id === 0) call.out.nil();
  else writeString(call, id);
}
/** Replies with the string that `keyspace` has found. */
function writeString({ out, dataset: { strings, keyspace } }: Call, id: number): void {
  const cold = strings.readIfCold(id);
  if (cold !== undefined) return out.bulk(cold);
  const start = strings.startOf(id);
  out.bulk(strings.bytesOf(id), start, start + keyspace.count);
}

export function set(call: Call): void {
  if (call.argCount > 3) return setWithOptions(call);
  setArgs(call, 1);
  call.out.status("OK");
}
/** Sets the key in argument `arg` to the value in the next one. */
function setArgs(call: Call, arg: number): void {
  call.dataset.strings.setRange(
    call.bytes,
    call.startOf(arg),
    call.endOf(arg),
    call.bytes,
    call.startOf(arg + 1),
    call.endOf(arg + 1),
  );
}

/** A condition that compares a key's value, or its digest, with an argument. */
type Comparison = "ifeq" | "ifne" | "ifdeq" | "ifdne";
const DIGEST_LENGTH = 16;

function isComparison(word: string): word is Comparison {
  return word === "ifeq" || word === "ifne" || word === "ifdeq" || word === "ifdne";
}
/** Compares the string `id` with argument `arg`. */
function holds(call: Call, comparison: Comparison, arg: number, id: number): boolean {
  const { strings } = call.dataset;
  const other = call.arg(arg);
  if (comparison === "ifeq" || comparison === "ifne") {
    return (compareBytes(strings.range(id, 0, other.length + 1), other) === 0) === (comparison === "ifeq");
  }
  if (other.length !== DIGEST_LENGTH) {
    throw new CommandError(`ERR must be exactly ${DIGEST_LENGTH} hexadecimal characters`);
  }
  return (xxh3(strings.range(id, 0, Infinity)) === call.word(arg)) === (comparison === "ifdeq");
}

class SetOptions {
  condition: "nx" | "xx" | Comparison | undefined;
  /** The argument that a comparison is made with. */
  comparedArg = 0;
  get = false;
  keepExpiry = false;
  persist = false;
  /** The unit of the expiry (EX, PX, EXAT, PXAT), and the argument with the time. */
  timeUnit: TimeUnit | undefined;
  timeArg = 0;
}

/**
 * Reads the options of a command from argument `first` on. Throws the syntax error for options that exclude each
 * other.
 */
function readOptions(call: Call, first: number, command: "set" | "getex" | "msetex"): SetOptions {
  const options = new SetOptions();
  const isSet = command !== "getex";
  for (let i = first; i < call.argCount; i++) {
    const word = call.word(i);
    const timeUnit = timeUnitOf(word);
    const timed = options.timeUnit !== undefined;
    const allowsCondition = isSet && (options.condition ?? word) === word;
    if (allowsCondition && (word === "nx" || word === "xx")) options.condition = word;
    else if (allowsCondition && command === "set" && isComparison(word) && i + 1 < call.argCount) {
      options.condition = word;
      options.comparedArg = ++i;
    } else if (command === "set" && word === "get") options.get = true;
    else if (isSet && word === "keepttl" && !timed) options.keepExpiry = true;
    else if (!isSet && word === "persist" && !timed) options.persist = true;
    else if (
      timeUnit !== undefined && i + 1 < call.argCount && !options.keepExpiry && !options.persist &&
      (!timed || options.timeUnit === timeUnit)
    ) {
      options.timeUnit = timeUnit;
      options.timeArg = ++i;
    } else throw new CommandError(syntaxError);
  }
  return options;
}

function setWithOptions(call: Call): void {
  const { strings } = call.dataset;
  const key = call.arg(1);
  const options = readOptions(call, 3, "set");
  const expiresAt = options.timeUnit === undefined ? 0 : readExpireTime(call, options.timeArg, options.timeUnit, "set");
  const old = options.get ? strings.get(key) : undefined;
  if (old !== undefined) call.limited?.checkRoom(old.length);
  const skipped = !maySet(call, key, options);
  if (!skipped) {
    if (options.keepExpiry) strings.setKeepingExpiry(key, call.arg(2));
    else strings.set(key, call.arg(2), expiresAt);
  }
  if (options.get) call.bulkOrNil(old);
  else if (skipped) call.out.nil();
  else call.out.status("OK");
}

function maySet(call: Call, key: Uint8Array, { condition, comparedArg }: SetOptions): boolean {
  const { keyspace } = call.dataset;
  if (condition === undefined) return true;
  if (condition === "nx" || condition === "xx") return (keyspace.find(key) !== 0) === (condition === "xx");
  const id = keyspace.find(key, KeyType.String);
  if (id === 0) return condition === "ifne" || condition === "ifdne";
  return holds(call, condition, comparedArg, id);
}

/** `MSETEX count key value [key value ...] [NX | XX] [EX s | ... | KEEPTTL]` sets all keys or none. */
export function msetex(call: Call): void {
  const { strings } = call.dataset;
  const count = parseInteger(call.arg(1)) ?? 0;
  if (count < 1 || count > 2 ** 31 - 1) throw new CommandError("ERR invalid numkeys value");
  const end = 2 + 2 * Number(count);
  if (end > call.argCount) throw new CommandError("ERR wrong number of key-value pairs");
  const options = readOptions(call, end, "msetex");
  const { timeUnit, timeArg } = options;
  const expiresAt = timeUnit === undefined ? 0 : readExpireTime(call, timeArg, timeUnit, "msetex");
  for (let i = 2; i < end; i += 2) if (!maySet(call, call.arg(i), options)) return call.out.integer(0);
  for (let i = 2; i < end; i += 2) {
    if (options.keepExpiry) strings.setKeepingExpiry(call.arg(i), call.arg(i + 1));
    else strings.set(call.arg(i), call.arg(i + 1), expiresAt);
  }
  if (expiresAt !== 0) call.events = ["g expire", "$ set"];
  call.out.integer(1);
}

export function digest(call: Call): void {
  const value = call.dataset.strings.view(call.arg(1));
  if (value === undefined) call.out.nil();
  else call.out.bulkText(xxh3(value));
}

/** `DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]` */
export function delex(call: Call): void {
  const { keyspace } = call.dataset;
  if (call.argCount === 2) return call.out.integer(keyspace.delete(call.arg(1)) ? 1 : 0);
  if (call.argCount !== 4) throw wrongArgumentCount("delex");
  if (keyspace.find(call.arg(1)) === 0) return call.out.integer(0);
  if (keyspace.type !== KeyType.String) {
    throw new CommandError("ERR Key should be of string type if conditions are specified");
  }
  const comparison = call.word(2);
  if (!isComparison(comparison)) throw new CommandError("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
  deleteIf(call, comparison, 3);
}

function deleteIf(call: Call, comparison: Comparison, arg: number): void {
  const id = findKey(call, 1, KeyType.String);
  const isDeleted = id !== 0 && holds(call, comparison, arg, id);
  if (isDeleted) call.dataset.keyspace.remove(id);
  call.out.integer(isDeleted ? 1 : 0);
}

function setWithExpiry(unit: TimeUnit, command: string): Handler {
  return (call) => {
    call.dataset.strings.set(call.arg(1), call.arg(3), readExpireTime(call, 2, unit, command));
    call.out.status("OK");
  };
}

export function setnx(call: Call): void {
  const { strings, keyspace } = call.dataset;
  const isNew = keyspace.find(call.arg(1)) === 0;
  if (isNew) strings.set(call.arg(1), call.arg(2));
  call.out.integer(isNew ? 1 : 0);
}

export function getex(call: Call): void {
  const { keyspace, expiry } = call.dataset;
  const options = readOptions(call, 2, "getex");
  const id = findKey(call, 1, KeyType.String);
  if (id === 0) return call.out.nil();
  const { timeUnit } = options;
  const expiresAt = timeUnit === undefined ? 0 : readExpireTime(call, options.timeArg, timeUnit, "getex");
  writeString(call, id);
  if (timeUnit?.relative === false && expiresAt <= expiry.wall()) keyspace.remove(id);
  else if (timeUnit !== undefined || (options.persist && keyspace.expiresAt !== 0)) keyspace.setExpiry(id, expiresAt);
}

export function getdel(call: Call): void {
  const id = findKey(call, 1, KeyType.String);
  if (id === 0) return call.out.nil();
  writeString(call, id);
  call.dataset.keyspace.remove(id);
}

export function getset(call: Call): void {
  const { strings } = call.dataset;
  const old = strings.get(call.arg(1));
  if (old !== undefined) call.limited?.checkRoom(old.length);
  strings.set(call.arg(1), call.arg(2));
  call.bulkOrNil(old);
}

export function mget(call: Call): void {
  const { keyspace } = call.dataset;
  call.out.array(call.argCount - 1);
  for (let i = 1; i < call.argCount; i++) {
    const id = keyspace.findRange(call.bytes, call.startOf(i), call.endOf(i));
    if (id === 0 || keyspace.type !== KeyType.String) call.out.nil();
    else writeString(call, id);
  }
}

export function mset(call: Call): void {
  if (call.argCount % 2 === 0) throw wrongArgumentCount("mset");
  setAll(call);
  call.out.status("OK");
}

export function msetnx(call: Call): void {
  if (call.argCount % 2 === 0) throw wrongArgumentCount("msetnx");
  for (let i = 1; i < call.argCount; i += 2) {
    if (call.dataset.keyspace.find(call.arg(i)) !== 0) return call.out.integer(0);
  }
  setAll(call);
  call.out.integer(1);
}

function setAll(call: Call): void {
  for (let i = 1; i < call.argCount; i += 2) setArgs(call, i);
}

export function append(call: Call): void {
  const { strings, keyspace } = call.dataset;
  const tail = call.arg(2);
  const id = keyspace.find(call.arg(1), KeyType.String);
  const length = keyspace.count;
  checkLength(length + tail.length);
  if (id === 0) strings.set(call.arg(1), tail);
  else strings.patch(call.arg(1), id, length, tail);
  call.out.integer(length + tail.length);
}

export function getrange(call: Call): void {
  let start = call.count(2);
  let end = call.count(3);
  const { strings, keyspace } = call.dataset;
  const id = findKey(call, 1, KeyType.String);
  const length = keyspace.count;
  if (start < 0 && end < 0 && start > end) return call.out.bulk(NO_BYTES);
  start = Math.max(0, start < 0 ? start + length : start);
  end = Math.min(length - 1, Math.max(0, end < 0 ? end + length : end));
  call.out.bulk(strings.range(id, start, end + 1));
}

export function setrange(call: Call): void {
  const { strings, keyspace } = call.dataset;
  const offset = call.count(2);
  const patch = call.arg(3);
  if (offset < 0) throw new CommandError("ERR offset is out of range");
  const id = keyspace.find(call.arg(1), KeyType.String);
  const length = keyspace.count;
  if (patch.length === 0) return call.out.integer(length);
  checkLength(offset + patch.length);
  strings.patch(call.arg(1), id, offset, patch);
  call.out.integer(Math.max(length, offset + patch.length));
}

/** INCR, DECR, INCRBY and DECRBY. */
function add(call: Call, increment: number | bigint): void {
  const { strings, keyspace } = call.dataset;
  const name = call.bytes;
  const nameStart = call.startOf(1);
  const nameEnd = call.endOf(1);
  const id = keyspace.findRange(name, nameStart, nameEnd, KeyType.String);
  if (keyspace.count > TEXT_MAX) throw new CommandError(notInteger);
  const start = id === 0 ? 0 : strings.startOf(id);
  const old = id === 0 ? 0 : parseInteger(strings.bytesOf(id), start, start + keyspace.count);
  if (old === undefined) throw new CommandError(notInteger);
  let sum: number | bigint;
  if (typeof old === "number" && typeof increment === "number" && Number.isSafeInteger(old + increment)) {
    sum = old + increment;
  } else {
    sum = BigInt(old) + BigInt(increment);
    if (sum > INT64_MAX || sum < INT64_MIN) throw new CommandError(wouldOverflow);
  }
  strings.writeInteger(id, name, nameStart, nameEnd, sum);
  call.out.integer(sum);
}

export function decrby(call: Call): void {
  const value = call.number(2);
  if (value === INT64_MIN) throw new CommandError("ERR decrement would overflow");
  add(call, -value);
}

export function incrbyfloat(call: Call): void {
  const { strings } = call.dataset;
  const id = findKey(call, 1, KeyType.String);
  const old = id === 0 ? LongDouble.ZERO : LongDouble.parse(strings.range(id, 0, TEXT_MAX + 1));
  const increment = LongDouble.parse(call.arg(2));
  if (old === undefined || increment === undefined) throw new CommandError(notFloat);
  const text = floatSum(old, increment);
  strings.store(call.arg(1), id, text, StringForm.Text);
  call.out.bulk(text);
}

/** The result of INCRBYFLOAT and HINCRBYFLOAT, as it is stored. */
export function floatSum(value: LongDouble, increment: LongDouble): Uint8Array {
  return encode(String(value.plus(increment) ?? fail("ERR increment would produce NaN or Infinity")));
}

export const setex = setWithExpiry(timeUnits.ex, "setex");
export const psetex = setWithExpiry(timeUnits.px, "psetex");
export const incr: Handler = (call) => add(call, 1);
export const decr: Handler = (call) => add(call, -1);
export const incrby: Handler = (call) => add(call, call.number(2));
export const delifeq: Handler = (call) => deleteIf(call, "ifeq", 2);
