/**
 * Limits the time that clients' work takes between two turns of the event loop, so that timers and the messages of
 * peers pass under any load.
 *
 * Work is counted in units of about the time for one element of a collection, and the clock is read once per
 * `CHECK_UNITS`. A busy node sets a timer without delay. If that hasn't fired after `SLICE_MS`, the event loop is
 * overdue: further work waits, and continues in order of arrival, one slice in each turn.
 *
 * Short turns alone aren't enough. Each takes a limited number of socket events, so a peer's message can be many turns
 * behind those of thousands of clients. If the turns stay full, clients are only read and queued until that backlog of
 * events is gone.
 */
import { Deque } from "../lib/deque.ts";

export const CHECK_UNITS = 1024;
const SLICE_MS = 15;
/** The time that clients get in a turn in which accepted work has used up the slice. */
const CLIENTS_MS_MIN = 5;
/** The timer is set after this much work. Setting it more often costs a node that keeps up measurable CPU time. */
const UNWATCHED_MS = 20;
/** A tick with this many reads has probably left events behind: the start task lets Deno take 128 at once. */
const FULL_READS = 96;
const FULL_MS_MAX = 50;
/** While this many clients wait, each gets only `CHECK_UNITS` at a time, so that deep pipelines delay others less. */
const CROWD = 64;

interface Timers {
  now(): number;
  after(delayMs: number, task: () => void): () => void;
}
interface Ticks {
  readonly begunAt: number;
  begin(): void;
}

/** @internal */
export class TimeBudget {
  readonly #clock: Timers;
  readonly #tick: Ticks;
  /** Units until the clock is read. It stays at or below 0 while work has to wait. */
  #unitsLeft = CHECK_UNITS;
  #checkedAt = -Infinity;
  #unwatchedMs = 0;
  /** Infinity while the event loop isn't watched. */
  #sliceEnd = Infinity;
  #cancelTimer: (() => void) | undefined;
  /** At most one task for each replica and port, and one for each connection. */
  readonly #accepted: (() => void)[] = [];
  readonly #clients = new Deque<() => void>();
  /** True between two slices while clients wait: others mustn't overtake them. */
  #hasQueue = false;
  /** True while the current client has to stop at the next check. */
  #isRationed = false;
  /** The reads of the tick that began at `#readsAt`. */
  #reads = 0;
  #readsAt = NaN;
  #hasFullTick = false;
  /** Since when every watched turn has had a full tick. */
  #fullSince = Infinity;

  constructor(clock: Timers, tick: Ticks) {
    this.#clock = clock;
    this.#tick = tick;
  }

  /** To be called for each read from a client. */
  countRead(): void {
    if (this.#readsAt !== this.#tick.begunAt) {
      this.#readsAt = this.#tick.begunAt;
      this.#reads = 0;
    }
    if (++this.#reads === FULL_READS) this.#hasFullTick = true;
  }
  spend(units: number): void {
    this.#unitsLeft -= units;
  }
  /** True if a client's next request has to wait (`whenAvailable`). */
  get isSpent(): boolean {
    return this.#hasQueue || (this.#unitsLeft <= 0 && (this.#isRationed || this.#check()));
  }
  /** True if even work that was accepted earlier should wait (`inNextTurn`). */
  get isOverdue(): boolean {
    return this.#unitsLeft <= 0 && this.#check();
  }

  /** Calls `task` in a later turn, after the clients that already wait. */
  whenAvailable(task: () => void): void {
    this.#clients.push(task);
    this.#hasQueue = true;
    this.watch();
  }
  /** Calls `task` in the next turn, before all clients. */
  inNextTurn(task: () => void): void {
    this.#accepted.push(task);
    this.watch();
  }
  close(): void {
    this.#cancelTimer?.();
  }

  #check(): boolean {
    const now = this.#clock.now();
    if (now >= this.#sliceEnd) {
      this.#unitsLeft = 0;
      return true;
    }
    this.#unitsLeft = CHECK_UNITS;
    this.#unwatchedMs += now - Math.max(this.#checkedAt, this.#tick.begunAt);
    this.#checkedAt = now;
    if (this.#unwatchedMs >= UNWATCHED_MS) this.watch();
    return false;
  }
  /** Starts a slice now, unless one has begun. */
  watch(): void {
    if (this.#sliceEnd !== Infinity) return;
    this.#sliceEnd = this.#clock.now() + SLICE_MS;
    this.#cancelTimer = this.#clock.after(0, this.#onTimer);
  }
  /** Deno can fire a timer that is already due without polling the sockets. It polls them before a second one. */
  readonly #onTimer = (): void => {
    this.#cancelTimer = this.#clock.after(0, this.#onTurn);
  };
  readonly #onTurn = (): void => {
    const now = this.#clock.now();
    this.#fullSince = this.#hasFullTick ? Math.min(this.#fullSince, now) : Infinity;
    this.#hasFullTick = false;
    const onlyReads = now - this.#fullSince > FULL_MS_MAX;
    const hasWork = onlyReads || this.#accepted.length + this.#clients.length > 0;
    if (hasWork) this.#runSlice(!onlyReads);
    this.#hasQueue = onlyReads || this.#clients.length > 0;
    this.#unwatchedMs = 0;
    this.#sliceEnd = Infinity;
    if (hasWork) this.watch();
  };
  #runSlice(servesClients: boolean): void {
    this.#tick.begin();
    this.#sliceEnd = this.#clock.now() + SLICE_MS;
    for (const task of this.#accepted.splice(0)) task();
    this.#sliceEnd = Math.max(this.#sliceEnd, this.#clock.now() + CLIENTS_MS_MIN);
    this.#hasQueue = false;
    while (servesClients && this.#clients.length > 0 && !this.#check()) {
      this.#isRationed = this.#clients.length > CROWD;
      this.#clients.shift()!();
    }
    this.#isRationed = false;
  }
}
