/**
 * Merges a late change into a value part by part (core/effects/parts.ts). The result is the same as if all changes had
 * run in timestamp order. Each part is a register in which the later write wins, and so is the key's expiry time:
 *
 *     late change      newer change      what is applied
 *     HSET h f 1 g 1   HSET h f 2        HSET h g 1
 *     HSET h f 1       HDEL h f          nothing
 *     HSET h f 1       HINCRBY h f 5     HSET h f 1, and then HINCRBY h f 5 again
 *     HINCRBY h f 1    HINCRBY h f 5     HINCRBY h f 1, because the order doesn't matter
 *     EXPIRE h 60      PERSIST h         nothing
 *
 * Some changes can't be merged, because a newer one can't be undone: a push to a list, a change of another type, an
 * increment that is rounded. They are applied as they are, and reported as a *conflict*.
 *
 * A value stores no timestamps. The history is built from the log, and only for a key that gets a late change.
 */
import { isNote } from "../../effects/conditions.ts";
import { type Effect, EffectKind, isExpired } from "../../effects/effect.ts";
import type { Entry } from "../../effects/log_entry.ts";
import type { PartChange, PartCodec } from "../../effects/parts.ts";
import { toKeyName } from "./entry_log.ts";
import { isInLifetime, isNewer, NEVER, newer, type Time, timeOf } from "./key_changes.ts";
import { sumOf } from "./merge.ts";

/** A part takes about 150 bytes. Late changes to a value with more changed parts than this are conflicts. */
export const PARTS_MAX = 500_000;
/** The type of the changes that concern the value as a whole, and the sum of the adjustments that have none. */
const UNMERGEABLE = "?";

/** An effect on one key. `change` is undefined if it concerns the expiry time, or the value as a whole. */
export interface KeyEffect {
  readonly effect: Effect;
  readonly change: PartChange | undefined;
}

export interface Merged {
  readonly operations: readonly Effect[];
  /** True if the value may now differ from the result of the timestamp order. */
  readonly isConflict: boolean;
  /** True if the key may have been missing at some point of one order but not of the other, which affects its TTL. */
  readonly mayBeEmptied: boolean;
}

/** What an entry's client did to a key. Expired fields and lost writes count, but expired keys and snapshots don't. */
export function effectsOn(name: string, { effects }: Entry, codec: PartCodec | undefined): readonly KeyEffect[] {
  const { database, key } = toKeyName(name);
  const own = effects.filter((effect) =>
    effect.database === database && effect.keys.includes(key) && !isNote(effect) &&
    (effect.kind === EffectKind.Exact ? effect.bytes.length === 0 : !isKeyExpiration(effect))
  );
  const changes = codec?.changesOf(own);
  return own.map((effect, i) => ({
    effect,
    change: isExpired(effect) ? undefined : changes?.[i] ?? changeByKind(effect),
  }));
}
function isKeyExpiration(effect: Effect): boolean {
  return effect.kind === EffectKind.Overwrite && isExpired(effect);
}
/** For an effect that the protocol doesn't describe, the value is a single part. */
export function changeByKind(effect: Effect): PartChange | undefined {
  const sum = `sum ${sumOf(effect)}`;
  return effect.kind === EffectKind.Commutative ? { type: sum, verb: "adjust", parts: [""], sum } : undefined;
}

/** The time of the newest change with each label. */
class Newest extends Map<string, Time> {
  note(label: string, time: Time): void {
    this.set(label, newer(this.get(label) ?? NEVER, time));
  }
  /** True if a change that is newer than `time` doesn't go together with one that has this label. */
  clashes(label: string, time: Time): boolean {
    for (const [other, at] of this) if ((other !== label || label === UNMERGEABLE) && isNewer(at, time)) return true;
    return false;
  }
}

interface Part {
  assigned: Time;
  /** The newest change that may have created the part. */
  added: Time;
  /** The adjustments by sum, and the log positions of their entries. */
  adjusted?: { readonly sums: Newest; readonly positions: number[] };
}

export class PartHistory {
  readonly #name: string;
  readonly #codec: PartCodec | undefined;
  readonly #parts = new Map<string, Part>();
  /** By entry of a stream, the newest change to a part that belongs to it, and the log positions of all. */
  readonly #owned = new Map<string, { time: Time; readonly positions: number[] }>();
  readonly #types = new Newest();
  #added = NEVER;
  #removed = NEVER;
  #expiry: { readonly time: Time; readonly effect: Effect } | undefined;
  /** The type of the last change to parts. */
  type = "";
  /** True once it has a change to a stream. */
  isStream = false;
  /** The timestamp of its oldest entry. */
  oldest = Infinity;

  constructor(name: string, codec: PartCodec | undefined) {
    this.#name = name;
    this.#codec = codec;
  }

  /** The number of parts that it remembers. */
  get size(): number {
    return this.#parts.size + this.#owned.size;
  }

  /** Records an entry. `position` is 0 if it isn't logged yet; it is then recorded again later. */
  add(entry: Entry, position: number): void {
    const time = timeOf(entry);
    this.oldest = Math.min(this.oldest, time.timestamp);
    for (const { effect, change } of effectsOn(this.#name, entry, this.#codec)) {
      if (effect.kind === EffectKind.Expiry) {
        if (!isNewer(this.#expiry?.time ?? NEVER, time)) this.#expiry = { time, effect };
      } else if (change === undefined) {
        if (effect.kind !== EffectKind.Overwrite) this.#types.note(UNMERGEABLE, time);
      } else if (change.parts.length > 0) this.#addChange(change, time, position);
    }
  }
  #addChange({ type, verb, parts, sum, owners }: PartChange, time: Time, position: number): void {
    this.#types.note(this.type = type, time);
    this.isStream ||= owners !== undefined;
    if (owners !== undefined) { for (const owner of owners) this.#addOwned(owner, time, position); }
    if (verb === "remove") this.#removed = newer(this.#removed, time);
    else this.#added = newer(this.#added, time);
    for (const name of parts) {
      let part = this.#parts.get(name);
      if (part === undefined && this.size >= PARTS_MAX) {
        this.#types.note(UNMERGEABLE, time);
        continue;
      }
      if (part === undefined) this.#parts.set(name, part = { assigned: NEVER, added: NEVER });
      if (verb !== "remove") part.added = newer(part.added, time);
      if (verb !== "adjust") {
        part.assigned = newer(part.assigned, time);
        continue;
      }
      const { sums, positions } = part.adjusted ??= { sums: new Newest(), positions: [] };
      sums.note(sum ?? UNMERGEABLE, time);
      if (position > 0 && positions.at(-1) !== position) positions.push(position);
    }
  }
  #addOwned(owner: string, time: Time, position: number): void {
    let owned = this.#owned.get(owner);
    if (owned === undefined && this.size >= PARTS_MAX) return this.#types.note(UNMERGEABLE, time);
    if (owned === undefined) this.#owned.set(owner, owned = { time, positions: [] });
    owned.time = newer(owned.time, time);
    if (position > 0 && owned.positions.at(-1) !== position) owned.positions.push(position);
  }

  /** The number of parts that may have been created since `time`, and not removed again. A collection with more was never empty since. */
  countAddedSince(time: Time): number {
    let count = 0;
    for (const { added, assigned } of this.#parts.values()) {
      if (!isNewer(time, added) && !isNewer(assigned, added)) count++;
    }
    return count;
  }
  /** True if one of these parts has an adjustment that is newer than `time`. */
  isAdjustedAfter(parts: readonly string[], time: Time): boolean {
    return parts.some((name) => this.#parts.get(name)?.adjusted?.sums.values().some((at) => isNewer(at, time)));
  }

  /**
   * Merges an effect of the time `time`, which is no overwrite and older than none. `entriesAt` returns the entries at
   * these positions, and those that aren't logged yet; undefined if they are too many to replay.
   */
  merge({ effect, change }: KeyEffect, time: Time, entriesAt: (positions: number[]) => Entry[] | undefined): Merged {
    const [isAdded, isRemoved] = [isNewer(this.#added, time), isNewer(this.#removed, time)];
    if (effect.kind === EffectKind.Expiry) {
      if (isNewer(this.#expiry?.time ?? NEVER, time)) return NOTHING;
      const isConflict = isNewer(this.#types.get(UNMERGEABLE) ?? NEVER, time);
      return { operations: [effect], isConflict, mayBeEmptied: isAdded };
    }
    if (change === undefined) return { operations: [effect], isConflict: true, mayBeEmptied: false };
    if (change.parts.length === 0) return NOTHING;
    const { type, verb, sum } = change;
    const kept = new Set(change.parts.filter((name) => !isNewer(this.#parts.get(name)?.assigned ?? NEVER, time)));
    const operations = kept.size === 0 ? [] : [this.#restrict(effect, change, kept)];
    const adjusted = [...kept].flatMap((name) => this.#parts.get(name)?.adjusted ?? []);
    let isConflict = this.#types.clashes(type, time);
    if (verb === "adjust") isConflict ||= adjusted.some(({ sums }) => sums.clashes(sum ?? UNMERGEABLE, time));
    else if (this.isAdjustedAfter([...kept], time)) {
      const entries = entriesAt([...new Set(adjusted.flatMap(({ positions }) => positions))]);
      if (entries === undefined) isConflict = true;
      else for (const adjustment of this.#adjustments(entries, kept, time)) operations.push(adjustment);
    }
    const owned = change.creates === undefined ? undefined : this.#owned.get(change.creates);
    if (owned !== undefined && isNewer(owned.time, time)) {
      const entries = entriesAt(owned.positions);
      if (entries === undefined) isConflict = true;
      else for (const repeated of this.#changesTo(change.creates!, entries, time)) operations.push(repeated);
    }
    if (verb !== "remove") operations.push(...this.#expiryAfter(time));
    return { operations, isConflict, mayBeEmptied: verb === "remove" ? isAdded : isRemoved };
  }
  #restrict(effect: Effect, { parts }: PartChange, kept: ReadonlySet<string>): Effect {
    const isKept = (part: string) => kept.has(part);
    return parts.every(isKept) ? effect : this.#codec!.restrict(effect, isKept);
  }
  /** The adjustments of `parts` in these entries that are newer than `time`, oldest first. */
  #adjustments(entries: readonly Entry[], parts: ReadonlySet<string>, time: Time): Effect[] {
    return entries.filter((entry) => isNewer(timeOf(entry), time)).sort(byTime).flatMap((entry) =>
      effectsOn(this.#name, entry, this.#codec).flatMap(({ effect, change }) =>
        change?.verb === "adjust" && change.parts.some((part) => parts.has(part))
          ? this.#restrict(effect, change, parts)
          : []
      )
    );
  }
  /** The newer changes in these entries to the parts of `owner` that haven't been assigned since, oldest first. */
  #changesTo(owner: string, entries: readonly Entry[], time: Time): Effect[] {
    return entries.filter((entry) => isNewer(timeOf(entry), time)).sort(byTime).flatMap((entry) =>
      effectsOn(this.#name, entry, this.#codec).flatMap(({ effect, change }) => {
        const part = change?.parts[change.owners?.indexOf(owner) ?? -1];
        const isCurrent = part !== undefined && !isNewer(this.#parts.get(part)?.assigned ?? NEVER, timeOf(entry));
        return isCurrent ? this.#restrict(effect, change!, new Set([part])) : [];
      })
    );
  }
  /**
   * The newer expiry time, for a late change that may create the key: it has expired here, or didn't exist when that
   * time arrived. An expiry time belongs to one lifetime of its key, so it isn't repeated if a later one has begun.
   */
  #expiryAfter(time: Time): Effect[] {
    if (this.#expiry === undefined || !isNewer(this.#expiry.time, time)) return [];
    const { effect, time: set } = this.#expiry;
    const expiresAt = Number(effect.elements[0]);
    const isCurrent = isInLifetime(this.#added, set, expiresAt) && !isNewer(this.#removed, set);
    return expiresAt < Infinity && isCurrent ? [effect] : [];
  }
}

const NOTHING: Merged = { operations: [], isConflict: false, mayBeEmptied: false };

export function byTime(a: Entry, b: Entry): number {
  return a.timestamp - b.timestamp || a.id.epoch - b.id.epoch;
}
