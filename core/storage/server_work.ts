/**
 * How long a server may be silent without counting as down. It answers nothing while a command runs, and the sizes of
 * its keys are unknown, so the commands in flight decide.
 */

/** Redis also answers nothing for the first 5 s of a script (`busy-reply-threshold`). */
const SLOW_MS = 7_000;
/** Enough for some millions of elements, and short because most such commands have small keys. */
const LINEAR_MS = 2_000;
/** A server runs a pipeline without replying in between. */
const LINEAR_MS_EACH = 25;

/** The unanswered commands that may keep a server busy. */
export interface ServerWork {
  /** Scripts, large requests, and commands with `Command.mayTakeLong`. */
  slowCalls: number;
  /** Commands that are slow only with a huge key, such as HGETALL and DEL. */
  linearCalls: number;
}

/** The silence to tolerate, in ms; 0 if all commands are brief. `timeoutMs` is the option `timeout`. */
export function patienceFor({ slowCalls, linearCalls }: ServerWork, timeoutMs: number): number {
  const slowMs = Math.max(SLOW_MS, timeoutMs);
  if (slowCalls > 0) return slowMs;
  return linearCalls === 0 ? 0 : Math.min(slowMs, Math.max(LINEAR_MS * slowMs / SLOW_MS, LINEAR_MS_EACH * linearCalls));
}
