/**
 * Deletes orphaned keys: those that a node still stores after a ring change has moved them to other nodes. They are
 * deleted once the new owners have them, so that DBSIZE and SCAN see each key only once per rack.
 */
import type { LogReport } from "../../frontend/node_view.ts";
import type { KeyRange, LogDatastore } from "../../effects/replica_datastore.ts";

/** True if each shard has a primary with a majority, and no replica is resyncing. */
export function haveAllKeys({ replicaSets }: LogReport): boolean {
  return replicaSets.every(({ primary, isDegraded, replicas }) =>
    primary !== undefined && !isDegraded && replicas.every(({ lag }) => lag?.copied === undefined)
  );
}

/** Deletes each key for which `keys.owns` is true when the scan reaches it. Returns false if the datastore fails. */
export function removeOrphanedKeys(datastore: LogDatastore, keys: Pick<KeyRange, "owns" | "select">): Promise<boolean> {
  // No log has this id.
  const range = { replicaSet: 0, isWhole: false, ...keys };
  if (datastore.removeKeys !== undefined) return Promise.resolve(datastore.removeKeys(range));
  const orphaned = datastore.openReplica(range);
  return new Promise((resolve) => orphaned.clear({ applied: () => resolve(true), failed: () => resolve(false) }));
}
