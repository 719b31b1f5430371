/**
 * Completes a quorum with the vote of this node's own replica. If the coordinator is a follower whose vote completes
 * the majority, the primary replies without waiting for its acknowledgement, which saves a round trip. The log entry
 * arrives before the reply, on the same link, but may have to wait for the datastore, or for its fsync.
 *
 * For example, with three replicas, the primary and this node's replica are a majority. The primary sends the entry and
 * the reply together, and this node passes the reply to its client once its own replica has the entry.
 *
 * The wait lasts for as long as the datastore needs, because a retry would only get a later entry to wait for. It also
 * slows the clients of a follower that has more to do than its primary, which would otherwise fall ever further behind.
 */
import type { EntryId } from "../../effects/effect.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import type { LogReplica } from "../replica/log_replica.ts";

interface WaitingReply {
  readonly vote: EntryId;
  readonly deadline: number;
  readonly use: () => void;
  readonly fail: () => void;
}

export class OwnVote {
  readonly #node: LogNode;
  readonly #owner: { readonly replica: LogReplica | undefined };
  #waiting: WaitingReply[] = [];

  constructor(node: LogNode, owner: { readonly replica: LogReplica | undefined }) {
    this.#node = node;
    this.#owner = owner;
  }

  /** True if no vote is missing, or if the replica has the entry, in an epoch that it still follows. */
  completes(vote: EntryId | undefined): boolean {
    if (vote === undefined) return true;
    const { replica } = this.#owner;
    if (replica === undefined) return false;
    const { log, role: { joinedEpoch }, follower } = replica;
    return log.canVote && joinedEpoch === vote.epoch && log.promised <= vote.epoch && follower.end >= vote.position;
  }
  /** Calls `use` as soon as the replica can add its vote, or `fail` if it can't. Either may be called synchronously. */
  wait(vote: EntryId | undefined, use: () => void, fail: () => void): void {
    if (vote !== undefined) this.#owner.replica?.datastore.hurry();
    if (this.completes(vote)) use();
    else if (!this.#mayGetEntry(vote!)) fail();
    else this.#waiting.push({ vote: vote!, deadline: this.#node.now + this.#node.timings.requestTimeout, use, fail });
  }
  #mayGetEntry({ epoch, position }: EntryId): boolean {
    const { replica } = this.#owner;
    if (replica?.role.joinedEpoch !== epoch) return false;
    return replica.datastore.isDeferring || (position <= replica.log.end && position > replica.follower.end);
  }
  /** Called when this replica has received or fsynced entries, and every heartbeat interval. */
  retry(): void {
    if (this.#waiting.length === 0) return;
    const replies = this.#waiting;
    this.#waiting = [];
    for (const reply of replies) {
      const { vote, deadline, use, fail } = reply;
      if (this.completes(vote)) use();
      else if (this.#node.now > deadline || !this.#mayGetEntry(vote)) fail();
      else this.#waiting.push(reply);
    }
  }
}
