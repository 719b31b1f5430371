/**
 * Runs work whose length grows with the data, without keeping clients waiting. The work consists of short steps, and a
 * slice is as many steps as fit into a few milliseconds. The event loop turns between two slices.
 *
 * Only the given clock is read. The simulator's clock stands still while code runs, so its runs are repeatable.
 */
import { type Clock, sleep } from "./clock.ts";

/** Time after which no new step starts. */
export const SLICE_MS = 5;

/** Does a little work. Returns false if none is left. */
export type SliceStep = () => boolean;

/** Runs one slice of at least one step, for a caller that has its own pace. Returns false if no work is left. */
export function runSlice(step: SliceStep, clock: Pick<Clock, "now">, ms = SLICE_MS): boolean {
  const end = clock.now() + ms;
  while (step()) if (clock.now() >= end) return true;
  return false;
}

/** Runs slices until no work is left. */
export async function runInSlices(step: SliceStep, clock: Pick<Clock, "now" | "after">): Promise<void> {
  while (runSlice(step, clock)) await sleep(0, clock);
}

/** For work that any request may continue: however many requests a tick has, the work takes at most half of the time. */
export class SpacedSlices {
  readonly #clock: Pick<Clock, "now">;
  #notBefore = -Infinity;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Runs a slice, unless the last one is too recent. */
  run(step: SliceStep): void {
    const startedAt = this.#clock.now();
    if (startedAt < this.#notBefore) return;
    runSlice(step, this.#clock);
    this.#notBefore = 2 * this.#clock.now() - startedAt;
  }
}
