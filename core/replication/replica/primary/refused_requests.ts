/**
 * Keeps pipelined commands in order across refusals. When a primary refuses a request because it can't meet the
 * consistency level yet, the coordinator resends it. Until it arrives again, later requests from the same origin are
 * refused too.
 *
 * For example, a client pipelines `SET k 1` and `SET k 2`, and the quorum returns just after the first was refused. If
 * the second ran now, the resent first command would overwrite it.
 *
 * A request id consists of an *origin*, a random number that identifies the sending process, and a sequence number.
 */
import { Consistency } from "../../../pipeline/consistency.ts";
import type { RequestId } from "../../../effects/log_entry.ts";

export class RefusedRequests {
  /** The refused requests by consistency level, then by origin. */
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
  /** Call as soon as a request arrives, because it may then wait indefinitely, for example for a lock. */
  noteArrival({ origin }: RequestId, level: Consistency, now: number): void {
    const group = this.#groups[level]!.get(origin);
    if (group !== undefined) group.arrivedAt = now;
  }
  /**
   * True if an earlier refused request has yet to be resent. Otherwise this request stops counting as refused. A
   * refused request is forgotten if others still arrive `patienceMs` after its refusal, because it may have gone to
   * another primary.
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
  /** The numbers of the refused requests, in ascending order from `#head`. */
  #numbers: number[] = [];
  #head = 0;
  /** When the oldest request was last refused. */
  refusedAt = 0;
  /** When a request from this origin last arrived. */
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
  /** Removes all numbers up to and including `number`. */
  removeTo(number: number): void {
    while (!this.isEmpty && this.first <= number) this.#head++;
  }
}
