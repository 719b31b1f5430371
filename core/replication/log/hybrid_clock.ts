/**
 * The timestamps of log entries. They decide which write wins when two primaries have written the same key, so a write
 * must have a later timestamp than every write that its primary has seen, even if the nodes' clocks differ.
 */
import type { Clock } from "../../system/clock.ts";

/** 2025-01-01 UTC. Times since then fit 40 bits until 2059. */
const START = Date.UTC(2025, 0, 1);
export const TIMESTAMPS_PER_MS = 2 ** 13;
/** Timestamps must stay below 2 ** 53. From this time on, they only count the entries. */
const TIME_MAX = 2 ** 40 - 2 ** 32;
/** A timestamp that is further ahead than a minute is from a wrong clock. */
const AHEAD_MAX = 60_000 * TIMESTAMPS_PER_MS;

/** The time of a timestamp, ms since 1970. */
export function wallTimeOf(timestamp: number): number {
  return START + timestamp / TIMESTAMPS_PER_MS;
}

/**
 * A hybrid logical clock (Kulkarni et al., "Logical physical clocks", 2014). Its timestamps follow the wall clock, and
 * are later than all that it has seen: 40 bits of milliseconds, then a counter of 13 bits.
 *
 * ```ts
 * import { assert } from "@std/assert";
 *
 * const clock = new HybridClock({ wall: () => Date.UTC(2026, 0, 1) });
 * const first = clock.next();
 * clock.observe(first + 100);
 * assert(clock.next() > first + 100);
 * ```
 */
export class HybridClock {
  #last = 0;
  /** The time at the last `refresh`. It is cached because reading the clock takes as long as writing an entry. */
  #now = 0;
  readonly #clock: Pick<Clock, "wall">;
  readonly #isShared: () => boolean;

  /**
   * The clock forgets a timestamp from a wrong clock, unless `isShared` returns true: between datacenters, only the
   * timestamps tell that one write has followed another.
   */
  constructor(clock: Pick<Clock, "wall">, isShared: () => boolean = () => false) {
    this.#clock = clock;
    this.#isShared = isShared;
    this.refresh();
  }
  /** Reads the clock. To be called for each event. */
  refresh(): void {
    this.#now = Math.min(this.wall, TIME_MAX) * TIMESTAMPS_PER_MS;
    if (this.#isWrong(this.#last)) this.#last = this.#now;
  }
  #isWrong(timestamp: number): boolean {
    return timestamp > this.#now + AHEAD_MAX && this.#now < TIME_MAX * TIMESTAMPS_PER_MS && !this.#isShared();
  }
  /** Milliseconds since 2025. */
  get wall(): number {
    return Math.max(0, Math.floor(this.#clock.wall() - START));
  }
  next(): number {
    return this.#last = Math.max(this.#now, this.#last + 1);
  }
  /** Age of a timestamp, ms. */
  ageOf(timestamp: number): number {
    return this.wall - timestamp / TIMESTAMPS_PER_MS;
  }
  observe(timestamp: number): void {
    if (timestamp > this.#last && !this.#isWrong(timestamp)) this.#last = timestamp;
  }
}

/**
 * The timestamp that marks a *placeholder*: a log entry that changes no data. It stands in for writes that the data
 * includes but the log doesn't have, because their entries were lost in a restart, or because a resync delivered the
 * resulting values instead.
 */
export const PLACEHOLDER_TIMESTAMP = 0;
