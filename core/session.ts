import type { Consistency } from "./consistency.ts";
import type { Request } from "./request.ts";

/** A transaction selects the database. Its reply shows whether that has succeeded. */
export const UNKNOWN_DATABASE = -1;

/**
 * Added to a reply format: the client's requests don't count as uses of the keys (CLIENT NO-TOUCH). A datastore keeps
 * that for each connection, like the format.
 */
export const NO_TOUCH = 2;

/** The state of one client connection. Each protocol extends it with its own. */
export interface Session {
  /** It gets the changes of all keys, and needn't send anything. */
  readonly isReplica?: boolean;
  /** It has subscribed at the sentinel port, so it gets no messages of applications. */
  readonly isAtSentinel?: boolean;
  /** Form of the replies that the client wants, by `Protocol.replyFormats`. */
  replyFormat: number;
  /**
   * Number of the database that its requests run in; copied into each request. Changing it waits for earlier replies.
   */
  database: number;
  /** The name that the client gave itself. */
  readonly name?: string;
  /** The user that it has logged in as; undefined for the default one. */
  readonly userName?: string | undefined;
  /** False until the client has given the password, where one is required. */
  authenticated: boolean;
  /** `Protocol.answer` gets all requests, also those for the data store: it refuses them. */
  readonly localOnly: boolean;
  /** The client reads from replicas of its own choice (READONLY). */
  readonly readsReplicas?: boolean;
  /** The levels of this connection; undefined for those of the node. */
  readConsistency: Consistency | undefined;
  writeConsistency: Consistency | undefined;
  /**
   * Called once with each parsed request of the client. If the client may not send it, replaces its command by one that
   * `Protocol.answer` refuses. `databases`: how many the client can select.
   */
  admit?(request: Request, databases: number): void;
}
