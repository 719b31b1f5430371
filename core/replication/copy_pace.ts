/** Limits the rate at which a node copies keys to others, because clients' requests go first. */

/** The default of `copy_rate`, bytes per second. */
const RATE = 32 * 2 ** 20;
/** Minimum share of `copy_rate`, so that a copy ends even if latency stays high. */
const SHARE_MIN = 1 / 8;
/** Clients are slowed down if their latency is twice the usual one, and this much more, microseconds. */
const TOLERANCE_US = 5_000;
/** The period that a reported latency covers. */
const WINDOW_MS = 15_000;
/** The time that it has taken to read the keys counts as a part of the wait, up to this. */
const READ_MS_MAX = 100;

/** With fewer requests per second, the p99 is that of single requests, such as the `INFO` of a monitor. */
const REQUESTS_MIN = 100;

interface ClientLoad {
  /** Per second. */
  readonly requests: number | null;
  readonly p99: number | null;
}

/** The highest p99 of these nodes, in microseconds; undefined if all have too few requests. */
export function latencyOfClients(nodes: readonly (ClientLoad | undefined)[]): number | undefined {
  const known = nodes.flatMap((node) => (node?.requests ?? 0) >= REQUESTS_MIN ? node!.p99 ?? [] : []);
  return known.length === 0 ? undefined : Math.max(...known);
}

export class CopyPace {
  /** The configured limit, bytes per second. */
  rateMax: number;
  /** The part of it that is used now. */
  #share = 1;
  #freeAt = 0;
  #sentAt = -Infinity;
  /** The latency of clients while no keys were copied. */
  #usualUs = 0;
  /** Bytes since the last call of `adapt`, and its time. */
  #bytes = 0;
  #adaptedAt = 0;

  constructor(rateMax = RATE) {
    this.rateMax = rateMax;
  }

  /** Bytes per second. */
  get rate(): number {
    return this.rateMax * this.#share;
  }
  /** Copies go first from now on. */
  removeLimit(): void {
    this.rateMax = Infinity;
    this.#freeAt = 0;
  }
  /** Time to wait before bytes are sent after these, in ms. */
  delayAfter(bytes: number, now: number): number {
    this.#sentAt = now;
    this.#bytes += bytes;
    this.#freeAt = Math.max(this.#freeAt, now - READ_MS_MAX) + 1000 * bytes / this.rate;
    return Math.max(0, this.#freeAt - now);
  }
  /** To be called every few seconds with the latency of clients; undefined if there are none. */
  adapt(latencyUs: number | undefined, now: number): void {
    // Small keys may not reach the limit.
    const reached = 1000 * this.#bytes / Math.max(1, now - this.#adaptedAt) / this.rateMax;
    this.#bytes = 0;
    this.#adaptedAt = now;
    if (now - this.#sentAt > WINDOW_MS) {
      this.#usualUs = latencyUs ?? this.#usualUs;
      this.#share = 1;
    } else if (latencyUs !== undefined && latencyUs > 2 * this.#usualUs + TOLERANCE_US) {
      this.#share = Math.max(SHARE_MIN, Math.min(this.#share, reached) / 2);
    } else this.#share = Math.min(1, 2 * this.#share);
  }
}
