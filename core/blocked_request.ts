/** Requests that wait until a key has what they ask for, such as BLPOP. */
import type { ByteWriter } from "./lib/bytes.ts";
import type { Logger } from "./system/logger.ts";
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
  /** The ring has changed: it continues at the primary that its keys have now, if that is another one. */
  Moved: 3,
} as const;
export type Unblock = typeof Unblock[keyof typeof Unblock];

export interface BlockedRequest {
  /** False once it has its reply. */
  readonly isWaiting: boolean;
  /** False if it got its reply at once. */
  readonly hasWaited: boolean;
  /** The request as a transaction (`BlockingCodec.copy`). Undefined if it isn't at a primary. */
  readonly copy?: Request | undefined;
  /** Ends the waiting. The reply is still an element if one was popped at the same time. */
  unblock(reason: Unblock): void;
}

/** The replies that a client waits for, possibly for long. */
export interface Blockable {
  /** True while a request waits for an element. */
  readonly isBlocked: boolean;
  /** That request has found nothing, and has its place among those that wait. */
  readonly hasWaited?: boolean;
  /** Ends the waiting. A connection of another node can have several requests that wait; `id` names one of them. */
  unblock(reason: Unblock, id?: number): void;
}

/** Requests that wait until a key has what they ask for, such as BLPOP. */
export interface BlockingCodec {
  /**
   * Time after which it stops waiting, in ms; 0 for never. Undefined if it gets its reply at once: it is invalid, or
   * asks for something that is always there.
   */
  timeoutMsOf(request: Request): number | undefined;
  /** The queue that it joins at each of its keys. The requests of one queue ask for the same elements. */
  queueOf(request: Request): string;
  /** True if all requests of this queue get the same element, as readers of a stream do. */
  sharesElements(queue: string): boolean;
  /** Adds the keys that it waits for. */
  findAwaitedKeys(request: Request, keys: KeyList): void;
  /** True if it adds the element to another key. */
  pushes(command: Command): boolean;
  /** Copies it as a transaction, in which it doesn't wait. */
  copy(request: Request): Request;
  /**
   * XREAD can ask for entries from now on (`$`). Returns a transaction that finds out where a stream ends; undefined if
   * that isn't needed.
   */
  findStart(copy: Request): Request | undefined;
  /** Returns the copy with the start that `reply` tells; undefined if that is an error, which is then in `error`. */
  setStart(copy: Request, reply: Reply, error: Reply): Request | undefined;
  /** Returns the command of a copy. */
  commandOf(copy: Request): Request;
  /** Finds its reply in that of the transaction. Returns false if it has to wait. `isRetry`: it has waited already. */
  readReply(command: Command, transaction: Reply, isRetry: boolean, reply: Reply): boolean;
  /** Returns a request that puts back what it has popped; undefined if nothing is lost. */
  undo(copy: Request, reply: Reply): Request | undefined;
  /** Returns a request that unblocks the request `id` of the same link, for another node. */
  unblockRequest(id: number, reason: Unblock): Request;
  /** True for the reply of a request that got nothing in its time. */
  hasTimedOut(reply: Reply): boolean;
  /** Writes the reply for a client that is no longer blocked. */
  writeUnblocked(reason: Unblock, replyFormat: number, out: ByteWriter): ReplyKind;
}

/** Takes the request that puts an element back. */
interface Primary {
  send(request: Request, sink: ReplySink, target: number): void;
}

/** A request that was refused. */
export const neverBlocked: BlockedRequest = { isWaiting: false, hasWaited: false, unblock() {} };

/**
 * Puts back what was popped for a client that has disconnected. `copy` is that of the request (`BlockingCodec.copy`).
 */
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

/** Passes on the reply of a request that another node has run. */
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
