/**
 * Shortens announcements, the status messages that nodes send each other. An announcement contains up to three cluster
 * configurations, each with the whole ring, and a ring change takes a dozen announcements between each pair of nodes.
 * So a configuration is omitted if the previous announcement on the same connection contained it.
 */
import { BinaryError } from "../../lib/binary_codec.ts";
import { memoized } from "../../lib/memoized.ts";
import { type Announcement, configsOf, withConfigs } from "./announcement.ts";
import { type ClusterConfig, NO_CONFIG } from "./cluster_config.ts";

export interface Abridged {
  /** The announcement, with `NO_CONFIG` in place of each omitted configuration. */
  readonly value: Announcement;
  /** For each configuration: its 1-based index in the previous announcement, or 0 if it isn't omitted. */
  readonly repeats: readonly number[];
}

export function abridge(value: Announcement, last: Announcement): Abridged {
  const known = configsOf(last);
  const repeats = configsOf(value).map((config) => 1 + known.findIndex((other) => isEqual(config, other)));
  return { value: withConfigs(value, (config, i) => repeats[i] === 0 ? config : NO_CONFIG), repeats };
}
/** The inverse of `abridge`. Throws `BinaryError` if `last` doesn't contain an omitted configuration. */
export function restore({ value, repeats }: Abridged, last: Announcement | undefined): Announcement {
  const known = last === undefined ? [] : configsOf(last);
  return withConfigs(value, (config, i) => {
    const found = repeats[i] === 0 ? config : known[repeats[i]! - 1];
    if (found === undefined) throw new BinaryError("an announcement refers to a configuration that wasn't sent");
    return found;
  });
}
/** True if `value` equals the previous announcement, and so needn't be sent. */
export function isRepetition(value: Announcement, last: Announcement): boolean {
  return isSameData(value, last);
}

/** Deep equality. It is fast because consecutive announcements share most of their objects. */
function isSameData(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  const [first, second] = [a as Record<string, unknown>, b as Record<string, unknown>];
  for (const name in first) if (!isSameData(first[name], second[name])) return false;
  for (const name in second) if (first[name] === undefined && second[name] !== undefined) return false;
  return true;
}
const textOf = memoized((config: ClusterConfig) => {
  const { number, attempt, origin, phase, ring, next, excluded, kept, changing, groups, roster, resting } = config;
  return JSON.stringify([
    number,
    attempt,
    origin,
    phase,
    kept,
    changing,
    ring,
    next,
    excluded,
    groups,
    roster,
    resting,
    config.marksInheritance,
  ]);
});
function isEqual(a: ClusterConfig, b: ClusterConfig): boolean {
  return a === b || (a.number === b.number && textOf(a) === textOf(b));
}
