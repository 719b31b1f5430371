import { type Effect, EffectKind } from "./effect.ts";

/** An effect without keys would count as a change of all keys, which aborts each WATCH and restarts each resync. */
const KEYS: readonly string[] = ["dynomite:message"];

/** A message in a log entry. It changes no data. If it `isLocal`, other datacenters don't get it. */
export function messageEffect(bytes: Uint8Array, database: number, isLocal: boolean): Effect {
  const kind = isLocal ? EffectKind.Exact : EffectKind.Other;
  return { kind, bytes, database, keys: KEYS, elements: [], readsOtherKeys: false };
}
