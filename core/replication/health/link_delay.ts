/**
 * Detects packet loss and congestion on the links to one peer, from the round trips of heartbeats. Distance is no
 * fault, so only the time beyond the shortest round trip counts.
 */
import { assert } from "../../lib/assert.ts";
import type { Speed } from "../messages/messages.ts";
import { Average, Symptom, unexplainedMs } from "./symptom.ts";

/** A lost packet costs 200 ms, so this mean delay is a loss of 2 % in each direction. Longer routes get more. */
const DELAY_MS_MAX = 8;
/** A mean delay of this many limits is a loss of a tenth, at which TCP's timeouts soon double to seconds. */
const SEVERE_FACTOR = 4;
/** Single round trips scatter more than their mean, so they need this many limits to show a queue. */
const CONGESTED_FACTOR = 10;
/** The shortest round trip grows by this much per period, so that a route 10 ms longer is usual after minutes. */
const DRIFT_MS = 0.02;
/** What the slowest network that is fit for a cluster (100 Mbit/s) carries per ms. */
const LINK_BYTES_PER_MS = 10_000;

export class LinkDelay {
  readonly symptom = new Symptom();
  readonly #excess = new Average();
  #shortestMs = Infinity;
  /** The load of the last period; undefined if it has risen since. */
  #load: readonly [nodes: readonly Speed[], linkShare: number] | undefined;

  /** Returns true if the link has just turned out to be slow: a queue on it has lasted for `congestedMs`. */
  addRoundTrip(ms: number, now: number, congestedMs: number): boolean {
    assert(ms >= 0, "a round trip isn't negative");
    this.#shortestMs = Math.min(this.#shortestMs, ms);
    this.#excess.add(ms - this.#shortestMs);
    const isCongested = this.#exceedsLimit((ms - this.#shortestMs) / CONGESTED_FACTOR);
    return this.symptom.noteSample(ms, isCongested, now, congestedMs);
  }
  /** Called when either node has more to do than in the last period. */
  noteBusy(): void {
    this.#load = undefined;
  }
  /** `rate` is what the busier of the two nodes sends, in bytes per ms. */
  endPeriod(own: Speed, peer: Speed, rate: number): void {
    this.#load = [[own, peer], rate / LINK_BYTES_PER_MS];
    const ms = this.#excess.take();
    this.symptom.note(ms, this.#exceedsLimit(ms), this.#exceedsLimit(ms / SEVERE_FACTOR));
    this.#shortestMs += DRIFT_MS;
  }
  #exceedsLimit(ms: number): boolean {
    return this.#load !== undefined && unexplainedMs(ms, ...this.#load) > DELAY_MS_MAX + this.#shortestMs;
  }
}
