/**
 * The latest `status` message from each replica of a shard. This is how a node learns which replica is the
 * primary.
 */
import type { LogReplica } from "../replica/log_replica.ts";
import type { ReplicaCoordinator } from "../replica/base/shared.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import type { Message } from "../messages/messages.ts";

type Owner = Pick<ReplicaCoordinator, "known" | "resend"> & { readonly replica: LogReplica | undefined };
type Status = Message & { type: "status" };

export class ReplicaStatuses {
  /** True if a replica has reported that it is low on disk space. */
  isRoomLimited = false;
  readonly #node: LogNode;
  readonly #coordinator: Owner;
  /** The status of each peer. It is forgotten when the peer reconnects. */
  readonly #statuses = new Map<number, Status>();
  /** A primary whose resignation is assumed for a while. */
  #deposed: { readonly peer: number; readonly until: number } | undefined;

  constructor(node: LogNode, coordinator: Owner) {
    this.#node = node;
    this.#coordinator = coordinator;
  }

  receive(from: number, status: Status): void {
    this.#statuses.set(from, status);
    this.isRoomLimited = this.#statuses.values().some(({ room }) => room !== undefined);
    const { replica } = this.#coordinator;
    replica?.witnesses.onStatus(from, status);
    this.consider(from);
    // A peer that has lost its state needs to know this replica's promised epoch, and may have missed the last status.
    if (!status.canVote && replica?.log.canVote === true && replica.peers.includes(from)) replica.sendStatus(from);
  }
  /**
   * Acts on a peer's latest status. Also called on each of its heartbeats, which confirm that the status still holds.
   */
  consider(from: number): void {
    const status = this.#statuses.get(from);
    if (status === undefined) return;
    const { known, replica } = this.#coordinator;
    replica?.follower.notePromise(from, status);
    const { primary } = status;
    if (primary === undefined || this.#isDeposed(from)) {
      // The peer was the primary, but has restarted or stepped down.
      if (known.peer === from) known.peer = undefined;
    } else if (!this.#node.health.isReachable(from)) {
      // The primary doesn't hear this node.
      return;
    } else if (replica !== undefined && !this.#node.isDatastoreDown) {
      replica.catchUp.considerPrimary(from, primary);
    } else if (
      known.live === undefined || (!primary.isDegraded && (primary.epoch > known.epoch || this.isDegraded(known.peer)))
    ) {
      known.set(from, primary.epoch);
      this.#coordinator.resend();
    }
  }
  /** Treats the primary as if it had resigned. If no successor is elected within a timeout, its status counts again. */
  depose(peer: number): void {
    const { now, timings, health } = this.#node;
    this.#deposed = { peer, until: now + timings.primaryTimeout };
    this.#coordinator.known.peer = undefined;
    health.blame(peer);
  }
  #isDeposed(peer: number): boolean {
    return this.#deposed?.peer === peer && this.#node.now < this.#deposed.until;
  }
  /** True unless the replica has reported that it can't vote. */
  canVote(peer: number): boolean {
    return this.#statuses.get(peer)?.canVote !== false;
  }
  /** True unless the replica has reported that it should not be the primary. */
  isFit(peer: number): boolean {
    return this.#statuses.get(peer)?.isUnfit !== true;
  }
  /** True if the replica has reported that it neither is nor should be the primary. */
  hasResigned(peer: number): boolean {
    return this.#isDeposed(peer) || (!this.isFit(peer) && this.#statuses.get(peer)!.primary === undefined);
  }
  /** The bytes of new entries that the peer's disk can still take; Infinity if it has reported no limit. */
  roomOf(peer: number): number {
    return this.#statuses.get(peer)?.room ?? Infinity;
  }
  /** The writes to merged keys that the peer's backlog has room for. */
  acceptedBy(peer: number): number {
    return this.#statuses.get(peer)?.accepted ?? 0;
  }
  /** True if the peer has reported that it is a primary which was elected without a majority. */
  isDegraded(peer: number | undefined): boolean {
    return this.#statuses.get(peer ?? -1)?.primary?.isDegraded === true;
  }
  /** Discards the status of a peer that has reconnected. */
  forget(peer: number): void {
    this.#statuses.delete(peer);
  }
}
