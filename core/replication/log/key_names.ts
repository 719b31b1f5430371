import type { ClientCommand, Effect, KeyName } from "../../effects/effect.ts";
import type { KeyPage } from "../../effects/replica_datastore.ts";

/** Access to the names of this node's keys. Two replicas use it to find out which keys one of them is missing. */
export interface KeyNames {
  /**
   * Returns about `count` more keys of a shard. The cursor is undefined at the start and at the end of a scan.
   */
  scan(replicaSet: number, cursor: string | undefined, count: number): KeyPage | Promise<KeyPage>;
  /** A read that replies with the integer 1 if the key exists. */
  existsCommand(key: KeyName): ClientCommand;
  /** A write that deletes the key. Undefined unless the datastore deletes keys on its own. */
  deleteCommand?(key: KeyName): ClientCommand | undefined;
  /** The effect that deletes the key. Undefined if the protocol has no flushes. */
  readonly deletionOf?: ((key: KeyName) => Effect) | undefined;
}

const EXISTS = /^:1/;

/** Parses the reply to `existsCommand`. */
export function exists(reply: Uint8Array): boolean {
  return EXISTS.test(String.fromCharCode(...reply));
}
