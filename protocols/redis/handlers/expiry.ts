/** Commands that set or return the expiry of a key. */
import { decodeToZero } from "../../../core/lib/bytes.ts";
import { CommandError } from "../../../core/storage/embedded/command_error.ts";
import type { Call, Handler } from "./call.ts";
import { type TimeUnit, timeUnits, toWallTime } from "./expire_time.ts";

export class Conditions {
  /** Only if the key has no expiry. */
  nx = false;
  /** Only if the key has an expiry. */
  xx = false;
  /** Only if the new expiry is later. */
  gt = false;
  /** Only if the new expiry is earlier. */
  lt = false;
}

function readConditions(call: Call): Conditions {
  const conditions = new Conditions();
  for (let i = 3; i < call.argCount; i++) {
    const word = call.word(i);
    if (word === "nx" || word === "xx" || word === "gt" || word === "lt") conditions[word] = true;
    else throw new CommandError(`ERR Unsupported option ${decodeToZero(call.arg(i))}`);
  }
  if (conditions.nx && (conditions.xx || conditions.gt || conditions.lt)) {
    throw new CommandError("ERR NX and XX, GT or LT options at the same time are not compatible");
  }
  if (conditions.gt && conditions.lt) {
    throw new CommandError("ERR GT and LT options at the same time are not compatible");
  }
  return conditions;
}

function expireBy(command: string, unit: TimeUnit): Handler {
  return (call) => {
    const { keyspace, expiry } = call.dataset;
    const conditions = readConditions(call);
    const expiresAt = toWallTime(call.integer(2), call, unit, command);
    const id = keyspace.find(call.arg(1));
    if (id === 0 || !allows(conditions, keyspace.expiresAt, expiresAt)) return call.out.integer(0);
    if (expiresAt <= expiry.wall()) keyspace.remove(id);
    else keyspace.setExpiry(id, expiresAt);
    call.out.integer(1);
  };
}

/** For GT and LT, a key without an expiry counts as expiring infinitely late. */
export function allows({ nx, xx, gt, lt }: Conditions, current: number, next: number): boolean {
  if (nx && current !== 0) return false;
  if (xx && current === 0) return false;
  if (gt && (current === 0 || next <= current)) return false;
  return !(lt && current !== 0 && next >= current);
}

/**
 * TTL and similar commands: -2 if the key doesn't exist, -1 if it has no expiry, else the result of `convert` (wall
 * ms).
 */
function timeOf(convert: (expiresAt: number, now: number) => number): Handler {
  return (call) => {
    const { keyspace, expiry } = call.dataset;
    if (keyspace.peek(call.arg(1)) === 0) call.out.integer(-2);
    else if (keyspace.expiresAt === 0) call.out.integer(-1);
    else call.out.integer(convert(keyspace.expiresAt, Math.floor(expiry.wall())));
  };
}

export function persist(call: Call): void {
  const { keyspace } = call.dataset;
  const id = keyspace.find(call.arg(1));
  const hasExpiry = id !== 0 && keyspace.expiresAt !== 0;
  if (hasExpiry) keyspace.setExpiry(id, 0);
  call.out.integer(hasExpiry ? 1 : 0);
}

const toSeconds = (milliseconds: number) => Math.floor((milliseconds + 500) / 1000);

export const expire = expireBy("expire", timeUnits.ex);
export const pexpire = expireBy("pexpire", timeUnits.px);
export const expireat = expireBy("expireat", timeUnits.exat);
export const pexpireat = expireBy("pexpireat", timeUnits.pxat);
export const ttl = timeOf((expiresAt, now) => toSeconds(Math.max(0, expiresAt - now)));
export const pttl = timeOf((expiresAt, now) => Math.max(0, expiresAt - now));
export const expiretime = timeOf(toSeconds);
export const pexpiretime = timeOf((expiresAt) => expiresAt);
