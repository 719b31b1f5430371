/** Keys that a datastore has to remove by itself, or has removed: their deletion gets into the logs. */
import { type ClientCommand, CommandKind, type KeyName } from "../../effects/effect.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import type { LogReplica } from "../replica/log_replica.ts";

/** Expired keys that are removed at once. */
const EXPIRED_KEYS = 1000;

/** To be called a few times per second. `run` runs a command on the primary of the key. */
export function logRemovedKeys(
  datastore: LogDatastore,
  replicaOf: (key: KeyName) => Pick<LogReplica, "isPrimary" | "log" | "replicaSet"> | undefined,
  run: (key: KeyName, command: ClientCommand) => void,
): void {
  // No command looks them up.
  for (const key of datastore.findExpired(EXPIRED_KEYS)) {
    const replica = replicaOf(key);
    if (!replica?.isPrimary) continue;
    // Without a majority its copy may be stale, and other datacenters would apply the deletion to a renewed key.
    const mustKeep = replica.log.epoch.isDegraded && replica.replicaSet.remote.length > 0;
    const command = datastore.idleCommand ?? (mustKeep ? undefined : datastore.existsCommand(key));
    if (command !== undefined) run(key, { ...command, kind: CommandKind.Read });
  }
  // The primary's own are logged with its next command.
  for (const key of datastore.takeEvicted?.() ?? []) {
    if (!replicaOf(key)?.isPrimary) run(key, datastore.deleteCommand!(key));
  }
}
