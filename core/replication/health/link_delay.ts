/**
 * Detects packet loss and congestion on the links to one peer, from the round trips of heartbeats. Distance is no
 * fault, so only the time beyond the shortest round trip counts.
 */
import { assert } from "../../lib/assert.ts";
import type { HealthReport } from "../messages/messages.ts";
import { Symptom, unexplainedMs, WAIT_MS_MAX } from "./symptom.ts";

/** The shortest round trip grows by this much per heartbeat, so that a route 30 ms longer is usual after minutes. */
const DRIFT_MS = 0.002;
/** What the slowest network that is fit for a cluster (100 Mbit/s) carries per ms. */
const LINK_BYTES_PER_MS = 10_000;

type Load = Pick<HealthReport, "speed" | "rate" | "isBusy">;

export class LinkDelay extends Symptom {
  #shortestMs = Infinity;

  /** `now` counts in periods. */
  addRoundTrip(ms: number, own: Load, peer: Load, now: number): void {
    assert(ms >= 0, "a round trip isn't negative");
    this.#shortestMs = Math.min(this.#shortestMs + DRIFT_MS, ms);
    // A load that has just risen isn't measured yet, and may explain any delay.
    const busyShare = own.isBusy || peer.isBusy ? 1 : Math.max(own.rate, peer.rate) / LINK_BYTES_PER_MS;
    const delayMs = unexplainedMs(ms - this.#shortestMs, [own.speed, peer.speed], busyShare);
    // Longer routes scatter more.
    this.add(delayMs, WAIT_MS_MAX + this.#shortestMs, now);
  }
}
