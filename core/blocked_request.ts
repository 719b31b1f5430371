/** Requests that wait until a key has what they ask for, such as BLPOP. */
import type { Logger } from "./system/logger.ts";
import type { BlockingCodec } from "./protocol.ts";
import type { Replica } from "./replica.ts";
import type { Failure, Reply, ReplySink } from "./reply.ts";
import type { Request } from "./request.ts";

/** Why a request stops waiting. */
export const Unblock = {
  /** The client gets the reply of a request that has timed out. */
  Timeout: 0,
  /** The client gets an error. */
  Error: 1,
  /** The client has disconnected. Elements that were popped for it are put back. */
  Disconnected: 2,
  /** The ring has changed: it goes on at the primary that its keys have now, if that is another one. */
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
  /** Ends the waiting. A connection of another node can have several requests that wait; `id` names one of them. */
  unblock(reason: Unblock, id?: number): void;
}

/** A request that was refused. */
export const neverBlocked: BlockedRequest = { isWaiting: false, hasWaited: false, unblock() {} };

/**
 * Puts back what was popped for a client that has disconnected. `copy` is that of the request (`BlockingCodec.copy`).
 */
export function putBack(codec: BlockingCodec, copy: Request, reply: Reply, primary: Replica, logger: Logger): void {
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
  readonly #primary: Replica;
  readonly #logger: Logger;
  readonly #sink: ReplySink;

  constructor(codec: BlockingCodec, copy: Request, primary: Replica, logger: Logger, sink: ReplySink) {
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
