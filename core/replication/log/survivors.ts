/**
 * Decides which entries of a backlog another datacenter still needs. It is shown the entries from the newest to the
 * oldest:
 *
 *     entry                                                           fate
 *     a newer overwrite or flush has replaced all that it changed     replaced
 *     or newer assignments and expiry times have (replaced_parts.ts)
 *     it is a snapshot, and a newer one was taken after it            replaced
 *     it adopts values, and newer ones were adopted after it          replaced
 *     it changes only keys whose home has written it, or publishes    repairable
 *     anything else                                                   needed
 *
 * An overwrite replaces nothing if it has a condition or reads other keys, and nothing that a surviving entry builds on.
 */
import { isAtNote } from "../../effects/conditions.ts";
import {
  type Effect,
  EffectKind,
  isAlone,
  isSnapshot,
  type KeyName,
  keysIn,
  marksExpired,
  SNAPSHOT_REQUEST,
} from "../../effects/effect.ts";
import { EffectList } from "../../effects/effect_list.ts";
import { addEffects, addOperations, epochOf, positionOf, timestampOf } from "../../effects/entry_codec.ts";
import { isSharedRecord, LOCKS_DATABASE } from "../../effects/locks.ts";
import { PseudoKey } from "../../effects/message_effect.ts";
import type { PartCodec } from "../../effects/parts.ts";
import { decodeLatin1, encodeLatin1 } from "../../lib/bytes.ts";
import { PLACEHOLDER_TIMESTAMP } from "./hybrid_clock.ts";
import { NameTable, NO_RECORD } from "./name_table.ts";
import { CreatedParts, ReplacedParts } from "./replaced_parts.ts";
import { versionOf, type VersionVector } from "./version_vector.ts";

/** An entry has the highest fate of its effects. */
export const Fate = { Replaced: 0, Repairable: 1, Needed: 2 } as const;
export type Fate = typeof Fate[keyof typeof Fate];

export interface SurvivorRules {
  /** The keys that an effect reads or changes. */
  keysOf(effect: Effect): readonly KeyName[];
  /** True if the key has a home. With `epoch`, that must be the epoch's datacenter. */
  isAtHome(key: KeyName, epoch: number | undefined): boolean;
  readonly parts?: Pick<PartCodec, "changesOf"> | undefined;
}

const ALL_DATABASES = -1;
const pseudoKeys: readonly string[] = Object.values(PseudoKey);

export class Survivors {
  readonly #rules: SurvivorRules;
  readonly #effects = new EffectList();
  /** By key, and by flushed database: the timestamp before which changes are replaced. */
  #overwrites = new NameTable(1);
  readonly #flushes = new Map<number, number>();
  /** By key: the entries that its newest snapshot includes. */
  readonly #snapshots = new Map<string, VersionVector>();
  /** The keys whose whole value a newer entry has adopted. */
  readonly #adopted = new Set<string>();
  #parts: ReplacedParts;
  readonly #created: CreatedParts;

  constructor(rules: SurvivorRules) {
    this.#rules = rules;
    this.#parts = new ReplacedParts(rules.parts);
    this.#created = new CreatedParts(rules.parts);
  }

  /** To be called first for all entries, from the oldest to the newest. */
  createsParts(bytes: Uint8Array, offset: number): boolean {
    const effects = this.#effects;
    this.#read(bytes, offset);
    let matters = !this.#created.isEmpty;
    while (!matters && effects.next()) matters = mayBePart(effects);
    return matters && this.#created.add(effects.decode());
  }
  fateOf(bytes: Uint8Array, offset: number, createsParts: boolean): Fate {
    const [effects, timestamp] = [this.#effects, timestampOf(bytes, offset)];
    if (timestamp === PLACEHOLDER_TIMESTAMP) return Fate.Needed;
    const epoch = this.#read(bytes, offset) ? epochOf(bytes, offset) : undefined;
    let fate: Fate = Fate.Replaced;
    const raise = (other: Fate) => void (fate = Math.max(fate, other) as Fate);
    while (effects.next()) {
      const isExact = effects.kind === EffectKind.Exact;
      if (effects.database === LOCKS_DATABASE) {
        if (isSharedRecord(effects.current)) raise(Fate.Repairable);
        continue;
      }
      if (epoch !== undefined && isValue(effects)) {
        const newer = this.#snapshots.get(nameIn(effects));
        if (newer?.has({ epoch, position: positionOf(bytes, offset) })) continue;
      }
      if (epoch === undefined && this.#isAdopted(effects.current)) continue;
      if (!createsParts && mayBePart(effects) && this.#parts.has(effects.current, timestamp)) continue;
      if (!effects.hasKeys) {
        const isReplaced = effects.kind === EffectKind.Overwrite && this.#flushedAt(flushedBy(effects)) > timestamp;
        raise(isReplaced ? Fate.Replaced : Fate.Needed);
      }
      effects.forEachKey((database, bytes, start, end) => {
        const record = this.#overwrites.find(database, bytes, start, end, false);
        if (record !== NO_RECORD && this.#overwrites.get(record, 0) > timestamp) return;
        const key = decodeLatin1(bytes, start, end);
        if (key === PseudoKey.Script) return raise(Fate.Needed);
        if (key === PseudoKey.Shared) return raise(Fate.Repairable);
        if (key === PseudoKey.Message) return raise(isExact ? Fate.Replaced : Fate.Repairable);
        if (this.#flushedAt(database) > timestamp) return;
        raise(this.#rules.isAtHome({ database, key }, isExact ? undefined : epoch) ? Fate.Repairable : Fate.Needed);
      });
    }
    return fate;
  }

  /** To be called for each entry that stays. */
  keep(bytes: Uint8Array, offset: number): void {
    const [effects, timestamp] = [this.#effects, timestampOf(bytes, offset)];
    const isShipped = this.#read(bytes, offset);
    let replaces = isShipped;
    while (effects.next()) {
      if (isShipped && isValue(effects)) {
        const name = nameIn(effects);
        if (!this.#snapshots.has(name)) this.#snapshots.set(name, versionOf(effects.current));
      }
      if (!isShipped && isAdoptedValue(effects)) this.#adopted.add(nameIn(effects));
      replaces &&= !isAtNote(effects);
      if (replaces && isOverwrite(effects)) this.#addOverwrite(effects, timestamp);
    }
    for (effects.rewind(); effects.next();) {
      if (effects.kind !== EffectKind.Exact && !isOverwrite(effects)) this.#protect(effects);
    }
    for (const effect of isShipped ? effects.decode().reverse() : []) {
      if (replaces) this.#parts.keep(effect, timestamp);
      else for (const key of keysIn(effect)) this.#parts.endRun(key);
    }
  }
  #isAdopted(operation: Effect): boolean {
    return isAlone(operation) && this.#adopted.has(`${operation.database}:${operation.keys[0]}`);
  }
  #addOverwrite(effects: EffectList, timestamp: number): void {
    const table = this.#overwrites;
    if (!effects.hasKeys) {
      const database = flushedBy(effects);
      this.#flushes.set(database, Math.max(timestamp, this.#flushes.get(database) ?? 0));
    }
    effects.forEachKey((database, bytes, start, end) => {
      if (isPseudoKey(bytes, start, end)) return;
      const record = table.find(database, bytes, start, end, true);
      if (record !== NO_RECORD) table.set(record, 0, Math.max(timestamp, table.get(record, 0)));
    });
  }
  #protect(effects: EffectList): void {
    if (!effects.hasKeys) {
      this.#parts = new ReplacedParts(this.#rules.parts);
      this.#overwrites = new NameTable(1);
      this.#snapshots.clear();
      this.#adopted.clear();
      return this.#flushes.clear();
    }
    if (!effects.readsOtherKeys && !isAtNote(effects)) return;
    for (const { database, key } of [...this.#rules.keysOf(effects.current), ...keysIn(effects.current)]) {
      const record = this.#overwrites.find(database, encodeLatin1(key), 0, key.length, false);
      if (record !== NO_RECORD) this.#overwrites.set(record, 0, 0);
      if (this.#flushedAt(database) > 0) this.#flushes.clear();
      this.#adopted.delete(`${database}:${key}`);
      this.#parts.endRun({ database, key });
    }
  }

  /** Points `#effects` at the entry's effects. Returns false if it has none: its operations are then adopted values. */
  #read(bytes: Uint8Array, offset: number): boolean {
    const effects = this.#effects;
    effects.borrow(bytes);
    addEffects(bytes, offset, effects);
    const { isEmpty } = effects;
    if (isEmpty) addOperations(bytes, offset, effects);
    effects.rewind();
    return !isEmpty;
  }
  #flushedAt(database: number): number {
    const flushes = this.#flushes;
    return flushes.size === 0 ? 0 : Math.max(flushes.get(database) ?? 0, flushes.get(ALL_DATABASES) ?? 0);
  }
}

function isOverwrite(effects: EffectList): boolean {
  const { kind, readsOtherKeys, hasElements } = effects;
  return kind === EffectKind.Overwrite && !readsOtherKeys && !(hasElements && marksExpired(kind, effects.firstElement));
}
/** True for a snapshot, but not for a request for one. */
function isValue(effects: EffectList): boolean {
  const { kind, hasElements } = effects;
  return kind === EffectKind.Exact && hasElements && effects.firstElement !== SNAPSHOT_REQUEST &&
    isSnapshot(effects.current);
}
function isAdoptedValue(operations: EffectList): boolean {
  return operations.kind === EffectKind.Exact && !operations.hasElements && isAlone(operations.current);
}
function nameIn({ current: { database, keys } }: EffectList): string {
  return `${database}:${keys[0]}`;
}
function mayBePart({ kind }: EffectList): boolean {
  return kind === EffectKind.Other || kind === EffectKind.Add || kind === EffectKind.Expiry;
}
function flushedBy(flush: EffectList): number {
  return flush.hasElements ? Number(flush.firstElement) : ALL_DATABASES;
}
/** A client's key with such a name must not replace what merely borrows it. */
function isPseudoKey(bytes: Uint8Array, start: number, end: number): boolean {
  return pseudoKeys.some((key) => key.length === end - start && key === decodeLatin1(bytes, start, end));
}
