/**
 * The entries of this log that another datacenter was missing when it began to send its values (copied_keys.ts). They are
 * replayed on top of those values.
 */
import type { Effect, EntryId } from "../../../effects/effect.ts";
import { PLACEHOLDER_TIMESTAMP } from "../../log/hybrid_clock.ts";
import { namesOf, withoutExact, withoutExpired } from "../../log/merge.ts";
import { NameTable, NO_RECORD } from "../../log/name_table.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import type { VersionVector } from "../../log/version_vector.ts";
import { ResyncTimes, STEP_ENTRIES } from "./resync_times.ts";

export class MissingEntries {
  readonly times: ResyncTimes;
  /** For each key, the index in `#changes` that follows its last change. */
  readonly #keys = new NameTable(1);
  /** Two numbers for each change: its position, and the index that follows the key's previous change. */
  readonly #changes: number[] = [];
  /** The missing placeholders, for which the changed keys aren't known. */
  readonly #unknown: EntryId[] = [];
  #end = 0;
  readonly #log: StoredLog;

  constructor(log: StoredLog) {
    this.#log = log;
    this.times = new ResyncTimes(log);
  }
  /** Adds the entries that are new in the log, or only one step of them. Returns false if more are left. */
  update(version: VersionVector, isStep = false): boolean {
    const [log, keys] = [this.#log, this.#keys];
    const after = Math.max(this.#end, log.oldest);
    this.#end = isStep ? Math.min(log.end, after + STEP_ENTRIES) : log.end;
    log.forEachEffects(after, this.#end, (effects, timestamp, _epoch, position) => {
      const { id } = log.headAt(position);
      if (version.has(id)) return;
      if (timestamp === PLACEHOLDER_TIMESTAMP) this.#unknown.push(id);
      const add = (database: number, bytes: Uint8Array, start: number, end: number) => {
        const record = keys.find(database, bytes, start, end, true);
        keys.set(record, 0, this.#changes.push(position, keys.get(record, 0)));
      };
      while (effects.next()) effects.forEachKey(add);
    });
    return this.times.update(version, isStep) && this.#end === log.end;
  }
  /** The last entry of each epoch with changes that aren't in `version`, and that this log can no longer replay. */
  unknownTo(version: VersionVector): readonly EntryId[] {
    return [...this.#log.archiveBase.version, ...this.#unknown].filter((id) => !version.has(id));
  }
  /**
   * The changes to replay on a received value, oldest first. Changes before the value's last overwrite are left out.
   */
  changesOf(name: string, version: VersionVector, overwrittenAt: number): readonly Effect[] {
    const [log, changes, record] = [this.#log, this.#changes, this.#keys.findName(name)];
    if (record === NO_RECORD) return [];
    const positions = new Set<number>();
    for (let i = this.#keys.get(record, 0); i > 0 && changes[i - 2]! > log.oldest; i = changes[i - 1]!) {
      positions.add(changes[i - 2]!);
    }
    return [...positions].reverse().map((position) => log.at(position))
      .filter(({ id, timestamp }) => !version.has(id) && timestamp > overwrittenAt)
      .sort((a, b) => a.timestamp - b.timestamp)
      .flatMap(({ effects }) => withoutExpired(withoutExact(effects)))
      .filter((effect) => namesOf(effect).every((key) => key === name));
  }
}
