/**
 * Asks the other replicas whether they have a primary, before an election. A candidate that has merely lost its own
 * link to the primary would otherwise promise a higher epoch, and so end the primary's epoch when the link is back.
 *
 * The query is a `prepare` for an epoch that is too low to be promised. All versions answer it with a refusal that
 * names their primary.
 */
import type { SharedReplica } from "../base/shared.ts";

export const PRE_VOTE_EPOCH = 0;
/** How long answers are awaited, in units of `primaryTimeout`. A slow replica must not hold up the election. */
const WAIT_TIMEOUTS = 1 / 4;

export class PreVote {
  readonly #replica: SharedReplica;
  /** The replicas that have yet to answer; undefined while no pre-vote is running. */
  #awaited: Set<number> | undefined;
  #startedAt = -Infinity;

  constructor(replica: SharedReplica) {
    this.#replica = replica;
  }

  /** True if an election may begin now. Otherwise the replicas have been asked. */
  allows(fullEpoch: number): boolean {
    const { now, timings } = this.#replica.node;
    const witnesses = this.#witnesses;
    const awaited = now - this.#startedAt < timings.primaryTimeout ? this.#awaited : undefined;
    const isOverdue = awaited !== undefined && now - this.#startedAt > WAIT_TIMEOUTS * timings.primaryTimeout;
    if (isOverdue || witnesses.every((peer) => awaited?.has(peer) === false)) {
      this.#awaited = undefined;
      return true;
    }
    if (awaited !== undefined) return false;
    [this.#awaited, this.#startedAt] = [new Set(witnesses), now];
    for (const peer of witnesses) {
      this.#replica.send(peer, { type: "prepare", epoch: PRE_VOTE_EPOCH, fullEpoch });
    }
    return false;
  }
  /** The replicas that may have a primary of which this node doesn't know. */
  get #witnesses(): number[] {
    const { node, peers, isPrimary, log, majority } = this.#replica;
    // A degraded primary may have a rival only if the others are a majority without it.
    if (isPrimary) {
      return log.epoch.isDegraded && peers.length >= majority ? peers.filter((peer) => !node.isDown(peer)) : [];
    }
    const lost = peers.filter((peer) => !node.health.isReachable(peer));
    return peers.filter((peer) => !node.isDown(peer) && lost.some((other) => node.health.areConnected(peer, other)));
  }
  /** Records an answer. Returns false if it belongs to no running pre-vote. */
  answered(from: number, hasPrimary: boolean): boolean {
    if (this.#awaited?.delete(from) !== true) return false;
    if (hasPrimary) this.#awaited = undefined;
    return true;
  }
}
