/**
 * The times that decide a resync between datacenters. Each value comes with the overwrite, deletion or flush on which it
 * is based, and the later one wins, as if the entries had been merged.
 *
 * A log may not know some keys (log/key_times.ts). It then states a *bound*: the key may have been overwritten until
 * that time. A comparison that the bounds leave open is a guess (copied_keys.ts).
 */
import { isNewer } from "../../log/key_changes.ts";
import { flushOf, type KeyRecord, KeyTimes, withFlush } from "../../log/key_times.ts";
import type { Flush } from "../../messages/times_parts.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { sharedEnd, type VersionVector } from "../../log/version_vector.ts";
import type { ValueTime } from "../../messages/messages.ts";

/** The entries that a resync reads in one step, while it prepares. */
export const STEP_ENTRIES = 2000;

/** The times of a primary's keys, during one resync with another datacenter. */
export class ResyncTimes {
  readonly #log: StoredLog;
  /** The other datacenter has this datacenter's entries up to this position. */
  #shared = 0;
  /**
   * Up to two tables that continue the log's with the entries in memory. Those may yet be truncated, so the log's table
   * can't have them. The older one is discarded once the log has dropped its entries, which bounds their size.
   */
  #recent: KeyTimes[] = [];
  /** The position at which the last of them begins. */
  #start = 0;

  constructor(log: StoredLog) {
    this.#log = log;
  }
  /**
   * Adds the entries that are new in the log, or only one step of them. Returns false if more are left. `version`
   * describes the entries that the other datacenter has.
   */
  update(version: VersionVector, isStep = false): boolean {
    const log = this.#log;
    this.#shared = sharedEnd(log, version);
    if (isStep && log.advanceTimes(log.after)) return false;
    log.addTimes(log.times, log.after);
    const recent = this.#recent = this.#recent.filter(({ end }) => end > log.times.end);
    if (recent.length === 0 || (recent.length === 1 && this.#start < log.times.end)) {
      recent.push(new KeyTimes(this.#start = recent[0]?.end ?? log.times.end));
    }
    const last = recent.at(-1)!;
    const end = isStep ? Math.min(log.end, last.end + STEP_ENTRIES) : log.end;
    log.addTimes(last, end);
    return end === log.end;
  }
  get #tables(): KeyTimes[] {
    return [this.#log.times, ...this.#recent];
  }

  of(name: string): ValueTime {
    let [stamp, bound, changedAt] = [flushOf(this.flushes, name), 0, 0];
    for (const table of this.#tables) {
      const record = table.get(name);
      if (table.after > this.#shared) bound = Math.max(bound, table.forgottenAt);
      if (record === undefined && table.skippedEnd > this.#shared) bound = Math.max(bound, table.skippedAt);
      if (record === undefined) continue;
      if (isNewer(record.overwrite, stamp)) stamp = record.overwrite;
      bound = Math.max(bound, record.uncertainAt);
      changedAt = Math.max(changedAt, record.changedAt);
    }
    const { timestamp, epoch, position } = stamp;
    return {
      timestamp,
      epoch,
      position,
      bound: bound > timestamp ? bound : 0,
      changedAt: Math.max(changedAt, timestamp),
    };
  }
  /** The last flush of each database. */
  get flushes(): readonly Flush[] {
    let { flushes } = this.#log.times;
    for (const table of this.#recent) flushes = table.flushes.reduce(withFlush, flushes);
    return flushes;
  }
  /** True if this datacenter has changed the key with an entry that is lost to the other one; undefined if unknown. */
  hasLostChange(name: string): boolean | undefined {
    const { times, oldest } = this.#log;
    const record = times.get(name);
    if (record !== undefined && record.lastOwn > this.#shared && record.firstOwn <= oldest) return true;
    return (record === undefined ? times.namesAfter : times.after) <= this.#shared ? false : undefined;
  }

  // ---- What this datacenter has done since the entries that the other one has
  hasChanged(name: string): boolean {
    return this.#tables.some((table) => (table.get(name)?.lastOwn ?? 0) > this.#shared);
  }
  /** False if it may have changed other keys than those of `walk`, apart from flushes. */
  get knowsChanged(): boolean {
    return this.#log.times.namesAfter <= this.#shared &&
      this.#recent.every(({ after, forgottenAt }) => forgottenAt === 0 || after <= this.#shared);
  }
  /** The number of steps of `walk`. */
  get size(): number {
    return this.#tables.reduce((sum, { size }) => sum + size, 0);
  }
  /** Yields the keys that it has changed or settled so far, and undefined for each of the others. */
  walk(): Generator<string | undefined, void> {
    const isOwn = (record?: KeyRecord) =>
      record !== undefined && Math.max(record.lastOwn, record.settled) > this.#shared;
    return walkOnce(this.#tables, isOwn);
  }
}

function* walkOnce(tables: readonly KeyTimes[], test: (record?: KeyRecord) => boolean) {
  for (const [i, table] of tables.entries()) {
    const later = tables.slice(i + 1);
    for (const name of table.walk(test)) {
      yield name === undefined || later.some((other) => test(other.get(name))) ? undefined : name;
    }
  }
}

export const Winner = {
  Local: 0,
  Received: 1,
  /** Both values are based on the same overwrite. */
  Neither: 2,
  Unknown: 3,
} as const;
export type Winner = typeof Winner[keyof typeof Winner];

/** Whose value is based on the later overwrite. `here` and `there` describe the entries that the two logs have. */
export function laterOverwrite(
  local: ValueTime,
  received: ValueTime,
  here: Pick<VersionVector, "has">,
  there: Pick<VersionVector, "has">,
): Winner {
  // A log forgets the overwrites that all datacenters have, so only one that the other side is missing can win.
  const wins = (one: ValueTime, other: ValueTime, version: Pick<VersionVector, "has">) =>
    isNewer(one, other) && one.timestamp > other.bound && !version.has(one);
  if (wins(local, received, there)) return Winner.Local;
  if (wins(received, local, here)) return Winner.Received;
  return local.bound === 0 && received.bound === 0 ? Winner.Neither : Winner.Unknown;
}
