/**
 * The primary of a key: the one replica that decides in which order its commands run. Transactions need it, because
 * they run in one piece.
 *
 * A key with a single copy has its owner. Keys with several copies have none yet: each copy runs the writes in the
 * order in which they arrive there.
 */
import type { ReplicaSet } from "../../ring/replica_set.ts";
import type { Topology } from "../../ring/topology.ts";

/** Returns the node index of the primary, or undefined if the keys of this replica set have none. */
export function primaryOf({ nearest }: ReplicaSet): number | undefined {
  return nearest.length === 1 ? nearest[0] : undefined;
}

/** True if every key has a primary. */
export function hasPrimaries({ replicaSets }: Topology): boolean {
  return replicaSets.replicaSets.every((replicaSet) => primaryOf(replicaSet) !== undefined);
}
