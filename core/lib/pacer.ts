/** Spaces work so that it keeps to a rate (the generic cell rate algorithm). All times are in ms. */
export class Pacer {
  readonly #burstMs: number;
  /** The time up to which past work has used the rate. */
  #usedUntil: number;

  /** Up to `burstMs` of the time that has gone unused since `startedAt` can be spent at once. */
  constructor(burstMs: number, startedAt = 0) {
    this.#burstMs = burstMs;
    this.#usedUntil = startedAt;
  }

  /** Counts work that is done, and returns how long to wait before doing more. */
  charge(amount: number, perSecond: number, now: number): number {
    this.#usedUntil = this.#endOf(amount, perSecond, now);
    return Math.max(0, this.#usedUntil - now);
  }
  /** Counts work and returns 0 if it may be done now. Otherwise, only returns how long it has to wait. */
  admit(amount: number, perSecond: number, now: number): number {
    const end = this.#endOf(amount, perSecond, now);
    if (end > now) return end - now;
    this.#usedUntil = end;
    return 0;
  }
  /** True if a whole burst is available, so that past work no longer matters. */
  isIdle(now: number): boolean {
    return this.#usedUntil <= now - this.#burstMs;
  }
  #endOf(amount: number, perSecond: number, now: number): number {
    return Math.max(this.#usedUntil, now - this.#burstMs) + 1000 * amount / perSecond;
  }
}
