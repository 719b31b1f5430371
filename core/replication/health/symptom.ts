/**
 * Tells a fault from load. Load makes a process or a link work, and requests wait behind that work. A fault makes
 * them wait while nothing works. So the checks count only the part of a delay that work doesn't explain.
 */
import { assert } from "../../lib/assert.ts";
import type { Speed } from "../messages/messages.ts";

/** A wait that healthy machines stay below: a spinning disk's fsync, or a few turns of other processes on a core. */
export const WAIT_MS_MAX = 25;
/** On a shared machine, a ms of CPU time may take this many. A process that gets less is starved, not busy. */
export const CPU_STRETCH = 3;
/** A timer waits half a turn of the event loop. A round trip waits that, and a turn each to be read and written. */
const LAG_FACTOR = 5;
/** The memory of the moving average. A fault of twice the limit shows after 1.4 periods. */
const MEAN_PERIODS = 2;
/** A process that never runs is at 5 times its limit. Such a fault makes queues grow, and shows in half a period. */
const SEVERITY_MAX = 5;
/**
 * The most that one sample adds. A hiccup, such as a fork, is never enough, nor are two that are a period apart. But a
 * crippled node gets to only two samples in a period, and these are.
 */
const STEP_MAX = 0.6;
/** A fault that comes and goes within this time counts as one. */
const LASTING_PERIODS = 6;
/** The level at which a fault has come again. Any shared machine has hiccups, which would never let it end. */
const RELAPSE_LEVEL = 0.5;

/**
 * The part of a round trip's delay that work doesn't explain. It has passed the event loops of `nodes`, and a link or a
 * server that works for `busyShare` of the time. A lasting queue forms at the busiest of these, which then never idles.
 */
export function unexplainedMs(delayMs: number, nodes: readonly Speed[], busyShare: number): number {
  assert(delayMs >= 0 && busyShare >= 0, "neither a delay nor a share is negative");
  const busiest = Math.max(busyShare, ...nodes.map((node) => (node.cpuPercent + node.stalledPercent) / 100));
  return Math.max(0, nodes.reduce((ms, { lagMs }) => ms - LAG_FACTOR * lagMs, delayMs * (1 - busiest)));
}

/** A measurement that is above its limit on average, so a worse fault shows sooner. `now` counts in periods. */
export class Symptom {
  /** The last measurement that was above the limit. */
  value = 0;
  /** The moving average, in limits. */
  #level = 0;
  #sampledAt = -Infinity;
  #until = -Infinity;

  isPresent(now: number): boolean {
    return now < this.#until;
  }
  /** The sample stands for the time since the last one. */
  add(value: number, limit: number, now: number): void {
    assert(value >= 0 && limit > 0 && now >= this.#sampledAt, "a sample has a size, a limit, and a later time");
    const kept = Math.exp((this.#sampledAt - now) / MEAN_PERIODS);
    this.#level = kept * this.#level + Math.min(STEP_MAX, (1 - kept) * Math.min(SEVERITY_MAX, value / limit));
    this.#sampledAt = now;
    if (value <= limit) return;
    this.value = Math.round(value);
    if (this.#level > (this.isPresent(now) ? RELAPSE_LEVEL : 1)) this.#until = now + LASTING_PERIODS;
  }
}
