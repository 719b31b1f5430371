import process from "node:process";
import { TimeBudget } from "./time_budget.ts";

/**
 * Time, as the core sees it: the simulator brings its own. Monotonic time measures and schedules; wall time is only for
 * what people and clients see (timestamps, expiry dates).
 */
export interface Clock {
  /** Monotonic milliseconds, with fractions, from an arbitrary start. */
  now(): number;
  /** Milliseconds since 1970. Can jump. Within a node, this is the cluster's time (`ClusterClock`). */
  wall(): number;
  /** The machine's own wall clock, if `wall` is another. */
  machineWall?(): number;
  /** True while `wall` rests on too few clocks. Expired keys are then hidden, but not deleted in the background. */
  readonly isUnconfirmed?: boolean;
  /** Calls `task` once after `delayMs`. Returns a function that cancels it. */
  after(delayMs: number, task: () => void): () => void;
  /** Calls `task` every `periodMs`. Returns a function that cancels it. */
  every(periodMs: number, task: () => void): () => void;
  /** The CPU time that the process has used, in ms. Without this method, it counts as 0. */
  cpuMs?(): number;
}

/** Longest delay of a timer in JavaScript. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** The clock of the machine. */
export class SystemClock implements Clock {
  now(): number {
    return performance.now();
  }
  wall(): number {
    return Date.now();
  }
  cpuMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  }
  after(delayMs: number, task: () => void): () => void {
    if (delayMs > TIMER_MS_MAX) {
      let cancel = this.after(TIMER_MS_MAX, () => void (cancel = this.after(delayMs - TIMER_MS_MAX, task)));
      return () => cancel();
    }
    // Deno prints a warning for a time that has passed.
    const timer = setTimeout(task, Math.max(0, delayMs));
    return () => clearTimeout(timer);
  }
  every(periodMs: number, task: () => void): () => void {
    const timer = setInterval(task, periodMs);
    return () => clearInterval(timer);
  }
}

/** Wall clocks count whole ms, so a smaller difference from the machine's clock is only rounding. */
const ROUNDING_MS = 2;

/**
 * The clock that all parts of a node use. Its `wall` is the cluster's time: the machine's monotonic clock plus a base,
 * which node/time/timekeeper.ts adjusts. So a jump of the machine's wall clock changes nothing.
 */
export class ClusterClock implements Clock {
  isUnconfirmed = true;
  readonly #machine: Clock;
  /** The time minus the monotonic clock; undefined while the time is the machine's. */
  #base: number | undefined;
  /** The last result of `wall`, and the machine's time then. The monotonic clock is read only once per ms. */
  #time = 0;
  #readAt = NaN;

  constructor(machine: Clock) {
    this.#machine = machine;
  }

  get base(): number {
    return this.#base ?? this.#machine.wall() - this.#machine.now();
  }
  /** Makes the time that of the machine, with all its jumps. */
  followMachine(): void {
    this.#base = undefined;
  }
  /** Makes a small correction. The time stands still for a moment instead of going back. */
  slewTo(base: number): void {
    if (this.#base === undefined) this.#time = 0;
    [this.#base, this.#readAt] = [base, NaN];
  }
  jumpTo(base: number): void {
    this.slewTo(base);
    this.#time = 0;
  }

  wall(): number {
    const machineTime = this.#machine.wall();
    if (this.#base === undefined) return machineTime;
    if (machineTime === this.#readAt) return this.#time;
    this.#readAt = machineTime;
    const time = this.#machine.now() + this.#base;
    const isMachineRight = Math.abs(time - machineTime) < ROUNDING_MS;
    return this.#time = Math.max(this.#time, isMachineRight ? machineTime : Math.floor(time));
  }
  machineWall(): number {
    return this.#machine.wall();
  }
  now(): number {
    return this.#machine.now();
  }
  cpuMs(): number {
    return this.#machine.cpuMs?.() ?? 0;
  }
  after(delayMs: number, task: () => void): () => void {
    return this.#machine.after(delayMs, task);
  }
  every(periodMs: number, task: () => void): () => void {
    return this.#machine.every(periodMs, task);
  }
}

/** A clock whose timers all end with `close`. Code that sleeps on it then never continues. */
export class ScopedClock implements Clock {
  readonly #clock: Clock;
  #cancels: Set<() => void> | undefined = new Set();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  now(): number {
    return this.#clock.now();
  }
  wall(): number {
    return this.#clock.wall();
  }
  after(delayMs: number, task: () => void): () => void {
    const cancel = this.#clock.after(delayMs, () => {
      this.#cancels?.delete(cancel);
      task();
    });
    return this.#track(cancel);
  }
  every(periodMs: number, task: () => void): () => void {
    return this.#track(this.#clock.every(periodMs, task));
  }
  close(): void {
    for (const cancel of this.#cancels ?? []) cancel();
    this.#cancels = undefined;
  }
  #track(cancel: () => void): () => void {
    if (this.#cancels?.add(cancel) === undefined) cancel();
    return () => void (this.#cancels?.delete(cancel) && cancel());
  }
}

/** The time by which this machine checks certificates. Unlike the cluster's time, it counts a suspend at once. */
export function machineTime(clock: Pick<Clock, "wall" | "machineWall">): number {
  return clock.machineWall?.() ?? clock.wall();
}

/** Resolves after `ms`. Code that can run in the simulator passes its clock. */
export function sleep(ms: number, clock: Pick<Clock, "after"> = new SystemClock()): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

/** Resolves when `work` does, or after `limitMs`. */
export function within(work: Promise<unknown>, limitMs: number, clock: Pick<Clock, "after">): Promise<void> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(limitMs, resolve);
    work.finally(cancel).then(() => resolve(), reject);
  });
}

interface SharedTimer {
  readonly tasks: Set<() => void>;
  cancel(): void;
}
/** The shared timers of each clock, by period. */
const sharedTimers = new WeakMap<Clock, Map<number, SharedTimer>>();

/** Like `Clock.every`, but tasks of the same period share one timer. So the first call can come early. */
export function everyTogether(clock: Clock, periodMs: number, task: () => void): () => void {
  const timers = sharedTimers.get(clock) ?? new Map<number, SharedTimer>();
  sharedTimers.set(clock, timers);
  const tasks = timers.get(periodMs)?.tasks ?? new Set();
  const timer = timers.get(periodMs) ?? { tasks, cancel: clock.every(periodMs, () => tasks.forEach((run) => run())) };
  timers.set(periodMs, timer);
  tasks.add(task);
  return () => {
    if (!tasks.delete(task) || tasks.size > 0) return;
    timer.cancel();
    timers.delete(periodMs);
  };
}

export interface Flushable {
  flush(): void;
}

/**
 * One tick of the event loop. What is written to a connection during a tick is sent in one system call at its end: the
 * first buffer that is scheduled queues a microtask, which runs after the reads that became ready together.
 *
 * The time is read once per tick and not for each socket: reading the clock costs as much as parsing a small request.
 */
export class Tick {
  /** Monotonic ms at the start of the tick, or at the last `refresh`. */
  now: number;
  /** The time when the tick began. */
  begunAt: number;
  readonly budget: TimeBudget;
  readonly #clock: Clock;
  #scheduled: Flushable[] = [];
  #first: Flushable[] = [];
  /** The array of the previous tick, to be used again. */
  #previous: Flushable[] = [];
  #hasBegun = false;
  #endIsQueued = false;
  readonly #end = () => this.#flushAll();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.budget = new TimeBudget(clock, this);
    this.now = this.begunAt = clock.now();
  }

  /** To be called after every `await`. The first call of a tick reads the clock. */
  begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.refresh();
    this.begunAt = this.now;
    this.#queueEnd();
  }

  /** Reads the clock again, after work that may have taken long. */
  refresh(): void {
    this.now = this.#clock.now();
  }

  /** Flushes `item` at the end of the tick. To be called once per item and tick. */
  schedule(item: Flushable): void {
    this.#scheduled.push(item);
    this.#queueEnd();
  }

  /** Like `schedule`, but these items, and any that they add with this method, are flushed before all others. */
  scheduleFirst(item: Flushable): void {
    this.#first.push(item);
    this.#queueEnd();
  }

  #queueEnd(): void {
    if (this.#endIsQueued) return;
    this.#endIsQueued = true;
    queueMicrotask(this.#end);
  }

  #flushAll(): void {
    if (this.#first.length > 0) this.#flushFirst();
    const items = this.#scheduled;
    this.#scheduled = this.#previous;
    this.#previous = items;
    this.#hasBegun = false;
    this.#endIsQueued = false;
    for (let i = 0; i < items.length; i++) items[i]!.flush();
    // Setting the length is a call into the runtime, and frees the memory that the next tick needs.
    while (items.length > 0) items.pop();
  }
  #flushFirst(): void {
    const items = this.#first;
    for (let i = 0; i < items.length; i++) items[i]!.flush();
    this.#first = [];
  }
}
