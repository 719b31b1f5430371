/**
 * Detects packet loss and congestion on the links to one peer, from the round trips of heartbeats. Distance is no
 * fault, so only the time beyond the shortest round trip counts.
 */
import { assert } from "../../lib/assert.ts";
import type { Speed } from "../messages/messages.ts";
import { Average, Symptom } from "./symptom.ts";

const PERIODS_MIN = 4;
const DELAY_MS_MAX = 8;
const SEVERE_FACTOR = 5;
const CONGESTED_FACTOR = 10;
/** A heartbeat may wait this many times as long as a timer for a node's event loop, or for a busy one. */
const LAG_FACTOR = 2.5;
const BUSY_LAG_FACTOR = 8;
const BUSY_CPU_PERCENT = 15;
/** Above this, heartbeats may be queued behind work that a node has yet to read. */
const LOADED_CPU_PERCENT = 35;
/** The shortest round trip grows by this much per period, so that a longer route becomes the usual one. */
const DRIFT_MS = 0.02;
/** A link that carries more bytes per ms than this is busy, not slow. */
const BUSY_RATE = 10_000;

export class LinkDelay {
  readonly symptom = new Symptom(PERIODS_MIN);
  readonly #excess = new Average();
  #shortestMs = Infinity;
  /** The limit of the last period. */
  #limit = Infinity;
  /** Since when all round trips have been far above the limit; Infinity if the last one wasn't. */
  #congestedSince = Infinity;

  /** Returns true if the link has just turned out to be slow: a queue on it has lasted for `congestedMs`. */
  addRoundTrip(ms: number, now: number, congestedMs: number): boolean {
    assert(ms >= 0, "a round trip isn't negative");
    this.#shortestMs = Math.min(this.#shortestMs, ms);
    this.#excess.add(ms - this.#shortestMs);
    const isCongested = ms - this.#shortestMs > CONGESTED_FACTOR * this.#limit;
    this.#congestedSince = isCongested ? Math.min(this.#congestedSince, now) : Infinity;
    if (this.symptom.isPresent || now - this.#congestedSince < congestedMs) return false;
    this.symptom.confirm();
    return true;
  }
  /** Called when either node is busy. The last period's limit doesn't allow for that. */
  noteBusy(): void {
    this.#limit = Infinity;
  }
  /** `rate` is what the busier of the two nodes sends, in bytes per ms. */
  endPeriod(own: Speed, peer: Speed, rate: number): void {
    const isLoaded = rate > BUSY_RATE || Math.max(own.cpuPercent, peer.cpuPercent) > LOADED_CPU_PERCENT;
    const limit = this.#limit = isLoaded ? Infinity : DELAY_MS_MAX + this.#shortestMs + waitAt(own) + waitAt(peer);
    this.symptom.note(this.#excess.take(), limit, SEVERE_FACTOR * limit);
    this.#shortestMs += DRIFT_MS;
  }
}

function waitAt({ lagMs, cpuPercent }: Speed): number {
  return lagMs * (cpuPercent > BUSY_CPU_PERCENT ? BUSY_LAG_FACTOR : LAG_FACTOR);
}
