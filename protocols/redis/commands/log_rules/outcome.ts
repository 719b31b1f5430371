/** The contract of the functions that turn a write and its reply into an effect. */
import { equalBytes } from "../../../../core/lib/bytes.ts";
import type { Request } from "../../../../core/pipeline/request.ts";
import type { CommandWriter } from "../../wire/command_writer.ts";
import type { ReplyCursor } from "../../wire/reply_cursor.ts";

export const Outcome = {
  /** The write changed nothing. */
  Unchanged: 0,
  /** The write is its own effect. */
  AsIs: 1,
  /** The effect was written. */
  Written: 2,
} as const;
export type Outcome = typeof Outcome[keyof typeof Outcome];

/** `reply` is at its first value, which isn't an error. Relative expiry times are absolute already. */
export type EffectWriter = (write: Request, reply: ReplyCursor, nowMs: number, out: CommandWriter) => Outcome;

export function isZero({ integer }: ReplyCursor): boolean {
  return integer === 0;
}

/** The index of the first argument from `from` on that equals the current value of `reply`. There must be one. */
export function findArg(write: Request, { bytes, start, end }: ReplyCursor, from: number): number {
  while (!equalBytes(write.bytes, write.argStart(from), write.argEnd(from), bytes, start, end)) from++;
  return from;
}
