/**
 * The changes in this log that another datacenter is missing, by key. A resync sends the keys that this datacenter has
 * changed (datacenter_resync.ts), and its receiver replays its own changes on the values (copied_keys.ts).
 *
 * Of a lost entry, only the names of its keys may be left: among those of dropped entries (log/dropped_keys.ts), in a
 * placeholder (log/lost_entries.ts), or in a server's journal.
 */
import { type Effect, EffectKind, type EntryId } from "../../../effects/effect.ts";
import { type EffectList, isShipped } from "../../../effects/effect_list.ts";
import { isAtNote } from "../../../effects/conditions.ts";
import { nameOf, toKeyName } from "../../log/entry_log.ts";
import { PLACEHOLDER_TIMESTAMP } from "../../log/hybrid_clock.ts";
import { keysOfPlaceholders } from "../../log/lost_entries.ts";
import { empties, isFlush, namesOf, withoutExact, withoutExpired } from "../../log/merge.ts";
import { NameTable, NO_RECORD } from "../../log/name_table.ts";
import { type Codec, withoutReplaced } from "../../log/replaced_parts.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { sharedEnd, VersionVector } from "../../log/version_vector.ts";
import { Change } from "./copy_rules.ts";

/** The entries that a resync reads in one step, while it prepares. */
export const STEP_ENTRIES = 2000;

/** `chain` is the index in `#chains` that follows the key's last change. The others are as in dropped_keys.ts. */
const Field = { chain: 0, own: 1, sent: 2, overwrittenAt: 3 } as const;

export class UnsharedChanges {
  readonly #log: StoredLog;
  readonly #keys = new NameTable(4);
  /** Two numbers for each change: its position, and the index that follows the key's previous change. */
  readonly #chains: number[] | undefined;
  /** The positions of flushes and swaps. */
  readonly #keyless: number[] = [];
  /** The missing placeholders. */
  readonly #placeholders: EntryId[] = [];
  /** The keys of entries that were lost in a restart. */
  readonly #crashed = new Map<string, Change>();
  /** The entries that the other datacenter had at the beginning, and those that it has now. */
  readonly #first: VersionVector;
  #version: VersionVector;
  /** False if the log has dropped an entry that isn't in `#first` before it was read. */
  #hasReadAll: boolean;
  /** The other datacenter has this one's entries up to this position. */
  #shared: number;
  readonly #firstShared: number;
  #end: number;
  /** The position of this datacenter's last flush or swap. */
  #ownKeyless = 0;

  /** `version` describes the entries that the other datacenter has. Call `update` next. */
  constructor(log: StoredLog, version: VersionVector, role: "sender" | "receiver") {
    this.#log = log;
    this.#first = this.#version = version;
    this.#hasReadAll = this.unknownTo(version).length === 0;
    this.#firstShared = this.#shared = sharedEnd(log, version);
    this.#end = Math.max(log.oldest, role === "sender" ? this.#shared : 0);
    this.#chains = role === "receiver" ? [] : undefined;
    for (const name of keysOfPlaceholders(log, this.#shared)) this.#crashed.set(name, Change.Perhaps);
    if (this.#crashed.size === 0 && !this.#hasLostEntries) return;
    const dropped = new VersionVector(log.archiveBase.version);
    for (const { id, database, key } of log.writtenBefore) {
      const name = nameOf(database, key);
      if (dropped.has(id) && !version.has(id)) this.#crashed.set(name, Change.Lost);
      else if (this.#crashed.get(name) === Change.Perhaps) this.#crashed.set(name, Change.Likely);
    }
  }

  /** Adds the entries that are new in the log, or only one step of them. Returns false if more are left. */
  update(version: VersionVector, isStep = false): boolean {
    const log = this.#log;
    [this.#version, this.#shared] = [version, sharedEnd(log, version)];
    this.#hasReadAll &&= this.#end >= log.oldest;
    const after = Math.max(this.#end, log.oldest);
    this.#end = isStep ? log.forward(after, STEP_ENTRIES) : log.end;
    log.forEachEffects(after, this.#end, (effects, timestamp, epoch, position, firstAt) => {
      if (this.#first.has({ epoch, position: firstAt })) return;
      if (timestamp === PLACEHOLDER_TIMESTAMP) return void this.#placeholders.push({ epoch, position: firstAt });
      let hasCondition = false;
      while (effects.next()) {
        hasCondition ||= isAtNote(effects);
        const overwrittenAt = effects.kind === EffectKind.Overwrite && !hasCondition ? timestamp : 0;
        if (isShipped(effects)) this.#add(effects, position, log.isOwn!(epoch), overwrittenAt);
      }
    });
    return this.#end === log.end;
  }
  #add(effect: EffectList, position: number, isOwn: boolean, overwrittenAt: number): void {
    const keys = this.#keys;
    if (!effect.hasKeys) this.#keyless.push(position);
    if (!effect.hasKeys && isOwn) this.#ownKeyless = position;
    effect.forEachKey((database, bytes, start, end) => {
      const record = keys.find(database, bytes, start, end, true);
      if (this.#chains) keys.set(record, Field.chain, this.#chains.push(position, keys.get(record, Field.chain)));
      if (isOwn) keys.set(record, Field.sent, position);
      if (isOwn && effect.kind !== EffectKind.Exact) keys.set(record, Field.own, position);
      if (overwrittenAt > keys.get(record, Field.overwrittenAt)) keys.set(record, Field.overwrittenAt, overwrittenAt);
    });
  }
  #field(name: string, field: number): number {
    const record = this.#keys.findName(name);
    return record === NO_RECORD ? 0 : this.#keys.get(record, field);
  }

  // ---- This datacenter's changes
  /** False if it may have changed other keys than those of `names`. */
  get knowsKeys(): boolean {
    const log = this.#log;
    return this.#ownKeyless <= this.#shared && (!this.#hasLostEntries || log.namesAfter <= this.#shared);
  }
  get #hasLostEntries(): boolean {
    return this.#log.archiveBase.version.some((id) => this.#log.isOwn!(id.epoch) && !this.#version.has(id));
  }
  /** The strongest sign that it has changed the key with an entry that the log has lost. */
  lostChangeOf(name: string): Change {
    const log = this.#log;
    const hasCrashed = this.#hasLostEntries || this.unknownTo(this.#version).some(({ epoch }) => log.isOwn!(epoch));
    const crashed = hasCrashed ? this.#crashed.get(name) ?? Change.None : Change.None;
    if (!this.#hasLostEntries) return crashed;
    if (log.lastOwnDropOf(name) > this.#shared) return Change.Lost;
    return crashed === Change.None && log.namesAfter > this.#shared ? Change.Unknown : crashed;
  }
  /** The strongest sign that it has changed the key at all. */
  changeOf(name: string): Change {
    const lost = this.lostChangeOf(name);
    if (lost === Change.Lost) return lost;
    if (this.#field(name, Field.own) > this.#shared) return Change.Logged;
    return lost === Change.None && this.#ownKeyless > this.#shared ? Change.Unknown : lost;
  }
  /** Yields the keys that it has changed or settled so far, some twice, and undefined for steps that find none. */
  *names(): Generator<string | undefined, void> {
    const keys = this.#keys;
    yield* this.#crashed.keys();
    if (this.#hasLostEntries) yield* this.#log.ownDropsAfter(this.#shared);
    for (let record = keys.next(NO_RECORD); record !== NO_RECORD; record = keys.next(record)) {
      yield keys.get(record, Field.sent) > 0 ? keys.nameOf(record) : undefined;
    }
  }
  /** About how many steps `names` takes. */
  get size(): number {
    return this.#crashed.size + (this.#hasLostEntries ? this.#log.nameCount : 0) + this.#keys.size;
  }

  // ---- All changes
  /** True if `has` and `hasLost` know every key that has changed since the first version. */
  get isComplete(): boolean {
    const log = this.#log;
    const knowsLost = log.namesAfter <= this.#firstShared &&
      this.unknownTo(this.#first).every(({ epoch }) => log.isOwn!(epoch));
    return (this.#hasReadAll || knowsLost) && this.#placeholders.length + this.#keyless.length === 0;
  }
  hasLost(name: string): boolean {
    return !this.#hasReadAll && this.#log.lastOwnDropOf(name) > this.#firstShared;
  }
  has(name: string): boolean {
    return this.#keys.findName(name) !== NO_RECORD;
  }
  /** The timestamp of the key's last overwrite among these changes, or 0. */
  overwrittenAt(name: string): number {
    return this.#field(name, Field.overwrittenAt);
  }
  /** The last entry of each epoch with changes that aren't in `version`, and that this log can't replay. */
  unknownTo(version: VersionVector): readonly EntryId[] {
    return [...this.#log.archiveBase.version, ...this.#placeholders].filter((id) => !version.has(id));
  }
  /**
   * The changes that a received value lacks, oldest first, without those that its last overwrite or a later change has
   * replaced. Undefined if there are none. A flush takes the form `deletion`, and what can't be replayed on one key is
   * left out.
   */
  replayOf(name: string, overwrittenAt: number, deletion: () => Effect, parts: Codec): readonly Effect[] | undefined {
    const [log, chains, { database }] = [this.#log, this.#chains!, toKeyName(name)];
    const positions = new Set(this.#keyless);
    for (let i = this.#field(name, Field.chain); i > 0; i = chains[i - 1]!) positions.add(chains[i - 2]!);
    const changes = [...positions].filter((position) => position > log.oldest).map((position) => log.at(position))
      .filter(({ id, timestamp }) => !this.#version.has(id) && timestamp > overwrittenAt)
      .sort((a, b) => a.timestamp - b.timestamp)
      .flatMap(({ effects, timestamp }) =>
        withoutExpired(withoutExact(effects))
          .filter((effect) => effect.keys.length === 0 || namesOf(effect).includes(name))
          .filter((effect) => !isFlush(effect) || empties(effect, database))
          .map((effect) => ({ effect: isFlush(effect) ? deletion() : effect, timestamp }))
      );
    if (changes.length === 0) return undefined;
    return withoutReplaced(changes.filter(({ effect }) => effect.keys.length === 1), parts);
  }
}
