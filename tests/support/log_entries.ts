/** Log entries and their effects, for tests. */
import { encode } from "../../core/lib/bytes.ts";
import { type Effect, EffectKind } from "../../core/effects/effect.ts";
import type { Entry } from "../../core/effects/log_entry.ts";

export function effect(kind: EffectKind, key: string, ...elements: readonly string[]): Effect {
  const bytes = encode(`${kind} ${key} ${elements}`);
  return { kind, bytes, database: 0, keys: [key], elements, readsOtherKeys: false };
}
export const overwrite = (key: string): Effect => effect(EffectKind.Overwrite, key);
export const increment = (key: string): Effect => effect(EffectKind.Commutative, key);
export const push = (key: string, ...elements: readonly string[]): Effect => effect(EffectKind.Add, key, ...elements);
export const remove = (key: string, ...elements: readonly string[]): Effect =>
  effect(EffectKind.Remove, key, ...elements);

/** An entry of epoch 1, logged at `position`. The timestamp is the position, too. */
export function entryAt(position: number, effects: readonly Effect[], changes: Partial<Entry> = {}): Entry {
  return {
    id: { epoch: 1, position },
    timestamp: position,
    effects,
    operations: effects,
    isRepliedEarly: true,
    request: { origin: 5, number: position },
    isRetry: false,
    reply: encode(`reply ${position}`),
    ...changes,
  };
}
