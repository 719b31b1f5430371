/**
 * Keeps the keys of a cross-shard transaction from expiring halfway through it. A lock doesn't stop a datastore from
 * expiring a key, so each step of the two-phase commit does its share:
 *
 *     Lock              reads the keys' expiry times before it reads their values
 *     Prepare, Commit   run only if none of these keys has expired since; otherwise the transaction is retried
 *     Prepare           removes the expiry times from the keys, and saves them in the transaction record
 *     Finish, Abort     restore them. A key whose time has passed lives just long enough for the commands
 */
import type { KeyName } from "../../../effects/effect.ts";
import type { ExpiringKey } from "../../../effects/locks.ts";
import { nameOf } from "../../log/entry_log.ts";

/** The expiry times that a transaction has read in one shard. */
export class ExpiryTimes {
  /** Unix time in ms by `database:key`; Infinity for a key that is missing or doesn't expire. */
  readonly #times = new Map<string, number>();
  /** The earliest expiry time. */
  first = Infinity;

  /** Returns the keys whose expiry times haven't been read yet, without duplicates. */
  findUnread(keys: readonly KeyName[]): KeyName[] {
    const byName = new Map(keys.map((name) => [nameOf(name.database, name.key), name]));
    return [...byName].filter(([name]) => !this.#times.has(name)).map(([, key]) => key);
  }
  /** Records expiry times. `times` may be shorter than `keys`. A key keeps the first time that was read for it. */
  add(keys: readonly KeyName[], times: readonly number[]): void {
    for (const [i, { database, key }] of keys.entries()) {
      const [name, time] = [nameOf(database, key), times[i] ?? Infinity];
      if (!this.#times.has(name)) this.#times.set(name, time);
      this.first = Math.min(this.first, time);
    }
  }
  findExpiring(keys: readonly KeyName[]): ExpiringKey[] {
    return keys.map((name) => ({ ...name, expiresAt: this.#times.get(nameOf(name.database, name.key)) ?? Infinity }))
      .filter(({ expiresAt }) => expiresAt < Infinity);
  }
}

/** When the first of the keys expires; undefined if there are none. */
export function firstExpiry(keys: readonly ExpiringKey[]): number | undefined {
  return keys.length === 0 ? undefined : keys.reduce((first, { expiresAt }) => Math.min(first, expiresAt), Infinity);
}

/**
 * Computes the expiry times to put back on the keys when a transaction ends at `now`. A key whose time has passed, or
 * is about to, must survive until the transaction's commands have run, so its time is moved slightly into the future.
 * The datastore is allowed `marginMs` to start the commands, and as long again to set the times. In the result,
 * `extendedMs` is how long a key that should have expired may still exist.
 */
export function planRestore(keys: readonly ExpiringKey[], now: number, marginMs: number) {
  const earliest = now + 2 * marginMs;
  const restored = keys.map((name) => ({ ...name, expiresAt: Math.max(name.expiresAt, earliest) }));
  const first = firstExpiry(keys);
  return {
    restored,
    deadline: first && Math.max(first, earliest) - marginMs,
    extendedMs: first !== undefined && first < earliest ? 2 * marginMs + 1 : 0,
  };
}
