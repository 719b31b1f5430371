/**
 * Merges FLUSHALL, FLUSHDB and SWAPDB from another datacenter. These commands name no keys, so the per-key index in
 * recent_changes.ts can't order them. For example, a FLUSHDB that arrives late must not delete keys that were written
 * here after it, so those writes are applied again.
 */
import type { Effect } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { nameOf } from "../../log/entry_log.ts";
import { isNewer, NEVER, newer, type Time, timeOf } from "../../log/key_changes.ts";
import { changesAllKeys, databasesOf, empties, isFlush, namesOf, withoutExact } from "../../log/merge.ts";

/** When each database was last emptied. */
export class Flushes {
  /** The time of the last flush, by database. The key `undefined` stands for FLUSHALL. */
  readonly #times = new Map<number | undefined, Time>();

  clear(): void {
    this.#times.clear();
  }
  add(database: number | undefined, time: Time): void {
    this.#times.set(database, newer(this.#times.get(database) ?? NEVER, time));
  }
  of(database: number | undefined): Time {
    const times = this.#times;
    return times.size === 0 ? NEVER : newer(times.get(undefined) ?? NEVER, times.get(database) ?? NEVER);
  }
}

/** When each database was last swapped. */
export class Swaps {
  newest = NEVER;
  readonly #times = new Map<number, Time>();

  clear(): void {
    this.newest = NEVER;
    this.#times.clear();
  }
  /** Ignores keyless effects that aren't swaps. */
  add(effect: Effect, time: Time): void {
    if (!isSwap(effect)) return;
    this.newest = newer(this.newest, time);
    for (const database of databasesOf(effect)) {
      this.#times.set(database, newer(this.#times.get(database) ?? NEVER, time));
    }
  }
  databasesSince(time: Time): ReadonlySet<number> {
    return new Set(this.#times.keys().filter((database) => isNewer(this.#times.get(database)!, time)));
  }
}

/** Returns the flush, followed by a replay of what the entries newer than `time` changed in the flushed databases. */
export function flushBefore(flush: Effect, time: Time, entries: readonly Entry[]): readonly Effect[] {
  const isRepeated = (effect: Effect) =>
    changesAllKeys(effect) ? databasesOf(flush).length === 0 : empties(flush, effect.database);
  const later = entries.filter((entry) => isNewer(timeOf(entry), time)).sort((a, b) => a.timestamp - b.timestamp);
  return [flush, ...later.flatMap(({ effects }) => withoutExact(effects)).filter(isRepeated)];
}

/**
 * The keys (`database:key`) that may differ between datacenters after a keyless effect; undefined if any key may.
 * `concurrent` lists the entries that the other datacenter hadn't seen when it logged the effect.
 */
export function findDiffering(effect: Effect, concurrent: readonly Entry[]): readonly string[] | undefined {
  const others = concurrent.flatMap(({ effects }) => effects);
  if (others.some((other) => changesAllKeys(other) && (isSwap(effect) || isSwap(other)))) return undefined;
  if (!isFlush(effect)) {
    return databasesOf(effect).flatMap((database) =>
      others.flatMap(({ keys }) => keys.map((key) => nameOf(database, key)))
    );
  }
  // MOVE and COPY may have taken a key out of the flushed database.
  const spansDatabases = ({ effects }: Entry) => effects.some(({ database }) => database !== effects[0]!.database);
  return concurrent.filter(spansDatabases).flatMap(({ effects }) => effects.flatMap(namesOf));
}
function isSwap(effect: Effect): boolean {
  return databasesOf(effect).length > 1;
}
