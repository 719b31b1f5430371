/**
 * Slow reads that don't pass through a replication log, such as KEYS, or SORT_RO at `dc_one`. Each waits until the
 * peers have been told to expect a pause. To keep the order, the connection that sent it waits with its next request.
 */
import { Deque } from "../../lib/deque.ts";
import type { BusyLink } from "../../net/backpressure.ts";
import type { Clock } from "../../system/clock.ts";
import { runSlice } from "../../system/slices.ts";

/** A request with a higher cost (`Executor.costOf`) can take about 100 ms or more, and is announced. */
export const SLOW_COST = 100_000;
/** An announced pause allows for a machine that is about ten times slower than usual. */
const COST_PER_MS = 100;
const PAUSE_MS_MIN = 5_000;
const PAUSE_MS_MAX = 600_000;
/** Logs that stop drop the work that waits for their announcement. The read then runs after this time. */
const ANNOUNCING_MS_MAX = 1_000;

/** The pause to announce before work of this cost, in ms. */
export function pauseMsFor(cost: number): number {
  return Math.ceil(Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, cost / COST_PER_MS)));
}

type Pause = (ms: number, run: () => void) => void;

export class SlowReads implements BusyLink {
  readonly #clock: Pick<Clock, "now" | "after">;
  readonly #pause: Pause;
  readonly #waiting = new Deque<{ readonly cost: number; run(): void }>();
  #cancelTimer: (() => void) | undefined;

  constructor(clock: Pick<Clock, "now" | "after">, pause: Pause) {
    this.#clock = clock;
    this.#pause = pause;
  }

  /** `run` executes the read and delivers its reply. */
  add(cost: number, run: () => void): void {
    this.#waiting.push({ cost, run });
    if (this.#waiting.length === 1) this.#announceNext();
  }
  throttles(): boolean {
    return this.#waiting.length > 0;
  }
  /** Calls the reads that still wait, so that the closed datastore fails them. */
  close(): void {
    this.#cancelTimer?.();
    while (this.#waiting.length > 0) this.#waiting.shift()!.run();
  }

  #announceNext(): void {
    const read = this.#waiting.at(0);
    if (read === undefined) return;
    const run = () => {
      if (this.#waiting.at(0) !== read) return;
      this.#cancelTimer!();
      // If it turns out to be quick, the next reads share its pause.
      runSlice(() => {
        this.#waiting.at(0)!.run();
        this.#waiting.shift();
        return this.#waiting.length > 0 && pauseMsFor(this.#waiting.at(0)!.cost) <= pauseMsFor(read.cost);
      }, this.#clock);
      this.#announceNext();
    };
    this.#cancelTimer = this.#clock.after(ANNOUNCING_MS_MAX, run);
    this.#pause(pauseMsFor(read.cost), run);
  }
}
