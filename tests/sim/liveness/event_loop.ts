/**
 * The event loop of one process, which can be blocked while the rest of the cluster runs on. Its timers and I/O wait
 * meanwhile. Code that blocks it, such as a synchronous write, sees the later time at once, and what it then sends
 * leaves at that time.
 */
import type { Clock } from "../../../core/system/clock.ts";

/** Longer than any run. */
export const FOREVER_MS = 3_600_000;

export class EventLoop implements Clock {
  readonly #clock: Clock;
  #blockedUntil = 0;
  #timers: (() => void)[] = [];
  #events: (() => void)[] = [];
  #isWaking = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How much longer it is blocked. */
  get blockedMs(): number {
    return Math.max(0, this.#blockedUntil - this.#clock.now());
  }
  block(ms: number): void {
    this.#blockedUntil = this.now() + ms;
  }
  /** Completes an I/O operation as soon as the process runs. */
  deliver(event: () => void): void {
    this.#run(event, this.#events);
  }

  now(): number {
    return Math.max(this.#clock.now(), this.#blockedUntil);
  }
  wall(): number {
    return this.#clock.wall() + Math.floor(this.blockedMs);
  }
  after(delayMs: number, task: () => void): () => void {
    let isCancelled = false;
    const fire = () => isCancelled || task();
    const cancel = this.#clock.after(this.blockedMs + Math.max(0, delayMs), () => this.#run(fire, this.#timers));
    return () => {
      isCancelled = true;
      cancel();
    };
  }
  /** Like `setInterval`, it doesn't make up for missed periods. */
  every(periodMs: number, task: () => void): () => void {
    const repeat = () => {
      cancel = this.after(periodMs, repeat);
      task();
    };
    let cancel = this.after(periodMs, repeat);
    return () => cancel();
  }

  #run(task: () => void, queue: (() => void)[]): void {
    if (!this.#isWaking && this.blockedMs === 0) return task();
    queue.push(task);
    if (!this.#isWaking) this.#wake();
  }
  /** Timers run first, which is the harder order: they see a silence that the unread messages would end. */
  #wake(): void {
    this.#isWaking = this.blockedMs > 0;
    if (this.#isWaking) return void this.#clock.after(this.blockedMs, () => this.#wake());
    const tasks = [...this.#timers, ...this.#events];
    [this.#timers, this.#events] = [[], []];
    for (const task of tasks) task();
  }
}
