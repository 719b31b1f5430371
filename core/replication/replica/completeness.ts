/**
 * Determines whether this replica and its peers have all keys of their shard. Readiness, the check whether a node is
 * safe to stop, and the shutdown itself depend on this (node/readiness.ts).
 */
import type { LogReplica } from "./log_replica.ts";

/**
 * False for a replica that has lost its data, until its resync is complete. A replica with all keys may still be
 * missing the latest entries.
 */
export function hasAllKeys({ node, log, isPrimary, datacenters }: LogReplica): boolean {
  if (node.isDatastoreDown || log.isCopying || !log.isConsistent) return false;
  return !isPrimary || datacenters.isFilled;
}

/**
 * True if the replica has all keys, receives new entries, and can vote. The vote isn't required if the primary was
 * elected without a majority, because a replica can't regain its vote from such a primary.
 */
export function hasCaughtUp(replica: LogReplica): boolean {
  const { log, role, isPrimary } = replica;
  return hasAllKeys(replica) && (isPrimary || (role.joinedEpoch >= 0 && (log.canVote || log.epoch.isDegraded)));
}

/** The state of a shard's replicas on other nodes. */
export interface OtherReplicas {
  /**
   * The number of other replicas in this datacenter that are up and complete. `voters` counts those that also have a
   * vote.
   */
  readonly complete: number;
  readonly voters: number;
  /** The size of the largest group of those voters in which one reaches all others, and none has a fault. */
  readonly healthy: number;
  /** The number of replicas in this datacenter, including this one. */
  readonly total: number;
  /** A replica in another datacenter is up and complete. */
  readonly isCompleteElsewhere: boolean;
  /** True if another replica is up in any datacenter, and could receive this replica's data. */
  readonly hasReceiver: boolean;
}

/**
 * `isComplete` returns whether a peer has announced that it has all its keys; undefined if its version doesn't announce
 * that.
 */
export function otherReplicasOf(
  { node, peers, replicaSet, coordinator: { statuses } }: LogReplica,
  isComplete: (peer: number) => boolean | undefined,
  isUnhealthy: (peer: number) => boolean,
): OtherReplicas {
  const local = peers.filter((peer) => !node.isDown(peer));
  const remote = replicaSet.remote.map(({ peer }) => peer).filter((peer) => !node.isDown(peer));
  const complete = local.filter((peer) => isComplete(peer) ?? statuses.canVote(peer));
  const voters = complete.filter((peer) => statuses.canVote(peer));
  const healthy = voters.filter((peer) => !isUnhealthy(peer));
  return {
    complete: complete.length,
    voters: voters.length,
    healthy: Math.max(0, ...healthy.map((a) => healthy.filter((b) => node.health.areConnected(a, b)).length)),
    total: replicaSet.replicas.length,
    isCompleteElsewhere: remote.some((peer) => isComplete(peer) !== false),
    hasReceiver: local.length + remote.length > 0,
  };
}

/**
 * Returns a predicate that becomes true once another node has all entries that this primary has now, or no node is up
 * to receive them.
 */
export function markEntries(replica: LogReplica): () => boolean {
  const { log: { end, version: { ids } }, node, peers, replicaSet, primary: { followers }, datacenters } = replica;
  return () => {
    if (!replica.isPrimary) return true;
    const local = peers.filter((peer) => !node.isDown(peer)).map((peer) => followers.progressOf(peer))
      .filter(({ copy }) => copy === undefined);
    if (local.length > 0) return local.some((follower) => follower.end >= end);
    const remote = replicaSet.remote.filter(({ peer }) => !node.isDown(peer));
    return remote.length === 0 ||
      remote.some(({ datacenter }) => ids.every((id) => datacenters.shipping.receivedFrom(datacenter).has(id)));
  };
}
