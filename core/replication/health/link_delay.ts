/**
 * Detects packet loss and congestion on the links to one peer, from the round trips of heartbeats. Distance is no
 * fault, so only the time beyond the shortest round trip counts.
 */
import { Average, Symptom } from "./symptom.ts";

const PERIODS_MIN = 4;
const DELAY_MS_MAX = 8;
/** A heartbeat may wait this many times as long as a timer for the event loops of both nodes. */
const LAG_FACTOR = 4;
/** The shortest round trip grows by this much per period, so that a longer route becomes the usual one. */
const DRIFT_MS = 0.02;
/** A link that carries more bytes per ms than this is busy, not slow. */
const BUSY_RATE = 10_000;

export class LinkDelay {
  readonly symptom = new Symptom(PERIODS_MIN);
  readonly #excess = new Average();
  #shortestMs = Infinity;

  addRoundTrip(ms: number): void {
    this.#shortestMs = Math.min(this.#shortestMs, ms);
    this.#excess.add(ms - this.#shortestMs);
  }
  /** `lagMs` is the sum of both nodes' timer delays, and `rate` what the busier of them sends, in bytes per ms. */
  endPeriod(lagMs: number, rate: number): void {
    const limit = rate > BUSY_RATE ? Infinity : DELAY_MS_MAX + this.#shortestMs + LAG_FACTOR * lagMs;
    this.symptom.note(this.#excess.take(), limit);
    this.#shortestMs += DRIFT_MS;
  }
}
