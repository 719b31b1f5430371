/**
 * Notices a primary whose entries never commit, for a cause that no check of health sees: its heartbeats arrive, but the
 * followers refuse or lose what it sends.
 */
import type { SharedReplica } from "../base/shared.ts";

/** In units of `primaryTimeout`. The checks of health take up to half as long, and know better which replica should lead. */
const STUCK_TIMEOUTS = 10;
/** The unsent bytes of a link that has only this tick's messages. */
const IDLE_BYTES_MAX = 16 * 1024;

export class CommitProgress {
  #committed = 0;
  #movedAt = 0;

  begin(now: number): void {
    [this.#committed, this.#movedAt] = [0, now];
  }
  /** Called every heartbeat interval. */
  tick(replica: SharedReplica, followers: { readonly committed: number }): void {
    const { log, node } = replica;
    const committed = log.end === this.#committed ? log.end : followers.committed;
    if (committed === log.end || committed > this.#committed || !hasIdleSuccessors(replica)) this.#movedAt = node.now;
    this.#committed = Math.max(this.#committed, committed);
  }
  isStuck(now: number, primaryTimeout: number): boolean {
    return now - this.#movedAt > STUCK_TIMEOUTS * primaryTimeout;
  }
}

/** True if a majority without the primary could elect another, and isn't busy with a large value or a slow command. */
function hasIdleSuccessors({ node, log, peers, majority, coordinator: { statuses } }: SharedReplica): boolean {
  if (log.epoch.isDegraded || node.isChangingRing) return false;
  const isIdle = (peer: number) => !node.isPaused(peer) && node.links.unsentBytes(peer) < IDLE_BYTES_MAX;
  const isVoter = (peer: number) => !node.isDown(peer) && statuses.canVote(peer) && statuses.isFit(peer);
  return peers.filter((peer) => isVoter(peer) && isIdle(peer)).length >= majority;
}
