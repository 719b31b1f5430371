/**
 * Tracks the pending requests of a client that its later requests may have to wait for.
 *
 * Clients pipeline requests. Requests that go through the replication log of a key run in order. The others go to other
 * nodes, or over other links, so their order has to be enforced:
 *
 *     pending                                       has to wait for its reply
 *     GET k from the nearest replica                SET k
 *     GET k or DEL k that isn't recorded            SET k
 *     SCAN, INFO, DBSIZE from the nodes of a rack   any write
 *     any request                                   a blocking command, or a request for several logs
 *     any write                                     SCAN, INFO, DBSIZE
 *     any write                                     PUBLISH, which is *held* meanwhile, so that later requests pass it
 *     any write                                     a script that publishes, if keys have several owners or homes
 *     any write, with `atomic_commands`             a write for another owner in the same datacenter
 *     MGET a b that is validated                    any other kind of request for a or b
 *     PUBLISH                                       SUBSCRIBE; a write that may publish, at least while it is held
 *     any write, with `strict_order`                the same at every level, and a transaction
 *     any request                                   one that may use keys which it doesn't name, if keys have several owners
 *     a script that may use undeclared keys         all that can't share its queue, if keys have several owners
 *     SCRIPT LOAD, CONFIG SET on all nodes          everything
 *
 * A request that changes nothing leaves no entry in the replication log. If its reply is lost it runs again, and would
 * then see the client's later writes. So either those writes wait, or the request is *recorded*: the primary logs its
 * reply in any case.
 *
 * Replies leave in order, so one from a distant datacenter keeps the later ones in the queue. What has to wait for those
 * continues as soon as they have arrived.
 *
 * The coordinator classifies each request (coordinator/request_order.ts).
 */
import { assert } from "../lib/assert.ts";
import { Deque } from "../lib/deque.ts";
import type { RingBuffer } from "../lib/ring_buffer.ts";
import type { ReplySink } from "./reply.ts";
import { Precedence, type Request } from "./request.ts";

/** Stands for no request. */
const NONE = -1;
/** Stands for several owners, or one that isn't known. */
export const ANY_OWNER = -2;
const NO_KEYS = new Int32Array(0);
/** Above this number of keys, a write waits whatever its key is. A power of two. */
const KEYS_MAX = 1024;
/** Reads are recorded once this many writes of their pipeline have had to wait. */
const WAITS_MAX = 2;
/** A message is held only while the unanswered ones that were held have less than this size. */
const HELD_BYTES_MAX = 4 * 2 ** 20;

/** What an unanswered request is. The bits above these have the index of its route, or the size of a held message. */
const Mark = { Request: 1, Write: 2, Read: 4, ReadOfAll: 8, Message: 16 } as const;
const MARK_BITS = 5;

/** The unanswered requests of a client that go to one datacenter. Those of different routes have no order. */
export class RouteOrder {
  count = 0;
  writeCount = 0;
  /** The id of the owner of all unanswered writes. */
  writeOwner = ANY_OWNER;
  /** Set while a write waits for one at another owner. It takes the route's later requests (coordinator/atomic/). */
  deferred:
    | {
      accepts(request: Request): boolean;
      add(request: Request, owner: number, number: number): void;
      onAnswered(number: number): void;
    }
    | undefined = undefined;
  /** True if the last deferred requests became a transaction. The next pipeline is then deferred from its start. */
  expectsTransaction = false;
  /** True while the deferred requests wait for a change of the cluster. */
  isPaused = false;

  constructor(readonly name: string | undefined, readonly index: number) {}

  /** True if a write for this owner could overtake an unanswered one. */
  writesElsewhere(owner: number): boolean {
    return this.writeCount > 0 && (owner === ANY_OWNER || owner !== this.writeOwner);
  }
}

export class PendingOrder {
  /** The last request has to finish before any other begins. */
  isExclusive = false;
  /**
   * Holds all pending requests while scripts are tried, or while commands gather for one transaction. What it accepts
   * needn't wait for an exclusive request.
   */
  tries:
    | { accepts(request: Request): boolean; add(request: Request, sink: ReplySink, target: number): void }
    | undefined;
  /** The route of the last request for keys. */
  current: RouteOrder = new RouteOrder(undefined, 0);
  /** The other datacenter to which the last write went (coordinator/home_routes.ts). */
  writeRoute: string | undefined = undefined;
  /** True if the transaction that is being queued may publish. */
  hasQueuedMessage = false;
  /** False until the order of the client's requests has mattered. Until then, `add` and `onAnswered` aren't called. */
  hasMarks = false;
  /** The other datacenter in which the last request for keys uses merged keys (coordinator/home_copies.ts). */
  mixedRoute: string | undefined = undefined;
  /** More input follows the request that is being submitted. */
  isFollowed = false;
  /** The number of writes in the current pipeline that had to wait for a read, and whether any write ever had to. */
  #waits = 0;
  #hasWaited = false;
  #awaitsCluster = false;
  /** Like `awaitsCluster`, for the move of a home. A request that awaits anything else goes to the home that it had. */
  awaitsMove = false;
  readonly #ring: RingBuffer;
  readonly #isUnanswered: (number: number) => boolean;
  readonly #routes = [this.current];
  /** For each entry of the ring; 0 once it has its reply. */
  #marks: Uint32Array;
  /** The numbers of unanswered requests with each `Mark`. */
  #requestCount = 0;
  #writeCount = 0;
  #readCount = 0;
  #readOfAllCount = 0;
  #messageCount = 0;
  #held: Deque<{ readonly number: number; send(): void }> | undefined;
  #heldBytes = 0;
  /** While messages are held: all writes before this number have their replies. */
  #writtenEnd = 0;
  /** Number of the last write. */
  #write = NONE;
  /** Number of the last request that isn't a plain read. */
  #other = NONE;
  /** Number of the last message that was sent to other nodes. */
  #message = NONE;
  /** `RouteOrder.writeOwner` before the last write began. */
  #earlierOwner = NONE;
  /** Numbers of the last validated read, and of the last one that had to be repeated. */
  #validated = NONE;
  #repeated = NONE;
  /** A circular list of the keys of reads, as pairs of the read's number and the key's hash. */
  #keys = NO_KEYS;
  /** Index of the oldest pair, which is overwritten next. */
  #nextKey = 0;

  /** `ring` has the pending requests. */
  constructor(ring: RingBuffer, isUnanswered: (number: number) => boolean) {
    this.#isUnanswered = isUnanswered;
    this.#ring = ring;
    this.#marks = new Uint32Array(ring.capacity);
  }

  #useMarks(): void {
    if (this.hasMarks) return;
    this.hasMarks = true;
    for (let offset = 0; offset < this.#ring.count; offset++) {
      const number = this.#ring.numberAt(offset);
      if (this.#isUnanswered(number)) this.add(number);
    }
  }
  /** To be called for each new entry of the ring. */
  add(number: number): void {
    const index = number & this.#ring.mask;
    if (number === this.#message) {
      this.#messageCount++;
      return void (this.#marks[index] = Mark.Message);
    }
    const route = this.current;
    const isWrite = number === this.#write;
    this.#marks[index] = route.index << MARK_BITS | Mark.Request | (isWrite ? Mark.Write : 0);
    this.#requestCount++;
    route.count++;
    if (!isWrite) return;
    this.#writeCount++;
    route.writeCount++;
  }
  /** Returns true if it was the last unanswered request of its route, so that a waiting one may be able to begin. */
  onAnswered(number: number): boolean {
    const index = number & this.#ring.mask;
    const mark = this.#marks[index]!;
    assert(mark !== 0, "a request gets one reply");
    this.#marks[index] = 0;
    if ((mark & Mark.Message) !== 0) {
      this.#heldBytes -= mark >>> MARK_BITS;
      return --this.#messageCount === 0;
    }
    const route = this.#routes[mark >>> MARK_BITS]!;
    this.#requestCount--;
    route.count--;
    if ((mark & Mark.Read) !== 0) this.#readCount--;
    if ((mark & Mark.ReadOfAll) !== 0) this.#readOfAllCount--;
    if ((mark & Mark.Write) !== 0) {
      this.#writeCount--;
      route.writeCount--;
      if (this.#held !== undefined) this.#sendHeld();
    }
    route.deferred?.onAnswered(number);
    return route.count === 0;
  }
  /** Like `onAnswered`, for a write whose reply only waits for the receivers of its messages. */
  onWritten(number: number): boolean {
    const isLast = this.onAnswered(number);
    this.#marks[number & this.#ring.mask] = Mark.Message;
    this.#messageCount++;
    return isLast;
  }
  grow(capacity: number): void {
    this.#marks = this.#ring.moved(this.#marks, new Uint32Array(capacity));
  }

  /** The other datacenter to which the last request for keys went (coordinator/home_routes.ts). */
  get route(): string | undefined {
    return this.current.name;
  }
  set route(name: string | undefined) {
    if (name === this.current.name) return;
    this.#useMarks();
    this.current = this.routeTo(name);
  }
  routeTo(name: string | undefined): RouteOrder {
    const routes = this.#routes;
    for (let i = 0; i < routes.length; i++) if (routes[i]!.name === name) return routes[i]!;
    routes.push(new RouteOrder(name, routes.length));
    return routes.at(-1)!;
  }
  /** The numbers of the unanswered requests of the current route. */
  findUnanswered(): Set<number> {
    this.#useMarks();
    const ring = this.#ring;
    const numbers = Array.from({ length: ring.count }, (_, offset) => ring.numberAt(offset));
    return new Set(numbers.filter((number) => {
      const mark = this.#marks[number & ring.mask]!;
      return (mark & Mark.Request) !== 0 && mark >>> MARK_BITS === this.current.index;
    }));
  }
  get hasDeferred(): boolean {
    const routes = this.#routes;
    for (let i = 0; i < routes.length; i++) if (routes[i]!.deferred !== undefined) return true;
    return false;
  }
  /** No unanswered request has been sent: they wait for a change of the cluster, which mustn't wait for them. */
  get awaitsCluster(): boolean {
    return this.#awaitsCluster || this.awaitsMove ||
      (this.#requestCount > 0 && this.#routes.every(({ count, isPaused }) => count === 0 || isPaused));
  }
  set awaitsCluster(isWaiting: boolean) {
    this.#awaitsCluster = isWaiting;
  }

  /** True if anything but a message is unanswered. */
  get hasRequest(): boolean {
    return (this.hasMarks ? this.#requestCount : this.#ring.count) > 0;
  }
  /** True if all that is unanswered besides one request are messages. */
  get followsOnlyMessages(): boolean {
    return this.#messageCount > 0 && this.#requestCount <= 1;
  }
  get hasWrite(): boolean {
    return this.#writeCount > 0;
  }
  /** True if a write to another datacenter than this one is unanswered. */
  writesBesides(route: string | undefined): boolean {
    return this.#writeCount > this.routeTo(route).writeCount;
  }
  /** Returns a predicate that is true when the writes that were sent so far have their replies. */
  markWrites(): () => boolean {
    const write = this.#write;
    return () => write === NONE || !this.#ring.has(write) || this.awaitsCluster;
  }
  /** Like `markWrites`, for all requests that a move has to wait for. */
  markAll(): () => boolean {
    const last = this.#ring.count === 0 ? NONE : this.#ring.lastNumber;
    return () => !this.#isPending(last) || this.awaitsMove;
  }
  /** True if a read is unanswered that later writes could overtake. A write that isn't recorded counts as a read. */
  get hasRead(): boolean {
    return this.#readCount > 0;
  }

  /** Notes the next request, and returns what it follows. */
  begin(isPlainRead: boolean): Precedence {
    if (!isPlainRead) this.#other = this.#ring.nextNumber;
    else if (this.#ring.count === 0) return Precedence.First;
    return isPlainRead && !this.#isPending(this.#other) ? Precedence.AfterReads : Precedence.AfterOthers;
  }
  /** Marks the next request as a write. */
  beginWrite(): void {
    this.#useMarks();
    const route = this.current;
    this.#earlierOwner = route.writeCount > 0 ? route.writeOwner : NONE;
    this.#write = this.#ring.nextNumber;
    route.writeOwner = ANY_OWNER;
  }
  /** Notes the owner of that write. Returns true if it should be deferred, usually because it could overtake another. */
  routeWrite(owner: number): boolean {
    const overtakes = this.#earlierOwner !== NONE && (owner === ANY_OWNER || owner !== this.#earlierOwner);
    if (!overtakes) this.current.writeOwner = owner;
    return overtakes || (this.current.expectsTransaction && this.isFollowed);
  }

  /** Notes a read that may be repeated after later requests have run (coordinator/atomic/validated_reads.ts). */
  addValidatedRead(number: number): void {
    this.#validated = number;
  }
  get hasValidatedRead(): boolean {
    return this.#isPending(this.#validated);
  }
  /** A validated read is repeated. No other one may begin until all that are pending have their replies. */
  repeatRead(): void {
    this.#repeated = this.#validated;
  }
  get repeatsRead(): boolean {
    return this.#isPending(this.#repeated);
  }

  /** Marks the next request as a message for other nodes. */
  beginMessage(): void {
    this.#useMarks();
    this.#message = this.#ring.nextNumber;
  }
  get hasMessage(): boolean {
    return this.#messageCount > 0;
  }
  get hasHeld(): boolean {
    return this.#held !== undefined;
  }
  canHold(bytes: number): boolean {
    return this.#heldBytes + bytes <= HELD_BYTES_MAX;
  }
  /** Calls `send` for the newest message, which has this number, once the writes before it have their replies. */
  hold(number: number, bytes: number, send: () => void): void {
    assert(this.hasWrite && this.canHold(bytes), "a message is held behind a write, and within its limit");
    if (this.#held === undefined) this.#writtenEnd = this.#ring.head;
    (this.#held ??= new Deque()).push({ number, send });
    this.#heldBytes += bytes;
    this.#marks[number & this.#ring.mask]! |= bytes << MARK_BITS;
    this.#sendHeld();
  }
  #sendHeld(): void {
    const { mask } = this.#ring;
    while (this.#held !== undefined && (this.#marks[this.#writtenEnd & mask]! & Mark.Write) === 0) {
      const held = this.#held;
      if ((this.#writtenEnd++ & mask) !== (held.at(0)!.number & mask)) continue;
      if (held.length === 1) this.#held = undefined;
      held.shift()!.send();
    }
  }

  /** A write has to wait for a read. */
  noteWait(): void {
    this.#waits++;
    this.#hasWaited = true;
  }
  /**
   * Decides whether the request that is being submitted is recorded. Most writes have an entry anyway, so every write
   * that may have a successor is recorded. A recorded read costs as much as a write, so reads are recorded only if
   * waiting would cost more.
   */
  records(isWrite: boolean): boolean {
    if (!this.isFollowed) this.#waits = 0;
    return isWrite ? this.isFollowed || this.#ring.count > 0 || this.#hasWaited : this.#waits >= WAITS_MAX;
  }

  /** Later writes of the key with this hash could overtake the read with this number. */
  addRead(number: number, keyHash: number): void {
    if (this.#addMark(number, Mark.Read)) this.#readCount++;
    if (this.#keys.length === 0 || this.#isPending(this.#keys[this.#nextKey]!)) {
      if (this.#keys.length === 2 * KEYS_MAX) return this.addReadOfAll(number);
      this.#growKeys();
    }
    const keys = this.#keys;
    keys[this.#nextKey] = number;
    keys[this.#nextKey + 1] = keyHash;
    this.#nextKey = (this.#nextKey + 2) & (keys.length - 1);
  }
  #growKeys(): void {
    const old = this.#keys;
    this.#keys = new Int32Array(Math.max(8, 2 * old.length)).fill(NONE);
    for (let i = 0; i < old.length; i++) this.#keys[i] = old[(this.#nextKey + i) & (old.length - 1)]!;
    this.#nextKey = old.length;
  }
  /** Adds a read that may need any key. */
  addReadOfAll(number: number): void {
    if (this.#addMark(number, Mark.Read)) this.#readCount++;
    if (this.#addMark(number, Mark.ReadOfAll)) this.#readOfAllCount++;
  }
  /** Returns false if the request has the mark already, or its reply. */
  #addMark(number: number, mark: number): boolean {
    this.#useMarks();
    const index = number & this.#ring.mask;
    if ((this.#marks[index]! & (Mark.Request | mark)) !== Mark.Request) return false;
    this.#marks[index]! |= mark;
    return true;
  }
  /** True if an unanswered read may need the key with this hash. */
  reads(keyHash: number): boolean {
    const keys = this.#keys;
    for (let back = 2; back <= keys.length; back += 2) {
      const index = (this.#nextKey - back) & (keys.length - 1);
      if (!this.#isPending(keys[index]!)) break;
      if (keys[index + 1] === keyHash && this.#marks[keys[index]! & this.#ring.mask] !== 0) return true;
    }
    return this.#readOfAllCount > 0;
  }
  #isPending(number: number): boolean {
    return number !== NONE && this.#ring.has(number);
  }
}

/** Different keys may have the same hash, but seldom do. */
export function hashKey(bytes: Uint8Array, start: number, end: number): number {
  let hash = end - start;
  for (let i = start; i < end; i++) hash = Math.imul(hash, 31) + bytes[i]! | 0;
  return hash;
}
