/**
 * Groups of writes, called sums, that commute with each other (`EffectKind.Commutative`), so that datacenters needn't
 * resolve conflicts on their keys. That holds only for exact arithmetic:
 *
 *     INCR k          and  SADD k a         the second one fails, because the key has another type
 *     INCRBY k 5      and  INCRBY k 4       near the limit of 64 bits, the second one overflows
 *     ZINCRBY k 0.1 a and  ZINCRBY k 0.7 a  each step is rounded
 */
import { decode, equalBytes, MINUS, ZERO } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { integerAt, type ReplyCursor } from "../wire/reply_cursor.ts";

/** The sum of the increments of floats. Their order always matters, because each step is rounded. */
export const FLOAT_SUM = "float";

/** The name of the sum of each command. It is empty for INCR and the like, as in stored logs. */
export const sums: ReadonlyMap<string, string> = new Map([
  ["hincrby", "h"],
  ["pfadd", "p"],
  ["sadd", "s"],
  ["zincrby", "z"],
  ["incrbyfloat", FLOAT_SUM],
  ["hincrbyfloat", FLOAT_SUM],
]);

/**
 * The commands that add an integer or a score, and reply with the result. Values are the increment's argument index.
 */
export const increments: ReadonlyMap<string, number> = new Map([
  ["incr", 0],
  ["decr", 0],
  ["increx", 0],
  ["incrby", 2],
  ["decrby", 2],
  ["zincrby", 2],
  ["hincrby", 3],
]);

/** With this many digits, the increments of all datacenters add up to less than 2^53, so scores stay exact. */
const DIGITS_MAX = 14;

/** True for an increment that may be rounded or overflow in another order. `reply` is at the reply to it. */
export function isInexact(write: Request, reply: ReplyCursor): boolean {
  const arg = increments.get(write.command.name);
  if (arg === undefined || reply.isError) return false;
  if (arg > 0 && !isSmallInteger(write.bytes, write.argStart(arg), write.argEnd(arg))) return true;
  if (reply.count < 0) return !isSmallInteger(reply.bytes, reply.start, reply.end);
  // INCREX replies with the result and the increment.
  for (let left = reply.count; left > 0; left--) {
    if (!isSmallInteger(reply.bytes, reply.next().start, reply.end)) return true;
  }
  return false;
}

/** The sign of each increment of a string. */
const signs: ReadonlyMap<string, number> = new Map([["incr", 1], ["incrby", 1], ["decr", -1], ["decrby", -1]]);

/** What INCR or a similar command adds to its string; undefined for other commands. */
export function amountOf(write: Request): number | undefined {
  const sign = signs.get(write.command.name);
  return sign && sign * (write.argCount > 2 ? integerAt(write.bytes, write.argStart(2)) : 1);
}

function isSmallInteger(bytes: Uint8Array, start: number, end: number): boolean {
  if (bytes[start] === MINUS) start++;
  if (end - start > DIGITS_MAX) return false;
  for (let i = start; i < end; i++) if (bytes[i]! < ZERO || bytes[i]! > ZERO + 9) return false;
  return true;
}

/** The command that adds the same as this increment to a value that may be a float; undefined for other commands. */
export function asFloatIncrement(write: Request): readonly (string | Uint8Array)[] | undefined {
  switch (write.command.name) {
    case "incr":
      return ["INCRBYFLOAT", write.arg(1), "1"];
    case "decr":
      return ["INCRBYFLOAT", write.arg(1), "-1"];
    case "incrby":
      return ["INCRBYFLOAT", write.arg(1), write.arg(2)];
    case "decrby":
      return ["INCRBYFLOAT", write.arg(1), String(-BigInt(decode(write.arg(2))))];
    case "hincrby":
      return ["HINCRBYFLOAT", write.arg(1), write.arg(2), write.arg(3)];
  }
}

/** True if `effect` adds to a float, and the effect `next` overwrites that float. */
export function setsResultOf(effect: Request, next: Request): boolean {
  const isSame = (arg: number) =>
    equalBytes(
      effect.bytes,
      effect.argStart(arg),
      effect.argEnd(arg),
      next.bytes,
      next.argStart(arg),
      next.argEnd(arg),
    );
  if (effect.database !== next.database || next.argCount !== 4) return false;
  return effect.command.name === "incrbyfloat"
    ? next.command.name === "set" && next.isWord(3, "keepttl") && isSame(1)
    : effect.command.name === "hincrbyfloat" && next.command.name === "hset" && isSame(1) && isSame(2);
}
