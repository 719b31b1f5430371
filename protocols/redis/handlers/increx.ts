/** INCREX: an increment with bounds and an expiry time. */
import { encode } from "../../../core/lib/bytes.ts";
import { fail, notFloat, notInteger, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { StringForm } from "../../../core/storage/embedded/data_types/strings.ts";
import { INT64_MAX, INT64_MIN, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import type { Call } from "./call.ts";
import { readExpireTime, type TimeUnit, timeUnitOf } from "./expire_time.ts";
import { LongDouble, TEXT_MAX } from "./long_double.ts";

/** The operations that INCREX needs, for integers or floats. */
interface Arithmetic<T> {
  readonly zero: T;
  /** The default bounds. */
  readonly min: T;
  readonly max: T;
  /** The end of the error for a text that `parse` refuses. */
  readonly invalid: string;
  readonly form: StringForm;
  readonly event: string;
  parse(bytes: Uint8Array): T | undefined;
  /** Parses the value of the key. Throws a `CommandError`. */
  parseValue(bytes: Uint8Array): T;
  /** Undefined if the type can't represent the sum. */
  add(a: T, b: T): T | undefined;
  /** Throws a `CommandError` if the type can't represent the difference. */
  subtract(a: T, b: T): T;
  isLess(a: T, b: T): boolean;
  write(value: T, out: Call["out"]): void;
}

const toInt64 = (value: bigint) => value < INT64_MIN || value > INT64_MAX ? undefined : value;

const integers: Arithmetic<bigint> = {
  zero: 0n,
  min: INT64_MIN,
  max: INT64_MAX,
  invalid: "is not an integer or out of range",
  form: StringForm.Written,
  event: "$ incrby",
  parse(bytes) {
    const value = parseInteger(bytes);
    return value === undefined ? undefined : BigInt(value);
  },
  parseValue: (bytes) => integers.parse(bytes) ?? fail(notInteger),
  add: (a, b) => toInt64(a + b),
  subtract: (a, b) => toInt64(a - b) ?? fail("ERR applied increment would overflow"),
  isLess: (a, b) => a < b,
  write: (value, out) => out.integer(value),
};

const floats: Arithmetic<LongDouble> = {
  zero: LongDouble.ZERO,
  min: LongDouble.MAX.negated(),
  max: LongDouble.MAX,
  invalid: "is not a valid float",
  form: StringForm.Text,
  event: "$ incrbyfloat",
  parse: LongDouble.parse,
  parseValue(bytes) {
    const value = LongDouble.parse(bytes) ?? fail(notFloat);
    return value.isFinite ? value : fail("ERR value cannot be Infinity");
  },
  add: (a, b) => a.plus(b),
  subtract: (a, b) => a.plus(b.negated()) ?? fail("ERR applied increment would be Infinity"),
  isLess: (a, b) => a.isLess(b),
  write: (value, out) => out.double(Number(String(value)), String(value)),
};

interface Options {
  increment?: bigint | LongDouble;
  /** The arguments with the bounds and the expiry time. */
  lbound?: number;
  ubound?: number;
  time?: { readonly arg: number; readonly unit: TimeUnit };
  saturate?: true;
  persist?: true;
  /** Sets the expiry time only if the key has none. */
  enx?: true;
}

function readOptions(call: Call): Options {
  const options: Options = {};
  for (let i = 2; i < call.argCount; i++) {
    const word = call.word(i);
    const unit = timeUnitOf(word);
    const { increment, time, persist, enx } = options;
    const hasValue = i + 1 < call.argCount;
    if (word === "byint" && hasValue && increment === undefined) {
      options.increment = readNumber(call, ++i, "Increment", integers);
    } else if (word === "byfloat" && hasValue && increment === undefined) {
      options.increment = readNumber(call, ++i, "Increment", floats);
      if (!options.increment.isFinite) fail("ERR BYFLOAT increment cannot be Infinity");
    } else if ((word === "lbound" || word === "ubound") && hasValue && !options[word]) options[word] = ++i;
    else if (word === "saturate" && !options.saturate) options.saturate = true;
    else if (word === "enx" && !enx && !persist) options.enx = true;
    else if (word === "persist" && !time && !persist && !enx) options.persist = true;
    else if (unit !== undefined && hasValue && !time && !persist) options.time = { arg: ++i, unit };
    else fail(syntaxError);
  }
  return options;
}

function readNumber<T>(call: Call, arg: number, name: string, numbers: Arithmetic<T>): T {
  return numbers.parse(call.arg(arg)) ?? fail(`ERR ${name} ${numbers.invalid}`);
}

/**
 * `INCREX key [BYINT n | BYFLOAT n] [LBOUND n] [UBOUND n] [SATURATE] [EX s | ... | PERSIST] [ENX]`. Replies with the
 * value, and with what was added to it.
 */
export function increx(call: Call): void {
  const options = readOptions(call);
  const { increment = 1n } = options;
  if (typeof increment === "bigint") add(call, increment, options, integers);
  else add(call, increment, options, floats);
}

function add<T>(call: Call, increment: T, options: Options, numbers: Arithmetic<T>): void {
  const { dataset: { strings, keyspace, expiry }, out } = call;
  const { lbound, ubound, time } = options;
  const min = lbound === undefined ? numbers.min : readNumber(call, lbound, "LBOUND", numbers);
  const max = ubound === undefined ? numbers.max : readNumber(call, ubound, "UBOUND", numbers);
  if (numbers.isLess(max, min)) fail("ERR LBOUND can't be greater than UBOUND");
  if (options.enx && time === undefined) fail("ERR ENX flag requires an expiration");
  const expiresAt = time === undefined ? 0 : readExpireTime(call, time.arg, time.unit, "increx");

  const key = call.arg(1);
  const id = keyspace.find(key, KeyType.String);
  const old = id === 0 ? numbers.zero : numbers.parseValue(strings.range(id, 0, TEXT_MAX + 1));
  const sum = numbers.add(old, increment);
  const isLow = sum === undefined ? numbers.isLess(increment, numbers.zero) : numbers.isLess(sum, min);
  const isInRange = sum !== undefined && !isLow && !numbers.isLess(max, sum);
  const value = isInRange ? sum : !options.saturate ? old : isLow ? min : max;
  const added = numbers.subtract(value, old);
  out.array(2);
  numbers.write(value, out);
  numbers.write(added, out);
  if (!isInRange && !options.saturate) return;

  const hadExpiry = keyspace.expiresAt !== 0;
  const setsExpiry = options.persist ? hadExpiry : time !== undefined && !(options.enx && hadExpiry);
  if (setsExpiry && !options.persist && expiresAt <= expiry.wall()) {
    call.events = ["g del"];
    if (id !== 0) keyspace.remove(id);
    return;
  }
  strings.store(key, id, encode(String(value)), numbers.form);
  if (setsExpiry) keyspace.setExpiry(keyspace.id, expiresAt);
  call.events = setsExpiry ? [numbers.event, options.persist ? "g persist" : "g expire"] : [numbers.event];
}
