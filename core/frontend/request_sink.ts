import type { ClientView } from "../contracts/client_view.ts";
import type { After } from "./protocol.ts";
import type { ReplyQueue } from "./reply_queue.ts";
import type { Failure } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Stats } from "../stats/stats.ts";
import type { WatchedKeys } from "./watched_keys.ts";

/** The connection that a request came from: a client's, or another node's. */
export interface Client extends ClientView {
  readonly replies: ReplyQueue;
  /** Counters of all connections of its kind. */
  readonly stats: Stats;
  /** How many bytes have been read from the connection. */
  readonly receivedBytes: number;
  /** Undefined if the client watches no keys. */
  watchedKeys: WatchedKeys | undefined;
  /** Valid during `submit`: true if the request arrived alone, and all earlier requests have been answered. */
  readonly isRequestAlone?: boolean;
  /** Ends the connection: once all replies are sent (Close), or at once (Drop). */
  end(after: After): void;
}

/** The right to run one request. */
export interface Permit {
  /** To be called in place of `RequestSink.submit`. */
  submit(request: Request): void;
}

/** Receives the requests of all connections. */
export interface RequestSink {
  /** Defined while keys have homes. */
  readonly homes?: unknown;
  /** The request is borrowed until the call returns. Its reply goes to `client.replies`. */
  submit(request: Request, client: Client): void;
  /**
   * True if the request has to wait for replies to earlier ones of its client: otherwise it could run before one that it
   * depends on, or that must not see what it does. It is asked again after `ReplyQueue.wantProgress`.
   */
  mustWait(request: Request, client: Client): boolean;
  /** True if a script or message has to wait for all replies. Other nodes are asked for what it needs meanwhile. */
  awaitsPeers?(request: Request, client: Client): boolean;
  /**
   * Like `awaitsPeers`, for each request of a client that reads at `dc_each_safe_quorum`. `isFollowed`: more requests
   * have arrived. A failure must be passed to `fail`, in place of submitting the request.
   */
  awaitsDatacenters?(request: Request, client: Client, isFollowed: boolean): boolean | Failure;
  /** Like `awaitsDatacenters`, for each request while there are `homes`. */
  awaitsHomes?(request: Request, client: Client, isFollowed: boolean): boolean | Failure;
  /** Like `awaitsDatacenters`, for each request with `Command.changesState`. */
  awaitsTurn?(request: Request, client: Client): boolean | Failure | Permit;
  fail?(request: Request, client: Client, failure: Failure): void;
}
