/**
 * How long a server may be silent without counting as down. It answers nothing while a command runs, and the sizes of
 * its keys are unknown, so the commands in flight decide.
 */
import type { Clock } from "../system/clock.ts";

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

/** Twice the time of a copy is tolerated for this long, and at most this much. A value of 512 MB takes about a minute. */
const REMEMBERED_MS = 600_000;
const COPY_MS_MAX = 300_000;

/**
 * The unanswered commands that read or store whole values for other replicas. One that outlasts the patience is tried
 * again, so the patience has to grow, or the resync of a huge collection would never end.
 */
export class CopyCalls {
  readonly #clock: Pick<Clock, "now">;
  #count = 0;
  #longest = { ms: 0, at: -Infinity };

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }
  get patience(): number {
    return this.#count === 0 ? 0 : Math.min(COPY_MS_MAX, Math.max(SLOW_MS, 2 * this.#longestMs));
  }
  get #longestMs(): number {
    return this.#clock.now() - this.#longest.at < REMEMBERED_MS ? this.#longest.ms : 0;
  }
  /** Counts a call until the returned function is called. */
  begin(): () => void {
    const begunAt = this.#clock.now();
    this.#count++;
    return () => {
      const at = this.#clock.now();
      this.#count--;
      if (at - begunAt >= this.#longestMs) this.#longest = { ms: at - begunAt, at };
    };
  }
}
