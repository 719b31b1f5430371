/**
 * The clock and the event loop of one simulated process. It can be blocked while the rest of the cluster runs on; its
 * timers and I/O wait meanwhile. Code that blocks it, such as a synchronous write, sees the later time at once, and
 * what it then sends leaves at that time.
 */
import type { Clock } from "../../core/system/clock.ts";
import type { SimClock } from "./sim_clock.ts";

/** Longer than any run. */
export const FOREVER_MS = 3_600_000;

/** Linux enforces a CPU limit in periods of this length. */
const QUOTA_PERIOD_MS = 100;

export interface SimProcessParts {
  readonly clock: SimClock;
  /** How far the machine's wall clock is ahead, ms. */
  wallOffset(): number;
  /** Gets what a timer throws. */
  onError(error: unknown): void;
}

export class SimProcess implements Clock {
  /** Its timers no longer fire. */
  hasEnded = false;
  /** The CPU time that it takes for each byte that it reads from a connection, so that load keeps it busy. */
  cpuMsPerByte = 0;
  /** The share of a core that it may use. */
  cpuLimit = 1;
  #workedMs = 0;
  /** The number of the limit's current period, and the CPU time that was used in it. */
  #quota = { period: 0, usedMs: 0 };
  readonly #clock: SimClock;
  readonly #parts: SimProcessParts;
  #blockedUntil = 0;
  readonly #dueTimers = new Set<() => void>();
  readonly #dueEvents = new Set<() => void>();
  #isWaking = false;

  constructor(parts: SimProcessParts) {
    this.#clock = parts.clock;
    this.#parts = parts;
  }

  /** How much longer it is blocked. */
  get blockedMs(): number {
    return Math.max(0, this.#blockedUntil - this.#clock.now());
  }
  get isBlocked(): boolean {
    return this.#isWaking || this.blockedMs > 0;
  }
  /** True if it has ended, or will never run again. */
  get isStopped(): boolean {
    return this.hasEnded || this.blockedMs > FOREVER_MS / 2;
  }
  block(ms: number): void {
    this.#blockedUntil = this.now() + ms;
  }
  /** Charges the CPU time for what it has read. */
  onRead(bytes: number): void {
    let ms = bytes * this.cpuMsPerByte;
    this.#workedMs += ms;
    while (ms > 0) {
      const period = Math.floor(this.now() / QUOTA_PERIOD_MS);
      if (period !== this.#quota.period) this.#quota = { period, usedMs: 0 };
      const leftMs = this.cpuLimit < 1 ? this.cpuLimit * QUOTA_PERIOD_MS - this.#quota.usedMs : Infinity;
      this.#quota.usedMs += ms;
      if (ms < leftMs) return this.block(ms);
      ms -= leftMs;
      this.#blockedUntil = (period + 1) * QUOTA_PERIOD_MS;
    }
  }
  /** Completes an I/O operation as soon as the process runs. */
  deliver(event: () => void): void {
    if (this.isBlocked) this.#defer(event, this.#dueEvents);
    else event();
  }

  now(): number {
    return Math.max(this.#clock.now(), this.#blockedUntil);
  }
  wall(): number {
    return this.#clock.wall() + Math.floor(this.blockedMs) + this.#parts.wallOffset();
  }
  cpuMs(): number {
    return this.#clock.spentMs + this.#workedMs;
  }
  after(delayMs: number, task: () => void): () => void {
    return this.#set("after", this.blockedMs + Math.max(0, delayMs), task);
  }
  /** Like `setInterval`, it doesn't make up for missed periods. */
  every(periodMs: number, task: () => void): () => void {
    return this.#set("every", periodMs, task);
  }

  #set(kind: "after" | "every", ms: number, task: () => void): () => void {
    let isCancelled = false;
    const fire = () => {
      if (isCancelled || this.hasEnded) return cancel();
      if (this.isBlocked) return this.#defer(fire, this.#dueTimers);
      try {
        task();
      } catch (error) {
        this.#parts.onError(error);
      }
    };
    const cancel = this.#clock[kind](ms, fire);
    return () => {
      isCancelled = true;
      cancel();
    };
  }
  #defer(task: () => void, queue: Set<() => void>): void {
    queue.add(task);
    if (!this.#isWaking) this.#wake();
  }
  /** Timers run first, which is the harder order: they see a silence that the unread messages would end. */
  #wake(): void {
    this.#isWaking = this.blockedMs > 0;
    if (this.#isWaking) return void this.#clock.after(this.blockedMs, () => this.#wake());
    const tasks = [...this.#dueTimers, ...this.#dueEvents];
    this.#dueTimers.clear();
    this.#dueEvents.clear();
    for (const task of tasks) task();
  }
}
