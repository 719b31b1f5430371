/** Keys that a datastore has to remove by itself, or has removed: their deletion gets into the logs. */
import type { ClientCommand, KeyName } from "../../effects/effect.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";

/** Expired keys that are removed at once. */
const EXPIRED_KEYS = 1000;

/** To be called a few times per second. `run` runs a command on the primary of the key. */
export function logRemovedKeys(
  datastore: LogDatastore,
  isPrimaryOf: (key: KeyName) => boolean,
  run: (key: KeyName, command: ClientCommand) => void,
): void {
  // No command looks them up.
  for (const key of datastore.findExpired(EXPIRED_KEYS)) {
    if (isPrimaryOf(key)) run(key, datastore.idleCommand ?? datastore.existsCommand(key));
  }
  // The primary's own are logged with its next command.
  for (const key of datastore.takeEvicted?.() ?? []) if (!isPrimaryOf(key)) run(key, datastore.deleteCommand!(key));
}
