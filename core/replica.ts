import type { BlockedRequest } from "./blocked_request.ts";
import type { Kinds } from "./node_state.ts";
import type { Outage } from "./outage.ts";
import type { Failure, Reply, ReplySink } from "./reply.ts";
import type { Request } from "./request.ts";

/** How a replica treats a request that it is sent. Flags, combined with `|`. */
export const SendFlags = {
  /** The replica runs the request on its own store, and replies in the request's reply format. */
  None: 0,
  /** It runs the request in every rack of its datacenter. */
  Forward: 1,
  /** A write that its state defers fails at once with `FailureKind.Deferred`: other replicas answer for it. */
  FailIfDeferred: 2,
  /** It replies in the first reply format, the only one that C Dynomite knows, so that replies can be compared. */
  FirstReplyFormat: 4,
  /** It runs the request for its own clients (Routing.Subscribers), whatever its state. */
  Subscribers: 8,
} as const;

/**
 * Runs requests for a token range: a remote peer, or the local data store. The planner reads `up` before it chooses; a
 * request sent to a replica that isn't up fails at once.
 *
 * @internal
 */
export interface Replica {
  /** Its name in logs and errors: `127.0.0.1:6379`, `embedded`. */
  readonly name: string;
  /** Its rack in errors, with the datacenter if that is another one: `rack2`, `dc2/rack1`. */
  readonly rack?: string;
  readonly up: boolean;
  /** It knows the first reply format only: a C Dynomite node. */
  readonly legacy?: boolean;
  /** Kinds of request that go to another replica if there is one: it refuses or defers them. */
  readonly avoid?: Kinds;
  /** Another node: true if its clients may be subscribed to what the request (Routing.Subscribers) is about. */
  concerns?(request: Request): boolean;
  /**
   * Another node whose clients cache keys: a number that changes when the connection for the changes is a new one.
   * Undefined if it needs none.
   */
  readonly changesLink?: number | undefined;
  /** Another node that is told which keys this node's clients write. */
  readonly wantsWrites?: boolean;
  /** What it can't serve, for health checks; undefined while it serves reads and writes. */
  readonly outage?: Outage | undefined;
  /**
   * Copies what it needs of the borrowed request before it returns. Calls `sink` exactly once, with `target`. `flags`
   * are `SendFlags`.
   */
  send(request: Request, sink: ReplySink, target: number, flags?: number): void;
  /**
   * Runs a brief request (`Command.isBrief`) before it returns. Returns the outcome, whose bytes are borrowed, or
   * undefined if the request has to be sent. Only the embedded engine has it.
   */
  execute?(request: Request): Reply | Failure | undefined;
  /**
   * Returns a link for a client that watches keys in a database, or why there is none. Undefined if a replica can't
   * watch keys.
   */
  openLink?(replyFormat: number, database: number): DedicatedLink | Failure;
  /**
   * Sends a request that may wait for any time (`Command.byPrimary` is `block`). `sink` gets its reply, for `target`.
   */
  block?(request: Request, sink: ReplySink, target: number): BlockedRequest;
}

/** Carries the requests of one client alone: WATCH, and the transaction that depends on it. */
export interface DedicatedLink {
  /** It finds the primaries of the keys itself. Otherwise all keys must have the one that has opened it. */
  readonly isForAnyKey?: boolean;
  /** Like `Replica.send`. Fails if the link was lost since it was opened, because the watched keys are lost with it. */
  send(request: Request, sink: ReplySink, target: number, flags?: number): void;
  /** The client doesn't watch keys any more. It must not use the link afterwards. */
  release(): void;
  /** In place of `release`: no other client gets the link. */
  close?(): Promise<void>;
}
