/** One datastore that runs the writes of all datacenters in timestamp order. It shares no code with the product. */

/** What a write did. A string is a value with the single part "". */
export type Change =
  | { readonly does: "overwrite"; readonly value: string; readonly expiresAt?: number }
  | { readonly does: "delete" }
  | { readonly does: "assign"; readonly part: string; readonly value: string }
  | { readonly does: "remove"; readonly part: string }
  /** Memcached doesn't create a missing counter. `hasFound`: the reply shows that a Redis counter existed. */
  | {
    readonly does: "add";
    readonly part: string;
    readonly amount: number;
    readonly needsKey?: boolean;
    readonly hasFound?: boolean;
  }
  /** Without a time, the key persists. */
  | { readonly does: "expire"; readonly expiresAt?: number };

export interface TimedChange {
  readonly timestamp: number;
  /** Orders the changes with equal timestamps. */
  readonly epoch: number;
  readonly change: Change;
}

export interface Value {
  readonly parts: Map<string, string>;
  expiresAt?: number | undefined;
}

export function inOrder(changes: readonly TimedChange[]): TimedChange[] {
  return changes.toSorted((a, b) => a.timestamp - b.timestamp || a.epoch - b.epoch);
}

/** Returns the value that the changes leave. Their expiry times must be in the future. */
export function replay(changes: readonly TimedChange[]): Value {
  const value: Value = { parts: new Map() };
  const { parts } = value;
  for (const { change } of inOrder(changes)) {
    if (change.does === "overwrite" || change.does === "delete") parts.clear();
    if (change.does === "overwrite") parts.set("", change.value);
    else if (change.does === "assign") parts.set(change.part, change.value);
    else if (change.does === "remove") parts.delete(change.part);
    else if (change.does === "add" && (parts.size > 0 || !change.needsKey)) {
      parts.set(change.part, String(Number(parts.get(change.part) ?? 0) + change.amount));
    }
    if (change.does === "overwrite" || change.does === "expire") value.expiresAt = change.expiresAt;
    if (parts.size === 0) value.expiresAt = undefined;
  }
  return value;
}

export function formatParts(parts: Iterable<readonly [string, string]>): string {
  return [...parts].map(([part, value]) => `${part}=${value}`).sort().join(" ");
}
