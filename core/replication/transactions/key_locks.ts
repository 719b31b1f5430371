/**
 * The locked keys of one range at its primary, and the requests that wait for them.
 *
 * - A request that takes no lock waits while one of its keys is locked. Later requests of its client wait behind it,
 *   because they must run in their order.
 * - A request for locks gets all of them at once. It also waits for the keys that earlier requests wait for, so none of
 *   those starves.
 * - The keys of a blocked client that is woken are *reserved* for its transaction: requests without locks wait as if it
 *   had locked them, and it passes these. Reservations have no order, so they end when a request for locks has to wait.
 */
import { assert } from "../../lib/assert.ts";
import { NO_CLIENT } from "../../effects/effect.ts";
import { ANY_KEY } from "../../effects/replica_datastore.ts";
import { nameOf } from "../log/entry_log.ts";

/** The name of the lock for all keys. */
export const ALL = nameOf(ANY_KEY.database, ANY_KEY.key);

/** Names of keys (`nameOf`); undefined for any key. */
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
  /** Oldest first. */
  #waiting: W[] = [];
  /** The keys that these need. */
  readonly #awaited = new Set<string>();
  #awaitsAll = false;
  /** The clients whose next requests have to wait, each with its node. */
  readonly #queued = new Set<string>();

  /** By transaction. */
  readonly reserved = new Map<string, { readonly names: readonly string[]; readonly since: number }>();

  get waiting(): readonly W[] {
    return this.#waiting;
  }

  /** A holder of one of these keys. */
  findHolder(names: Names, except?: Holder): Holder | undefined {
    for (const name of names === undefined || names.includes(ALL) ? this.#holders.keys() : names) {
      const holder = this.#holders.get(name) ?? this.#holders.get(ALL);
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
  release(names: Iterable<string>): void {
    for (const name of names) this.#holders.delete(name);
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
    return takesLocks &&
      (this.#awaitsAll || names!.some((name) => name === ALL ? this.#waiting.length > 0 : this.#awaited.has(name)));
  }
  add(waiter: W): void {
    this.#waiting.push(waiter);
    if (!waiter.takesLocks && waiter.client !== NO_CLIENT) this.#queued.add(`${waiter.from} ${waiter.client}`);
    if (waiter.names === undefined || waiter.names.includes(ALL)) this.#awaitsAll = true;
    else for (const name of waiter.names) this.#awaited.add(name);
  }
  /** Removes all requests. Those that still have to wait are added again, in the same order. */
  takeWaiting(): readonly W[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#awaited.clear();
    this.#queued.clear();
    this.#awaitsAll = false;
    return waiting;
  }
}
