/** Blocking requests, such as BLPOP, which wait until a key has an element for them. */
import type { ByteWriter } from "../lib/bytes.ts";
import type { Logger } from "../system/logger.ts";
import type { Failure, Reply, ReplyKind, ReplySink } from "./reply.ts";
import type { Command, KeyList, Request } from "./request.ts";

/** Why a request stops waiting. */
export const Unblock = {
  /** The client gets the reply of a request that has timed out. */
  Timeout: 0,
  /** The client gets an error. */
  Error: 1,
  /** The client has disconnected. Elements that were popped for it are put back. */
  Disconnected: 2,
  /** The ring has changed: the request moves to the current primary of its keys, if that is another node. */
  Moved: 3,
} as const;
export type Unblock = typeof Unblock[keyof typeof Unblock];

export interface BlockedRequest {
  /** False once the request has been answered. */
  readonly isWaiting: boolean;
  /** False if the request was answered immediately. */
  readonly hasWaited: boolean;
  /** The request as a transaction (`BlockingCodec.copy`). Undefined if it isn't at a primary. */
  readonly copy?: Request | undefined;
  /** Unblocks the request. The reply is still an element if one was popped at the same time. */
  unblock(reason: Unblock): void;
}

/** The pending replies of a client whose requests may block. */
export interface Blockable {
  /** True while a request waits for an element. */
  readonly isBlocked: boolean;
  /** A copy of that request. */
  readonly blockedRequest?: Request | undefined;
  /** True if the blocked request has found no element, and has joined the wait queue. */
  readonly hasWaited?: boolean;
  /** Unblocks a request. A peer's connection can have several blocked requests; `id` selects one of them. */
  unblock(reason: Unblock, id?: number): void;
}

/** Reads and rewrites blocking requests, such as BLPOP. */
export interface BlockingCodec {
  /**
   * The request's timeout in ms; 0 for none. Undefined if the request never blocks: it is invalid, or asks for
   * something that is always available.
   */
  timeoutMsOf(request: Request): number | undefined;
  /**
   * For a blocked request that time alone can serve: how often to run it again, in ms. Undefined if only a write can.
   * `bytes[start, end)` is its frame.
   */
  pollMsOf(bytes: Uint8Array, start: number, end: number): number | undefined;
  /** The wait queue that the request joins at each of its keys. The requests of one queue ask for the same elements. */
  queueOf(request: Request): string;
  /** True if all requests of this queue get the same element, as readers of a stream do. */
  sharesElements(queue: string): boolean;
  /** True if the datastore must see the command even if there is nothing to get, because it tracks its consumers. */
  registersClient(command: Command): boolean;
  /** Adds the keys that the request waits for to `keys`. */
  findAwaitedKeys(request: Request, keys: KeyList): void;
  /** True if the command pushes the popped element to another key. */
  pushes(command: Command): boolean;
  /** Copies the request as a transaction, in which it doesn't block. */
  copy(request: Request): Request;
  /**
   * XREAD can ask for entries from now on (`$`). Returns a transaction that finds out where a stream ends; undefined if
   * that isn't needed.
   */
  findStart(copy: Request): Request | undefined;
  /**
   * Returns the copy with the start position from `reply`. If `reply` is an error, sets `error` and returns undefined.
   */
  setStart(copy: Request, reply: Reply, error: Reply): Request | undefined;
  /** Extracts the blocking command from a transaction that `copy()` returned. */
  commandOf(copy: Request): Request;
  /**
   * Extracts the command's reply from the transaction's reply. Returns false if the request has to wait. `isRetry` is
   * true if it has waited before.
   */
  readReply(command: Command, transaction: Reply, isRetry: boolean, reply: Reply): boolean;
  /** Returns a request that puts the popped elements back; undefined if no element would be lost. */
  undo(copy: Request, reply: Reply): Request | undefined;
  /** Returns a request that makes a peer unblock the request `id` of the same link. */
  unblockRequest(id: number, reason: Unblock): Request;
  /** True for the reply to a request that has timed out. */
  hasTimedOut(reply: Reply): boolean;
  /** Writes the reply for a client that is no longer blocked. */
  writeUnblocked(reason: Unblock, replyFormat: number, out: ByteWriter): ReplyKind;
}

/** Receives the request that puts an element back. */
export interface Primary {
  send(request: Request, sink: ReplySink, target: number): void;
}

/** The handle of a request that was refused, and so never blocked. */
export const neverBlocked: BlockedRequest = { isWaiting: false, hasWaited: false, unblock() {} };

/** Puts back what was popped for a client that has disconnected. `copy` comes from `BlockingCodec.copy`. */
export function putBack(codec: BlockingCodec, copy: Request, reply: Reply, primary: Primary, logger: Logger): void {
  const request = codec.undo(copy, reply);
  if (request === undefined) return;
  primary.send(request, {
    onReply: () => false,
    onFailure: (_, failure) =>
      logger.error(
        "an element was lost: it was popped for a client that disconnected, and can't be put back: {reason}",
        {
          reason: String(failure),
        },
      ),
  }, 0);
}

/** Forwards a peer's reply to a blocking request, and puts the popped elements back if the reply is unused. */
export class PutBackSink implements ReplySink {
  readonly copy: Request;
  readonly #codec: BlockingCodec;
  readonly #primary: Primary;
  readonly #logger: Logger;
  readonly #sink: ReplySink;

  constructor(codec: BlockingCodec, copy: Request, primary: Primary, logger: Logger, sink: ReplySink) {
    this.#codec = codec;
    this.copy = copy;
    this.#primary = primary;
    this.#logger = logger;
    this.#sink = sink;
  }

  onReply(target: number, reply: Reply): boolean {
    const isUsed = this.#sink.onReply(target, reply);
    if (!isUsed) putBack(this.#codec, this.copy, reply, this.#primary, this.#logger);
    return isUsed;
  }
  onFailure(target: number, failure: Failure): void {
    this.#sink.onFailure(target, failure);
  }
}
