/**
 * The recent failures of one peer. A peer that has failed is on *probation*: it votes and follows as usual, but is made
 * the primary only if no other replica can be.
 */

/** A handover interrupts requests for up to a second, so a flapping peer then costs under 2 % of the time. */
const PROBATION_MS = 60_000;
/** A relapse soon after a probation doubles the next one, up to a length after which an operator has been alerted. */
const PROBATION_MS_MAX = 16 * PROBATION_MS;

export class Probation {
  #until = -Infinity;
  #ms = PROBATION_MS;
  #restartedAt = -Infinity;
  /** When the last two stalls began, the earlier one first. */
  #stalls: readonly [number, number] = [-Infinity, -Infinity];

  isActive(now: number): boolean {
    return now < this.#until;
  }
  /** True if the peer has stalled twice since then. */
  hasRelapsed(since: number): boolean {
    return this.#stalls[0] > since;
  }

  /** Begins the probation, or starts it over. */
  extend(now: number): void {
    if (now >= this.#until) {
      this.#ms = now - this.#until < this.#ms ? Math.min(2 * this.#ms, PROBATION_MS_MAX) : PROBATION_MS;
    }
    this.#until = now + this.#ms;
  }
  noteStall(now: number): void {
    this.#stalls = [this.#stalls[1], now];
    this.extend(now);
  }
  /** A single restart is routine, but a second one may be a crash loop. */
  noteRestart(now: number): void {
    if (now - this.#restartedAt < PROBATION_MS) this.extend(now);
    this.#restartedAt = now;
  }
}
