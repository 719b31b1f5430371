/**
 * Decides whose value of a key survives a resync between two datacenters that have both lost log entries. Normally the
 * receiver replays its own changes on top of the received value, but it can't do that without the entries.
 *
 * So each side computes a *claim* for the key: a rank for how certain it is that it has a change which the other side
 * is missing. The value with the higher claim wins (copied_keys.ts). For example, if only dc1 has written the key
 * during a partition, dc1 has the higher claim, and its value is kept.
 *
 * A *placeholder* is a log entry without commands. It stands in for writes that are in the data but not in the log, for
 * example because their entries were lost in a restart.
 */
import { EffectKind, marksExpired } from "../../../effects/effect.ts";
import { decodeLatin1 } from "../../../lib/bytes.ts";
import { nameOf } from "../../log/entry_log.ts";
import { keysOfPlaceholders } from "../../log/lost_entries.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { sharedEnd, VersionVector } from "../../log/version_vector.ts";
import { STEP_ENTRIES } from "./resync_times.ts";

export const Claim = {
  None: 0,
  /**
   * The key may have been changed by entries that were lost in a restart. Those entries may have come from another
   * datacenter.
   */
  Perhaps: 1,
  /**
   * The key may have been changed by entries that were lost in a restart, and this datacenter's clients had written the
   * key before.
   */
  Likely: 2,
  /** The log has an unreplicated change to the key. */
  Logged: 3,
  /** An unreplicated change to the key is no longer in the log. */
  Lost: 4,
} as const;
export type Claim = typeof Claim[keyof typeof Claim];

export class Claims {
  readonly #log: StoredLog;
  readonly #claims = new Map<string, Claim>();
  /** The keys named by placeholders that the other datacenter hasn't received. */
  readonly uncertain: ReadonlySet<string>;
  #end: number;

  /** `version` describes the entries that the other datacenter has. Call `update` next. */
  constructor(log: StoredLog, version: VersionVector) {
    this.#log = log;
    this.#end = sharedEnd(log, version);
    this.uncertain = new Set(keysOfPlaceholders(log, this.#end));
    for (const name of this.uncertain) this.#raise(name, Claim.Perhaps);
    const dropped = new VersionVector(log.archiveBase.version);
    for (const { id, database, key } of log.writtenBefore) {
      const name = nameOf(database, key);
      if (dropped.has(id) && !version.has(id)) this.#raise(name, Claim.Lost);
      else if (this.uncertain.has(name)) this.#raise(name, Claim.Likely);
    }
  }
  /** Adds the entries that are new in the log, or only one step of them. Returns false if more are left. */
  update(isStep = false): boolean {
    const log = this.#log;
    const after = Math.max(this.#end, log.after);
    this.#end = isStep ? Math.min(log.end, after + STEP_ENTRIES) : log.end;
    const add = (database: number, bytes: Uint8Array, start: number, end: number) =>
      this.#raise(nameOf(database, decodeLatin1(bytes, start, end)), Claim.Logged);
    log.forEachEffects(after, this.#end, (effects, _, epoch) => {
      while (log.isOwn!(epoch) && effects.next()) {
        const { kind, firstElement } = effects;
        if (kind !== EffectKind.Exact && !marksExpired(kind, firstElement)) effects.forEachKey(add);
      }
    });
    return this.#end === log.end;
  }
  #raise(name: string, claim: Claim): void {
    if (claim > this.to(name)) this.#claims.set(name, claim);
  }

  get names(): Iterable<string> {
    return this.#claims.keys();
  }
  to(name: string): Claim {
    return this.#claims.get(name) ?? Claim.None;
  }
}
