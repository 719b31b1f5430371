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
 *     any write                                     PUBLISH; a script that publishes, if keys have several owners
 *     any write, with `atomic_commands`             a write for another owner
 *     MGET a b that is validated                    any other kind of request for a or b
 *     PUBLISH                                       a write that may publish
 *     any write, with `strict_order`                the same at every level, and a transaction
 *     any request                                   one that may use keys which it doesn't name, if keys have several owners
 *     a script that may use undeclared keys         all that can't share its queue, if keys have several owners
 *     SCRIPT LOAD, CONFIG SET on all nodes          everything
 *
 * A request that changes nothing leaves no entry in the replication log. If its reply is lost it runs again, and would
 * then see the client's later writes. So either those writes wait, or the request is *recorded*: the primary logs its
 * reply in any case.
 *
 * The coordinator classifies each request (coordinator/request_order.ts).
 */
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
  /** Set while a write waits for one at another owner. It takes all later requests (coordinator/atomic/). */
  deferred:
    | {
      accepts(request: Request): boolean;
      add(request: Request, owner: number, number: number): void;
      onAnswered(number: number): void;
    }
    | undefined;
  /** True if the last deferred requests became a transaction. The next pipeline is then deferred from its start. */
  expectsTransaction = false;
  /** No pending request has been sent: they wait for a change of the cluster, which mustn't wait for them. */
  awaitsCluster = false;
  /** The other datacenter to which the last request for keys went, and the last write (coordinator/home_routes.ts). */
  route: string | undefined = undefined;
  writeRoute: string | undefined = undefined;
  /** More input follows the request that is being submitted. */
  isFollowed = false;
  /** The number of writes in the current pipeline that had to wait for a read, and whether any write ever had to. */
  #waits = 0;
  #hasWaited = false;
  readonly #ring: RingBuffer;
  /** Number of the last write. */
  #write = NONE;
  /** Number of the last request that isn't a plain read. */
  #other = NONE;
  /** Number of the last message that was sent to other nodes. */
  #message = NONE;
  /** The id of the owner of all pending writes, and the same before the last write began. */
  #writeOwner = ANY_OWNER;
  #earlierOwner = NONE;
  /** Numbers of the last validated read, and of the last one that had to be repeated. */
  #validated = NONE;
  #repeated = NONE;
  /** Number of the last read that later writes could overtake. A write that isn't recorded counts as a read. */
  #read = NONE;
  /** Number of the last such read that may need any key. */
  #readOfAll = NONE;
  /** A circular list of the other reads' keys, as pairs of the read's number and the key's hash. */
  #keys = NO_KEYS;
  /** Index of the oldest pair, which is overwritten next. */
  #nextKey = 0;

  /** `ring` has the pending requests. */
  constructor(ring: RingBuffer) {
    this.#ring = ring;
  }

  get hasWrite(): boolean {
    return this.#isPending(this.#write);
  }
  /** Returns a predicate that is true when the writes that were sent so far have their replies. */
  markWrites(): () => boolean {
    const write = this.#write;
    return () => write === NONE || !this.#ring.has(write) || this.awaitsCluster;
  }
  /** Like `markWrites`, for all requests. */
  markAll(): () => boolean {
    const last = this.#ring.count === 0 ? NONE : this.#ring.lastNumber;
    return () => !this.#isPending(last);
  }
  /** True if a read is pending that later writes could overtake. */
  get hasRead(): boolean {
    return this.#isPending(this.#read);
  }

  /** Notes the next request, and returns what it follows. */
  begin(isPlainRead: boolean): Precedence {
    if (!isPlainRead) this.#other = this.#ring.nextNumber;
    else if (this.#ring.count === 0) return Precedence.First;
    return isPlainRead && !this.#isPending(this.#other) ? Precedence.AfterReads : Precedence.AfterOthers;
  }
  /** Marks the next request as a write. */
  beginWrite(): void {
    this.#earlierOwner = this.hasWrite ? this.#writeOwner : NONE;
    this.#write = this.#ring.nextNumber;
    this.#writeOwner = ANY_OWNER;
  }
  /** Notes the owner of that write. Returns true if it should be deferred, usually because it could overtake another. */
  routeWrite(owner: number): boolean {
    const overtakes = this.#earlierOwner !== NONE && (owner === ANY_OWNER || owner !== this.#earlierOwner);
    if (!overtakes) this.#writeOwner = owner;
    return overtakes || (this.expectsTransaction && this.isFollowed);
  }
  /** True if a write for this owner could overtake a pending one. */
  writesElsewhere(owner: number): boolean {
    return this.hasWrite && (owner === ANY_OWNER || owner !== this.#writeOwner);
  }
  /** To be called before the last deferred requests are sent. `owner` is that of their writes. */
  endDeferring(owner: number = ANY_OWNER): void {
    this.deferred = undefined;
    this.#writeOwner = owner;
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
    this.#message = this.#ring.nextNumber;
  }
  get hasMessage(): boolean {
    return this.#isPending(this.#message);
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
    this.#read = number;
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
    this.#read = this.#readOfAll = number;
  }
  /** True if a pending read may need the key with this hash. */
  reads(keyHash: number): boolean {
    const keys = this.#keys;
    for (let back = 2; back <= keys.length; back += 2) {
      const index = (this.#nextKey - back) & (keys.length - 1);
      if (!this.#isPending(keys[index]!)) break;
      if (keys[index + 1] === keyHash) return true;
    }
    return this.#isPending(this.#readOfAll);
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
