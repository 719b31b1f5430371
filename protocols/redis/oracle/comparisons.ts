/**
 * How the replies of a node and of Redis to a command are compared. Most must be identical, error texts included. The
 * table lists the exceptions.
 */
import type { Args } from "./resp_client.ts";
import { argBytes } from "./resp_client.ts";
import { fromLatin1, latin1, type RespValue } from "./resp_value.ts";
import { FUTURE_SECONDS } from "./generators/choose.ts";

/** Replies that are identical always agree. */
export type Comparison =
  /** Only identical replies agree. */
  | "exact"
  /** The same elements in any order. */
  | "elements"
  /** The same pairs in any order, as a map or as a flat array. */
  | "pairs"
  /**
   * -0 equals 0: Redis keeps the sign only in a sorted set that isn't, or wasn't always, a listpack. Where Redis needs 16
   * or more digits, the node may spell the same double differently, but not longer: Redis' digits aren't always
   * minimal.
   */
  | "scores"
  /** Times that are no further apart than the executions on the two servers. Absolute times must be equal. */
  | "seconds"
  | "milliseconds"
  /** An entry of a stream that was released counts as idle since 1970. */
  | "idle"
  /** Both are positive: a size in memory or a reference count. */
  | "positive"
  /** Any two bulk strings agree, because the order of libraries and the compression differ. */
  | "text"
  /** Redis may keep the encoding of earlier, larger content; the embedded engine doesn't. */
  | "encoding"
  /** The same elements are returned by all calls until the cursor is 0. */
  | "scan"
  /** The reply is random. */
  | "random";

const comparisons: Readonly<Record<string, Comparison>> = {
  keys: "elements",
  smembers: "elements",
  sinter: "elements",
  sunion: "elements",
  sdiff: "elements",
  hkeys: "elements",
  hvals: "elements",
  "function list": "elements",
  "function dump": "text",
  hgetall: "pairs",
  zadd: "scores",
  zincrby: "scores",
  zscore: "scores",
  zmscore: "scores",
  zrange: "scores",
  zrevrange: "scores",
  zrangebyscore: "scores",
  zrevrangebyscore: "scores",
  zpopmin: "scores",
  zpopmax: "scores",
  zmpop: "scores",
  zunion: "scores",
  zinter: "scores",
  zdiff: "scores",
  geopos: "scores",
  ttl: "seconds",
  pttl: "milliseconds",
  expiretime: "seconds",
  pexpiretime: "milliseconds",
  httl: "seconds",
  hpttl: "milliseconds",
  hexpiretime: "seconds",
  hpexpiretime: "milliseconds",
  xreadgroup: "idle",
  "memory usage": "positive",
  "object encoding": "encoding",
  "object refcount": "positive",
  scan: "scan",
  sscan: "scan",
  hscan: "scan",
  zscan: "scan",
  randomkey: "random",
  spop: "random",
  srandmember: "random",
  hrandfield: "random",
  zrandmember: "random",
};

/** The lower-case name of a command, with its subcommand if the table lists one. */
export function commandName(args: Args): string {
  const word = (index: number) => args.length > index ? latin1(argBytes(args[index]!)).toLowerCase() : "";
  const both = `${word(0)} ${word(1)}`;
  return Object.hasOwn(comparisons, both) ? both : word(0);
}

export function comparisonOf(args: Args): Comparison {
  const name = commandName(args);
  return Object.hasOwn(comparisons, name) ? comparisons[name]! : "exact";
}

/**
 * Compares the replies to a single call. Not for "scan" and "random". `skewMs`: how much the times of execution can
 * differ between the servers, in total for this command and the one that has set the expiry time.
 */
export function agree(
  comparison: Comparison,
  actual: RespValue,
  expected: RespValue,
  skewMs = 0,
): boolean {
  if (sameValue(actual, expected)) return true;
  if (actual.type !== expected.type) return false;
  // The node replaces invalid UTF-8 in an error by U+FFFD.
  if (actual.type === "-") return asUtf8(actual) === asUtf8(expected);
  switch (comparison) {
    case "elements":
      return sameElements(actual.items, expected.items, 1);
    case "pairs":
      return sameElements(actual.items, expected.items, 2);
    case "scores":
      return sameLeaves(actual, expected, isSameScore);
    case "seconds":
      return sameLeaves(actual, expected, (a, b) => isClose(1000 * Number(a), 1000 * Number(b), skewMs + 1000));
    case "milliseconds":
      return sameLeaves(actual, expected, (a, b) => isClose(Number(a), Number(b), skewMs + ROUNDING_MS));
    case "idle":
      return sameLeaves(
        actual,
        expected,
        (a, b) => Number(b) > RECENT_MS && isClose(Number(a), Number(b), skewMs + ROUNDING_MS),
      );
    case "positive":
      return actual.type === ":" && Number(actual.text) > 0 && Number(expected.text) > 0;
    case "text":
      return actual.type === "$";
    case "encoding":
      return allowedEncodings.has(`${actual.text} ${expected.text}`);
    default:
      return false;
  }
}

function asUtf8({ text }: RespValue): string {
  return new TextDecoder().decode(fromLatin1(text));
}

/** Pairs of the node's encoding and a larger one that Redis may have kept. */
const allowedEncodings = new Set([
  "listpack hashtable",
  "listpack skiplist",
  "listpack quicklist",
  "intset hashtable",
  "intset listpack",
]);

export function sameValue(a: RespValue, b: RespValue): boolean {
  if (a.type !== b.type || a.text !== b.text || a.items?.length !== b.items?.length) return false;
  return a.items === undefined || a.items.every((item, i) => sameValue(item, b.items![i]!));
}

/** Like `sameValue`, but `agrees` decides about strings and numbers that differ. */
function sameLeaves(a: RespValue, b: RespValue, agrees: (a: string, b: string) => boolean): boolean {
  if (a.type !== b.type || a.items?.length !== b.items?.length) return false;
  return a.items?.every((item, i) => sameLeaves(item, b.items![i]!, agrees)) ??
    (a.text === b.text || agrees(a.text, b.text));
}

function isSameScore(actual: string, expected: string): boolean {
  if (/^-?0$/.test(actual)) return /^-?0$/.test(expected);
  return /(\d\.?){16}/.test(expected) && actual.length <= expected.length && Number(actual) === Number(expected);
}

/** True if both have the same groups of `size` elements, in any order. */
export function sameElements(
  a: readonly RespValue[] | undefined,
  b: readonly RespValue[] | undefined,
  size: number,
): boolean {
  if (a === undefined || b === undefined || a.length !== b.length) return false;
  const left = groups(a, size).sort();
  const right = groups(b, size).sort();
  return left.every((group, i) => group === right[i]);
}

/** Joins `size` elements each to a text that can be compared. */
export function groups(items: readonly RespValue[], size: number): string[] {
  const texts: string[] = [];
  for (let i = 0; i < items.length; i += size) {
    texts.push(JSON.stringify(items.slice(i, i + size).map(({ type, text }) => [type, text])));
  }
  return texts;
}

/** Each of two commands reads a clock that counts whole milliseconds. */
const ROUNDING_MS = 2;
/** The year 2001. */
const RECENT_MS = 1e12;
/** The embedded engine clamps later times (expire_time.ts): the year 287,000. */
const FAR_MS = 9e15;

function isClose(actualMs: number, expectedMs: number, toleranceMs: number): boolean {
  if (actualMs >= FAR_MS && expectedMs >= FAR_MS) return true;
  const isAbsolute = expectedMs >= 1000 * FUTURE_SECONDS.first &&
    expectedMs <= 1000 * (FUTURE_SECONDS.first + FUTURE_SECONDS.count);
  return !isAbsolute && actualMs >= 0 && expectedMs >= 0 && Math.abs(actualMs - expectedMs) <= toleranceMs;
}
