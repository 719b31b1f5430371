/**
 * Closes connections when memory for buffers is short:
 *
 *     buffer_budget is full             those that read nothing and have the most unread replies, at once
 *     it is exceeded by 64 MB           those with the most unread replies
 *     a large reply waits for memory    those that have read nothing for 1 s, or for less if that has happened before
 *     others wait for long              the one that holds the most, unless it makes progress
 */
import type { Budget } from "./budget.ts";
import type { OutputMeter } from "./output_meter.ts";

export interface Evictable {
  /** Bytes of `budget` that only the other side can free: by sending the rest of a request, or by reading replies. */
  blockedBytes(budget: Budget): number;
  /** Bytes read and written since the start. */
  readonly transferredBytes: number;
  readonly output: Pick<OutputMeter, "stuckMs">;
  /** Closes the connection and logs the reason. */
  evict(reason: string): void;
  /** Called before `evict`, which has other callers too. */
  countEviction?(): void;
}

/** Connections that are still reading may exceed the budget by this much in total. */
const EXCESS_BYTES_MAX = 64 * 1024 ** 2;
const STUCK_MS_MAX = 1000;
const STUCK_MS_MIN = 50;
/**
 * Each eviction shortens the grace period, so that many stuck connections can't delay others for long. Each sweep
 * restores part of it.
 */
const IMPATIENCE = 1 / 2;
const RECOVERY = 1.05;
/** A connection that transfers less than this share of its blocked bytes within `patienceMs` makes no progress. */
const PROGRESS_MIN = 1 / 4;

export class Eviction {
  /** Connections closed since the start. */
  count = 0;
  /** The open connections of each port. */
  readonly ports: Iterable<Evictable>[] = [];
  #stuckMsMax = STUCK_MS_MAX;
  /** When the wait for memory began, or -1; and how many bytes each connection had transferred by then. */
  #waitingSince = -1;
  readonly #transferredBefore = new Map<Evictable, number>();

  /**
   * Closes connections with unread replies until memory is within its limit. `budgets` are the reply budgets, and
   * `missingBytes` returns by how much they are exceeded.
   */
  closeUnread(budgets: readonly Budget[], missingBytes: () => number): void {
    for (const { connection, bytes, isStuck } of this.#largest(budgets)) {
      if (missingBytes() <= (isStuck ? 0 : EXCESS_BYTES_MAX)) return;
      this.#evict(connection, `it had ${bytes} bytes of unread replies`);
    }
  }

  /** Closes connections that read nothing until `isEnough`. To be called repeatedly while a large reply waits. */
  closeStuck(budgets: readonly Budget[], isEnough: () => boolean): void {
    for (const { connection, bytes } of this.#largest(budgets)) {
      if (isEnough()) return;
      if (connection.output.stuckMs < this.#stuckMsMax) continue;
      this.#evict(connection, `it had ${bytes} bytes of unread replies and read nothing`);
      this.#stuckMsMax = Math.max(STUCK_MS_MIN, this.#stuckMsMax * IMPATIENCE);
    }
  }

  /**
   * Closes the connection that holds the most of `scarce`, the budgets that others wait for, if they have waited for
   * `patienceMs` and it makes no progress. To be called a few times per second.
   */
  sweep(now: number, patienceMs: number, scarce: readonly Budget[]): void {
    this.#stuckMsMax = Math.min(STUCK_MS_MAX, this.#stuckMsMax * RECOVERY);
    if (scarce.length === 0) {
      this.#waitingSince = -1;
      this.#transferredBefore.clear();
      return;
    }
    if (this.#waitingSince >= 0 && now - this.#waitingSince < patienceMs) return;
    const largest = this.#largest(scarce).find(({ connection, bytes }) => {
      const before = this.#transferredBefore.get(connection);
      return before !== undefined && connection.transferredBytes - before < bytes * PROGRESS_MIN;
    });
    this.#waitingSince = now;
    this.#transferredBefore.clear();
    for (const connection of this.#connections) {
      this.#transferredBefore.set(connection, connection.transferredBytes);
    }
    if (largest !== undefined) this.#evict(largest.connection, `it held ${largest.bytes} bytes for ${patienceMs} ms`);
  }

  get #connections(): Evictable[] {
    return this.ports.flatMap((port) => [...port]);
  }

  /** The connections that hold memory of `budgets`: stuck ones first, then by size. */
  #largest(budgets: readonly Budget[]) {
    return this.#connections
      .map((connection) => ({
        connection,
        bytes: budgets.reduce((sum, budget) => sum + connection.blockedBytes(budget), 0),
        isStuck: connection.output.stuckMs > 0,
      }))
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => Number(b.isStuck) - Number(a.isStuck) || b.bytes - a.bytes);
  }

  #evict(connection: Evictable, reason: string): void {
    this.count++;
    connection.countEviction?.();
    connection.evict(`${reason} while memory was short (buffer_budget)`);
  }
}
