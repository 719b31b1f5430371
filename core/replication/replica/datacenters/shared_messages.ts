/**
 * What another datacenter's entries have besides changes to keys: keyspace events and dependencies for subscribers, and
 * the records of transactions for a failover.
 */
import { type Effect, isExpired } from "../../../effects/effect.ts";
import { isSharedRecord } from "../../../effects/locks.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { isSharedMessage } from "../../../effects/message_effect.ts";

/**
 * Calls `merge`, which returns an entry for each that it gets, without these effects. Its result has them again, and
 * applies the records that `keeps` accepts.
 */
export function mergeAroundMessages(
  entries: readonly Entry[],
  merge: (entries: readonly Entry[]) => readonly Entry[],
  keeps: (record: Effect) => boolean = () => false,
): readonly Entry[] {
  const isAside = (effect: Effect) => isSharedMessage(effect) || isSharedRecord(effect);
  if (!entries.some(({ effects }) => effects.some(isAside))) return merge(entries);
  const bare = entries.map((entry) => {
    const effects = entry.effects.filter((effect) => !isAside(effect));
    return { ...entry, effects, operations: effects };
  });
  return merge(bare).map((merged, i) => {
    const { effects } = entries[i]!;
    const records = effects.filter(isSharedRecord);
    // Operations that differ from the effects are stored besides them.
    const areEffects = merged.operations === bare[i]!.effects && records.every(keeps);
    return { ...merged, effects, operations: areEffects ? effects : merged.operations.concat(records.filter(keeps)) };
  });
}

/** Adds the events that applying the entries has raised. They are expirations, which precede all changes of their keys. */
export function withEvents(entries: readonly Entry[], events: readonly Effect[]): readonly Entry[] {
  if (events.length === 0) return entries;
  const index = entries.findIndex(({ effects }) => effects.some(isExpired));
  const entry = entries[index]!;
  return entries.with(index, { ...entry, effects: [...events, ...entry.effects] });
}
