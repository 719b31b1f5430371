/**
 * The reply to a request that was split. It gets the reply of each part, and when the last one has come, the protocol
 * merges them into one.
 *
 *     MGET a b c  ->  part 0: MGET a c  ->  onReply(0) --.
 *                 ->  part 1: MGET b    ->  onReply(1) --'->  one reply -> ReplyQueue
 *
 * It also merges the replies of nodes that each answer for their own clients (PUBLISH). There a node that doesn't
 * answer has nothing to add, instead of failing the request, unless it is this node that is cut off.
 */
import { assert } from "../lib/assert.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { Pool } from "../lib/pool.ts";
import type { Protocol } from "../frontend/protocol.ts";
import { type Failure, FailureKind, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { noMemory, type ReplyBudget, ReplyBuffer, replyTooLarge } from "../pipeline/reply_buffer.ts";
import { NO_RETRY, type ReplyQueue, type Retries, type RetryingSink } from "../frontend/reply_queue.ts";
import { Access, KeyCopies, Merge, type Request } from "../pipeline/request.ts";
import type { Stats } from "../stats/stats.ts";
import type { Plan } from "./planner.ts";

function isUsable({ kind, length }: Reply): boolean {
  return kind !== ReplyKind.Error && length > 0;
}

/** Capacity that is kept between requests. Anything above it is freed after each request. */
const KEYS_KEPT = 1024;
const PARTS_KEPT = 16;

export interface MergedReplyParts {
  readonly protocol: Protocol;
  readonly pool: Pool<MergedReply>;
  /** The memory budget for the replies of the parts. */
  readonly memory: ReplyBudget;
  /** The limit of the parts of a read together. */
  readonly replyBytesMax: number;
  readonly retries: Retries;
}

export class MergedReply implements RetryingSink {
  readonly #parts: MergedReplyParts;
  #queue: ReplyQueue | undefined;
  /** The number of the request in `#queue`. */
  #number = 0;
  #rule: Merge = Merge.None;
  #isWrite = false;
  /** The part that each key went to, and the keys if the protocol needs them to merge. */
  #partOf = new Int32Array(16);
  #keyCount = 0;
  /** True if failed parts are left out, instead of failing the request. */
  #isOptional = false;
  readonly #keys = new KeyCopies();
  #outstanding = 0;
  /** The size of the replies so far. */
  #byteCount = 0;
  /** Replies by part, and the buffers that hold them. */
  readonly #replies: Reply[] = [];
  readonly #buffers: ReplyBuffer[] = [];
  readonly #retries: number[] = [];
  /** The failure of each part. Empty if none has failed. */
  readonly #failures: (Failure | undefined)[] = [];

  constructor(parts: MergedReplyParts) {
    this.#parts = parts;
  }

  /** Expects a reply for each part of `plan`. The merged one is that of `number` in `queue`. */
  begin(queue: ReplyQueue, number: number, request: Request, { keys, partOf, replicaSets }: Plan): void {
    this.#begin(queue, number, request, replicaSets.length);
    this.#isOptional = false;
    this.#keyCount = keys.count;
    if (this.#partOf.length < keys.count) this.#partOf = new Int32Array(2 * keys.count);
    for (let i = 0; i < keys.count; i++) this.#partOf[i] = partOf[i]!;
    if (this.#parts.protocol.split.mergesByKey) this.#keys.store(request, keys);
  }

  /** Like `begin`, for a request without keys that `count` replicas execute. */
  beginAll(queue: ReplyQueue, number: number, request: Request, count: number): void {
    this.#begin(queue, number, request, count);
    this.#isOptional = false;
    this.#keyCount = 0;
  }
  /** Like `begin`, for a request that `count` nodes answer for their own clients. */
  beginOptional(queue: ReplyQueue, number: number, request: Request, count: number): void {
    this.beginAll(queue, number, request, count);
    this.#isOptional = true;
  }

  #begin(queue: ReplyQueue, number: number, request: Request, count: number): void {
    this.#queue = queue;
    this.#number = number;
    this.#rule = request.command.merge;
    this.#isWrite = request.command.access === Access.Write;
    this.#outstanding = count;
    this.#byteCount = 0;
    this.#replies.length = count;
    for (let part = 0; part < count; part++) this.#retries[part] = NO_RETRY;
  }

  /** Keeps the replies of the parts until `release` or `discard`, which are called when all have arrived. */
  hold(): void {
    this.#outstanding++;
  }
  release(): void {
    this.#replied();
  }
  discard(): void {
    assert(this.#outstanding === 1, "only complete replies are discarded");
    this.#reset();
  }

  setRetry(part: number, retry: number): void {
    this.#retries[part] = retry;
  }

  onReply(part: number, { bytes, start, end, kind }: Reply): boolean {
    const retry = this.#retries[part]!;
    if (retry !== NO_RETRY) this.#parts.retries.release(retry);
    const buffer = this.#buffers[part] ??= new ReplyBuffer(this.#parts.memory);
    const { replyBytesMax } = this.#parts;
    this.#byteCount += end - start;
    if (this.#byteCount > replyBytesMax && !this.#isWrite) this.#failures[part] = replyTooLarge(replyBytesMax);
    else if (!buffer.store(bytes, start, end, kind, this)) this.#failures[part] = noMemory;
    this.#replies[part] = buffer;
    this.#replied();
    return true;
  }

  onFailure(part: number, failure: Failure): void {
    const { retries } = this.#parts;
    const retry = this.#retries[part]!;
    if (retry !== NO_RETRY) {
      if (retries.retry(retry, failure, this, part)) return;
      retries.release(retry);
    }
    this.#failures[part] = failure;
    if (failure.kind === FailureKind.NoQuorum) this.#isOptional = false;
    this.#replied();
  }

  onSlow(part: number): ReplySink | undefined {
    const retry = this.#retries[part]!;
    return retry === NO_RETRY ? undefined : this.#parts.retries.hedge(retry, this, part);
  }

  /** The failure of a part is its reply: an error. Clients must not retry a write of which another part has run. */
  #writeFailures(): void {
    const { protocol, memory } = this.#parts;
    const failures = this.#failures;
    const replies = this.#replies;
    const hasRun = (part: number) =>
      failures[part] === undefined ? replies[part]!.kind !== ReplyKind.Error : !failures[part].canRetry;
    const isPartial = this.#isWrite && replies.keys().some(hasRun);
    for (const [part, failure] of failures.entries()) {
      if (failure === undefined) continue;
      const error = new ByteWriter();
      protocol.writeFailure(isPartial ? failure.withoutRetry() : failure, error);
      const buffer = replies[part] = this.#buffers[part] ??= new ReplyBuffer(memory);
      buffer.store(error.bytes, 0, error.length, ReplyKind.Error, this);
    }
  }

  #replied(): void {
    this.#outstanding--;
    assert(this.#outstanding >= 0, "each part of a request has one reply");
    if (this.#outstanding > 0) return;
    const queue = this.#queue!;
    const number = this.#number;
    const merged = queue.closed ? undefined : this.#merge(queue);
    // The parts are freed first: the queue may need their memory to keep the merged reply.
    this.#reset();
    if (merged !== undefined) queue.onReply(number, merged);
  }

  #merge(queue: ReplyQueue): Reply {
    const out = new ByteWriter();
    if (this.#failures.length > 0) this.#writeFailures();
    const replies = this.#isOptional ? this.#replies.filter(isUsable) : this.#replies;
    // There are none if the client doesn't want a reply.
    if (replies.length > 0) {
      this.#parts.protocol.split.mergeReplies(this.#rule, replies, this.#partOf, this.#keyCount, out, this.#keys);
    }
    const errors = replies.filter(({ kind }) => kind === ReplyKind.Error).length;
    const failed = this.#rule === Merge.AnySucceeded ? errors === replies.length : errors > 0;
    const failure = failed ? this.#failures.find((failure) => failure !== undefined) : undefined;
    if (failure !== undefined) queue.countFailure(failure.kind);
    return Reply.of(out, failed ? ReplyKind.Error : ReplyKind.Value);
  }

  #reset(): void {
    for (let part = 0; part < this.#replies.length; part++) this.#buffers[part]?.clear();
    this.#replies.length = 0;
    if (this.#buffers.length > PARTS_KEPT) this.#buffers.length = PARTS_KEPT;
    if (this.#partOf.length > KEYS_KEPT) this.#partOf = new Int32Array(16);
    this.#queue = undefined;
    this.#failures.length = 0;
    this.#parts.pool.release(this);
  }
}

/** Each part counts as a request, as in C Dynomite. The whole request was counted when it came. */
export function countParts({ command }: Request, count: number, stats: Stats): void {
  stats.fragments += count;
  if (command.access === Access.Write) stats.client_write_requests += count - 1;
  else stats.client_read_requests += count - 1;
}
