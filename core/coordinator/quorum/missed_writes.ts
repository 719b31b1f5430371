/** Counts the writes that replicas missed. They are logged per replica and every few seconds, not one by one. */
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import type { Replica } from "../../contracts/replica.ts";
import type { Failure } from "../../pipeline/reply.ts";
import type { Stats } from "../../stats/stats.ts";

const REPORT_PERIOD_MS = 5_000;

export class MissedWrites {
  /** All missed writes since the start. Unlike the statistics, it is never reset. */
  count = 0;
  readonly #stats: Stats;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #counts = new Map<string, { count: number; last: Failure }>();
  /** The missed writes since startup, by replica name. */
  readonly #totals = new Map<string, number>();
  /** When the first of `#counts` was missed, or the last ones were logged. */
  #since = -Infinity;

  constructor(stats: Stats, clock: Clock, logger: Logger) {
    this.#stats = stats;
    this.#clock = clock;
    this.#logger = logger;
  }

  add(replica: Replica, failure: Failure): void {
    this.count++;
    this.#stats.missed_writes++;
    this.#totals.set(replica.name, this.totalOf(replica.name) + 1);
    if (this.#counts.size === 0) this.#since = this.#clock.now();
    const entry = this.#counts.get(replica.name);
    if (entry === undefined) this.#counts.set(replica.name, { count: 1, last: failure });
    else {
      entry.count++;
      entry.last = failure;
    }
  }

  /** How many writes this replica has missed, since the start or the last `reset`. */
  totalOf(name: string): number {
    return this.#totals.get(name) ?? 0;
  }
  reset(): void {
    this.#totals.clear();
  }

  /**
   * Logs the writes missed in the last seconds. Those of replicas that are cut off with their whole datacenter
   * are logged when it is back.
   */
  report(isCutOff: (name: string) => boolean = () => false): void {
    if (this.#counts.size === 0 || this.#clock.now() - this.#since < REPORT_PERIOD_MS) return;
    this.#since = this.#clock.now();
    this.#log(isCutOff);
  }

  /** Logs the writes that were not reported yet. */
  close(): void {
    this.#log(() => false);
  }
  #log(isDeferred: (name: string) => boolean): void {
    for (const [name, { count, last }] of this.#counts) {
      if (isDeferred(name)) continue;
      this.#counts.delete(name);
      this.#logger.warn("{peer} missed {count} writes; stale until repaired (last failure: {reason})", {
        peer: name,
        count,
        reason: String(last),
      });
    }
  }
}
