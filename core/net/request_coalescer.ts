/**
 * Under heavy load, lets the requests of many clients begin in the same tick. Each tick costs a write to the data file
 * and messages to other nodes, which take as long as several small requests.
 *
 *     arrivals    a  b c   d  e   f g  h
 *     ticks                abcd      efgh
 *
 * A connection waits before it parses what it has read, so the delay is like that of a slower network. The size of a
 * batch follows from the load of the last period. With few clients or few requests, nothing waits.
 */
import type { Clock, Tick } from "../system/clock.ts";

const PERIOD_MS = 20;
/** A batch begins after this time even if it is incomplete. */
const WAIT_MS = 1;
/** A batch has at most this share of the active clients, so that it fills while the previous one is served. */
const CLIENTS_SHARE = 1 / 2;
/** Smaller batches aren't worth a wait, and larger ones save little more. */
const BATCH_MIN = 10;
const BATCH_MAX = 32;
/**
 * Setting a timer wakes the runtime, which costs as much as a request. Under a steady load no batch needs one, because
 * the next request ends its wait. So after this many such batches in a row, the timer only guards against the load's end.
 */
const STEADY_BATCHES = 20;
const STEADY_WAIT_MS = 5;

interface Batch {
  /** The number of clients that the batch still waits for. */
  missing: number;
  readonly dueAt: number;
  readonly begun: Promise<void>;
  begin(): void;
}

export class RequestCoalescer {
  readonly #clock: Pick<Clock, "after" | "now">;
  readonly #tick: Pick<Tick, "now">;
  #periodStart = -Infinity;
  /** The socket reads of this period, and the clients that they came from. */
  #reads = 0;
  #clients = 0;
  /** 0 while nothing has to wait. */
  #batchSize = 0;
  #batch: Batch | undefined;
  /** The number of batches since the last one that a timer had to begin. */
  #steadyCount = 0;
  #cancelTimer: (() => void) | undefined;

  constructor(clock: Pick<Clock, "after" | "now">, tick: Pick<Tick, "now">) {
    this.#clock = clock;
    this.#tick = tick;
  }

  /** Counts a socket read whose requests couldn't be answered at once. `lastAt`: when its client was last counted. */
  count(lastAt: number): void {
    const { now } = this.#tick;
    const elapsed = now - this.#periodStart;
    if (elapsed >= PERIOD_MS) {
      const size = Math.min(BATCH_MAX, CLIENTS_SHARE * this.#clients, WAIT_MS * this.#reads / elapsed);
      this.#batchSize = size < BATCH_MIN ? 0 : Math.floor(size);
      this.#periodStart = now;
      this.#reads = this.#clients = 0;
    }
    this.#reads++;
    if (lastAt < this.#periodStart) this.#clients++;
  }

  /** Forgets the load, so that nothing waits for a period. */
  restart(): void {
    this.#periodStart = this.#tick.now;
    this.#reads = this.#clients = this.#batchSize = 0;
    this.#batch?.begin();
  }

  /** Settles when a client's new requests may begin; undefined if they needn't wait. `lastAt`: as for `count`. */
  join(lastAt: number): Promise<void> | undefined {
    if (this.#batchSize === 0 || this.#tick.now - lastAt > PERIOD_MS) return undefined;
    const batch = this.#batch ??= this.#createBatch();
    if (--batch.missing === 0 || this.#tick.now >= batch.dueAt) batch.begin();
    return batch.begun;
  }

  #createBatch(): Batch {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#cancelTimer ??= this.#clock.after(
      this.#steadyCount < STEADY_BATCHES ? WAIT_MS : STEADY_WAIT_MS,
      this.#onTimer,
    );
    // Reads that are ready together with the one that fills the batch still join it.
    promise.then(this.#onBegun);
    return { missing: this.#batchSize, dueAt: this.#tick.now + WAIT_MS, begun: promise, begin: resolve };
  }
  readonly #onBegun = () => {
    this.#batch = undefined;
    if (this.#steadyCount++ >= STEADY_BATCHES) return;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  };
  readonly #onTimer = () => {
    this.#cancelTimer = undefined;
    const batch = this.#batch;
    if (batch === undefined) return;
    const isEarly = this.#steadyCount >= STEADY_BATCHES && this.#clock.now() < batch.dueAt;
    if (isEarly) return void (this.#cancelTimer = this.#clock.after(STEADY_WAIT_MS, this.#onTimer));
    this.#steadyCount = 0;
    batch.begin();
  };
}
