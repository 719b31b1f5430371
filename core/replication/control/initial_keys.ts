/**
 * Avoids needless resyncs after a ring change. The change replaces replication logs with new, empty ones, but the keys
 * stay in the datastore. For each new log, this file determines whether this node already has all keys of the shard, or
 * must receive them from another replica. The result is valid only if the node took part in the change.
 */
import type { ReplicaSet } from "../../ring/replica_set.ts";
import { pairReplicaSets, type Topology } from "../../ring/topology.ts";
import type { InitialKeys } from "../cluster/log_types.ts";

/**
 * The replica starts without keys. Unlike a replica that has lost its data, it can't have forgotten a promise that it
 * made in an election, because the log is new.
 */
export const NO_KEYS: InitialKeys = { type: "none" };

/** The state before the ring change. `isComplete` takes a `ReplicaSet.id` of the former topology. */
export interface FormerLogs {
  readonly topology: Topology;
  isComplete(replicaSet: number): boolean;
}

export function findInitialKeys(
  now: Topology,
  former: FormerLogs,
): (replicaSet: ReplicaSet) => InitialKeys {
  const { topology } = former;
  const kept = new Set(now.replicaSets.replicaSets);
  for (const [{ id, local, learners = [] }, next] of pairReplicaSets(topology, now)) {
    const hasKeys = [...local, ...learners].includes(topology.local.index) && former.isComplete(id);
    if (!hasKeys) kept.delete(next);
  }
  return (replicaSet) => kept.has(replicaSet) ? { type: "shared" } : NO_KEYS;
}
