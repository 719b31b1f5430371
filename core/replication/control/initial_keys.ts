/**
 * Avoids needless resyncs after a ring change. The change replaces replication logs with new, empty ones, but the keys
 * stay in the datastore. For each new log, this file determines whether this node already has all keys of the shard, or
 * must receive them from another replica. The result is valid only if the node took part in the change.
 */
import type { ReplicaSet } from "../../ring/replica_set.ts";
import { pairReplicaSets, type Topology } from "../../ring/topology.ts";
import type { InitialKeys } from "../cluster/log_types.ts";
import { Phase, ringId } from "../cluster/cluster_config.ts";

/**
 * The replica starts without keys. Unlike a replica that has lost its data, it can't have forgotten a promise that it
 * made in an election, because the log is new.
 */
export const NO_KEYS: InitialKeys = { type: "none" };

/** The state before the ring change. The methods take a `ReplicaSet.id` of the former topology. */
export interface FormerLogs {
  readonly phase: Phase;
  readonly topology: Topology;
  isComplete(replicaSet: number): boolean;
  changedKeys(replicaSet: number): ReadonlySet<string> | undefined;
}

export function findInitialKeys(
  now: Topology,
  former: FormerLogs,
): (replicaSet: ReplicaSet) => InitialKeys | undefined {
  const { phase, topology } = former;
  const kept = new Set(now.replicaSets.replicaSets);
  for (const [{ id, local, learners = [] }, next] of pairReplicaSets(topology, now)) {
    const hasKeys = [...local, ...learners].includes(topology.local.index) && former.isComplete(id);
    if (!hasKeys) kept.delete(next);
  }
  if (phase !== Phase.Merging) return (replicaSet) => kept.has(replicaSet) ? { type: "shared" } : NO_KEYS;
  // The cluster is switching from leaderless replication. Only each shard's preferred replica (its first primary) has
  // all keys, because the other replicas have sent their keys to it (key_merge.ts).
  const changed = topology.replicaSets.replicaSets.map(({ id }) => former.changedKeys(id));
  const isSameRing = ringId(now.nodes) === ringId(topology.nodes);
  return (replicaSet) => {
    if (kept.has(replicaSet)) return { type: "only", changed: isSameRing ? changed[replicaSet.id] : undefined };
    return isSameRing ? { type: "merged" } : undefined;
  };
}
