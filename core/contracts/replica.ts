import type { KeyName } from "../effects/effect.ts";
import type { BlockedRequest } from "../pipeline/blocked_request.ts";
import type { Kinds } from "./node_state.ts";
import type { Outage } from "./outage.ts";
import type { Failure, Reply, ReplySink } from "../pipeline/reply.ts";
import { type ChannelKind, type Request } from "../pipeline/request.ts";

/** How a replica treats a request that it is sent. Flags, combined with `|`. */
export const SendFlags = {
  /** The replica runs the request on its own datastore, and replies in the request's reply format. */
  None: 0,
  /** The replica runs the request in every rack of its datacenter. */
  Forward: 1,
  /**
   * A write that the replica's state defers fails at once with `FailureKind.Deferred`: other replicas answer for it.
   */
  FailIfDeferred: 2,
  /**
   * The replica replies in the first reply format, the only one that C Dynomite knows, so that replies can be compared.
   */
  FirstReplyFormat: 4,
  /** The replica runs the request for its own clients (Routing.Subscribers), whatever its state. */
  Subscribers: 8,
} as const;

/**
 * Runs requests for a token range: a remote peer, or the local datastore. The planner reads `up` before it chooses; a
 * request sent to a replica that isn't up fails at once.
 *
 * @internal
 */
export interface Replica {
  /** The replica's name in logs and errors: `127.0.0.1:6379`, `embedded`. */
  readonly name: string;
  /** The replica's rack as errors show it, with the datacenter if that is remote: `rack2`, `dc2/rack1`. */
  readonly rack?: string;
  readonly up: boolean;
  /** True for a C Dynomite node, which supports only the first reply format. */
  readonly legacy?: boolean;
  /** The kinds of request that this replica refuses or defers. They go to another replica if there is one. */
  readonly avoid?: Kinds;
  /** For a peer: true if its clients may be subscribed to what the request (Routing.Subscribers) is about. */
  concerns?(request: Request): boolean;
  /**
   * For a peer: true if its clients may be subscribed to the channel `name`, or without one, to anything of this kind.
   */
  hasSubscribers?(kind: ChannelKind, name?: Uint8Array): boolean;
  /** Like `concerns`, but also true if a message is kept for a peer whose subscriptions are unknown. */
  wants?(request: Request): boolean;
  /** For a peer: true if it is known to answer late, or not at all. */
  readonly isLate?: boolean;
  /**
   * For a peer whose clients cache keys: a number that changes whenever the connection that carries key changes is
   * replaced. Undefined if the peer doesn't need key changes.
   */
  readonly changesLink?: number | undefined;
  /** True for a peer that must be told which keys this node's clients write. */
  readonly wantsWrites?: boolean;
  /** What the replica can't serve, for health checks; undefined while it serves reads and writes. */
  readonly outage?: Outage | undefined;
  /**
   * Copies what it needs of the borrowed request before it returns. Calls `sink` exactly once, with `target`. `flags`
   * are `SendFlags`.
   */
  send(request: Request, sink: ReplySink, target: number, flags?: number): void;
  /**
   * Runs a brief request (`Command.isBrief`) before it returns. Returns the outcome, whose bytes are borrowed, or
   * undefined if the request has to be sent. Only the embedded engine implements it.
   */
  execute?(request: Request): Reply | Failure | undefined;
  /** Like `execute`, for a read. It also returns undefined if a primary would log something for it, such as an expiry. */
  readUnlogged?(request: Request): Reply | Failure | undefined;
  /**
   * Returns a link for a client that watches keys in a database, or why there is none. Undefined if a replica can't
   * watch keys.
   */
  openLink?(replyFormat: number, database: number): DedicatedLink | Failure;
  /**
   * Sends a request that may block indefinitely (`Command.byPrimary` is `block`). `sink` gets its reply, for `target`.
   */
  block?(request: Request, sink: ReplySink, target: number): BlockedRequest;
}

/** Carries the requests of one client alone: WATCH, and the transaction that depends on it. */
export interface DedicatedLink {
  /** True if the link routes each key to its primary. Otherwise all keys must belong to the primary that opened it. */
  readonly isForAnyKey?: boolean;
  /** With `isForAnyKey`: the watched keys. */
  readonly keys?: readonly KeyName[];
  /** The other datacenter that the link leads to, because it is the home of the keys. */
  readonly home?: string | undefined;
  /** Like `Replica.send`. Fails if the link was lost since it was opened, because the watched keys are lost with it. */
  send(request: Request, sink: ReplySink, target: number, flags?: number): void;
  /** With `isForAnyKey`: sends a transaction, and keeps the keys watched. False if `primary` doesn't have them all. */
  tryAt?(primary: Replica, transaction: Request, sink: ReplySink): boolean;
  /** The client doesn't watch keys any more. It must not use the link afterwards. */
  release(): void;
  /** Closes the link. Unlike after `release`, no other client reuses it. */
  close?(): Promise<void>;
}
