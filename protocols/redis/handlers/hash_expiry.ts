/** Commands with a list of fields, `FIELDS count field [field ...]`: the HEXPIRE family, HGETEX, HSETEX and HGETDEL. */
import { decodeToZero } from "../../../core/lib/bytes.ts";
import { CommandError, wrongArgumentCount } from "../../../core/storage/embedded/command_error.ts";
import { parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey, readCount } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { invalidExpireTime, type TimeUnit, timeUnitOf, timeUnits, toWallTime } from "./expire_time.ts";
import { allows, Conditions } from "./expiry.ts";

/** The reply for each field. */
const Result = { Missing: -2, NoExpiry: -1, Refused: 0, Changed: 1, Deleted: 2 } as const;
/** Redis' limit for the expiry time of a field, in wall ms: the year 4199. */
const TIME_MAX = 2 ** 46 - 1;
const COUNT_MAX = 2 ** 31 - 1;

const notPositive = "ERR Number of fields must be a positive integer";

/** The field list: the arguments `[first, end)`. */
interface Fields {
  readonly first: number;
  readonly end: number;
}

// ---- Arguments
/** Reads the list of a command without options. */
function readFields(call: Call): Fields {
  if (call.word(2) !== "fields") {
    throw new CommandError("ERR Mandatory argument FIELDS is missing or not at the right position");
  }
  if (readCount(call, 3, 1, notPositive) !== call.argCount - 4) {
    throw new CommandError("ERR The `numfields` parameter must match the number of arguments");
  }
  return { first: 4, end: call.argCount };
}

/**
 * Reads the arguments from `from` on: the field list, and options before or after it. `readList` receives the index of
 * FIELDS. `readOption` returns the number of arguments that it has read; 0 for an unknown word.
 */
function readArguments(
  call: Call,
  from: number,
  readList: (arg: number) => Fields,
  readOption: (word: string, arg: number) => number,
): Fields {
  let fields: Fields | undefined;
  for (let arg = from; arg < call.argCount;) {
    const word = call.word(arg);
    if (word === "fields") {
      if (fields !== undefined) throw new CommandError("ERR FIELDS keyword specified multiple times");
      fields = readList(arg);
      arg = fields.end;
      continue;
    }
    const count = readOption(word, arg);
    if (count === 0) throw new CommandError(`ERR unknown argument: ${decodeToZero(call.arg(arg))}`);
    arg += count;
  }
  if (fields === undefined) throw new CommandError("ERR missing FIELDS argument");
  return fields;
}

/** Returns the list that begins with FIELDS at `arg`, and has `width` arguments for each field. */
function listAt(call: Call, arg: number, width: number, invalidCount: string): Fields {
  const count = parseInteger(call.arg(arg + 1)) ?? 0;
  if (count < 1 || count > COUNT_MAX) throw new CommandError(invalidCount);
  const end = arg + 2 + width * Number(count);
  if (end > call.argCount) throw new CommandError("ERR wrong number of arguments");
  return { first: arg + 2, end };
}

/** Reads an expiry time and returns it as Unix time in ms. */
function readTime(call: Call, arg: number, unit: TimeUnit, command: string): number {
  const value = call.integer(arg);
  if (value < 0n) throw new CommandError("ERR invalid expire time, must be >= 0");
  const time = toWallTime(value, call, unit, command);
  if (time > TIME_MAX) throw invalidExpireTime(command);
  return time;
}

interface Options extends Fields {
  /** The expiry as Unix time in ms, if an option sets one. */
  readonly expiresAt: number | undefined;
  /** PERSIST of HGETEX, or KEEPTTL of HSETEX. */
  readonly hasAlternative: boolean;
  readonly condition: "fnx" | "fxx" | undefined;
}

function readOptions(call: Call, command: "hgetex" | "hsetex"): Options {
  const isSet = command === "hsetex";
  const alternative = isSet ? "keepttl" : "persist";
  let expiresAt: number | undefined;
  let hasAlternative = false;
  let condition: Options["condition"];
  const fields = readArguments(call, 2, (arg) => {
    if (arg + 1 === call.argCount) throw wrongArgumentCount(command);
    return listAt(call, arg, isSet ? 2 : 1, "ERR invalid number of fields");
  }, (word, arg) => {
    if (isSet && (word === "fnx" || word === "fxx")) {
      if (condition !== undefined) throw new CommandError("ERR Only one of FXX or FNX arguments can be specified");
      condition = word;
      return 1;
    }
    const unit = timeUnitOf(word);
    if (unit === undefined && word !== alternative) return 0;
    if (expiresAt !== undefined || hasAlternative) {
      throw new CommandError(
        `ERR Only one of EX, PX, EXAT, PXAT or ${alternative.toUpperCase()} arguments can be specified`,
      );
    }
    hasAlternative = unit === undefined;
    if (unit === undefined) return 1;
    if (arg + 1 === call.argCount) throw new CommandError("ERR missing expire time");
    expiresAt = readTime(call, arg + 1, unit, command);
    return 2;
  });
  return { ...fields, expiresAt, hasAlternative, condition };
}

// ---- Changes
/** Changes the fields of one hash. The key stays until `end`, even if it has no fields left. */
class HashChange {
  readonly #call: Call;
  readonly #id: number;
  readonly #now: number;
  readonly #events = new Set<string>();
  #count: number;

  /** `id`: the key that was found or created last; 0 if it doesn't exist. */
  constructor(call: Call, id: number) {
    this.#call = call;
    this.#id = id;
    this.#now = call.dataset.expiry.wall();
    this.#count = call.dataset.keyspace.count;
  }

  set(field: Uint8Array, value: Uint8Array, keepsExpiry: boolean): void {
    const { hashes } = this.#call.dataset;
    if (hashes.set(this.#id, field, value)) this.#count++;
    else if (!keepsExpiry) hashes.setExpiry(this.#id, field, 0);
    this.#note("hset", field);
  }
  delete(field: Uint8Array): void {
    this.#call.dataset.hashes.delete(this.#id, field);
    this.#count--;
    this.#note("hdel", field);
  }
  /** A time in the past deletes the field. */
  expire(field: Uint8Array, expiresAt: number): number {
    this.#call.isTouched = true;
    if (expiresAt <= this.#now) {
      this.delete(field);
      return Result.Deleted;
    }
    this.#call.dataset.hashes.setExpiry(this.#id, field, expiresAt);
    this.#note("hexpire", field);
    return Result.Changed;
  }
  persist(field: Uint8Array): number {
    if (!this.#call.dataset.hashes.setExpiry(this.#id, field, 0)) return Result.NoExpiry;
    this.#note("hpersist", field);
    return Result.Changed;
  }

  #note(event: string, field: Uint8Array): void {
    this.#events.add(`h ${event}`);
    this.#call.noteField(event, field);
  }

  end(): void {
    this.#call.events = [...this.#events];
    if (this.#events.size > 0) this.#call.dataset.keyspace.setCount(this.#id, this.#count);
  }
}

/** Replies with an integer for each field: the result of `visit` for those that exist. */
function writeResults(call: Call, id: number, { first, end }: Fields, visit: (field: Uint8Array) => number): void {
  call.out.array(end - first);
  for (let arg = first; arg < end; arg++) {
    const field = call.arg(arg);
    call.out.integer(call.dataset.hashes.find(id, field) === 0 ? Result.Missing : visit(field));
  }
}

/** Replies with the value of each field, and then calls `visit` if it exists. */
function writeValues(call: Call, id: number, { first, end }: Fields, visit: (field: Uint8Array) => void): void {
  const { dataset: { hashes }, out } = call;
  out.array(end - first);
  for (let arg = first; arg < end; arg++) {
    const element = hashes.find(id, call.arg(arg));
    if (element === 0) out.nil();
    else {
      hashes.writeValue(id, element, out);
      visit(call.arg(arg));
    }
  }
}

/** Fails before any change if the values exceed the limit of a reply. A request can name a field many times. */
function checkRoom(call: Call, id: number, { first, end }: Fields): void {
  const { dataset: { hashes }, limited } = call;
  if (limited === undefined) return;
  let bytes = 0;
  for (let arg = first; arg < end; arg++) {
    const element = hashes.find(id, call.arg(arg));
    if (element !== 0) bytes += hashes.lengthOf(id, element);
  }
  limited.checkRoom(bytes);
}

// ---- Commands
/** `HEXPIRE key time [NX | XX | GT | LT] FIELDS ...` and its variants with other units. */
function expireBy(command: string, unit: TimeUnit): Handler {
  return (call) => {
    const id = findKey(call, 1, KeyType.Hash);
    const expiresAt = readTime(call, 2, unit, command);
    const conditions = new Conditions();
    const fields = readArguments(call, 3, (arg) => {
      if (arg + 2 >= call.argCount) {
        throw new CommandError("ERR FIELDS requires at least numfields and one field argument");
      }
      return listAt(call, arg, 1, "ERR Parameter `numFields` should be greater than 0");
    }, (word) => {
      if (word !== "nx" && word !== "xx" && word !== "gt" && word !== "lt") return 0;
      if (!conditions[word] && Object.values(conditions).includes(true)) {
        throw new CommandError("ERR Multiple condition flags specified");
      }
      conditions[word] = true;
      return 1;
    });
    const change = new HashChange(call, id);
    writeResults(call, id, fields, (field) => {
      const isAllowed = allows(conditions, call.dataset.hashes.expiryOf(id, field), expiresAt);
      return isAllowed ? change.expire(field, expiresAt) : Result.Refused;
    });
    change.end();
  };
}

/** HTTL and similar commands. Seconds are rounded up. */
function timeIn({ seconds, relative }: TimeUnit): Handler {
  return (call) => {
    const { hashes, expiry } = call.dataset;
    const id = findKey(call, 1, KeyType.Hash);
    const since = relative ? Math.floor(expiry.wall()) : 0;
    writeResults(call, id, readFields(call), (field) => {
      const expiresAt = hashes.expiryOf(id, field);
      return expiresAt === 0 ? Result.NoExpiry : Math.ceil(Math.max(0, expiresAt - since) / (seconds ? 1000 : 1));
    });
  };
}

export function hpersist(call: Call): void {
  const id = findKey(call, 1, KeyType.Hash);
  const change = new HashChange(call, id);
  writeResults(call, id, readFields(call), (field) => change.persist(field));
  change.end();
}

export function hgetdel(call: Call): void {
  const id = findKey(call, 1, KeyType.Hash);
  const fields = readFields(call);
  checkRoom(call, id, fields);
  const change = new HashChange(call, id);
  writeValues(call, id, fields, (field) => change.delete(field));
  change.end();
}

export function hgetex(call: Call): void {
  const id = findKey(call, 1, KeyType.Hash);
  const options = readOptions(call, "hgetex");
  checkRoom(call, id, options);
  const change = new HashChange(call, id);
  writeValues(call, id, options, (field) => {
    if (options.hasAlternative) change.persist(field);
    else if (options.expiresAt !== undefined) change.expire(field, options.expiresAt);
  });
  change.end();
}

/** Sets all fields or none: with FNX none may exist, with FXX all must. */
export function hsetex(call: Call): void {
  const { hashes, keyspace } = call.dataset;
  const { first, end, expiresAt, hasAlternative, condition } = readOptions(call, "hsetex");
  const id = findKey(call, 1, KeyType.Hash);
  for (let arg = first; condition !== undefined && arg < end; arg += 2) {
    if ((hashes.find(id, call.arg(arg)) !== 0) !== (condition === "fxx")) return call.out.integer(0);
  }
  const change = new HashChange(call, id || keyspace.create(call.arg(1), KeyType.Hash));
  for (let arg = first; arg < end; arg += 2) {
    change.set(call.arg(arg), call.arg(arg + 1), hasAlternative || expiresAt !== undefined);
    if (expiresAt !== undefined) change.expire(call.arg(arg), expiresAt);
  }
  change.end();
  call.out.integer(1);
}

export const hexpire = expireBy("hexpire", timeUnits.ex);
export const hpexpire = expireBy("hpexpire", timeUnits.px);
export const hexpireat = expireBy("hexpireat", timeUnits.exat);
export const hpexpireat = expireBy("hpexpireat", timeUnits.pxat);
export const httl = timeIn(timeUnits.ex);
export const hpttl = timeIn(timeUnits.px);
export const hexpiretime = timeIn(timeUnits.exat);
export const hpexpiretime = timeIn(timeUnits.pxat);
