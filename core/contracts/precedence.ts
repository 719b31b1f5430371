/**
 * Which change of a setting, a user or a definition applies. The later one wins, but a deletion wins over a change that
 * hadn't seen it.
 *
 * A change of a setting overrides the values that the nodes were configured with when it was made. A node that is
 * configured with any other value has been edited, and keeps it.
 */
import { createHash } from "node:crypto";

/** Orders the changes of one name. Times are Unix times in ms. */
export interface Stamp {
  readonly at: number;
  /** The time of the last deletion that the change has seen. It is `at` if absent, as in old stored changes. */
  readonly since?: number | undefined;
}
interface Overriding {
  /** Digests of the configured values that a change overrides. */
  readonly overrides: readonly string[];
}

/** The value of an option in a node's configuration. */
export interface Configured {
  readonly text: string;
  /** False for a default or an inherited value, which every change overrides. */
  readonly isOwn: boolean;
}
/** By the names of the settings. */
export type Configuration = Readonly<Record<string, Configured | undefined>>;

const OVERRIDES_MAX = 16;

/** The digest is short, because a value can be a password. */
export function digestOf(value: string): string {
  return createHash("sha256").update(value).digest("hex").slice(0, 8);
}

/** True if the node's configuration takes precedence over the change. */
export function isEdited(configured: Configured | undefined, { overrides }: Overriding): boolean {
  return configured?.isOwn === true && !overrides.includes(digestOf(configured.text));
}

export function withOverrides<T extends Overriding>(change: T, digests: readonly string[]): T {
  return { ...change, overrides: [...new Set([...change.overrides, ...digests])].slice(0, OVERRIDES_MAX) };
}

/** Stamps a change that follows `last`, whatever the clocks say. `resetAt`: when all names were last deleted. */
export function nextStamp(last: Stamp | undefined, now: number, isDeletion: boolean, resetAt = 0): Stamp {
  const at = Math.max(now, (last?.at ?? 0) + 1, resetAt + 1);
  return isDeletion ? { at } : { at, since: last?.since ?? last?.at ?? resetAt };
}

type Change = Stamp & { readonly value: string | null };

/** Positive if `a` wins over `b`, and 0 for the same change. All nodes break a tie in the same way. */
export function compareChanges(a: Change, b: Change): number {
  return (a.since ?? a.at) - (b.since ?? b.at) || a.at - b.at ||
    (a.value === b.value ? 0 : JSON.stringify(a.value) > JSON.stringify(b.value) ? 1 : -1);
}
