/**
 * A FIFO queue of a primary's replies to one coordinator that are waiting for a quorum. Replies to batched requests
 * that become ready together are sent in one message (messages/batched_reply.ts).
 */
import type { EntryId } from "../../../effects/effect.ts";
import { ByteQueue } from "../../../lib/byte_queue.ts";
import { type ByteRange, keepBytes } from "../../../lib/bytes.ts";
import { LARGE_BYTES } from "../../../lib/large_buffers.ts";
import type { RequestId } from "../../../effects/log_entry.ts";
import type { Reply } from "../../../pipeline/reply.ts";
import { RingBuffer } from "../../../lib/ring_buffer.ts";
import type { LogRequest } from "../../messages/messages.ts";
import { requestsOf, writeBatchedReply } from "../../messages/batched_reply.ts";
import { BatchedRequest } from "../../messages/batched_request.ts";

/** A request that isn't batched, and so needs its own reply message. */
export interface UnbatchedRequest {
  readonly id: RequestId;
  readonly attempt: number;
}

export interface UnbatchedReply extends UnbatchedRequest {
  readonly reply: Uint8Array;
}

/** True if a reply can share a message with those to other requests of `origin`. That would copy a large one. */
export function isBatchedReply(request: LogRequest, origin: number, reply: Reply): boolean {
  // The origin differs if the coordinator has restarted since the first queued request.
  return request instanceof BatchedRequest && request.id.origin === origin && reply.length < LARGE_BYTES;
}
export function unbatchedReply({ id: { origin, number }, attempt }: LogRequest, reply: Reply): UnbatchedReply {
  return { id: { origin, number }, attempt, reply: keepBytes(reply.bytes, reply.start, reply.end) };
}

/** Replies from the head of the queue that can be sent in one message. */
export interface ReadyReplies {
  readonly count: number;
  /** The position of the last entry that their requests logged; undefined if they logged none. */
  readonly entry: number | undefined;
  readonly replies: ByteRange;
}

export class WaitingReplies {
  /** The origin of the batched requests in the queue: a random number that identifies the coordinator's process. */
  origin = 0;
  readonly #bytes = new ByteQueue();
  readonly #ring = new RingBuffer((capacity) => this.#grow(capacity));
  /** For each reply, the end of the log after its command was executed. */
  #positions = new Float64Array(this.#ring.capacity);
  #rounds = new Float64Array(this.#ring.capacity);
  #barriers = new Float64Array(this.#ring.capacity);
  #everywhere = new Array<readonly EntryId[] | undefined>(this.#ring.capacity).fill(undefined);
  #isLogged = new Uint8Array(this.#ring.capacity);
  #ends = new Float64Array(this.#ring.capacity);
  #others = new Array<UnbatchedReply | undefined>(this.#ring.capacity).fill(undefined);
  #otherBytes = 0;

  get count(): number {
    return this.#ring.count;
  }

  get byteCount(): number {
    return this.#bytes.length + this.#otherBytes;
  }

  /**
   * Queues a reply until a majority has the log up to `position` and has acknowledged `round`. `isLogged` is true if
   * the command logged the entry at `position`. `everywhere` lists entries that a majority in every other datacenter
   * must have, too. `barrier` is one that a witness must have answered.
   */
  push(
    request: LogRequest,
    position: number,
    round: number,
    reply: Reply,
    isLogged: boolean,
    everywhere?: readonly EntryId[],
    barrier = 0,
  ): void {
    const { id } = request;
    if (this.count === 0) this.origin = id.origin;
    // A retried request may have an older position, but still waits for the replies ahead of it.
    else {
      position = Math.max(position, this.positionAt(this.count - 1));
      barrier = Math.max(barrier, this.barrierAt(this.count - 1));
    }
    const index = this.#ring.append() & this.#ring.mask;
    this.#positions[index] = position;
    this.#rounds[index] = round;
    this.#barriers[index] = barrier;
    this.#everywhere[index] = everywhere;
    this.#isLogged[index] = isLogged ? 1 : 0;
    if (isBatchedReply(request, this.origin, reply)) writeBatchedReply(id.number, reply, this.#bytes.out);
    else {
      this.#others[index] = unbatchedReply(request, reply);
      this.#otherBytes += reply.length;
    }
    this.#ends[index] = this.#bytes.end;
  }
  #grow(capacity: number): void {
    const ring = this.#ring;
    this.#positions = ring.moved(this.#positions, new Float64Array(capacity));
    this.#rounds = ring.moved(this.#rounds, new Float64Array(capacity));
    this.#barriers = ring.moved(this.#barriers, new Float64Array(capacity));
    this.#everywhere = ring.moved(
      this.#everywhere,
      new Array<readonly EntryId[] | undefined>(capacity).fill(undefined),
    );
    this.#isLogged = ring.moved(this.#isLogged, new Uint8Array(capacity));
    this.#ends = ring.moved(this.#ends, new Float64Array(capacity));
    this.#others = ring.moved(this.#others, new Array<UnbatchedReply | undefined>(capacity).fill(undefined));
  }

  positionAt(offset: number): number {
    return this.#positions[this.#ring.indexAt(offset)]!;
  }
  roundAt(offset: number): number {
    return this.#rounds[this.#ring.indexAt(offset)]!;
  }
  barrierAt(offset: number): number {
    return this.#barriers[this.#ring.indexAt(offset)]!;
  }
  everywhereAt(offset: number): readonly EntryId[] | undefined {
    return this.#everywhere[this.#ring.indexAt(offset)];
  }
  /** The reply at the head of the queue, if it needs a message of its own. */
  get other(): UnbatchedReply | undefined {
    return this.#others[this.#ring.headIndex];
  }
  get unbatched(): UnbatchedRequest[] {
    return this.#others.filter((other) => other !== undefined);
  }
  /** The first replies, up to `max`, that can be sent together. The bytes are borrowed until `remove`. */
  first(max: number): ReadyReplies {
    let count = 0;
    let entry: number | undefined;
    let end = this.#bytes.start;
    const isAlone = this.other !== undefined;
    while (count < max) {
      const index = this.#ring.indexAt(count);
      if (count > 0 && (isAlone || this.#others[index] !== undefined)) break;
      if (this.#isLogged[index] === 1) entry = this.#positions[index];
      end = this.#ends[index]!;
      count++;
    }
    const { bytes } = this.#bytes.out;
    const replies = { bytes, start: this.#bytes.indexOf(this.#bytes.start), end: this.#bytes.indexOf(end) };
    return { count, entry, replies };
  }
  /** Removes the first `count` replies. */
  remove(count: number): void {
    let end = this.#bytes.start;
    for (; count > 0; count--) {
      const index = this.#ring.headIndex;
      end = this.#ends[index]!;
      this.#otherBytes -= this.#others[index]?.reply.length ?? 0;
      this.#others[index] = undefined;
      this.#ring.removeHead();
    }
    this.#bytes.removeTo(end);
  }
  /** Removes all replies, and returns their requests. */
  takeAll(): UnbatchedRequest[] {
    const requests: UnbatchedRequest[] = [];
    while (this.count > 0) {
      const { other } = this;
      if (other !== undefined) requests.push({ id: other.id, attempt: other.attempt });
      else for (const id of requestsOf(this.origin, this.first(1).replies)) requests.push({ id, attempt: 1 });
      this.remove(1);
    }
    return requests;
  }
}
