/** The keyspace events and the dependencies in another datacenter's entries. Only subscribers need them. */
import { type Effect, isExpired } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { isSharedMessage } from "../../../effects/message_effect.ts";

/** Calls `merge`, which returns an entry for each that it gets, without these messages. Its result has them again. */
export function mergeAroundMessages(
  entries: readonly Entry[],
  merge: (entries: readonly Entry[]) => readonly Entry[],
): readonly Entry[] {
  if (!entries.some(({ effects }) => effects.some(isSharedMessage))) return merge(entries);
  const bare = entries.map((entry) => {
    const effects = entry.effects.filter((effect) => !isSharedMessage(effect));
    return { ...entry, effects, operations: effects };
  });
  return merge(bare).map((merged, i) => {
    const { effects } = entries[i]!;
    // Operations that differ from the effects are stored besides them.
    return { ...merged, effects, operations: merged.operations === bare[i]!.effects ? effects : merged.operations };
  });
}

/** Adds the events that applying the entries has raised. They are expirations, which precede all changes of their keys. */
export function withEvents(entries: readonly Entry[], events: readonly Effect[]): readonly Entry[] {
  if (events.length === 0) return entries;
  const index = entries.findIndex(({ effects }) => effects.some(isExpired));
  const entry = entries[index]!;
  return entries.with(index, { ...entry, effects: [...events, ...entry.effects] });
}
