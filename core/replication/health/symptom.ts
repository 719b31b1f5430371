/**
 * Tells sickness from load. Load makes a process or a link work, and requests wait behind that work. Sickness makes
 * them wait while nothing works. So the checks count only the part of a delay that work doesn't explain.
 */
import { assert } from "../../lib/assert.ts";
import type { Speed } from "../messages/messages.ts";

/** On a shared machine, a ms of CPU time may take this many. A process that gets less is starved, not busy. */
export const CPU_STRETCH = 3;
/** A timer waits half a turn of the event loop. A round trip waits that, and a turn each to be read and written. */
const LAG_FACTOR = 5;
/** A hiccup, such as a fork, can span two periods. Twice that window lets an intermittent fault count, too. */
const PERIODS_MIN = 3;
const PERIODS = 2 * PERIODS_MIN;

/**
 * The part of a round trip's delay that work doesn't explain. It has passed the event loops of `nodes`, and a link or a
 * server that works for `busyShare` of the time. A lasting queue forms at the busiest of these, which then never idles.
 */
export function unexplainedMs(delayMs: number, nodes: readonly Speed[], busyShare: number): number {
  assert(delayMs >= 0 && busyShare >= 0, "neither a delay nor a share is negative");
  const busiest = Math.max(busyShare, ...nodes.map((node) => (node.cpuPercent + node.stalledPercent) / 100));
  return Math.max(0, nodes.reduce((ms, { lagMs }) => ms - LAG_FACTOR * lagMs, delayMs * (1 - busiest)));
}

/** A condition that is checked once per period. It begins when it recurs, and ends when it has stayed away. */
export class Symptom {
  isPresent = false;
  /** The measurement of the last period in which the condition held. */
  value = 0;
  readonly #recent: number[] = [];
  #severeSince = Infinity;

  /**
   * Takes one sample. A severe fault makes queues grow, so the symptom doesn't wait for more periods: it begins once all
   * samples have been severe for `ms`. Returns true at that moment.
   */
  noteSample(value: number, isSevere: boolean, now: number, ms: number): boolean {
    assert(ms > 0, "one sample isn't enough");
    this.#severeSince = isSevere ? Math.min(this.#severeSince, now) : Infinity;
    if (this.isPresent || now - this.#severeSince < ms) return false;
    this.value = Math.round(value);
    this.#recent.splice(-1, 1, 1);
    return this.isPresent = true;
  }
  /** Ends a period, in which `value` was measured. A severe one counts twice, which is not yet enough. */
  note(value: number, hasHeld: boolean, isSevere = false): void {
    assert(Number.isFinite(value) || !hasHeld, "a symptom has a measurement");
    if (hasHeld) this.value = Math.round(value);
    if (this.#recent.push(Number(hasHeld) + Number(isSevere)) > PERIODS) this.#recent.shift();
    this.isPresent = this.#recent.reduce((sum, count) => sum + count) >= (this.isPresent ? 1 : PERIODS_MIN);
  }
}

export class Average {
  #sum = 0;
  #count = 0;

  add(value: number): void {
    this.#sum += value;
    this.#count++;
  }
  /** Returns the mean of the values since the last call; 0 if there were none. */
  take(): number {
    const mean = this.#count === 0 ? 0 : this.#sum / this.#count;
    this.#sum = this.#count = 0;
    return mean;
  }
}
