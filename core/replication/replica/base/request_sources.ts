/**
 * Chooses the preferred primary, by counting which nodes the current primary's requests come from. A request that
 * arrives at the primary's own node saves a hop, so the replica that coordinates most requests should be the primary.
 */
import type { MoveLimits } from "../../cluster/log_sizes.ts";

/**
 * A replica becomes preferred if it leads the current one by this share of all requests. It stays preferred while it
 * leads the first replica by `KEEPING_LEAD`.
 */
const GAINING_LEAD = 1 / 3;
const KEEPING_LEAD = 1 / 6;

export class RequestSources {
  /** The replica that should be the primary: the first of the shard, unless another one sends most requests. */
  preferredPrimary: number;
  /** True if the request counts chose the preferred primary, even if they chose the first replica. */
  isChosenByLoad = false;
  readonly #replicas: readonly number[];
  /** Request counts, indexed by replica index + 1. Element 0 counts the nodes without a replica. */
  readonly #counts: Float64Array;
  readonly #limits: MoveLimits;
  #decideAt = Infinity;
  /** The replica that the next decision prefers, whatever the counts. */
  #requested: number | undefined;

  constructor(replicas: readonly number[], limits: MoveLimits) {
    this.#limits = limits;
    this.#replicas = replicas;
    this.#counts = new Float64Array(replicas.length + 1);
    this.preferredPrimary = replicas[0]!;
  }

  /**
   * Called when this replica becomes the primary. `chosen` is this replica if it was elected for its share of the
   * requests.
   */
  begin(now: number, chosen: number | undefined): void {
    this.preferredPrimary = chosen ?? this.#replicas[0]!;
    this.isChosenByLoad = chosen !== undefined;
    this.#requested = undefined;
    this.#decideAt = now + (this.isChosenByLoad ? this.#limits.restMs : 0);
    this.restart(now);
  }
  /** Discards the counts, and starts a new period. */
  restart(now: number): void {
    this.#counts.fill(0);
    this.#decideAt = Math.max(this.#decideAt, now + this.#limits.periodMs);
  }
  /** An operator wants this replica to lead. It then keeps the role like one that the counts have chosen. */
  choose(replica: number): void {
    this.#requested = replica;
  }
  count(from: number): void {
    this.#counts[this.#replicas.indexOf(from) + 1]!++;
  }

  /** Returns true if the preferred primary has changed. `canLead` tests whether a replica could take over now. */
  decide(now: number, primary: number, canLead: (replica: number) => boolean): boolean {
    if (this.#requested !== undefined) {
      this.#prefer(this.#requested, now);
      this.#requested = undefined;
      return true;
    }
    if (now < this.#decideAt) return false;
    const total = this.#counts.reduce((sum, count) => sum + count);
    if (total < this.#limits.requests) return false;
    const shareOf = (replica: number) => this.#counts[this.#replicas.indexOf(replica) + 1]! / total;
    const first = this.#replicas[0]!;
    const kept = shareOf(this.preferredPrimary) - shareOf(first) >= KEEPING_LEAD ? this.preferredPrimary : first;
    const busiest = this.#replicas.reduce((a, b) => shareOf(b) > shareOf(a) ? b : a);
    // After a failover, the primary isn't the preferred replica. A handover to one that is about as busy gains nothing.
    const chosen = shareOf(busiest) - shareOf(primary) >= KEEPING_LEAD ? busiest : primary;
    const preferredPrimary = shareOf(busiest) - shareOf(kept) >= GAINING_LEAD ? chosen : kept;
    const isNew = preferredPrimary !== this.preferredPrimary && canLead(preferredPrimary);
    if (isNew) this.#prefer(preferredPrimary, now);
    this.restart(now);
    return isNew;
  }
  #prefer(replica: number, now: number): void {
    this.preferredPrimary = replica;
    this.isChosenByLoad = true;
    this.#decideAt = now + this.#limits.restMs;
  }
}
