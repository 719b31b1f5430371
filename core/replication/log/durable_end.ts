/**
 * Which of a log's entries are on the disk. The datastore's fsyncs run in the background, so the *durable end* trails
 * the end of the log. A replica counts toward a quorum only up to there.
 */
import type { SyncProgress } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import { Deque } from "../../lib/deque.ts";

/** The most fsyncs to remember. If the uncommitted entries span more, a read waits for the oldest of those, too. */
const SYNCS_MAX = 256;

export class DurableEnd {
  readonly #syncs: SyncProgress;
  /** The last entry that each fsync covers, oldest first. */
  readonly #ends = new Deque<{ readonly sync: number; end: number }>();
  /** The last entry that earlier fsyncs cover. */
  #earlier: number;

  /** The entries up to `end` have been loaded. The replica fsyncs its state before it reports any of them. */
  constructor(syncs: SyncProgress, end: number) {
    this.#syncs = syncs;
    this.#earlier = end;
  }

  get position(): number {
    return this.coveredBy(this.#syncs.done, 0);
  }
  /** A position after which no entry belongs to this fsync or an earlier one. It is at least `min`. */
  coveredBy(sync: number, min: number): number {
    for (let i = this.#ends.length - 1; i >= 0; i--) {
      const covered = this.#ends.at(i)!;
      if (covered.sync <= sync || covered.end <= min) return Math.max(min, covered.end);
    }
    return Math.max(min, this.#earlier);
  }

  appended(end: number): void {
    const { next, done, isRequired } = this.#syncs;
    const last = this.#ends.length > 0 ? this.#ends.at(this.#ends.length - 1) : undefined;
    if (last?.sync === next) return void (last.end = end);
    assert(next > done, "a new entry isn't durable");
    this.#ends.push({ sync: next, end });
    if (this.#ends.length > SYNCS_MAX && (this.#ends.at(0)!.sync <= done || !isRequired)) {
      this.#earlier = this.#ends.shift()!.end;
    }
  }
  /** The entries after `end` have been removed. A running fsync says nothing about those that take their positions. */
  truncated(end: number): void {
    this.#earlier = Math.min(this.#earlier, end);
    for (let i = 0; i < this.#ends.length; i++) this.#ends.at(i)!.end = Math.min(this.#ends.at(i)!.end, end);
  }
}
