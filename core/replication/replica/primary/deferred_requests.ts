/**
 * Requests that a primary has deferred, because other nodes can't keep up with what it sends:
 *
 *     a majority lags                         the requests of all coordinators wait
 *     a coordinator has many unread replies   the requests of that coordinator wait
 *
 * This bounds all buffers. Coordinators are told that their requests are waiting, so they don't retry them.
 */
import { Deque } from "../../../lib/deque.ts";
import type { LogRequest } from "../../messages/messages.ts";

export class DeferredRequests {
  /** False if no request has to wait. */
  isActive = false;
  #isBehind = false;
  /** Nodes with many unread replies. */
  readonly #full = new Set<number>();
  /** The deferred requests of each coordinator, oldest first. */
  readonly #queues = new Map<number, Deque<LogRequest>>();

  /** Set to true while a majority lags, which defers all requests. */
  set isBehind(isBehind: boolean) {
    this.#isBehind = isBehind;
    this.#update();
  }
  setFull(node: number, isFull: boolean): void {
    if (isFull) this.#full.add(node);
    else this.#full.delete(node);
    this.#update();
  }
  get full(): Iterable<number> {
    return this.#full;
  }
  get isAnyFull(): boolean {
    return this.#full.size > 0;
  }
  #update(): void {
    this.isActive = this.#isBehind || this.#full.size > 0 || this.#queues.size > 0;
  }

  /** True if the next request from `node` must be deferred, if only to stay after its earlier requests. */
  holds(node: number): boolean {
    return this.#queues.has(node) || this.#isBlocked(node);
  }
  #isBlocked(node: number): boolean {
    return this.#isBehind || this.#full.has(node);
  }
  /** The nodes whose requests wait. */
  get nodes(): Iterable<number> {
    return this.#queues.keys();
  }

  /** Defers a request, which must own its bytes. */
  add(node: number, request: LogRequest): void {
    let queue = this.#queues.get(node);
    if (queue === undefined) this.#queues.set(node, queue = new Deque());
    queue.push(request);
    this.#update();
  }
  /**
   * Passes the requests that no longer have to wait to `run`, oldest first for each node. `run` may turn backpressure
   * on again.
   */
  release(run: (node: number, request: LogRequest) => void): void {
    for (const [node, queue] of this.#queues) {
      while (queue.length > 0 && !this.#isBlocked(node)) run(node, queue.shift()!);
      if (queue.length === 0) this.#queues.delete(node);
    }
    this.#update();
  }
  /** Removes and returns all requests, or only those of the coordinator `from`. */
  takeAll(from?: number): readonly (readonly [node: number, request: LogRequest])[] {
    const taken: [number, LogRequest][] = [];
    for (const [node, queue] of this.#queues) {
      if (from !== undefined && node !== from) continue;
      for (let request = queue.shift(); request !== undefined; request = queue.shift()) taken.push([node, request]);
      this.#queues.delete(node);
    }
    this.#update();
    return taken;
  }
}
