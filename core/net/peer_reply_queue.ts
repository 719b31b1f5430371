/** The replies that another node waits for. Each is sent in an envelope with the id of its request. */
import type { BlockedRequest, Unblock } from "../pipeline/blocked_request.ts";
import { type Envelope, HANDSHAKE_ID, MOVES_KEYS, type PeerCodec, PeerMessage } from "../contracts/peer_codec.ts";
import type { Replica } from "../contracts/replica.ts";
import type { RequestTrace } from "../contracts/tracer.ts";
import { type Failure, FailureKind, type Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { type Output, ReplyQueue, type ReplyQueueOwner, type ReplyQueueParts } from "../frontend/reply_queue.ts";
import type { Request } from "../pipeline/request.ts";
import { newEnvelope } from "./peer_messages.ts";

/** The request that is submitted next; `PeerRequestParser` is one. */
export interface PeerRequest {
  readonly id: number | bigint;
  readonly sameDatacenter: boolean;
  /** Sent by C Dynomite. */
  readonly legacy: boolean;
  readonly request: Request;
}

export class PeerReplyQueue extends ReplyQueue {
  override readonly framed = true;
  /** Bytes of the requests without a reply. */
  requestBytes = 0;
  /** True if the handshake reply announces that this node takes part in ring changes (`MOVES_KEYS`). */
  movesKeys = false;
  readonly #codec: PeerCodec;
  readonly #next: PeerRequest;
  readonly #envelope: Envelope = newEnvelope(PeerMessage.Reply, false);
  /**
   * The request fields that reply envelopes echo. Ids that a double can't hold are in `#wideIds`, by request number.
   */
  #ids = new Float64Array(this.ring.capacity);
  readonly #wideIds = new Map<number, bigint>();
  #sameDatacenter = new Uint8Array(this.ring.capacity);
  #lengths = new Int32Array(this.ring.capacity);

  /** The blocked requests, by the number that the other node gave them. */
  readonly #blocked = new Map<number, BlockedRequest>();

  /** By request number. `#nextWatcher` is for the next `push`. */
  readonly #watchers = new Map<number, Pick<RequestTrace, "end">>();
  #nextWatcher: Pick<RequestTrace, "end"> | undefined;

  /** Each `push` is for the request that `next` holds then. */
  constructor(codec: PeerCodec, next: PeerRequest, out: Output, owner: ReplyQueueOwner, parts: ReplyQueueParts) {
    super(out, owner, parts);
    this.#codec = codec;
    this.#next = next;
  }

  override push(quiet?: number): number {
    const number = super.push(quiet);
    const index = number & this.ring.mask;
    const { id, sameDatacenter, request: { start, end } } = this.#next;
    if (typeof id === "number") this.#ids[index] = id;
    else this.#wideIds.set(number, id);
    this.#sameDatacenter[index] = sameDatacenter ? 1 : 0;
    this.#lengths[index] = end - start;
    this.requestBytes += end - start;
    if (this.#nextWatcher !== undefined) {
      this.#watchers.set(number, this.#nextWatcher);
      this.#nextWatcher = undefined;
    }
    return number;
  }

  override watch(watcher: Pick<RequestTrace, "end">): void {
    this.#nextWatcher = watcher;
  }
  #endWatcher(error: string | undefined): void {
    this.#watchers.get(this.ring.head)?.end(error);
    this.#watchers.delete(this.ring.head);
  }

  override replyAtOnce(reply: Reply): void {
    this.#write(this.#next.id, this.#next.sameDatacenter, reply);
    this.out.scheduleFlush();
    this.answered(0, this.tickUs);
  }

  /** Sends a blocking request. Its reply bypasses the queue, so it neither waits for other replies nor delays them. */
  override block(request: Request, primary: Pick<Replica, "block">): void {
    const id = Number(this.#next.id);
    const sink = new BlockedReply(this.#codec, id, this.#next.sameDatacenter, this, () => this.#blocked.delete(id));
    const blocked = primary.block!(request, sink, 0);
    if (blocked.isWaiting) this.#blocked.set(id, blocked);
  }
  override unblock(reason: Unblock, id?: number): void {
    if (id !== undefined) this.#blocked.get(id)?.unblock(reason);
    else for (const blocked of this.#blocked.values()) blocked.unblock(reason);
  }

  /**
   * C Dynomite recognizes only one error code from nodes, so it is never sent the retry code for this node's errors.
   */
  override errorReply(failure: Failure): Reply {
    const isOwn = failure.kind !== FailureKind.Unavailable;
    return super.errorReply(this.#next.legacy && isOwn ? failure.withoutRetry() : failure);
  }

  protected override emit(reply: Reply): void {
    const { head, headIndex } = this.ring;
    if (this.#watchers.size > 0) this.#endWatcher(reply.kind === ReplyKind.Error ? "error" : undefined);
    const wideId = this.#wideIds.size > 0 ? this.#wideIds.get(head) : undefined;
    this.#write(wideId ?? this.#ids[headIndex]!, this.#sameDatacenter[headIndex] === 1, reply);
  }
  #write(id: number | bigint, sameDatacenter: boolean, { bytes, start, end }: Reply): void {
    const envelope = this.#envelope;
    envelope.id = id;
    envelope.replyFormat = id === HANDSHAKE_ID && this.movesKeys && !this.#next.legacy ? MOVES_KEYS : 0;
    envelope.sameDatacenter = sameDatacenter;
    envelope.payloadBytes = end - start;
    this.#codec.write(envelope, this.out);
    this.out.copy(bytes, start, end);
  }

  protected override leave(durationUs: number): void {
    super.leave(durationUs);
    if (this.#watchers.size > 0) this.#endWatcher("the peer disconnected");
    this.requestBytes -= this.#lengths[this.ring.headIndex]!;
    if (this.#wideIds.size > 0) this.#wideIds.delete(this.ring.head);
  }

  protected override grow(capacity: number): void {
    super.grow(capacity);
    this.#ids = this.ring.moved(this.#ids, new Float64Array(capacity));
    this.#sameDatacenter = this.ring.moved(this.#sameDatacenter, new Uint8Array(capacity));
    this.#lengths = this.ring.moved(this.#lengths, new Int32Array(capacity));
  }
}

/** Sends the reply to a request that may have been blocked. */
class BlockedReply implements ReplySink {
  readonly #codec: PeerCodec;
  readonly #id: number;
  readonly #sameDatacenter: boolean;
  readonly #replies: ReplyQueue;
  readonly #onOutcome: () => void;

  constructor(codec: PeerCodec, id: number, sameDatacenter: boolean, replies: ReplyQueue, onOutcome: () => void) {
    this.#codec = codec;
    this.#id = id;
    this.#sameDatacenter = sameDatacenter;
    this.#replies = replies;
    this.#onOutcome = onOutcome;
  }

  onReply(_: number, { bytes, start, end }: Reply): boolean {
    this.#onOutcome();
    const { closed, out } = this.#replies;
    if (closed) return false;
    const envelope = newEnvelope(PeerMessage.Reply, this.#sameDatacenter);
    envelope.id = this.#id;
    envelope.payloadBytes = end - start;
    this.#codec.write(envelope, out);
    out.copy(bytes, start, end);
    out.scheduleFlush();
    return true;
  }
  onFailure(target: number, failure: Failure): void {
    this.onReply(target, this.#replies.errorReply(failure));
  }
}
