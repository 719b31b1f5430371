import { type Effect, EffectKind } from "./effect.ts";

/** An effect without keys would count as a change of all keys, which aborts each WATCH and restarts each resync. */
export const PseudoKey = { Message: "dynomite:message", Shared: "dynomite:shared", Script: "dynomite:script" } as const;
const KEYS: readonly string[] = [PseudoKey.Message];

const SHARED_KEYS: readonly string[] = [PseudoKey.Shared];

/** Like a local message, which merging ignores, but other datacenters get it: a keyspace event, or dependencies. */
export function sharedMessage(bytes: Uint8Array): Effect {
  return { kind: EffectKind.Exact, bytes, database: 0, keys: SHARED_KEYS, elements: [], readsOtherKeys: false };
}
export function isSharedMessage({ kind, keys }: Effect): boolean {
  return kind === EffectKind.Exact && keys[0] === SHARED_KEYS[0];
}

/** A message in a log entry. It changes no data. If it `isLocal`, other datacenters don't get it. */
export function messageEffect(bytes: Uint8Array, database: number, isLocal: boolean): Effect {
  const kind = isLocal ? EffectKind.Exact : EffectKind.Other;
  return { kind, bytes, database, keys: KEYS, elements: [], readsOtherKeys: false };
}

/** True if the effect changes no client's key. */
export function isPseudo({ keys }: Effect): boolean {
  return Object.values<string>(PseudoKey).includes(keys[0]!);
}
export function isMessage({ keys }: Effect): boolean {
  return keys[0] === KEYS[0];
}
