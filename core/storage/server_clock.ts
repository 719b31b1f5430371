/** The clock of a Redis or Memcached server, which expires keys by itself, compared with the cluster's time. */
import type { Clock } from "../system/clock.ts";

/** A server's clock that is further from the cluster's time is wrong. The nodes' times can differ by half of this. */
const OFFSET_MS_MAX = 1_000;
/** Only a pause or a drift changes the offset of a server that runs on a monotonic clock. */
const CURRENT_MS = 10_000;

export class ServerClock {
  readonly #clock: Pick<Clock, "now" | "wall">;
  /** The bounds of the server's time minus the monotonic clock, which stay true when the cluster's time jumps. */
  #min = -Infinity;
  #max = Infinity;
  #askedAt = -Infinity;

  constructor(clock: Pick<Clock, "now" | "wall">) {
    this.#clock = clock;
  }

  /**
   * Takes the answer to a question from `askedAt`, in monotonic ms. The server's time was `timeMs` (NaN if it doesn't
   * tell), or up to `lagMs` later.
   */
  measured(askedAt: number, timeMs: number, lagMs = 0): void {
    const isKnown = Number.isFinite(timeMs);
    this.#askedAt = isKnown ? askedAt : -Infinity;
    this.#min = isKnown ? timeMs - this.#clock.now() : -Infinity;
    this.#max = isKnown ? timeMs + lagMs - askedAt : Infinity;
  }

  /** The server has told its time in the last seconds. */
  get isCurrent(): boolean {
    return this.#clock.now() - this.#askedAt < CURRENT_MS;
  }
  /** How far the server is certainly ahead, in ms; negative for behind. 0 if its clock is right, or unknown. */
  get offsetMs(): number {
    const base = this.#clock.wall() - this.#clock.now();
    const ms = Math.min(Math.max(base, this.#min), this.#max) - base;
    return Math.abs(ms) > OFFSET_MS_MAX ? ms : 0;
  }
}
