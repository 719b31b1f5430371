import type { Client } from "../../client/client.ts";

/** Copies the keys of one server to the cluster, and then their changes. */
export interface Follower {
  /** For questions to the server. */
  readonly client: Client;
  /** What it has received and not written yet. */
  readonly backlog: { readonly bytes: number; readonly keys: number };
  /** Settles only if it fails. */
  run(): Promise<never>;
  /** Settles when the cluster has all that the server had at the time of the call. Needs `run`. */
  catchUp(): Promise<void>;
}
