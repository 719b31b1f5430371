/**
 * Counts on a primary which nodes its requests come from. A request that arrives at the primary's own node saves a hop,
 * so the replica that sends most of them should be the primary.
 */
import type { MoveLimits } from "../log_sizes.ts";

/** A replica that sends this share becomes the primary, and stays it down to the second one. */
const GAINING_SHARE = 3 / 4;
const KEEPING_SHARE = 1 / 2;

export class RequestSources {
  /** The replica that should be the primary. It is the first one, unless another one sends most requests. */
  favorite: number;
  /** The requests have made it the favorite, which they can also do for the first one. */
  isChosen = false;
  readonly #replicas: readonly number[];
  /** By the index of a replica, plus 1. The first one counts the nodes without a replica. */
  readonly #counts: Float64Array;
  readonly #limits: MoveLimits;
  #decideAt = Infinity;

  constructor(replicas: readonly number[], limits: MoveLimits) {
    this.#limits = limits;
    this.#replicas = replicas;
    this.#counts = new Float64Array(replicas.length + 1);
    this.favorite = replicas[0]!;
  }

  /** This replica has become the primary. `chosen`: itself, if the requests have made it that. */
  begin(now: number, chosen: number | undefined): void {
    this.favorite = chosen ?? this.#replicas[0]!;
    this.isChosen = chosen !== undefined;
    this.#decideAt = now + (this.isChosen ? this.#limits.restMs : 0);
    this.restart(now);
  }
  /** What has been counted is dropped. */
  restart(now: number): void {
    this.#counts.fill(0);
    this.#decideAt = Math.max(this.#decideAt, now + this.#limits.periodMs);
  }
  count(from: number): void {
    this.#counts[this.#replicas.indexOf(from) + 1]!++;
  }

  /** Returns true if there is a new favorite. `canLead`: that replica could take over now. */
  decide(now: number, canLead: (replica: number) => boolean): boolean {
    if (now < this.#decideAt) return false;
    const total = this.#counts.reduce((sum, count) => sum + count);
    if (total < this.#limits.requests) return false;
    const favorite =
      this.#replicas.find((replica, i) =>
        this.#counts[i + 1]! >= total * (replica === this.favorite ? KEEPING_SHARE : GAINING_SHARE)
      ) ?? this.#replicas[0]!;
    const isNew = favorite !== this.favorite && canLead(favorite);
    if (isNew) {
      this.favorite = favorite;
      this.isChosen = true;
      this.#decideAt = now + this.#limits.restMs;
    }
    this.restart(now);
    return isNew;
  }
}
