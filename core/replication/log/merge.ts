/**
 * Merges divergent entries, which a former primary logged, into the log of a primary that has continued without them.
 * Merging computes operations whose result is the same as if all entries had run in timestamp order. The primary logs
 * these operations, so every follower applies them exactly once.
 *
 * For example, during a partition the former primary runs `SET k 1`, and the new primary later runs `INCR k`. Merging
 * the SET yields `SET k 1` followed by `INCR k`. If the new primary had run `SET k 2` instead, it would yield nothing.
 *
 * A *snapshot* is the value of one key, which a datacenter sends to the others to resolve a conflict.
 */
import { type Effect, EffectKind, isExpired, isSnapshot } from "../../effects/effect.ts";
import type { Entry } from "../../effects/log_entry.ts";
import { isSharedRecord } from "../../effects/locks.ts";
import { isSharedMessage } from "../../effects/message_effect.ts";
import { nameOf, toKeyName } from "./entry_log.ts";
import type { StoredLog } from "./stored_log.ts";

export interface Change {
  readonly timestamp: number;
  readonly epoch: number;
  readonly effect: Effect;
}

/** Indexes the logged changes of selected keys, so that divergent entries can be merged with them. */
export class ChangeIndex {
  readonly #changes = new Map<string, Change[]>();

  /** Indexes the keys that `entries` change. */
  constructor(log: StoredLog, entries: readonly Entry[]) {
    for (const { effects } of entries) {
      for (const effect of effects) for (const name of namesOf(effect)) this.#changes.set(name, []);
    }
    if (this.#changes.size === 0) return;
    // Only newer changes matter.
    const after = log.positionBefore(entries.reduce((min, { timestamp }) => Math.min(min, timestamp), Infinity));
    for (const entry of log.changesOf(this.#changes, Math.max(after, log.after))) this.add(entry);
  }
  add({ effects, timestamp, id: { epoch } }: Entry): void {
    for (const effect of effects) {
      if (effect.kind === EffectKind.Exact) continue;
      const change = { timestamp, epoch, effect };
      for (const name of namesOf(effect)) this.#changes.get(name)?.push(change);
      if (!isFlush(effect)) continue;
      for (const [name, changes] of this.#changes) if (empties(effect, toKeyName(name).database)) changes.push(change);
    }
  }

  /**
   * Returns the operations that merge an entry into the log. The entry must be one of those passed to the constructor.
   */
  merge({ effects, timestamp, id: { epoch } }: Entry): readonly Effect[] {
    return withoutExact(effects).flatMap((effect) => {
      const newer = namesOf(effect).map((name) =>
        this.#changes.get(name)!.filter((other) =>
          other.timestamp > timestamp || (other.timestamp === timestamp && other.epoch > epoch)
        )
      );
      const isOverwritten = newer.every((changes) =>
        changes.some(({ effect: { kind } }) => kind === EffectKind.Overwrite)
      );
      return isOverwritten ? [] : withNewer(effect, newer.flat());
    });
  }
}

/**
 * Returns the effect, followed by the newer changes that must be replayed because it would undo them or they depend on
 * it.
 */
export function withNewer(effect: Effect, newer: readonly Change[]): readonly Effect[] {
  const { kind, keys, elements } = effect;
  if (newer.length === 0 || (kind !== EffectKind.Overwrite && kind !== EffectKind.Add)) return [effect];
  const repeated = newer.toSorted((a, b) => a.timestamp - b.timestamp || a.epoch - b.epoch)
    .map((change) => change.effect).filter((other, i, all) => all.indexOf(other) === i)
    // Replaying a change that also touches other keys would apply it to those keys twice.
    .filter((other) => other.keys.every((key) => keys.includes(key)) && other.database === effect.database);
  if (kind === EffectKind.Overwrite) return [effect, ...repeated];
  // An element's removal can arrive before the element.
  const removals = repeated.filter((other) =>
    other.kind === EffectKind.Remove && other.elements.some((element) => elements.includes(element))
  );
  const removed = new Set(removals.flatMap((removal) => removal.elements));
  return elements.every((element) => removed.has(element)) ? [] : [effect, ...removals];
}

/** True if the result depends on the order in which such changes are applied, so that merging can't reconstruct it. */
export function isOrdered({ kind }: Effect): boolean {
  return kind !== EffectKind.Overwrite && kind !== EffectKind.Commutative && kind !== EffectKind.Exact;
}
/**
 * The name of the sum (a family of commuting changes, such as increments) that an effect adds to; empty if the sum is
 * unnamed or there is none.
 */
export function sumOf({ kind, elements }: Effect): string {
  return mayNameSum(kind) ? elements[0] ?? "" : "";
}
export function mayNameSum(kind: EffectKind): boolean {
  return kind === EffectKind.Commutative || kind === EffectKind.Other;
}
/**
 * Removes the `Exact` effects. They set a key to the exact value that it had on the primary, such as the digits of a
 * float, and so are valid only on data that is identical to that primary's.
 */
export function withoutExact(effects: readonly Effect[]): readonly Effect[] {
  return effects.some(({ kind }) => kind === EffectKind.Exact)
    ? effects.filter(({ kind }) => kind !== EffectKind.Exact)
    : effects;
}
export function withoutExpired(effects: readonly Effect[]): readonly Effect[] {
  return effects.some(isExpired) ? effects.filter((effect) => !isExpired(effect)) : effects;
}
/**
 * What an entry changed in its own datacenter. Values copied from other datacenters, snapshots and expirations don't
 * count.
 */
export function changesOf({ effects }: Entry): readonly Effect[] {
  if (effects.some(isSnapshot)) return [];
  // Keep an `Exact` effect whose command is empty: it marks a key that was changed by a write whose entry was lost.
  return withoutExpired(effects).filter(({ kind, bytes }) => kind !== EffectKind.Exact || bytes.length === 0);
}
/** The effects of an entry that are replicated to other datacenters. */
export function effectsForOthers(effects: readonly Effect[]): readonly Effect[] {
  const isLocal = (effect: Effect) =>
    effect.kind === EffectKind.Exact && !isSharedMessage(effect) && !isSharedRecord(effect);
  return effects.some(isLocal) && !effects.some(isSnapshot) ? effects.filter((effect) => !isLocal(effect)) : effects;
}
/** FLUSHALL, FLUSHDB and SWAPDB name no keys. */
export function changesAllKeys({ keys }: Effect): boolean {
  return keys.length === 0;
}
export function isFlush(effect: Effect): boolean {
  return changesAllKeys(effect) && effect.kind === EffectKind.Overwrite;
}
/** The databases that a keyless effect changes; empty if it changes all of them. */
export function databasesOf({ elements }: Effect): readonly number[] {
  return elements[0]?.split(" ").map(Number) ?? [];
}
export function empties(flush: Effect, database: number): boolean {
  return databasesOf(flush).every((flushed) => flushed === database);
}
export function namesOf({ database, keys }: Effect): string[] {
  return keys.map((key) => nameOf(database, key));
}
