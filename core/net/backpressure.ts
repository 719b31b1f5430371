/**
 * Limits the memory of buffers, and throttles only the connections that use that memory. Buffers larger than those of
 * an idle connection are charged to two budgets, which share `buffer_budget`:
 *
 *     requests:  client -> ReadBuffer -> WriteBuffer -> datastore
 *     replies:   datastore -> ReadBuffer -> WriteBuffer -> client
 *
 * Links to datastores and peers keep reading, whether or not a client reads its replies: other clients wait for later
 * replies on the same link. Unread replies are charged to their connection. Above `Budget.connectionBytesMax` this node
 * accepts no more requests from it. It closes the connection at `client_output_buffer_limit`, or when `buffer_budget`
 * is full and no other connection has more unread replies (eviction.ts).
 *
 * A connection also waits while the link that received its last request is overloaded (`BusyLink`). It may always have
 * one request in flight.
 *
 * Only large requests and replies wait for memory. The invariant: no stage waits for memory that a stage before it
 * holds. From the last stage to the first:
 *
 * 1. Output to a client waits for that client only.
 * 2. A link starts to read a reply that is larger than its read buffer only while the reply budget isn't exceeded: it
 *    waits for 1, and for large replies that other links have begun to read. Such a reply gets its memory, or exceeds
 *    the budget, one at a time.
 * 3. Requests to a datastore wait for that datastore, which may wait until this node reads its replies: for 2.
 * 4. A large request is submitted only while no link is congested: it waits for 3.
 * 5. A large request that has begun gets its memory, or exceeds the budget, one at a time: it waits for its client to
 *    send the rest, then for 4.
 *
 * The invariant also holds between nodes. Requests of peers and the replies to them have budgets of their own, an
 * eighth of the total each. A link to a peer reads large replies while the budget of the clients' replies isn't
 * exceeded, whatever is owed to peers. So a reply to a peer waits for that peer's clients, and for nothing on this
 * node. A peer's request waits for the datastore and for the replies to peers, never for a link to a peer.
 *
 * So every wait ends at a socket, and there a deadline ends it: `UpstreamSession` closes a link that makes no progress,
 * and `Eviction` a connection that others wait for.
 */
import { assert } from "../lib/assert.ts";
import type { BufferUsage } from "../frontend/node_view.ts";
import { ReplyBudget } from "../pipeline/reply_buffer.ts";
import { Budget } from "./budget.ts";
import { BufferPool } from "./buffer_pool.ts";
import { Eviction } from "./eviction.ts";

const TRIM_MS = 2000;

/** Whose requests wait while a link is congested. */
export const Throttled = {
  /** Clients and peers: nothing works without the datastore. */
  All: 0,
  /** Only clients: if peers were throttled, two nodes could wait for each other forever. */
  Clients: 1,
} as const;
export type Throttled = typeof Throttled[keyof typeof Throttled];

/** An overloaded link, as seen by the connections that send requests to it. */
export interface BusyLink {
  /** True while a connection of this kind, which waits for `inFlight` replies, should send no more requests. */
  throttles(kind: "client" | "peer", inFlight: number): boolean;
}

export class Backpressure {
  readonly limitBytes: number;
  readonly memory: BufferPool;
  readonly requests: Budget;
  readonly replies: Budget;
  readonly peerRequests: Budget;
  readonly peerReplies: Budget;
  /** The budget for replies that wait for earlier ones. It isn't part of `limitBytes`. */
  readonly deferredReplies: ReplyBudget;
  readonly eviction: Eviction = new Eviction();
  /** Set by a busy link that gets a request. To be reset before requests are submitted. */
  busyLink: BusyLink | undefined;
  /** Number of congested links, by `Throttled`. */
  readonly #congestedLinks = [0, 0];
  #trimmedAt = 0;
  #waiters: (() => void)[] = [];
  /** Links that wait before they read a large reply. */
  #waitingLinks = 0;
  #isEvicting = false;

  /** `hasPeers`: other nodes connect to this one. */
  constructor(limitBytes: number, hasPeers = false, deferredRepliesBytes: number = limitBytes / 4) {
    this.limitBytes = limitBytes;
    this.memory = new BufferPool(limitBytes, () => this.usedBytes);
    const onChange = (exceeded: boolean) => exceeded ? this.#evictIfFull() : this.wakeWaiters();
    const peerBytes = hasPeers ? limitBytes / 8 : 0;
    this.requests = new Budget(limitBytes / 2 - peerBytes, this.memory);
    this.replies = new Budget(limitBytes / 2 - peerBytes, this.memory, onChange);
    this.peerRequests = new Budget(peerBytes, this.memory);
    this.peerReplies = new Budget(peerBytes, this.memory, onChange);
    this.deferredReplies = new ReplyBudget(deferredRepliesBytes, this.memory);
  }

  get usedBytes(): number {
    return this.requests.usedBytes + this.replies.usedBytes + this.peerRequests.usedBytes + this.peerReplies.usedBytes;
  }
  /** The memory in use, for statistics. */
  get usage(): BufferUsage {
    return {
      usedBytes: this.usedBytes,
      limitBytes: this.limitBytes,
      deferredReplyBytes: this.deferredReplies.usedBytes,
      deferredReplyBytesMax: this.deferredReplies.limitBytes,
      allocated: this.memory.created,
      free: this.memory.idleCount,
      freeBytes: this.memory.idleBytes,
      evictions: this.evictions,
    };
  }
  /** Connections closed to free memory. */
  get evictions(): number {
    return this.eviction.count;
  }

  /** A link has too many unsent bytes. */
  congest(throttled: Throttled = Throttled.All): void {
    this.#congestedLinks[throttled]!++;
  }
  decongest(throttled: Throttled = Throttled.All): void {
    const left = --this.#congestedLinks[throttled]!;
    assert(left >= 0, "a link is decongested once");
    if (left === 0) this.wakeWaiters();
  }
  /** True while a link has too many unsent bytes: large requests wait then. */
  isCongested(kind: "client" | "peer"): boolean {
    const [all, clients] = this.#congestedLinks;
    return all! > 0 || (kind === "client" && clients! > 0);
  }

  /** Settles when the pause may be over: check again. */
  wait(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }
  wakeWaiters(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const resolve of waiters) resolve();
  }

  /** Like `wait`, for a link that is about to read a large reply. Also evicts stuck connections. */
  async waitForReplies(): Promise<void> {
    this.#waitingLinks++;
    const room = this.wait();
    this.#evictStuck();
    await room;
    this.#waitingLinks--;
  }

  /** Unread replies exceed their share of the memory. */
  get hasManyReplies(): boolean {
    return this.replies.exceeded || this.peerReplies.exceeded;
  }
  /** Unread replies exceed their share of the memory, and no other part is free. */
  get #isFull(): boolean {
    return this.usedBytes > this.limitBytes && this.hasManyReplies;
  }
  #evictIfFull(): void {
    if (!this.#isFull || this.#isEvicting) return;
    this.#isEvicting = true;
    const missingBytes = () => this.#isFull ? this.usedBytes - this.limitBytes : 0;
    // Deferred, because the connection to close may be in the middle of receiving a reply.
    queueMicrotask(() => {
      this.#isEvicting = false;
      this.eviction.closeUnread(this.#replyBudgets, missingBytes);
    });
  }
  #evictStuck(): void {
    if (this.hasManyReplies) this.eviction.closeStuck(this.#replyBudgets, () => !this.hasManyReplies);
  }
  get #replyBudgets(): readonly Budget[] {
    return [this.replies, this.peerReplies];
  }

  /** Closes connections that others wait for. To be called a few times per second. */
  sweep(now: number, patienceMs: number): void {
    if (now - this.#trimmedAt >= TRIM_MS) {
      this.#trimmedAt = now;
      this.memory.trim();
    }
    this.#evictIfFull();
    if (this.#waitingLinks > 0) this.#evictStuck();
    const scarce = [this.requests, this.peerRequests].filter((budget) => budget.hasWaiters);
    for (const budget of this.#replyBudgets) {
      if (budget.hasWaiters || (budget.exceeded && this.#waitingLinks > 0)) scarce.push(budget);
    }
    this.eviction.sweep(now, patienceMs, scarce);
  }
}

const DEFAULT_BYTES_MAX = 256 * 1024 ** 2;

/**
 * The default of `buffer_budget`. Buffers are outside the JavaScript heap; both must fit the machine or container. Its
 * memory is known from the heap limit, which the runtime derives from it (for a container only if DENO_USE_CGROUPS is
 * set):
 *
 *     memory     heap limit     buffers     deferred replies     left for the datastore and the process
 *     512 MB     262 MB         131 MB       33 MB                86 MB
 *     1 GB       512 MB         256 MB       64 MB               192 MB
 *     16 GB      4 GB           256 MB      512 MB               the rest
 *
 * One request of `requestBytesMax` always fits.
 */
export function defaultBufferBudget(heapLimitBytes: number, requestBytesMax: number): number {
  return Math.max(requestBytesMax, Math.min(DEFAULT_BYTES_MAX, Math.floor(heapLimitBytes / 2)));
}

/** Memory for deferred replies (reply_buffer.ts), in bytes. It is large because requests fail when it runs out. */
export function deferredRepliesBudget(heapLimitBytes: number, bufferBudgetBytes: number): number {
  return Math.floor(Math.max(bufferBudgetBytes / 4, heapLimitBytes / 8));
}
