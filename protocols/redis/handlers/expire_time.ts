/**
 * Expiry times in commands: seconds or milliseconds, relative to now or since 1970. The engine stores wall ms as a safe
 * integer, so a time after the year 287,000 is stored as that year.
 */
import { CommandError } from "../../../core/storage/embedded/command_error.ts";
import { INT64_MAX, INT64_MIN } from "../../../core/storage/embedded/numbers.ts";
import type { Call } from "./call.ts";

export interface TimeUnit {
  readonly seconds: boolean;
  /** Relative to now. */
  readonly relative: boolean;
}

/** The unit of each option of SET and GETEX. */
export const timeUnits = {
  ex: { seconds: true, relative: true },
  px: { seconds: false, relative: true },
  exat: { seconds: true, relative: false },
  pxat: { seconds: false, relative: false },
} as const satisfies Readonly<Record<string, TimeUnit>>;

/** The unit of an option in lower case; undefined if it names no time. */
export function timeUnitOf(word: string): TimeUnit | undefined {
  return Object.hasOwn(timeUnits, word) ? timeUnits[word as keyof typeof timeUnits] : undefined;
}

/** Reads a time that must be positive and returns it in wall ms. `command` is named in the error. */
export function readExpireTime(call: Call, index: number, unit: TimeUnit, command: string): number {
  const value = call.integer(index);
  if (value <= 0n) throw invalidExpireTime(command);
  return toWallTime(value, call, unit, command);
}

/** Converts a time, which may be in the past, to wall ms. */
export function toWallTime(value: bigint, call: Call, unit: TimeUnit, command: string): number {
  let milliseconds = value;
  if (unit.seconds) {
    if (value > INT64_MAX / 1000n || value < INT64_MIN / 1000n) throw invalidExpireTime(command);
    milliseconds *= 1000n;
  }
  if (unit.relative) milliseconds += BigInt(Math.floor(call.dataset.expiry.wall()));
  if (milliseconds > INT64_MAX) throw invalidExpireTime(command);
  const max = BigInt(Number.MAX_SAFE_INTEGER);
  if (milliseconds > max) return Number.MAX_SAFE_INTEGER;
  return milliseconds < -max ? Number.MIN_SAFE_INTEGER : Number(milliseconds);
}

export function invalidExpireTime(command: string): CommandError {
  return new CommandError(`ERR invalid expire time in '${command}' command`);
}
