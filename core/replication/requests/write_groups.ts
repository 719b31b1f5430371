/**
 * Lets the durable writes of many clients share one fsync and one round.
 *
 * Clients that each wait for their reply fall into two groups by themselves: the writes of one arrive while the fsync
 * of the other runs, so each write waits for two fsyncs. Holding one group until the other has returned merges them:
 *
 *     without    |-- a --|-- b --|-- a --|-- b --|
 *     with       |-- a --|  |-- ab --|  |-- ab --|
 *
 * That only pays while the clients do return, and while no read is queued among the writes. Otherwise it pauses.
 */
import type { LogNode } from "../replica/base/log_node.ts";

/** Smaller groups aren't worth a wait, and larger ones keep the replicas busy for longer than an fsync takes. */
const GROUP_MIN = 8;
const GROUP_MAX = 128;
/** A disk that is faster than this finishes one group while the primary executes the other. */
const SYNC_MS_MIN = 0.3;
/** A group waits for this many fsyncs, and for the time that replicas and clients need besides. */
const WAIT_SYNCS = 2;
const RETURN_MS = 4;
const WAIT_MS_MAX = 15;
/** The number of incomplete groups in a row that show that the clients don't wait for their replies. */
const MISSES_MAX = 8;
/** How long nothing is held after those, and after a request that mustn't wait. */
const MISSED_MS = 5000;
const INTERRUPTED_MS = 200;

export class WriteGroups {
  readonly #node: Pick<LogNode, "now" | "after" | "coalescer">;
  readonly #onDue: () => void;
  /** The most requests that were unanswered at once: before the last replies, and since then. */
  #expected = 0;
  #peak = 0;
  /** When the writes that are held must be sent; Infinity if there are none. */
  #dueAt = Infinity;
  #pausedUntil = -Infinity;
  #misses = 0;
  #hasTimer = false;

  /** `onDue` must call `holds` again. */
  constructor(node: Pick<LogNode, "now" | "after" | "coalescer">, onDue: () => void) {
    this.#node = node;
    this.#onDue = onDue;
  }

  /**
   * True if the `unsent` writes should wait for more. `sent` requests await their replies. `syncMs` is the time that
   * they would wait for an fsync.
   */
  holds(unsent: number, sent: number, syncMs: number): boolean {
    const { now, coalescer } = this.#node;
    this.#peak = Math.max(this.#peak, unsent + sent);
    const size = Math.max(this.#expected, unsent + sent);
    const isWorthwhile = size >= GROUP_MIN && size <= GROUP_MAX && syncMs >= SYNC_MS_MIN;
    if (coalescer === undefined || now < this.#pausedUntil) return false;
    if (!isWorthwhile || unsent === size) {
      this.#misses = 0;
      return false;
    }
    if (this.#dueAt === Infinity) {
      this.#dueAt = now + Math.min(WAIT_MS_MAX, WAIT_SYNCS * syncMs + RETURN_MS);
      // Its batches are smaller, and the last one would keep the group waiting.
      coalescer.restart();
    }
    if (now >= this.#dueAt) {
      if (++this.#misses % MISSES_MAX === 0) this.#pause(MISSED_MS);
      return false;
    }
    this.#watch();
    return true;
  }
  /** To be called whenever requests are sent. */
  sent(): void {
    this.#dueAt = Infinity;
  }
  #pause(ms: number): void {
    this.#pausedUntil = Math.max(this.#pausedUntil, this.#node.now + ms);
  }
  #watch(): void {
    if (this.#hasTimer) return;
    this.#hasTimer = true;
    this.#node.after(Math.ceil(this.#dueAt - this.#node.now), () => {
      this.#hasTimer = false;
      if (this.#dueAt < Infinity) this.#onDue();
    });
  }
  /** To be called for a request that mustn't wait. It would be executed after the writes that are held. */
  interrupt(): void {
    this.#pause(INTERRUPTED_MS);
  }
  /** To be called before replies are delivered. `unanswered` includes their requests. */
  replied(unanswered: number): void {
    this.#expected = Math.max(this.#peak, unanswered);
    this.#peak = 0;
  }
}
