/**
 * Time stands still for the keys of a transaction, although a lock doesn't keep a datastore from deleting them:
 *
 *     Lock              reads when the keys expire, before it reads their values
 *     Prepare, Commit   run only if none of these keys has expired since; otherwise the attempt begins again
 *     Prepare           moves these expiry times from the keys into the record
 *     Finish, Abort     give them back. A key whose time has passed lives just long enough for the commands
 */
import type { KeyName } from "../../effects/effect.ts";
import type { ExpiringKey } from "../../effects/locks.ts";
import { nameOf } from "../log/entry_log.ts";

/** The expiry times that one part of a transaction has read. */
export class ExpiryTimes {
  /** By `nameOf`; Infinity for a key that is missing or doesn't expire. */
  readonly #times = new Map<string, number>();
  /** The earliest of them. */
  first = Infinity;

  /** Returns each of these keys once. */
  findUnread(keys: readonly KeyName[]): KeyName[] {
    const byName = new Map(keys.map((name) => [nameOf(name.database, name.key), name]));
    return [...byName].filter(([name]) => !this.#times.has(name)).map(([, key]) => key);
  }
  /** `times` may be shorter than `keys`. The first time that was read for a key stays. */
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
 * The times that keys get back at `now`, if the datastore takes up to `marginMs` to begin with the commands, and as long
 * again to set the times. `extendedMs`: for this long, a key that should have expired may still exist.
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
