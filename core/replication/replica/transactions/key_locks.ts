/**
 * The primary's lock table for cross-shard transactions: the locked keys of one shard, and the requests waiting for
 * them.
 *
 * - An ordinary request waits while one of its keys is locked. Later requests of the same client queue up after it,
 *   because they must run in order.
 * - A lock request acquires all its locks at once. It also waits for keys that earlier requests are waiting for, so
 *   that none of them starves.
 * - When a blocked client is woken, its keys are *reserved* for its transaction: ordinary requests wait as if the keys
 *   were locked, and the transaction overtakes them. Reservations aren't taken in lock order, so they are dropped as
 *   soon as a lock request has to wait.
 */
import { assert } from "../../../lib/assert.ts";
import { NO_CLIENT } from "../../../effects/effect.ts";
import { ANY_KEY } from "../../../effects/replica_datastore.ts";
import { nameOf } from "../../log/entry_log.ts";

/** The name of the lock for all keys. */
export const ALL = nameOf(ANY_KEY.database, ANY_KEY.key);

/** Key names in the form `database:key`; undefined if the request may use any key. */
export type Names = readonly string[] | undefined;

export interface Waiter {
  /** The node that sent the request. */
  readonly from: number;
  /** The `ClientCommand.client` of the request. */
  readonly client: number | undefined;
  readonly names: Names;
  readonly takesLocks: boolean;
  readonly transaction: string | undefined;
}

export class KeyLocks<Holder, W extends Waiter> {
  readonly #holders = new Map<string, Holder>();
  /** The waiting requests, oldest first. */
  #waiting: W[] = [];
  /** The keys that the waiting requests need. */
  readonly #awaited = new Set<string>();
  #awaitsAll = false;
  /** The clients whose next requests must wait, as "node client". */
  readonly #queued = new Set<string>();

  /** The reserved keys, by transaction id. */
  readonly reserved = new Map<string, { readonly names: readonly string[]; readonly since: number }>();

  get lockCount(): number {
    return this.#holders.size;
  }
  get waiting(): readonly W[] {
    return this.#waiting;
  }

  /** Returns a holder, other than `except`, of a lock on any of these keys. */
  findHolder(names: Names, except?: Holder): Holder | undefined {
    if (this.#holders.size === 0) return undefined;
    const ofAll = this.#holders.get(ALL);
    for (const name of names === undefined || names.includes(ALL) ? this.#holders.keys() : names) {
      const holder = this.#holders.get(name) ?? ofAll;

      if (holder !== undefined && holder !== except) return holder;
    }
    return undefined;
  }
  lock(names: Iterable<string>, holder: Holder): void {
    for (const name of names) {
      assert((this.#holders.get(name) ?? holder) === holder, "a key has one lock");
      this.#holders.set(name, holder);
    }
  }
  release(names: Iterable<string>, holder: Holder): void {
    for (const name of names) {
      assert(this.#holders.get(name) === holder, "only its holder releases a lock");
      this.#holders.delete(name);
    }
  }

  #isReserved(wanted: Names): boolean {
    return this.reserved.size > 0 &&
      this.reserved.values().some(({ names }) => wanted?.some((name) => names.includes(name)) ?? true);
  }
  mustWait({ from, client, names, takesLocks, transaction }: Waiter): boolean {
    if (this.findHolder(names) !== undefined) return true;
    if (takesLocks && this.reserved.has(transaction!)) return false;
    if (this.#queued.size > 0 && this.#queued.has(`${from} ${client}`)) return true;
    if (transaction === undefined && this.#isReserved(names)) return true;
    return takesLocks && this.#waiting.length > 0 &&
      (this.#awaitsAll || names!.some((name) => name === ALL || this.#awaited.has(name)));
  }
  add(waiter: W): void {
    this.#waiting.push(waiter);
    if (!waiter.takesLocks && waiter.client !== NO_CLIENT) this.#queued.add(`${waiter.from} ${waiter.client}`);
    if (waiter.names === undefined || waiter.names.includes(ALL)) this.#awaitsAll = true;
    else for (const name of waiter.names) this.#awaited.add(name);
  }
  /**
   * Removes and returns all waiting requests. The caller adds those that must keep waiting again, in the same order.
   */
  takeWaiting(): readonly W[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#awaited.clear();
    this.#queued.clear();
    this.#awaitsAll = false;
    return waiting;
  }
}
