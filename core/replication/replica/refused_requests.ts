/**
 * The requests that a primary has refused for now, because it can't serve their consistency level yet. Their nodes send
 * them again. Later requests of the same node are refused until then: the commands that a client sends without waiting
 * for replies must run in their order.
 */
import { Consistency } from "../../consistency.ts";
import type { RequestId } from "../../effects/log_entry.ts";

export class RefusedRequests {
  /** By level, then by node. */
  readonly #groups = Array.from({ length: Consistency.EachSafeQuorum + 1 }, () => new Map<number, Group>());
  #groupCount = 0;

  get isEmpty(): boolean {
    return this.#groupCount === 0;
  }
  add({ origin, number }: RequestId, level: Consistency, now: number): void {
    const groups = this.#groups[level]!;
    let group = groups.get(origin);
    if (group === undefined) {
      groups.set(origin, group = new Group());
      this.#groupCount++;
    }
    group.add(number, now);
  }
  /** To be called when a request arrives. It may then wait for any time, for example for a lock. */
  noteArrival({ origin }: RequestId, level: Consistency, now: number): void {
    const group = this.#groups[level]!.get(origin);
    if (group !== undefined) group.arrivedAt = now;
  }
  /**
   * True if an earlier request is still to come. Otherwise this one is no longer refused. One is forgotten if others
   * still arrive `patienceMs` after its refusal: its node may have sent it to another primary.
   */
  mustWait({ origin, number }: RequestId, level: Consistency, patienceMs: number): boolean {
    const groups = this.#groups[level]!;
    const group = groups.get(origin);
    if (group === undefined) return false;
    if (number > group.first && group.arrivedAt - group.refusedAt <= patienceMs) return true;
    if (number >= group.first) group.removeTo(number);
    if (group.isEmpty && groups.delete(origin)) this.#groupCount--;
    return false;
  }
  clear(): void {
    for (const groups of this.#groups) groups.clear();
    this.#groupCount = 0;
  }
}

class Group {
  /** Ascending, from `#head` on. */
  #numbers: number[] = [];
  #head = 0;
  /** When the first one was refused last. */
  refusedAt = 0;
  /** When a request of their node arrived last. */
  arrivedAt = 0;

  get isEmpty(): boolean {
    return this.#head === this.#numbers.length;
  }
  get first(): number {
    return this.#numbers[this.#head]!;
  }
  add(number: number, now: number): void {
    if (this.isEmpty || number <= this.first) this.refusedAt = now;
    const numbers = this.#numbers;
    let index = numbers.length;
    while (index > this.#head && numbers[index - 1]! > number) index--;
    if (index === this.#head || numbers[index - 1] !== number) numbers.splice(index, 0, number);
  }
  /** Removes `number` and those before it. */
  removeTo(number: number): void {
    while (!this.isEmpty && this.first <= number) this.#head++;
  }
}
