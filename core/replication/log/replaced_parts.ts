/**
 * Finds the assignments and expiry times in a backlog that later ones have replaced (survivors.ts), such as those of a
 * session that gets `HSET` and `EXPIRE` with each request. It is shown the effects from the newest to the oldest.
 *
 * An assignment also creates its key, which other changes may need. So it is only replaced within a *run*, in which
 * nothing but assignments, increments and snapshots of that key has survived.
 */
import { type Effect, EffectKind, isAlone, isSnapshot, type KeyName } from "../../effects/effect.ts";
import type { PartCodec } from "../../effects/parts.ts";
import { wallTimeOf } from "./hybrid_clock.ts";
import { NameTable, NO_RECORD } from "./name_table.ts";

/** For a key, the timestamp is that of the expiry time which has ended the last run; 0 if anything else has. */
const Field = { run: 0, timestamp: 1 } as const;

export class ReplacedParts {
  readonly #codec: Pick<PartCodec, "changesOf"> | undefined;
  readonly #keys = new NameTable(2);
  readonly #parts = new NameTable(2);

  constructor(codec: Pick<PartCodec, "changesOf"> | undefined) {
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
    return this.#assignedBy(effect)?.every((name) => isReplaced(parts.findName(name))) === true;
  }

  /** To be called for each effect that stays, and has no condition. */
  keep(effect: Effect, timestamp: number): void {
    if (effect.kind === EffectKind.Commutative || isSnapshot(effect)) return;
    const [{ database, keys, kind }, assigned] = [effect, this.#assignedBy(effect)];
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
  /** The names of the parts that the effect assigns; undefined if it does anything else. */
  #assignedBy(effect: Effect): string[] | undefined {
    const mayAssign = isAlone(effect) && (effect.kind === EffectKind.Other || effect.kind === EffectKind.Add);
    const [change] = (mayAssign && this.#codec?.changesOf([effect])) || [];
    if (change?.verb !== "assign" || change.owners !== undefined || change.parts.length === 0) return undefined;
    const { database, keys: [key] } = effect;
    return change.parts.map((part) => `${database}:${change.type} ${key!.length} ${key}${part}`);
  }
}
