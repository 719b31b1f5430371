/**
 * Keeps the keys of a cross-shard transaction from expiring halfway through it. A lock doesn't stop a datastore from
 * expiring a key, so each step of the two-phase commit does its share:
 *
 *     Lock              reads the keys' expiry times before it reads their values
 *     Prepare, Commit   run only if none of these keys has expired since; otherwise the transaction is retried
 *     Prepare           removes the expiry times from the keys, and saves them in the transaction record
 *     Finish, Abort     restore them. A key whose time has passed lives just long enough for the commands
 *
 * No client has asked for these changes, so they are only operations of their entries. As effects, they would win against
 * another datacenter's concurrent change of the time.
 */
import { type Effect, EffectKind, type KeyName } from "../../../effects/effect.ts";
import type { ExpiringKey } from "../../../effects/locks.ts";
import { type EntryLog, nameOf } from "../../log/entry_log.ts";
import { namesOf } from "../../log/merge.ts";

/** Searching more entries would stall the primary. */
const SEARCHED_MAX = 10_000;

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

/**
 * The keys whose restored times other datacenters don't need. They do if a key's time was replaced or its value sent
 * after `preparedAt`, because they would then end up with another time than this one.
 */
export function findUndisturbed(keys: readonly KeyName[], log: EntryLog, preparedAt: number): Set<string> {
  if (preparedAt < Math.max(log.after, log.end - SEARCHED_MAX)) return new Set();
  const names = new Set(keys.map(({ database, key }) => nameOf(database, key)));
  const disturbs = (effect: Effect) =>
    effect.kind === EffectKind.Expiry || effect.kind === EffectKind.Overwrite || effect.kind === EffectKind.Exact ||
    effect.readsOtherKeys || effect.keys.length === 0;
  for (const { effects, operations } of log.changesOf(names, preparedAt)) {
    for (const effect of [...effects, ...operations].filter(disturbs)) {
      if (effect.keys.length === 0) names.clear();
      for (const name of namesOf(effect)) names.delete(name);
    }
  }
  return names;
}

/** Leaves out the first change to the expiry time of each of these keys. */
export function withoutTimes(effects: readonly Effect[], names: ReadonlySet<string>): Effect[] {
  const left = new Set(names);
  return effects.filter((effect) => effect.kind !== EffectKind.Expiry || !left.delete(namesOf(effect)[0]!));
}
