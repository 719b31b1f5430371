/**
 * Limits the rate at which a node sends keys in resyncs, so that they don't slow down its clients. The limit is
 * `copy_rate`. It is halved repeatedly while client latency is elevated, and doubled again when latency recovers.
 */
import { Pacer } from "../../../lib/pacer.ts";

/** The default of `copy_rate`, bytes per second. */
const RATE = 32 * 2 ** 20;
/** The minimum fraction of `copy_rate`, so that a resync finishes even if latency stays high. */
const SHARE_MIN = 1 / 8;
/** Latency counts as elevated above twice the baseline plus this many microseconds. */
const TOLERANCE_US = 5_000;
/** The period that a reported latency covers. */
const WINDOW_MS = 15_000;
/** Up to this much of the time spent reading keys is deducted from the delay. */
const READ_MS_MAX = 100;

/**
 * A node's latency is ignored if it has fewer requests per second than this. Its p99 would then reflect a few
 * individual requests, such as the `INFO` of a monitoring tool.
 */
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

export class ResyncThrottle {
  /** The configured limit, bytes per second. */
  rateMax: number;
  /** The fraction of `rateMax` that is currently allowed. */
  #share = 1;
  #pacer = new Pacer(READ_MS_MAX);
  #sentAt = -Infinity;
  /** The baseline: client latency while no resync was running. */
  #usualUs = 0;
  /** Bytes sent since the last call of `adapt`. */
  #bytes = 0;
  #adaptedAt = 0;

  constructor(rateMax = RATE) {
    this.rateMax = rateMax;
  }

  /** The current limit, in bytes per second. */
  get rate(): number {
    return this.rateMax * this.#share;
  }
  /** Stops throttling, so that resyncs finish as fast as possible. */
  removeLimit(): void {
    this.rateMax = Infinity;
    this.#pacer = new Pacer(READ_MS_MAX);
  }
  /** Records that `bytes` were sent, and returns how many ms to wait before sending more. */
  delayAfter(bytes: number, now: number): number {
    this.#sentAt = now;
    this.#bytes += bytes;
    return this.#pacer.charge(bytes, this.rate, now);
  }
  /** Adjusts the rate. Call it every few seconds with the clients' latency, or undefined if there are no clients. */
  adapt(latencyUs: number | undefined, now: number): void {
    // With small keys, the actual rate may be below the limit, so back off from the actual rate.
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
