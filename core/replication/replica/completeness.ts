/**
 * Whether a replica is a complete copy of its keys, and whether others are. Readiness, the question whether a node can be
 * stopped, and a stop itself depend on it (node/readiness.ts).
 */
import type { LogReplica } from "./log_replica.ts";

/** False for a replica that has lost its data, until it has a copy of all keys. It may still lack the last entries. */
export function hasAllKeys({ node, log, isPrimary, datacenters }: LogReplica): boolean {
  if (node.isDatastoreDown || log.isCopying || !log.isConsistent) return false;
  return !isPrimary || datacenters.isFilled;
}

/** The replica has all keys, gets the new entries, and has a vote if its epoch has votes. */
export function hasCaughtUp(replica: LogReplica): boolean {
  const { log, role, isPrimary } = replica;
  // When logs start with merged keys, every node copies at the same time, and already has its former copy.
  if (log.initialKeys?.type === "merged") return true;
  return hasAllKeys(replica) && (isPrimary || (role.joinedEpoch >= 0 && (log.canVote || log.epoch.isDegraded)));
}

/** The replicas of other nodes. */
export interface OtherReplicas {
  /** Those of this datacenter that are up and complete, and those of them that have a vote. */
  readonly complete: number;
  readonly voters: number;
  /** All replicas of this datacenter, with this one. */
  readonly total: number;
  /** A replica in another datacenter is up and complete. */
  readonly isCompleteElsewhere: boolean;
  /** One is up, in any datacenter, so it can take a copy. */
  readonly hasReceiver: boolean;
}

/** `isComplete`: what a peer has announced; undefined if its version doesn't say it. */
export function otherReplicasOf(
  { node, peers, replicaSet, coordinator: { statuses } }: LogReplica,
  isComplete: (peer: number) => boolean | undefined,
): OtherReplicas {
  const local = peers.filter((peer) => !node.isDown(peer));
  const remote = replicaSet.remote.map(({ peer }) => peer).filter((peer) => !node.isDown(peer));
  const complete = local.filter((peer) => isComplete(peer) ?? statuses.canVote(peer));
  return {
    complete: complete.length,
    voters: complete.filter((peer) => statuses.canVote(peer)).length,
    total: replicaSet.replicas.length,
    isCompleteElsewhere: remote.some((peer) => isComplete(peer) !== false),
    hasReceiver: local.length + remote.length > 0,
  };
}

/** Returns a test that is true when another node has the entries that this primary has now, or none is up to get them. */
export function markEntries(replica: LogReplica): () => boolean {
  const { log: { end, version: { ids } }, node, peers, replicaSet, primary: { followers }, datacenters } = replica;
  return () => {
    if (!replica.isPrimary) return true;
    const local = peers.filter((peer) => !node.isDown(peer)).map((peer) => followers.progressOf(peer))
      .filter(({ copy }) => copy === undefined);
    if (local.length > 0) return local.some((follower) => follower.end >= end);
    const remote = replicaSet.remote.filter(({ peer }) => !node.isDown(peer));
    return remote.length === 0 ||
      remote.some(({ datacenter }) => ids.every((id) => datacenters.streams.receivedFrom(datacenter).has(id)));
  };
}
