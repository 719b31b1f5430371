/**
 * The times that decide a resync between datacenters. Each value comes with the overwrite or deletion on which it is
 * based, and the later one wins, as if the entries had been merged.
 *
 * A log may have forgotten some keys (log/key_times.ts). It then states a *bound*: the key may have been overwritten
 * until that time. A comparison that the bounds leave open is decided as in earlier versions (copied_keys.ts).
 */
import { isLater, type KeyRecord, KeyTimes, NO_STAMP } from "../../log/key_times.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { sharedEnd, type VersionVector } from "../../log/version_vector.ts";
import type { ValueTime } from "../../messages/messages.ts";

/** The times of a primary's keys, during one resync with another datacenter. */
export class ResyncTimes {
  readonly #log: StoredLog;
  /** The other datacenter has this datacenter's entries up to this position. */
  #shared = 0;
  /** Continues the log's table with the entries in memory. They may yet be truncated, so that table can't have them. */
  #recent: KeyTimes | undefined;
  #firstEnd = 0;

  constructor(log: StoredLog) {
    this.#log = log;
  }
  /** Adds the entries that are new in the log. `version` describes the entries that the other datacenter has. */
  update(version: VersionVector): void {
    const log = this.#log;
    this.#shared = sharedEnd(log, version);
    log.addTimes(log.times, log.after);
    // It begins again once the log has dropped all that it had at first, which bounds its size.
    if (this.#recent === undefined || this.#firstEnd <= log.times.end) {
      this.#recent = new KeyTimes(log.times.end, 0, Infinity);
      this.#firstEnd = log.end;
    }
    log.addTimes(this.#recent, log.end);
  }

  of(name: string): ValueTime {
    const [old, recent] = [this.#log.times, this.#recent!];
    const records = [old.records.get(name), recent.records.get(name)].filter((record) => record !== undefined);
    const newest = (field: keyof Omit<KeyRecord, "overwrite">) => Math.max(0, ...records.map((one) => one[field]));
    const stamp = records.reduce((last, { overwrite }) => isLater(overwrite, last) ? overwrite : last, NO_STAMP);
    const forgotten = [old, recent].map(({ after, forgottenAt }) => after > this.#shared ? forgottenAt : 0);
    const bound = Math.max(newest("uncertainAt"), ...forgotten);
    return { ...stamp, bound: bound > stamp.timestamp ? bound : 0, changedAt: newest("changedAt") };
  }
  /** True if this datacenter has changed the key with an entry that is lost to the other one; undefined if unknown. */
  hasLostChange(name: string): boolean | undefined {
    const { times, oldest } = this.#log;
    const record = times.records.get(name);
    if (record !== undefined && record.lastOwn > this.#shared && record.firstOwn <= oldest) return true;
    return times.after <= this.#shared ? false : undefined;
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
    isLater(one, other) && one.timestamp > other.bound && !version.has(one);
  if (wins(local, received, there)) return Winner.Local;
  if (wins(received, local, here)) return Winner.Received;
  return local.bound === 0 && received.bound === 0 ? Winner.Neither : Winner.Unknown;
}
