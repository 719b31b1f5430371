/**
 * Finds the assignments and expiry times in a backlog that later ones have replaced (survivors.ts), such as those of a
 * session that gets `HSET` and `EXPIRE` with each request. It is shown the effects from the newest to the oldest.
 *
 * An assignment also creates its key, which other changes may need. So it is only replaced within a *run*, in which
 * nothing but assignments, increments and snapshots of that key has survived. For the changes that other datacenters
 * make meanwhile, the assignment that may have created a part stays, too.
 */
import { isNote } from "../../effects/conditions.ts";
import { type Effect, EffectKind, isAlone, isSnapshot, type KeyName } from "../../effects/effect.ts";
import type { PartCodec } from "../../effects/parts.ts";
import { wallTimeOf } from "./hybrid_clock.ts";
import { NameTable, NO_RECORD } from "./name_table.ts";

/** For a key, the timestamp is that of the expiry time which has ended the last run; 0 if anything else has. */
const Field = { run: 0, timestamp: 1 } as const;

export type Codec = Pick<PartCodec, "changesOf"> | undefined;

/** Finds the assignments that may create a part. It is shown the entries from the oldest to the newest. */
export class CreatedParts {
  readonly #codec: Codec;
  /** For a key, how many changes may have removed its parts. For a part, that number at its creation, plus 1. */
  #keys = new NameTable(1);
  #parts = new NameTable(1);

  constructor(codec: Codec) {
    this.#codec = codec;
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }
  /** Returns true if one of an entry's effects may create a part. */
  add(effects: readonly Effect[]): boolean {
    let creates = false;
    for (const effect of effects) {
      const { kind, keys } = effect;
      if (keys.length === 0) [this.#keys, this.#parts] = [new NameTable(1), new NameTable(1)];
      if (kind === EffectKind.Commutative || kind === EffectKind.Expiry || isSnapshot(effect) || isNote(effect)) {
        continue;
      }
      const assigned = assignedBy(effect, this.#codec);
      for (const name of keys) {
        const key = this.#keys.findName(`${effect.database}:${name}`, assigned !== undefined);
        if (key === NO_RECORD) creates ||= assigned !== undefined;
        else if (assigned === undefined) this.#keys.set(key, 0, this.#keys.get(key, 0) + 1);
        else creates = this.#assign(assigned, this.#keys.get(key, 0) + 1, !effects.some(isNote)) || creates;
      }
    }
    return creates;
  }
  /** A write with a condition isn't `isCertain`: it can be undone. */
  #assign(names: readonly string[], run: number, isCertain: boolean): boolean {
    const created = names.map((name) => this.#parts.findName(name, true))
      .filter((part) => part === NO_RECORD || this.#parts.get(part, 0) !== run);
    for (const part of isCertain ? created : []) if (part !== NO_RECORD) this.#parts.set(part, 0, run);
    return created.length > 0;
  }
}

export class ReplacedParts {
  readonly #codec: Codec;
  readonly #keys = new NameTable(2);
  readonly #parts = new NameTable(2);

  constructor(codec: Codec) {
    this.#codec = codec;
  }

  has(effect: Effect, timestamp: number): boolean {
    const key = isAlone(effect) ? this.#find({ database: effect.database, key: effect.keys[0]! }, false) : NO_RECORD;
    if (key === NO_RECORD) return false;
    if (effect.kind === EffectKind.Expiry) {
      const renewedAt = this.#keys.get(key, Field.timestamp);
      // One renewal stays for each half of the time to live, so that the key never seems to have expired in between.
      return renewedAt > timestamp && wallTimeOf(renewedAt) < (wallTimeOf(timestamp) + Number(effect.elements[0])) / 2;
    }
    const [parts, run] = [this.#parts, this.#keys.get(key, Field.run)];
    const isReplaced = (part: number) =>
      part !== NO_RECORD && parts.get(part, Field.run) === run && parts.get(part, Field.timestamp) > timestamp;
    return assignedBy(effect, this.#codec)?.every((name) => isReplaced(parts.findName(name))) === true;
  }

  /** To be called for each effect that stays, and has no condition. */
  keep(effect: Effect, timestamp: number): void {
    if (effect.kind === EffectKind.Commutative || isSnapshot(effect)) return;
    const [{ database, keys, kind }, assigned] = [effect, assignedBy(effect, this.#codec)];
    if (assigned === undefined) {
      for (const key of keys) this.endRun({ database, key }, kind === EffectKind.Expiry ? timestamp : 0);
      return;
    }
    const key = this.#find({ database, key: keys[0]! }, true);
    for (const name of key === NO_RECORD ? [] : assigned) {
      const part = this.#parts.findName(name, true);
      if (part === NO_RECORD) continue;
      this.#parts.set(part, Field.run, this.#keys.get(key, Field.run));
      this.#parts.set(part, Field.timestamp, timestamp);
    }
  }
  endRun(name: KeyName, renewedAt = 0): void {
    const key = this.#find(name, renewedAt > 0);
    if (key === NO_RECORD) return;
    this.#keys.set(key, Field.run, this.#keys.get(key, Field.run) + 1);
    this.#keys.set(key, Field.timestamp, renewedAt);
  }

  #find({ database, key }: KeyName, adds: boolean): number {
    return this.#keys.findName(`${database}:${key}`, adds);
  }
}

/** Takes changes from the oldest to the newest, and returns the effects of those that no later one replaces. */
export function withoutReplaced(changes: readonly { effect: Effect; timestamp: number }[], codec: Codec): Effect[] {
  const [replaced, kept] = [new ReplacedParts(codec), [] as Effect[]];
  for (const { effect, timestamp } of changes.toReversed()) {
    if (replaced.has(effect, timestamp)) continue;
    replaced.keep(effect, timestamp);
    kept.push(effect);
  }
  return kept.reverse();
}

/** The names of the parts that the effect assigns; undefined if it does anything else. */
function assignedBy(effect: Effect, codec: Codec): string[] | undefined {
  const mayAssign = isAlone(effect) && (effect.kind === EffectKind.Other || effect.kind === EffectKind.Add);
  const [change] = (mayAssign && codec?.changesOf([effect])) || [];
  if (change?.verb !== "assign" || change.owners !== undefined || change.parts.length === 0) return undefined;
  const { database, keys: [key] } = effect;
  return change.parts.map((part) => `${database}:${change.type} ${key!.length} ${key}${part}`);
}
