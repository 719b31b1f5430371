/**
 * A clock that only the test advances. Timers fire in order of their time, and in the order in which they were set if
 * the time is equal. During its task a timer sees exactly its own time.
 */
import type { Clock } from "../../core/system/clock.ts";
import { settled } from "./settled.ts";

interface Timer {
  time: number;
  readonly order: number;
  readonly periodMs: number;
  /** Undefined once the timer is cancelled or over. */
  task: (() => void) | undefined;
}

export class SimClock implements Clock {
  #now: number;
  #wallOffset: number;
  #order = 0;
  #timerCount = 0;
  /** A binary heap, the next timer first. Also has cancelled ones. */
  readonly #heap: Timer[] = [];

  /** `now`: monotonic ms; `wall`: ms since 1970. */
  constructor(now = 1000, wall = 1_700_000_000_000) {
    this.#now = now;
    this.#wallOffset = wall - now;
  }

  now(): number {
    return this.#now;
  }
  wall(): number {
    // Jitter gives the time a fraction. `Date.now` has none, and replicas refuse an expiry time with one.
    return Math.floor(this.#now + this.#wallOffset);
  }
  after(delayMs: number, task: () => void): () => void {
    return this.#set(delayMs, 0, task);
  }
  every(periodMs: number, task: () => void): () => void {
    return this.#set(periodMs, periodMs, task);
  }

  /** Pending timers, including periodic ones. */
  get timerCount(): number {
    return this.#timerCount;
  }
  /** Time until the next timer fires; Infinity if there is none. */
  get nextInMs(): number {
    return (this.#next()?.time ?? Infinity) - this.#now;
  }

  /** Changes only the wall clock, as an operator or NTP does. */
  jumpWall(ms: number): void {
    this.#wallOffset += ms;
  }

  /** The total of `spend`, which is CPU time. */
  spentMs = 0;
  /** Advances time without firing timers, as code does that keeps the event loop busy. */
  spend(ms: number): void {
    this.#now += ms;
    this.spentMs += ms;
  }

  /** Advances time and fires the timers that are due. Promises that depend on them settle after the test awaits. */
  advance(ms: number): void {
    this.advanceTo(this.#now + ms);
  }
  /** `advance` until the time `end`. Stops earlier, right after a timer, if `isDone` returns true. */
  advanceTo(end: number, isDone?: () => boolean): void {
    while (this.#fire(end)) if (isDone?.()) return;
    this.#now = Math.max(this.#now, end);
  }

  /** Advances time. After each timer, waits until all promises that it resolved have settled. */
  async run(ms: number): Promise<void> {
    const end = this.#now + ms;
    await settled();
    while (this.#fire(end)) await settled();
    this.#now = end;
  }

  /** Advances time until `condition` holds. Throws after `limitMs`. */
  async until(condition: () => boolean, limitMs = 60_000): Promise<void> {
    const end = this.#now + limitMs;
    await settled();
    while (!condition()) {
      if (!this.#fire(end)) throw new Error(`false after ${limitMs} ms: ${condition}`);
      await settled();
    }
  }

  #set(delayMs: number, periodMs: number, task: () => void): () => void {
    const timer: Timer = { time: this.#now + Math.max(0, delayMs), order: this.#order++, periodMs, task };
    this.#timerCount++;
    this.#push(timer);
    return () => this.#cancel(timer);
  }
  #cancel(timer: Timer): void {
    if (timer.task !== undefined) this.#timerCount--;
    timer.task = undefined;
  }

  #next(): Timer | undefined {
    const heap = this.#heap;
    while (heap.length > 0 && heap[0]!.task === undefined) this.#removeFirst();
    return heap[0];
  }

  /** Fires the next timer if it is due by `end`. */
  #fire(end: number): boolean {
    const timer = this.#next();
    if (timer === undefined || timer.time > end) return false;
    this.#now = Math.max(this.#now, timer.time);
    const task = timer.task!;
    this.#removeFirst();
    timer.time += timer.periodMs;
    if (timer.periodMs > 0) this.#push(timer);
    else this.#cancel(timer);
    task();
    return true;
  }

  #push(timer: Timer): void {
    const heap = this.#heap;
    let index = heap.length;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (isBefore(heap[parent]!, timer)) break;
      heap[index] = heap[parent]!;
      index = parent;
    }
    heap[index] = timer;
  }
  #removeFirst(): void {
    const heap = this.#heap;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let index = 0;
    for (let child = 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++;
      if (isBefore(last, heap[child]!)) break;
      heap[index] = heap[child]!;
      index = child;
    }
    heap[index] = last;
  }
}

/** The clock of a machine whose wall clock is `offsetMs` ahead. */
export function offsetClock(clock: Clock, offsetMs: () => number): Clock {
  return {
    now: () => clock.now(),
    wall: () => clock.wall() + offsetMs(),
    after: (ms, task) => clock.after(ms, task),
    every: (ms, task) => clock.every(ms, task),
  };
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.time < b.time || (a.time === b.time && a.order < b.order);
}
