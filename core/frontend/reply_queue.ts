/**
 * The replies that a client waits for, in the order of its requests.
 *
 *     requests ->  [ 6: waits | 5: early reply | 4: waits | 3: waits ]  -> output
 *
 * `push` gives a request its number, and `onReply(number, reply)` takes its reply. The reply to the oldest request is
 * written to the client's output at once; an early one is copied and waits until it is the oldest.
 *
 * Invariant: every number gets exactly one reply or failure.
 *
 * The queue is itself the sink of the replicas, so a request that goes to one replica needs no object of its own. With
 * thousands of requests in flight, an object per request is a cache miss per request.
 */
import { REPEATED } from "../pipeline/slots.ts";
import { type BlockedRequest, Unblock } from "../pipeline/blocked_request.ts";
import type { BlockedCount } from "../pipeline/blocked_count.ts";
import { ByteWriter } from "../lib/bytes.ts";
import { PendingOrder } from "../pipeline/pending_order.ts";
import type { Pool } from "../lib/pool.ts";
import type { Protocol } from "./protocol.ts";
import type { Replica } from "../contracts/replica.ts";
import { type Failure, type FailureKind, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { noMemory, type ReplyBuffer } from "../pipeline/reply_buffer.ts";
import type { Request } from "../pipeline/request.ts";
import { RingBuffer } from "../lib/ring_buffer.ts";
import type { InboundMeasures } from "../stats/measures.ts";
import type { RequestTrace } from "../contracts/tracer.ts";

/** A reply without bytes. */
const SUPPRESSED = new Reply();

/** The number of a retry if there is no other replica to try. */
export const NO_RETRY = -1;

/** Reads in flight that can be sent to another replica, by number. */
export interface Retries {
  /**
   * The replica failed: sends the read to others, if they are up, and `sink` receives the outcome for `target`, maybe
   * before this returns. Returns false if that was done before; `failure` is the outcome then.
   */
  retry(retry: number, failure: Failure, sink: ReplySink, target: number): boolean;
  /**
   * The replica is slow: sends the read to others too. Returns the sink that takes all replies from now on, if there is
   * another replica.
   */
  hedge(retry: number, sink: ReplySink, target: number): ReplySink | undefined;
  /** Releases the retry of a read that was answered. */
  release(retry: number): void;
}

/** Receives the outcome of a request, and can retry the request at another replica first. */
export interface RetryingSink extends ReplySink {
  /** If the replica of `target` fails or is slow, `retry` is tried. */
  setRetry(target: number, retry: number): void;
}

/** Output that is sent at the end of the tick after `scheduleFlush`. */
export interface Output extends ByteWriter {
  scheduleFlush(): void;
  /** Holds back the output so far, so that it is sent with later output after the next `scheduleFlush`. */
  delayFlush(): void;
}

export interface ReplyQueueOwner {
  /** Called when the queue has shrunk to the length that was passed to `wantSpace`. */
  onSpace(): void;
}

/** What all queues of clients, or of peers, share. */
export interface ReplyQueueParts {
  readonly protocol: Protocol;
  readonly measures: InboundMeasures;
  /** Monotonic ms: now, and when this tick of the event loop began. */
  readonly time: { readonly now: number; readonly begunAt: number };
  /** Buffers for early replies. */
  readonly early: Pool<ReplyBuffer>;
  readonly retries: Retries;
  /** Undefined for peers. */
  readonly blocked?: BlockedCount | undefined;
}

/** Examines a reply before its client gets it. Resolves with a failure to replace it. */
export type Review = (reply: Reply) => Promise<Failure | undefined>;

/** The time of submission of an entry that belongs to no request. */
const NO_REQUEST = -1;

export class ReplyQueue implements RetryingSink {
  readonly out: Output;
  /** Each reply is framed, so it has to go through `emit`. */
  readonly framed: boolean = false;
  closed = false;
  /** Bytes of the messages in the queue, and of the early replies. */
  messageBytes = 0;
  earlyBytes = 0;
  /** The numbers of error replies and slow requests so far. Counted only for clients. */
  errorCount = 0;
  slowCount = 0;
  /** Entries that belong to no request. */
  protected unrequested = 0;
  protected readonly ring: RingBuffer = new RingBuffer((capacity) => this.grow(capacity));
  readonly order: PendingOrder = new PendingOrder(this.ring, (number) => this.isUnanswered(number));
  readonly #owner: ReplyQueueOwner;
  readonly #parts: ReplyQueueParts;
  /** The early reply of each entry; null until one has arrived. */
  #early: (ReplyBuffer | null)[] = new Array<ReplyBuffer | null>(this.ring.capacity).fill(null);
  #submittedAt = new Float64Array(this.ring.capacity);
  /** The retry of each entry. Unused entries also hold NO_RETRY. */
  #retries = new Int32Array(this.ring.capacity).fill(NO_RETRY);
  /** `Request.quiet` of the requests that have one, by number, and how many there are. */
  readonly #quiet = new Map<number, number>();
  #quietCount = 0;
  /** Count at which the owner wants `onSpace`; -1 for never. */
  #wantedCount = -1;
  #wantsProgress = false;
  #onOnlyNewest: (() => void) | undefined;
  /** The review of the request that is being submitted, and those of the pending requests by their numbers. */
  #nextReview: Review | undefined;
  #reviews: Map<number, Review> | undefined;
  #blocked: BlockedRequest | undefined;
  /** The number of `#blocked`. */
  #blockedNumber = 0;
  #blockedRequest: Request | undefined;

  constructor(out: Output, owner: ReplyQueueOwner, parts: ReplyQueueParts) {
    this.out = out;
    this.#owner = owner;
    this.#parts = parts;
  }

  /** True once a queued request has been answered. */
  get hasReplied(): boolean {
    return this.ring.head > 0;
  }
  /** The current time in monotonic ms. */
  get now(): number {
    return this.#parts.time.now;
  }
  /** Requests without a reply. */
  get count(): number {
    return this.ring.count;
  }

  /** True while a request before the newest one is in the queue, unless only messages lack their replies. */
  get hasEarlier(): boolean {
    return this.ring.count - this.unrequested > 1 && !this.order.followsOnlyMessages;
  }
  /** Settles when `hasEarlier` has become false, unless the client disconnects. */
  untilOnlyNewest(): Promise<void> {
    return new Promise((resolve) => this.#onOnlyNewest = resolve);
  }

  /** True while the newest request waits for an element. */
  get isBlocked(): boolean {
    return this.#blocked !== undefined && this.#blocked.isWaiting;
  }
  get hasWaited(): boolean {
    return this.isBlocked && this.#blocked!.hasWaited;
  }
  get blockedRequest(): Request | undefined {
    return this.isBlocked ? this.#blockedRequest : undefined;
  }
  /** Sends the request that is being submitted, which may block indefinitely, to the primary of its keys. */
  block(request: Request, primary: Pick<Replica, "block">): void {
    const number = this.#blockedNumber = this.push(request.quiet);
    this.#parts.blocked?.add(this);
    this.#blockedRequest = request.copy();
    this.#blocked = primary.block!(request, new BlockedReplySink(this, () => this.#onUnblocked(number)), number);
  }
  /** Unblocks the blocked request, if there is one. */
  unblock(reason: Unblock, _id?: number): void {
    this.#blocked?.unblock(reason);
  }
  #onUnblocked(number: number): void {
    if (number === this.#blockedNumber) this.#parts.blocked?.delete(this);
    // The time for which a request was blocked isn't part of its duration.
    if (this.#blocked?.hasWaited) this.#submittedAt[number & this.ring.mask] = this.#parts.time.now;
  }

  /** True if the request with this number has no reply yet, not even an early one. */
  isUnanswered(number: number): boolean {
    return this.ring.has(number) && this.#early[number & this.ring.mask] === null;
  }

  /**
   * Adds the request that is being submitted, and returns its number. `quiet` is `Request.quiet`. If it is slow, the
   * slow log shows the arguments of `text`.
   */
  push(quiet = 0, _text?: Request): number {
    return this.#add(quiet);
  }
  /** Like `push`, for a request that joins a transaction: it is counted when the transaction is executed. */
  pushQueued(): number {
    return this.#add(0);
  }
  #add(quiet: number): number {
    const number = this.ring.append();
    if (this.order.hasMarks) this.order.add(number);
    this.#submittedAt[number & this.ring.mask] = this.#parts.time.now;
    if (quiet !== 0) this.#quietCount = this.#quiet.set(number, quiet).size;
    if (this.#nextReview !== undefined) (this.#reviews ??= new Map()).set(number, this.#nextReview);
    this.#nextReview = undefined;
    return number;
  }

  /**
   * Adds an entry that belongs to no request and isn't counted. Later replies wait until `onReply` is called for it,
   * with an empty reply.
   */
  pushBarrier(): number {
    const number = this.ring.append();
    if (this.order.hasMarks) this.order.add(number);
    this.#submittedAt[number & this.ring.mask] = NO_REQUEST;
    this.unrequested++;
    return number;
  }

  /**
   * Writes a message that answers no request, `message[0, length)`, after the replies to earlier requests, but without
   * waiting for a blocked request. Returns false if there is no memory to keep it until then.
   */
  pushMessage(message: Uint8Array, length: number): boolean {
    if (this.count === 0 || this.#onlyBlocked) {
      this.out.copy(message, 0, length);
      this.out.scheduleFlush();
      return true;
    }
    const number = this.pushBarrier();
    const index = number & this.ring.mask;
    if (this.order.hasMarks) this.order.onAnswered(number);
    const early = this.#early[index] = this.#parts.early.acquire();
    if (!early.store(message, 0, length, ReplyKind.Push)) {
      early.set(message, 0, 0, ReplyKind.Value);
      return false;
    }
    this.messageBytes += length;
    return true;
  }

  /** True if only the blocked request is pending. All entries after it are messages. */
  get #onlyBlocked(): boolean {
    return this.isBlocked && this.ring.head === this.#blockedNumber;
  }
  /** Writes the messages that are queued after the blocked request. Their entries remain, but are empty. */
  #emitMessages(): void {
    for (let i = 1; i < this.ring.count; i++) {
      const early = this.#early[this.ring.indexAt(i)]!;
      if (early === null || early.kind !== ReplyKind.Push) continue;
      this.out.copy(early.bytes, early.start, early.end);
      this.messageBytes -= early.length;
      early.clear();
      early.set(early.bytes, 0, 0, ReplyKind.Value);
    }
  }

  setRetry(number: number, retry: number): void {
    this.#retries[number & this.ring.mask] = retry;
  }

  /** Lets `submit` add one request. `review` gets its reply, even if the client has left by then. */
  review(submit: () => void, review: Review): void {
    // A request that isn't the oldest is never answered past the queue.
    const barrier = this.pushBarrier();
    const outer = this.#nextReview;
    this.#nextReview = async (reply) => {
      const failure = await review(reply);
      return await outer?.(reply) ?? failure;
    };
    submit();
    this.onReply(barrier, SUPPRESSED);
  }
  #awaitReview(number: number, reply: Reply): boolean {
    const [review, kept] = [this.#reviews!.get(number)!, Reply.of(reply.copyBytes(), reply.kind)];
    this.#reviews!.delete(number);
    void review(kept).then((failure) => this.onReply(number, failure === undefined ? kept : this.errorReply(failure)));
    return true;
  }

  /** The write with this number is done, but its reply has to count the receivers of its messages. */
  onWritten(number: number): void {
    if (this.order.onWritten(number) && this.#wantsProgress) this.#reportSpace();
    this.#checkEarlier();
  }
  onReply(number: number, reply: Reply): boolean {
    if (this.#reviews?.has(number)) return this.#awaitReview(number, reply);
    if (this.order.hasMarks && this.order.onAnswered(number) && this.#wantsProgress) this.#reportSpace();
    if (this.closed) return false;
    const index = number & this.ring.mask;
    this.#releaseRetry(index);
    if (this.#quietCount > 0) reply = this.#applyQuiet(number, reply);
    if (number !== this.ring.head) {
      this.#keep(index, reply, reply.end);
      this.#checkEarlier();
      return true;
    }
    if (reply.end > reply.start) this.emit(reply);
    this.#removeOldest();
    this.#emitEarly();
    return true;
  }

  onFailure(number: number, failure: Failure): void {
    if (this.closed && !this.#reviews?.has(number)) return;
    const { retries } = this.#parts;
    const retry = this.#retries[number & this.ring.mask]!;
    if (retry !== NO_RETRY && retries.retry(retry, failure, this, number)) return;
    this.onReply(number, this.errorReply(failure));
  }

  onSlow(number: number): ReplySink | undefined {
    const retry = this.closed ? NO_RETRY : this.#retries[number & this.ring.mask]!;
    return retry === NO_RETRY ? undefined : this.#parts.retries.hedge(retry, this, number);
  }

  /**
   * The request that is being submitted was answered at once, while no other was waiting. Its reply is in `out` from
   * the offset `start` on, and took `durationUs`.
   */
  answered(_start: number, durationUs: number): void {
    this.#parts.measures.latencyUs.record(durationUs);
  }

  /** Like `answered`, for a reply that isn't in `out` yet. The request arrived in this tick. */
  replyAtOnce(reply: Reply): void {
    this.emit(reply);
    this.out.scheduleFlush();
    this.#parts.measures.latencyUs.record(this.tickUs);
  }
  /** Time since this tick began. */
  protected get tickUs(): number {
    const { time } = this.#parts;
    return (time.now - time.begunAt) * 1000;
  }

  /** Attaches a trace, or anything else that needs its outcome, to the next request. */
  watch(_trace: Pick<RequestTrace, "end">): void {}

  /** Counts a request whose reply is an error of this kind. */
  countFailure(kind: FailureKind): void {
    this.#parts.measures.failures[kind]!++;
  }

  /** Calls the owner's `onSpace` once, when at most `count` requests wait. */
  wantSpace(count: number): void {
    this.#wantedCount = count;
  }
  /** Like `wantSpace(0)`, but also when one datacenter has answered all its requests, or all messages are answered. */
  wantProgress(): void {
    this.#wantedCount = 0;
    this.#wantsProgress = true;
  }

  /** The client has disconnected: later replies are dropped. */
  close(): void {
    this.closed = true;
    this.#parts.blocked?.delete(this);
    this.unblock(Unblock.Disconnected);
    while (this.ring.count > 0) {
      const index = this.ring.headIndex;
      this.#releaseRetry(index);
      this.#releaseEarly(index);
      this.#removeOldest();
    }
  }

  /** Writes the reply to the oldest request. Not called for an empty one: the client asked for none. */
  protected emit({ bytes, start, end }: Reply): void {
    this.out.copy(bytes, start, end);
  }

  /** The oldest request leaves the queue, answered or not, `durationUs` after it was submitted. */
  protected leave(durationUs: number): void {
    this.#parts.measures.latencyUs.record(durationUs);
  }

  protected grow(capacity: number): void {
    this.order.grow(capacity);
    this.#early = this.ring.moved(this.#early, new Array<ReplyBuffer | null>(capacity).fill(null));
    this.#submittedAt = this.ring.moved(this.#submittedAt, new Float64Array(capacity));
    this.#retries = this.ring.moved(this.#retries, new Int32Array(capacity).fill(NO_RETRY));
  }

  /** Returns what the client gets for the reply: no bytes if it has asked for none. */
  #applyQuiet(number: number, reply: Reply): Reply {
    const quiet = this.#quiet.get(number);
    if (quiet === undefined) return reply;
    this.#quiet.delete(number);
    this.#quietCount--;
    const { protocol } = this.#parts;
    if (quiet === REPEATED) return protocol.slots!.replyToRepeated(reply);
    return protocol.isSuppressed(quiet, reply) ? SUPPRESSED : reply;
  }

  /** Writes the early replies that are next, and sends what was written. */
  #emitEarly(): void {
    while (this.ring.count > 0) {
      const index = this.ring.headIndex;
      const early = this.#early[index]!;
      if (early === null) break;
      if (early.end > early.start) this.emit(early);
      this.#releaseEarly(index);
      this.#removeOldest();
    }
    if (this.messageBytes > 0 && this.#onlyBlocked) this.#emitMessages();
    this.out.scheduleFlush();
    this.#checkEarlier();
    if (this.ring.count <= this.#wantedCount) this.#reportSpace();
  }
  #checkEarlier(): void {
    if (this.#onOnlyNewest === undefined || this.hasEarlier) return;
    this.#onOnlyNewest();
    this.#onOnlyNewest = undefined;
  }
  #reportSpace(): void {
    this.#wantedCount = -1;
    this.#wantsProgress = false;
    this.#owner.onSpace();
  }

  #removeOldest(): void {
    const submittedAt = this.#submittedAt[this.ring.headIndex]!;
    if (submittedAt === NO_REQUEST) this.unrequested--;
    else this.leave((this.#parts.time.now - submittedAt) * 1000);
    this.ring.removeHead();
  }

  /** Keeps a copy of an early reply. Without memory for it the request fails. */
  #keep(index: number, { bytes, start, kind }: Reply, end: number): void {
    const early = this.#early[index] = this.#parts.early.acquire();
    if (!early.store(bytes, start, end, kind)) {
      const error = this.errorReply(noMemory);
      early.store(error.bytes, error.start, error.end, error.kind);
    }
    this.earlyBytes += early.length;
  }

  #releaseEarly(index: number): void {
    const early = this.#early[index]!;
    if (early === null) return;
    this.#early[index] = null;
    if (early.kind === ReplyKind.Push) this.messageBytes -= early.length;
    else this.earlyBytes -= early.length;
    early.clear();
    this.#parts.early.release(early);
  }

  #releaseRetry(index: number): void {
    const retry = this.#retries[index]!;
    if (retry === NO_RETRY) return;
    this.#retries[index] = NO_RETRY;
    this.#parts.retries.release(retry);
  }

  /** The error that a client gets for a failure. */
  errorReply(failure: Failure): Reply {
    this.countFailure(failure.kind);
    const out = new ByteWriter();
    this.#parts.protocol.writeFailure(failure, out);
    return Reply.of(out, ReplyKind.Error);
  }
}

/** Forwards the reply to a request that may have been blocked. */
class BlockedReplySink implements ReplySink {
  readonly #sink: ReplySink;
  readonly #onOutcome: () => void;

  constructor(sink: ReplySink, onOutcome: () => void) {
    this.#sink = sink;
    this.#onOutcome = onOutcome;
  }

  onReply(target: number, reply: Reply): boolean {
    this.#onOutcome();
    return this.#sink.onReply(target, reply);
  }
  onFailure(target: number, failure: Failure): void {
    this.#onOutcome();
    this.#sink.onFailure(target, failure);
  }
}
