/**
 * Which value of a setting applies. Of two changes, the later one wins. A change overrides the values that the nodes
 * were configured with when it was made. A node that is configured with any other value has been edited, and keeps it.
 */
import { createHash } from "node:crypto";
import type { Setting } from "./setting.ts";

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
export function isEdited(configured: Configured | undefined, { overrides }: Setting): boolean {
  return configured?.isOwn === true && !overrides.includes(digestOf(configured.text));
}

export function withOverrides(change: Setting, digests: readonly string[]): Setting {
  return { ...change, overrides: [...new Set([...change.overrides, ...digests])].slice(0, OVERRIDES_MAX) };
}

/** Positive if `a` wins over `b`, and 0 for the same change. All nodes break a tie in the same way. */
export function compareChanges(a: Setting, b: Setting): number {
  return a.at - b.at || (a.value === b.value ? 0 : JSON.stringify(a.value) > JSON.stringify(b.value) ? 1 : -1);
}
