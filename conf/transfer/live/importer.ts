import type { Client } from "../../../protocols/redis/wire/client/client.ts";

/** Copies the keys of one server to the cluster, and then their changes. */
export interface Importer {
  /** A client for queries to the source server. */
  readonly client: Client;
  /** The changes that have been received but not yet written. */
  readonly backlog: { readonly bytes: number; readonly keys: number };
  /** Runs the import. The promise settles only on failure. */
  run(): Promise<never>;
  /** Settles when the cluster has all that the server had at the time of the call. Needs `run`. */
  catchUp(): Promise<void>;
  /** Ignores all further changes. To be called when it has caught up. */
  stop?(): void;
}
