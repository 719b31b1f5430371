/**
 * Requests that a primary runs later, because others can't take what it sends as fast as they ask for it:
 *
 *     followers lack entries           all nodes wait with their next requests
 *     a node has many unread replies   that node waits
 *
 * So no buffer grows without a limit. The nodes are told that their requests wait, and don't send them again.
 */
import { Deque } from "../../lib/deque.ts";
import type { LogRequest } from "../messages/messages.ts";

export class HeldRequests {
  /** False if no request has to wait. */
  isActive = false;
  #isBehind = false;
  /** Nodes with many unread replies. */
  readonly #full = new Set<number>();
  /** By node, oldest first. */
  readonly #queues = new Map<number, Deque<LogRequest>>();

  /** Followers lack entries. */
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

  /** The next request of this node has to wait, behind those that do. */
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

  /** The request owns its bytes. */
  add(node: number, request: LogRequest): void {
    let queue = this.#queues.get(node);
    if (queue === undefined) this.#queues.set(node, queue = new Deque());
    queue.push(request);
    this.#update();
  }
  /** Removes the oldest request that needn't wait any more. `run` gets it, and may make others wait again. */
  release(run: (node: number, request: LogRequest) => void): void {
    for (const [node, queue] of this.#queues) {
      while (queue.length > 0 && !this.#isBlocked(node)) run(node, queue.shift()!);
      if (queue.length === 0) this.#queues.delete(node);
    }
    this.#update();
  }
  /** Removes the requests of a node, or all. */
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
