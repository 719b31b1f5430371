/** ARSCAN, ARGREP and AROP, which examine the elements of a range, and skip its gaps. */
import { compareBytes, decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import { Glob } from "../../../core/lib/glob.ts";
import { CommandError, syntaxError, wrongArgumentCount } from "../../../core/storage/embedded/command_error.ts";
import { INT64_MAX, INT64_MIN, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { storedDouble } from "../rdb/array.ts";
import { findKey } from "./arguments.ts";
import { readPosition, writePosition } from "./arrays.ts";
import type { Call } from "./call.ts";
import { LongDouble } from "./long_double.ts";
import { compileExpression } from "./regular_expression.ts";

const PREDICATES_MAX = 250;
const EXPRESSION_BYTES_MAX = 2048;

function readLimit(call: Call, arg: number): number {
  const limit = call.count(arg);
  if (limit <= 0) throw new CommandError("ERR LIMIT must be positive");
  return limit;
}
function writeElements(call: Call, elements: readonly number[], withValues: boolean): void {
  const { out, dataset: { arrays } } = call;
  out.array(elements.length);
  for (const element of elements) {
    if (withValues) out.array(2);
    writePosition(call, arrays.positionOf(element));
    if (withValues) out.bulk(arrays.bytesAt(element));
  }
}
/** Stops at `limit`, which can be above what `Iterator.take` accepts. */
function take(elements: Iterable<number>, limit: number): number[] {
  const found: number[] = [];
  for (const element of elements) if (found.push(element) === limit) break;
  return found;
}

export function arscan(call: Call): void {
  const [from, to] = [readPosition(call, 2), readPosition(call, 3)];
  if (call.argCount !== 4 && call.argCount !== 6) throw wrongArgumentCount(call.word(0));
  if (call.argCount === 6 && call.word(4) !== "limit") throw new CommandError(syntaxError);
  const limit = call.argCount === 6 ? readLimit(call, 5) : Infinity;
  const id = findKey(call, 1, KeyType.Array);
  writeElements(call, id === 0 ? [] : take(call.dataset.arrays.range(id, from, to), limit), true);
}

// ---- ARGREP
type Predicate = (value: Uint8Array) => boolean;

const lowerCase = (bytes: Uint8Array) => bytes.map((byte) => byte >= 65 && byte <= 90 ? byte + 32 : byte);

/** The ARGREP predicates by name. With `ignoresCase`, they expect values in lower case. */
const predicates: Readonly<Record<string, (pattern: Uint8Array, ignoresCase: boolean) => Predicate>> = {
  exact(pattern, ignoresCase) {
    const wanted = ignoresCase ? lowerCase(pattern) : pattern;
    return (value) => compareBytes(value, wanted) === 0;
  },
  match(pattern, ignoresCase) {
    const wanted = decodeLatin1(ignoresCase ? lowerCase(pattern) : pattern);
    return (value) => decodeLatin1(value).includes(wanted);
  },
  glob(pattern, ignoresCase) {
    const glob = new Glob(ignoresCase ? lowerCase(pattern) : pattern);
    // Unlike in KEYS, not even `*` matches an empty value.
    return (value) => value.length === 0 ? pattern.length === 0 : glob.matches(value);
  },
  re: compileExpression,
};

function readSearch(call: Call): { matches: Predicate; limit: number; withValues: boolean } {
  const patterns: [kind: string, pattern: Uint8Array][] = [];
  let [limit, withValues, ignoresCase, needsAll] = [Infinity, false, false, false];
  for (let arg = 4; arg < call.argCount; arg++) {
    const word = call.word(arg);
    const hasValue = arg + 1 < call.argCount;
    if (Object.hasOwn(predicates, word) && hasValue) {
      const pattern = call.arg(++arg);
      if (patterns.push([word, pattern]) > PREDICATES_MAX) {
        throw new CommandError(`ERR too many predicates, maximum is ${PREDICATES_MAX}`);
      }
      if (word === "re" && pattern.length > EXPRESSION_BYTES_MAX) {
        throw new CommandError(`ERR regular expression is too long, maximum is ${EXPRESSION_BYTES_MAX} bytes`);
      }
    } else if (word === "limit" && hasValue) limit = readLimit(call, ++arg);
    else if (word === "withvalues") withValues = true;
    else if (word === "nocase") ignoresCase = true;
    else if (word === "and" || word === "or") needsAll = word === "and";
    else throw new CommandError(syntaxError);
  }
  if (patterns.length === 0) throw new CommandError(syntaxError);
  const all = patterns.map(([kind, pattern]) => predicates[kind]!(pattern, ignoresCase));
  const matches: Predicate = (stored) => {
    const value = ignoresCase ? lowerCase(stored) : stored;
    return needsAll ? all.every((one) => one(value)) : all.some((one) => one(value));
  };
  return { matches, limit, withValues };
}

export function argrep(call: Call): void {
  const { arrays } = call.dataset;
  const [from, to] = [2, 3].map((arg) => {
    const word = call.word(arg);
    return word === "+" ? undefined : word === "-" ? 0n : readPosition(call, arg);
  });
  const { matches, limit, withValues } = readSearch(call);
  const id = findKey(call, 1, KeyType.Array);
  if (id === 0) return call.out.array(0);
  const last = arrays.length(id) - 1n;
  const found = arrays.range(id, from ?? last, to ?? last).filter((element) => matches(arrays.bytesAt(element)));
  writeElements(call, take(found, limit), withValues);
}

// ---- AROP
type Operation = (call: Call, values: Iterable<Uint8Array>) => void;

/** Parses an element as a number, rounded to a double if Redis would have stored it as one. */
function numberOf(value: Uint8Array): LongDouble | undefined {
  const double = storedDouble(value);
  return LongDouble.parse(double === undefined ? value : encode(double.toPrecision(100)));
}
function integerOf(value: Uint8Array): bigint | undefined {
  const integer = parseInteger(value) ?? numberOf(value)?.truncated();
  return integer !== undefined && integer >= INT64_MIN && integer <= INT64_MAX ? BigInt(integer) : undefined;
}

/** Combines the values that `read` accepts. Replies null if there is none. */
function fold<T>(
  read: (value: Uint8Array) => T | undefined,
  combine: (a: T, b: T) => T,
  write: (call: Call, result: T) => void,
): Operation {
  return (call, values) => {
    let result: T | undefined;
    for (const value of values) {
      const next = read(value);
      if (next !== undefined) result = result === undefined ? next : combine(result, next);
    }
    if (result === undefined) call.out.nil();
    else write(call, result);
  };
}
const bitwise = (combine: (a: bigint, b: bigint) => bigint) => fold(integerOf, combine, ({ out }, n) => out.integer(n));

/** An AROP operand. A JavaScript number is either a safe integer (the fast path) or NaN. */
type Numeric = number | LongDouble;
const widen = (value: Numeric) => typeof value === "number" ? LongDouble.of(value) : value;

function arithmetic(
  ofIntegers: (a: number, b: number) => number,
  ofOthers: (a: LongDouble, b: LongDouble) => LongDouble | undefined,
): Operation {
  return fold<Numeric>(
    (value) => {
      const integer = parseInteger(value);
      return typeof integer === "number" ? integer : numberOf(value);
    },
    (a, b) => {
      if (Number.isNaN(a)) return a;
      const result = typeof a === "number" && typeof b === "number" ? ofIntegers(a, b) : NaN;
      return Number.isSafeInteger(result) ? result : ofOthers(widen(a), widen(b)) ?? NaN;
    },
    ({ out }, result) => out.bulkText(Number.isNaN(result) ? "nan" : widen(result).toSignificant()),
  );
}
const counting = (counts: (value: Uint8Array, call: Call) => boolean): Operation => (call, values) => {
  let count = 0;
  for (const value of values) if (counts(value, call)) count++;
  call.out.integer(count);
};

const operations: Readonly<Record<string, Operation>> = {
  sum: arithmetic((a, b) => a + b, (a, b) => a.plusAny(b)),
  min: arithmetic(Math.min, (a, b) => b.isLess(a) ? b : a),
  max: arithmetic(Math.max, (a, b) => a.isLess(b) ? b : a),
  and: bitwise((a, b) => a & b),
  or: bitwise((a, b) => a | b),
  xor: bitwise((a, b) => a ^ b),
  match: counting((value, call) => compareBytes(value, call.arg(5)) === 0),
  used: counting(() => true),
};

export function arop(call: Call): void {
  const { arrays } = call.dataset;
  const [from, to] = [readPosition(call, 2), readPosition(call, 3)];
  const name = call.word(4);
  if (!Object.hasOwn(operations, name)) throw new CommandError("ERR unknown operation");
  if (name === "match" && call.argCount !== 6) throw new CommandError("ERR MATCH requires a value argument");
  if (name !== "match" && call.argCount !== 5) throw wrongArgumentCount(call.word(0));
  const id = findKey(call, 1, KeyType.Array);
  operations[name]!(call, id === 0 ? [] : arrays.range(id, from, to).map((element) => arrays.bytesAt(element)));
}
