/**
 * Merges the replicas' keys in the switch from leaderless to ordered replication. Leaderless replicas may have
 * diverged, and when the log starts, all resync from the preferred replica, which is the first primary. So each node
 * first sends that replica the keys that it is missing, which would otherwise be lost.
 */
import { Consistency } from "../../pipeline/consistency.ts";
import type { ClientCommand, KeyName } from "../../effects/effect.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import { exists } from "../log/key_names.ts";

const KEYS_AT_ONCE = 128;

export interface KeyMergeParts {
  readonly datastore: LogDatastore;
  /** Runs a command on the preferred replica of the key. Returns undefined if that failed. */
  run(key: KeyName, command: ClientCommand, level: Consistency): Promise<Uint8Array | undefined>;
  /** The preferred replica of the key is another node. */
  isRemote(key: KeyName): boolean;
  /** Becomes true when the result is no longer needed. */
  isCancelled(): boolean;
}

/** Settles when every key of this node exists on its preferred replica, or when it is cancelled. */
export async function mergeKeys(parts: KeyMergeParts): Promise<void> {
  let cursor: string | undefined;
  do {
    const page = await parts.datastore.scanKeys(cursor, KEYS_AT_ONCE);
    await Promise.all(page.keys.filter((key) => parts.isRemote(key)).map((key) => mergeKey(parts, key)));
    cursor = page.cursor;
  } while (cursor !== undefined && !parts.isCancelled());
}

async function mergeKey({ datastore, run, isCancelled }: KeyMergeParts, key: KeyName): Promise<void> {
  while (!isCancelled()) {
    const reply = await run(key, datastore.existsCommand(key), Consistency.One);
    if (reply === undefined) continue;
    if (exists(reply)) return;
    const command = await datastore.createCommand(key);
    // An error reply means that a client has created the key in the meantime.
    if (command === undefined || await run(key, command, Consistency.One) !== undefined) return;
  }
}
