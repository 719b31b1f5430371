/**
 * The queue of batched requests (first attempts of non-blocking commands) from this node's clients to one shard,
 * in arrival order. The requests of a tick are sent to the primary as one range of bytes:
 *
 *     requests    [ done | sent | done | sent | sent ]  [ new | new ]
 *                   first                                 first unsent
 *
 * A request that fails, is lost or times out is taken out of the queue, and retried individually (log_coordinator.ts).
 * Later requests wait here until it has its reply, even across a failover, because pipelined commands must run in
 * order. While another replica relays requests to the primary (relay.ts), all requests are taken out in this way, and
 * those that arrive during one round trip are sent together.
 *
 * A *tick* is one turn of the event loop. Outgoing messages are collected during a tick, and sent at its end.
 */
import { assert } from "../../lib/assert.ts";
import { BinaryReader } from "../../lib/binary_codec.ts";
import { ByteQueue } from "../../lib/byte_queue.ts";
import { type ByteRange, copyRange } from "../../lib/bytes.ts";
import type { Flushable } from "../../system/clock.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import { type ClientCommand, CommandKind } from "../../effects/effect.ts";
import { noSink, Reply, ReplyKind, type ReplySink } from "../../pipeline/reply.ts";
import { RingBuffer } from "../../lib/ring_buffer.ts";
import type { LogReplica } from "../replica/log_replica.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import type { LogRequest, Message } from "../messages/messages.ts";
import { BatchedReply } from "../messages/batched_reply.ts";
import type { ReturnedRequests } from "./returned_requests.ts";
import { BatchedRequest, writeBatchedRequest } from "../messages/batched_request.ts";
import { WriteGroups } from "./write_groups.ts";

type Requests = Message & { readonly type: "requests" };
type Replies = Message & { readonly type: "replies" };

/** Special values in `#peers`, for requests that aren't in flight. */
const UNSENT = -1;
const DONE = -2;
/**
 * What each request adds to `LogNode.requestBytes` besides its size. Otherwise half a million small requests could be
 * in flight, and retrying them after a failover would block the node for long enough to cause the next one.
 */
export const REQUEST_OVERHEAD_BYTES = 512;
/**
 * The most requests that the queue releases without their replies. After a failover, each of them is retried at several
 * times the usual cost, while the others stay batched. And the new primary answers the oldest requests before it has
 * run the whole backlog. With a round trip of 10 ms, this allows 200,000 requests per second.
 */
const WINDOW = 2048;
/** A larger write doesn't wait for others (write_groups.ts). */
const GROUPED_BYTES_MAX = 4096;

/** A request that was taken out of the queue, to be handled individually. */
export interface TakenRequest {
  readonly request: BatchedRequest;
  readonly sink: ReplySink;
  readonly target: number;
  /** The node that the request was sent to; undefined if it wasn't sent. */
  readonly peer: number | undefined;
  readonly sentAt: number;
}

/** The part of `LogCoordinator` that the queue needs. */
interface BatchOwner {
  readonly replica: LogReplica | undefined;
  readonly batchedOrigin: number;
  readonly batchedTarget: number | undefined;
  readonly awaitsElection: boolean;
  readonly isBusy: boolean;
  readonly wasBusy: boolean;
  readonly orderedCount: number;
  readonly returned: Pick<ReturnedRequests, "isUnknownTo">;
  send(to: number, message: Message): void;
  sendAlone(request: TakenRequest): void;
  passQueued(): void;
  onRequest(from: number, request: LogRequest): void;
  onRequests(from: number, message: Requests): void;
  onLateReply(from: number, number: number, reply: Uint8Array, message: Replies): void;
}

export class BatchedRequests implements Flushable {
  readonly #node: LogNode;
  readonly #coordinator: BatchOwner;
  /** The encoded requests. */
  readonly #bytes = new ByteQueue();
  readonly #ring = new RingBuffer((capacity) => this.#grow(capacity));
  /** Number of the oldest request. */
  #first = 0;
  #unsentCount = 0;
  /** Position of the first unsent request in `#bytes`. */
  #unsentStart = 0;
  #isScheduled = false;
  /** The number of requests in flight. All of them went to the node `#sentTo`. */
  #sentCount = 0;
  #sentTo = UNSENT;
  readonly #groups: WriteGroups;
  #sinks = new Array<ReplySink>(this.#ring.capacity).fill(noSink);
  #targets = new Int32Array(this.#ring.capacity);
  /** The `ClientCommand.client` of each request; 0 if it has none. */
  #clients = new Int32Array(this.#ring.capacity);
  /** The node that each request was sent to, or `UNSENT` or `DONE`. */
  #peers = new Int32Array(this.#ring.capacity);
  #sentAt = new Float64Array(this.#ring.capacity);
  #ends = new Float64Array(this.#ring.capacity);
  // Reused objects for the request or reply that is being handled.
  readonly #request = new BatchedRequest();
  readonly #batchedReply = new BatchedReply();
  readonly #sentReply = new Reply();

  constructor(node: LogNode, coordinator: BatchOwner) {
    this.#node = node;
    this.#coordinator = coordinator;
    this.#groups = new WriteGroups(node, () => this.resume());
  }

  #grow(capacity: number): void {
    const ring = this.#ring;
    this.#sinks = ring.moved(this.#sinks, new Array<ReplySink>(capacity).fill(noSink));
    this.#targets = ring.moved(this.#targets, new Int32Array(capacity));
    this.#clients = ring.moved(this.#clients, new Int32Array(capacity));
    this.#peers = ring.moved(this.#peers, new Int32Array(capacity));
    this.#sentAt = ring.moved(this.#sentAt, new Float64Array(capacity));
    this.#ends = ring.moved(this.#ends, new Float64Array(capacity));
  }

  /** The number of the next request. */
  get nextNumber(): number {
    return this.#first + this.#ring.count;
  }
  /** What the queue adds to `LogNode.requestBytes`. */
  get byteCount(): number {
    return this.#bytes.length + this.#ring.count * REQUEST_OVERHEAD_BYTES;
  }
  get isEmpty(): boolean {
    return this.#ring.count === 0;
  }

  /**
   * Copies the command. It is sent at the end of the tick. If this node is the primary, it runs at once, or with its
   * group of writes.
   */
  add(command: ClientCommand, level: Consistency, sink: ReplySink, target: number): void {
    const node = this.#node;
    const ring = this.#ring;
    const start = this.#bytes.end;
    const isRepeatable = command.isRepeatable === true && this.#coordinator.replica?.datastore.canReadAt === true;
    writeBatchedRequest(command, level, isRepeatable, this.#bytes.out);
    const { end } = this.#bytes;
    node.requestBytes += end - start + REQUEST_OVERHEAD_BYTES;
    const number = this.#first + ring.count;
    const index = ring.append() & ring.mask;
    this.#sinks[index] = sink;
    this.#targets[index] = target;
    this.#clients[index] = command.client ?? 0;
    this.#sentAt[index] = node.now;
    this.#ends[index] = end;
    const { replica, returned, batchedOrigin } = this.#coordinator;
    const mayWait = command.kind === CommandKind.Write && end - start <= GROUPED_BYTES_MAX;
    if (!mayWait) this.#groups.interrupt();
    const isHeld = mayWait && this.#holds(this.#unsentCount + 1);
    const runsHere = !isHeld && this.#unsentCount === 0 && replica?.isPrimary === true &&
      !returned.isUnknownTo(node.self, batchedOrigin, this.#first);
    if (runsHere && this.#mayFollow(node.self)) {
      this.#peers[index] = node.self;
      this.#sentCount++;
      this.#groups.sent();
      return this.#coordinator.onRequest(node.self, this.#request.set(batchedOrigin, number, command, level));
    }
    this.#peers[index] = UNSENT;
    if (this.#unsentCount++ === 0) this.#unsentStart = start;
    if (!isHeld) this.#schedule();
  }
  #holds(unsentCount: number): boolean {
    const { replica } = this.#coordinator;
    if (this.#isScheduled || replica?.isPrimary !== true) return false;
    return this.#groups.holds(unsentCount, this.#sentCount, replica.log.syncMs);
  }
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#node.schedule(this);
  }
  /** Schedules the unsent requests, after the requests ahead of them have finished. */
  resume(): void {
    if (this.#unsentCount > 0 && !this.#holds(this.#unsentCount)) this.#schedule();
  }
  /** True if requests can be sent to `target` now without overtaking an earlier request. */
  #mayFollow(target: number): boolean {
    if (this.#coordinator.orderedCount > 0 || (this.#sentCount > 0 && this.#sentTo !== target)) return false;
    this.#sentTo = target;
    return true;
  }

  flush(): void {
    this.#isScheduled = false;
    this.sendNew();
  }
  /**
   * Sends unsent requests until `window` are in flight. If there is no primary, they stay queued until one is elected.
   */
  sendNew(window = WINDOW): void {
    const unsentCount = this.#unsentCount;
    if (unsentCount === 0) return;
    const ring = this.#ring;
    const { self, sizes } = this.#node;
    const coordinator = this.#coordinator;
    const { batchedOrigin } = coordinator;
    const target = coordinator.batchedTarget;
    if (target === undefined && coordinator.awaitsElection) return coordinator.replica!.election.start();
    if (!this.#mayFollow(target ?? UNSENT)) {
      if (this.#sentCount === 0 || this.#sentTo === target) coordinator.passQueued();
      return;
    }
    if (target === undefined) {
      for (const request of this.takeUnsent(window)) coordinator.sendAlone(request);
      return;
    }
    // A primary that delays single clients must also get the requests of the others.
    const count = coordinator.isBusy ? unsentCount : Math.min(unsentCount, window - this.#sentCount);
    if (count <= 0) return;
    const offset = ring.count - unsentCount;
    assert(this.#peers[ring.indexAt(offset)] === UNSENT, "a batched request is sent once");
    this.#unsentCount -= count;
    const first = this.#first + offset;
    for (let i = offset; i < offset + count; i++) this.#peers[ring.indexAt(i)] = target;
    this.#sentCount += count;
    this.#groups.sent();
    const start = this.#bytes.indexOf(this.#unsentStart);
    this.#unsentStart = this.#ends[ring.indexAt(offset + count - 1)]!;
    let requests: ByteRange = { bytes: this.#bytes.out.bytes, start, end: this.#bytes.indexOf(this.#unsentStart) };
    // A request that is refused synchronously leaves the queue, which can move the queue's bytes.
    if (target === self) requests = copyRange(requests);
    const clients = this.#clientsOf(first, first + count);
    const message = { type: "requests", origin: batchedOrigin, first, requests, oldest: this.#first, clients } as const;
    if (target === self) coordinator.onRequests(self, message);
    else if (requests.end - requests.start <= sizes.portion) coordinator.send(target, message);
    else this.#sendPortions(target, message);
  }
  /**
   * The client of each request. The primary needs it only while locks or flow control make single clients wait.
   */
  #clientsOf(first: number, end: number): number[] | undefined {
    const hasLocks = this.#node.locks?.areUsed() === true;
    if (!hasLocks && !this.#coordinator.wasBusy) return undefined;
    const clients: number[] = [];
    for (let number = first; number < end; number++) {
      clients.push(this.#clients[this.#ring.indexAt(number - this.#first)]!);
    }
    return hasLocks || !clients.includes(0) ? clients : undefined;
  }
  /** Splits a large batch into several messages, so that the primary can start while the rest is in flight. */
  #sendPortions(target: number, { origin, first, oldest, requests: { bytes, start, end } }: Requests): void {
    const { sizes: { portion } } = this.#node;
    const endOf = (number: number) => this.#bytes.indexOf(this.#ends[this.#ring.indexAt(number - this.#first)]!);
    while (start < end) {
      let next = first + 1;
      while (endOf(next - 1) < end && endOf(next) - start <= portion) next++;
      const requests = { bytes, start, end: endOf(next - 1) };
      this.#coordinator.send(target, {
        type: "requests",
        origin,
        first,
        requests,
        oldest,
        clients: this.#clientsOf(first, next),
      });
      [first, start] = [next, requests.end];
    }
  }

  /** Takes out the oldest requests that weren't sent. */
  takeUnsent(countMax = Infinity): TakenRequest[] {
    const taken: TakenRequest[] = [];
    while (this.#unsentCount > 0 && taken.length < countMax) {
      taken.push(this.take(this.nextNumber - this.#unsentCount)!);
    }
    return taken;
  }

  /** Delivers replies to their sinks. The bytes are borrowed. */
  onReplies(from: number, message: Replies): void {
    const { bytes, start, end } = message.replies;
    const input = new BinaryReader(bytes, start, end);
    const reply = this.#batchedReply;
    this.#groups.replied(this.#unsentCount + this.#sentCount);
    while (input.offset < end) {
      const { number, start, end } = reply.read(input);
      if (this.#isAt(from, number)) this.#reply(number, bytes, start, end);
      else this.#coordinator.onLateReply(from, number, bytes.slice(start, end), message);
    }
    this.#removeReplied();
  }
  /** Delivers a reply from this node's own replica, to a request that `commandOf` has just found. */
  onOwnReply(number: number, { bytes, start, end }: Reply): void {
    this.#reply(number, bytes, start, end);
    this.#removeReplied();
  }
  /** Borrows the command of a request that this node has sent to `peer`; undefined if it was taken out. */
  commandOf(number: number, peer: number): ClientCommand | undefined {
    return this.#isAt(peer, number) ? this.#read(number).command : undefined;
  }
  /** The commands that have no reply yet. Each is valid until the next. */
  *unanswered(): Iterable<ClientCommand> {
    for (let i = 0; i < this.#ring.count; i++) {
      if (this.#peers[this.#ring.indexAt(i)] !== DONE) yield this.#read(this.#first + i).command;
    }
  }
  #isAt(peer: number, number: number): boolean {
    const offset = number - this.#first;
    return offset >= 0 && offset < this.#ring.count && this.#peers[this.#ring.indexAt(offset)] === peer;
  }
  #read(number: number): BatchedRequest {
    const offset = number - this.#first;
    const start = offset === 0 ? this.#bytes.start : this.#ends[this.#ring.indexAt(offset - 1)]!;
    const { out } = this.#bytes;
    const input = new BinaryReader(out.bytes, this.#bytes.indexOf(start), out.length);
    return this.#request.read(
      this.#coordinator.batchedOrigin,
      number,
      input,
      this.#clients[this.#ring.indexAt(offset)] || undefined,
    );
  }
  #reply(number: number, bytes: Uint8Array, start: number, end: number): void {
    const index = this.#ring.indexAt(number - this.#first);
    const sink = this.#sinks[index]!;
    this.#peers[index] = DONE;
    this.#sinks[index] = noSink;
    this.#sentCount--;
    const kind = this.#node.protocol.isError(bytes, start, end) ? ReplyKind.Error : ReplyKind.Value;
    sink.onReply(this.#targets[index]!, this.#sentReply.set(bytes, start, end, kind));
  }
  #removeReplied(): void {
    this.#removeDone();
    this.resume();
  }
  #removeDone(): void {
    const ring = this.#ring;
    const { start } = this.#bytes;
    let end = start;
    const { count } = ring;
    while (ring.count > 0 && this.#peers[ring.headIndex] === DONE) {
      end = this.#ends[ring.headIndex]!;
      ring.removeHead();
      this.#first++;
    }
    assert(this.#sentCount >= 0 && this.#sentCount <= ring.count, "a request stays queued until its one reply");
    this.#node.requestBytes -= end - start + (count - ring.count) * REQUEST_OVERHEAD_BYTES;
    this.#bytes.removeTo(end);
  }

  /**
   * Takes a request out of the queue. Returns undefined if it isn't queued, or if `from` is given and the request
   * wasn't sent to that node. Among unsent requests, only the oldest may be taken.
   */
  take(number: number, from?: number): TakenRequest | undefined {
    const ring = this.#ring;
    const offset = number - this.#first;
    if (offset < 0 || offset >= ring.count) return undefined;
    const index = ring.indexAt(offset);
    const peer = this.#peers[index]!;
    if (peer === DONE || (from !== undefined && peer !== from)) return undefined;
    if (peer === UNSENT && this.#unsentCount > 0) {
      assert(offset === ring.count - this.#unsentCount, "unsent requests leave the queue in order");
      this.#unsentCount--;
      this.#unsentStart = this.#ends[index]!;
    } else if (peer !== UNSENT) this.#sentCount--;
    const taken = {
      request: this.#read(number).keep(),
      sink: this.#sinks[index]!,
      target: this.#targets[index]!,
      peer: peer === UNSENT ? undefined : peer,
      sentAt: this.#sentAt[index]!,
    };
    this.#peers[index] = DONE;
    this.#sinks[index] = noSink;
    this.#removeDone();
    return taken;
  }
  /**
   * Takes out the requests that have been unanswered for longer than `ms`, or were sent to a node that is down or no
   * longer the primary. `silenceSince` converts a request's send time into the waiting time that counts.
   */
  takeOverdue(ms: number, silenceSince: (sentAt: number) => number, isLost: (peer: number) => boolean): TakenRequest[] {
    const { self, timings: { requestTimeout } } = this.#node;
    const ring = this.#ring;
    const target = this.#coordinator.batchedTarget;
    const isElsewhere = (peer: number) => target !== undefined && peer !== target;
    const numbers: number[] = [];
    for (let i = 0; i < ring.count; i++) {
      const index = ring.indexAt(i);
      const peer = this.#peers[index]!;
      const age = silenceSince(this.#sentAt[index]!);
      const isOverdue = peer === self || peer === UNSENT
        ? age > requestTimeout
        : peer !== DONE && (age > ms || isElsewhere(peer) || isLost(peer));
      if (isOverdue) numbers.push(this.#first + i);
    }
    return numbers.map((number) => this.take(number)!);
  }
  /** Takes out the requests that pass the test, and with an unsent one all that are unsent. */
  takeMatching(test: (command: ClientCommand) => boolean): TakenRequest[] {
    const numbers = Array.from({ length: this.#ring.count }, (_, i) => this.#first + i)
      .filter((number) => !this.#isAt(DONE, number) && test(this.#read(number).command));
    const sent = numbers.filter((number) => !this.#isAt(UNSENT, number));
    return [...sent.map((number) => this.take(number)!), ...sent.length < numbers.length ? this.takeUnsent() : []];
  }
  /** Takes out all requests. */
  takeAll(): TakenRequest[] {
    this.#unsentCount = 0;
    const numbers = Array.from({ length: this.#ring.count }, (_, i) => this.#first + i);
    return numbers.map((number) => this.take(number)).filter((taken) => taken !== undefined);
  }
}
