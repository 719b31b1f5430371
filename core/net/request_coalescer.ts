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

interface Batch {
  /** The number of clients that the batch still waits for. */
  missing: number;
  readonly begun: Promise<void>;
  begin(): void;
}

export class RequestCoalescer {
  readonly #clock: Pick<Clock, "after">;
  readonly #tick: Pick<Tick, "now">;
  #periodStart = -Infinity;
  /** The socket reads of this period, and the clients that they came from. */
  #reads = 0;
  #clients = 0;
  /** 0 while nothing has to wait. */
  #batchSize = 0;
  #batch: Batch | undefined;

  constructor(clock: Pick<Clock, "after">, tick: Pick<Tick, "now">) {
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

  /** Settles when a client's new requests may begin; undefined if they needn't wait. `lastAt`: as for `count`. */
  join(lastAt: number): Promise<void> | undefined {
    if (this.#batchSize === 0 || this.#tick.now - lastAt > PERIOD_MS) return undefined;
    const batch = this.#batch ??= this.#createBatch();
    if (--batch.missing === 0) batch.begin();
    return batch.begun;
  }

  #createBatch(): Batch {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#clock.after(WAIT_MS, resolve);
    // Reads that are ready together with the one that fills the batch still join it.
    promise.then(() => {
      cancel();
      this.#batch = undefined;
    });
    return { missing: this.#batchSize, begun: promise, begin: resolve };
  }
}
