/**
 * Active expiry and eviction: finds the keys that a datastore must remove or has removed, so that their deletion is
 * replicated.
 */
import { type ClientCommand, CommandKind, emptyCommand, type KeyName } from "../../effects/effect.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import type { LogReplica } from "../replica/log_replica.ts";

/** Maximum number of expired keys that are removed per call. */
const EXPIRED_KEYS = 250;

/**
 * Returns commands that remove expired and evicted keys. Each must run on the primary of its key. Call this a few times
 * per second.
 */
export function findRemovals(
  datastore: LogDatastore,
  replicaOf: (key: KeyName) => Pick<LogReplica, "isPrimary" | "log" | "replicaSet"> | undefined,
  { homes, eviction }: Pick<LogNode, "homes" | "eviction">,
): { readonly commands: readonly [KeyName, ClientCommand][]; readonly hasMore: boolean } {
  const commands: [KeyName, ClientCommand][] = [];
  // Expired keys that no command has accessed.
  const expired = datastore.findExpired(EXPIRED_KEYS);
  for (const key of expired) {
    const replica = replicaOf(key);
    if (!replica?.isPrimary) continue;
    // Without a quorum this replica may be stale, and other datacenters would apply the deletion to a renewed key.
    const mustKeep = replica.log.epoch.isDegraded && replica.replicaSet.remote.length > 0;
    const command = datastore.idleCommand ?? (mustKeep ? undefined : datastore.existsCommand(key));
    if (command !== undefined) commands.push([key, { ...command, kind: CommandKind.Read }]);
  }
  // Keys that the primary itself has evicted are logged with its next command.
  for (const key of datastore.takeEvicted?.() ?? []) {
    const replica = replicaOf(key);
    if (replica?.isPrimary || (eviction?.isGuest && eviction.keepsGuestEviction())) continue;
    const isShared = replica !== undefined && replica.replicaSet.remote.length > 0;
    const mayBeLocal = homes?.servesKey(key) === false || (isShared && eviction?.evictsAlone(key));
    commands.push([
      key,
      mayBeLocal ? { ...emptyCommand(CommandKind.Discard), awaited: [key] } : datastore.deleteCommand!(key),
    ]);
  }
  return { commands, hasMore: expired.length >= EXPIRED_KEYS };
}
