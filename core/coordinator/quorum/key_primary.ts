/**
 * Finds the primary of a key that has no replication log. Transactions and blocking commands need a primary: the one
 * replica that decides the order of the key's commands.
 *
 * A key with a single replica has its owner as its primary. With leaderless replication, a key with several replicas
 * has none, because each replica executes writes in its own arrival order.
 */
import type { ReplicaSet } from "../../ring/replica_set.ts";
import type { Topology } from "../../ring/topology.ts";

/** Returns the node index of the primary, or undefined if the keys of this shard have none. */
export function primaryOf({ nearest }: ReplicaSet): number | undefined {
  return nearest.length === 1 ? nearest[0] : undefined;
}

/** True if every key has a primary. */
export function hasPrimaries({ replicaSets }: Topology): boolean {
  return replicaSets.replicaSets.every((replicaSet) => primaryOf(replicaSet) !== undefined);
}
