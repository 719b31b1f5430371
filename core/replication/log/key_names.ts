import type { ClientCommand, KeyName } from "../../effects/effect.ts";
import type { KeyPage } from "../../effects/replica_datastore.ts";

/** The names of the keys that this node has. With them, two replicas find out which keys one of them lacks. */
export interface KeyNames {
  /** The next keys of a replica set, about `count`. A scan begins without a cursor, and has none after its end. */
  scan(replicaSet: number, cursor: string | undefined, count: number): KeyPage | Promise<KeyPage>;
  /** A read that replies with the integer 1 if the key exists. */
  existsCommand(key: KeyName): ClientCommand;
  /** A write that deletes the key; undefined unless the datastore deletes keys by itself. */
  deleteCommand?(key: KeyName): ClientCommand | undefined;
}

const EXISTS = /^:1/;

/** The reply to `existsCommand`. */
export function exists(reply: Uint8Array): boolean {
  return EXISTS.test(String.fromCharCode(...reply));
}
