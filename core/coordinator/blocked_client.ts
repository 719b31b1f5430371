/**
 * A blocking request, such as BLPOP, that waits at the primary of its key. When the ring changes, it moves to the new
 * primary:
 *
 *     the ring changes -> the former primary ends the waiting -> no element -> the new primary
 *                                                             '-> an element -> the client
 *
 * If it is unknown whether the request has popped an element, the client is disconnected, as if a Redis server had shut
 * down. Client libraries reconnect after that, whereas an error terminates some programs.
 */
import { type BlockedRequest, type BlockingCodec, neverBlocked, Unblock } from "../pipeline/blocked_request.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import { After } from "../frontend/protocol.ts";
import type { Replica } from "../contracts/replica.ts";
import { Failure, FailureKind, Reply, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";

export interface BlockedClientParts {
  readonly codec: BlockingCodec;
  readonly clock: Clock;
  /** Returns the primary of the request's keys in the current ring, or why there is none. */
  findPrimary(request: Request, client: Client): Replica | Failure;
}

/** After a change of the ring, replicas can need some time until they have a primary. */
const PRIMARY_WAIT_MS = 10_000;

/** The failures after which the request may have been executed. */
const unknownOutcomes: ReadonlySet<FailureKind> = new Set([
  FailureKind.Disconnected,
  FailureKind.Timeout,
  FailureKind.NoQuorum,
]);

export class BlockedClient implements Pick<Replica, "block">, BlockedRequest, ReplySink {
  isWaiting = true;
  readonly #parts: BlockedClientParts;
  readonly #client: Client;
  #primary: Replica;
  #sink: ReplySink | undefined;
  #target = 0;
  /** The handle of the request at its current primary. */
  #blocked: BlockedRequest = neverBlocked;
  readonly #since: number;
  /** The request, for the new primary; undefined unless it moves. */
  #moving: Request | undefined;
  /** True if the former primary has unblocked the request, and there is no new primary yet. */
  #hasNoPrimary = false;
  #hasMoved = false;
  /** True once a former primary has found no element. Until then, a timeout would be a wrong answer. */
  #wasTried = false;
  #unblocked: Unblock | undefined;
  #cancelTimeout: (() => void) | undefined;
  #cancelWait: (() => void) | undefined;

  constructor(parts: BlockedClientParts, client: Client, primary: Replica) {
    this.#parts = parts;
    this.#client = client;
    this.#primary = primary;
    this.#since = client.replies.now;
  }

  get hasWaited(): boolean {
    return this.#hasMoved || this.#blocked.hasWaited;
  }

  block(request: Request, sink: ReplySink, target: number): BlockedRequest {
    this.#sink = sink;
    this.#target = target;
    this.#blocked = this.#primary.block!(request, this, target);
    return this;
  }

  unblock(reason: Unblock): void {
    if (!this.isWaiting) return;
    if (reason === Unblock.Moved) return this.#hasNoPrimary ? void this.#sendToNewPrimary() : this.#move();
    this.#unblocked ??= reason;
    if (this.#hasNoPrimary) this.#answerUnblocked(reason);
    else this.#blocked.unblock(reason);
  }

  #move(): void {
    const { copy } = this.#blocked;
    if (copy === undefined || this.#moving !== undefined || this.#unblocked !== undefined) return;
    const { codec } = this.#parts;
    const request = codec.commandOf(copy);
    // A request without a timeout argument doesn't block, and so needn't move.
    if (codec.timeoutMsOf(request) === undefined) return;
    const primary = this.#findPrimary(request);
    if (!(primary instanceof Failure) && primary.name === this.#primary.name) return;
    this.#moving = request;
    this.#blocked.unblock(Unblock.Timeout);
  }
  #findPrimary(request: Request): Replica | Failure {
    return this.#parts.findPrimary(request, this.#client);
  }

  /** Moves on from the former primary, which has confirmed that it popped nothing. */
  #leave(request: Request): boolean {
    const { codec, clock } = this.#parts;
    this.#hasMoved = this.#hasNoPrimary = true;
    if (this.#unblocked !== undefined) return this.#answerUnblocked(this.#unblocked);
    this.#wasTried ||= this.#blocked.hasWaited;
    // Its timeout then begins again.
    if (!this.#wasTried) return this.#sendToNewPrimary();
    const timeoutMs = codec.timeoutMsOf(request)!;
    const leftMs = timeoutMs === 0 ? Infinity : this.#since + timeoutMs - clock.now();
    // If it has expired during the move, it begins again, too: the former primary may have been outdated.
    if (leftMs > 0 && leftMs < Infinity) {
      this.#cancelTimeout ??= clock.after(leftMs, () => this.unblock(Unblock.Timeout));
    }
    return this.#sendToNewPrimary();
  }
  /** Sends the request to the new primary, or waits until there is one. */
  #sendToNewPrimary(isLastAttempt = false): boolean {
    const request = this.#moving!;
    const primary = this.#findPrimary(request);
    if (!(primary instanceof Failure)) {
      this.#cancelWait?.();
      this.#cancelWait = this.#moving = undefined;
      this.#hasNoPrimary = false;
      this.#primary = primary;
      this.#blocked = primary.block!(request, this, this.#target);
    } else if (isLastAttempt) this.onFailure(this.#target, primary);
    else this.#cancelWait ??= this.#parts.clock.after(PRIMARY_WAIT_MS, () => this.#sendToNewPrimary(true));
    return true;
  }
  #answerUnblocked(reason: Unblock): boolean {
    if (reason === Unblock.Disconnected) {
      this.#finish();
      return false;
    }
    const out = new ByteWriter(64);
    const kind = this.#parts.codec.writeUnblocked(reason, this.#moving!.replyFormat, out);
    return this.#answer(Reply.of(out, kind));
  }

  onReply(_: number, reply: Reply): boolean {
    const moving = this.#moving;
    return moving !== undefined && this.#parts.codec.hasTimedOut(reply) ? this.#leave(moving) : this.#answer(reply);
  }
  #answer(reply: Reply): boolean {
    this.#finish();
    return this.#sink!.onReply(this.#target, reply);
  }
  onFailure(_: number, failure: Failure): void {
    this.#finish();
    if (!failure.canRetry && unknownOutcomes.has(failure.kind)) this.#client.end(After.Drop);
    else this.#sink!.onFailure(this.#target, failure);
  }
  #finish(): void {
    this.isWaiting = false;
    this.#cancelTimeout?.();
    this.#cancelWait?.();
  }
}
