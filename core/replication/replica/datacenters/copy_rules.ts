/**
 * Decides what the receiver of a resync does with a value (copied_keys.ts). As long as its log has all its own changes to
 * the key, it adopts the value and replays them, so nothing is lost. Only if both datacenters have lost entries does one
 * value have to win.
 */

/** How sure a datacenter is that it has changed a key since the entries that the other one has, in ascending order. */
export const Change = {
  None: 0,
  /** It has lost entries together with the names of their keys, or it has flushed or swapped databases. */
  Unknown: 0.5,
  /** A command on the key was running when its node was killed. That may have been another datacenter's. */
  Perhaps: 1,
  /** Likewise, and its own clients had written the key before. */
  Likely: 2,
  Logged: 3,
  /** It has lost the entry. */
  Lost: 4,
} as const;
export type Change = typeof Change[keyof typeof Change];

/** Messages have a whole number, and a flag that is undefined for `Unknown`. */
export function readChange(claim: number, isChanged: boolean | undefined): Change {
  if (claim > 0) return claim as Change;
  return isChanged === undefined ? Change.Unknown : isChanged ? Change.Logged : Change.None;
}

/** The reason for a repair after a resync that had to scan. */
export const MISSED_DELETIONS = "a resync may have missed deleted keys";

export interface CopyCase {
  /** The key's home, unless the key is merged or the home has lost its data. */
  readonly home: "here" | "away" | undefined;
  readonly here: Change;
  readonly there: Change;
  /** True if this log has all of this datacenter's changes that the value lacks. */
  readonly canReplay: boolean;
  /** True if the value may lack a third datacenter's changes that this log can't replay. */
  readonly lacksThird: boolean;
  readonly isCache: boolean;
  /** True if this datacenter sorts before the sender. */
  readonly isFirst: boolean;
}

/** `drop` deletes the key in all datacenters. */
export type Verdict = "adopt" | "keep" | "drop";

export function judgeCopy({ home, here, there, canReplay, lacksThird, isCache, isFirst }: CopyCase): Verdict {
  if (home === "here") return "keep";
  if (there === Change.None && lacksThird) return "keep";
  if (home === "away" || here === Change.None) return "adopt";
  if (there === Change.None) return canReplay ? "adopt" : "keep";
  // The order of a lost change isn't known, and a cache must not return a value that was replaced.
  if (isCache) return canReplay && there === Change.Logged ? "adopt" : "drop";
  if (canReplay) return "adopt";
  if (here === there) return isFirst ? "keep" : "adopt";
  return here > there ? "keep" : "adopt";
}
