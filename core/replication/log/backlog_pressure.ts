/**
 * Decides what a node does about the size of its backlogs. The shares are those of its limit:
 *
 *     the backlogs have                             the node
 *     grown by 1/8, or doubled                      compacts them (compaction.ts)
 *     1/4 left after that                           also removes the changes to keys with a home, if they are 1/16
 *     1/4 left even then                            accepts only overwrites of merged keys, which replace each other
 *     3/4 left even then, or all of it for now      accepts only deletions
 *     7/8                                           takes no entries from other datacenters, and drops what they have
 *     all of a limit that deleting can't raise      accepts no writes to merged keys
 *
 * Other writes stop that early because a backlog also takes the entries of the other side when an outage ends. If it has
 * to drop its own before these have arrived, their keys are settled instead of merged.
 */
import type { Amount, EntrySegment } from "./entry_store.ts";

/** The writes to merged keys that a primary accepts. Each includes the following ones. */
export const Accepted = { All: 0, Overwrites: 1, Deletions: 2, None: 3 } as const;
export type Accepted = typeof Accepted[keyof typeof Accepted];

export interface BacklogUsage {
  readonly total: Amount;
  /** The part that a compaction has left, and the part of this that thinning would leave. */
  readonly compacted: Amount;
  readonly merged: Amount;
}
export interface BacklogLimits extends Amount {
  /** What the disk has room for. `bytes` is the configured size, and `count` what merging has memory for. */
  readonly diskBytes: number;
  readonly segmentBytes: number;
}
export interface Pressure {
  readonly pass: "compact" | "thin" | undefined;
  readonly accepted: Accepted;
}

/** The rest of the limit is for this datacenter's clients. */
export const RECEIVING_SHARE = 7 / 8;
/** The size at which a backlog is compacted at the latest. */
const FIRST_PASS_SEGMENTS = 256;
/** A smaller one never counts as overrun, because one segment more or less mustn't decide that. */
export const OVERRUN_SEGMENTS = 16;

export function usageOf(segments: Iterable<EntrySegment>): BacklogUsage {
  const [total, compacted, merged] = [{ bytes: 0, count: 0 }, { bytes: 0, count: 0 }, { bytes: 0, count: 0 }];
  const add = (sum: { bytes: number; count: number }, bytes: number, count: number) => {
    sum.bytes += bytes;
    sum.count += count;
  };
  for (const segment of segments) {
    add(total, segment.length, segment.entryCount);
    if (segment.merged === undefined) continue;
    add(compacted, segment.length, segment.entryCount);
    add(merged, segment.merged.bytes, segment.merged.count);
  }
  return { total, compacted, merged };
}

export function pressureOf({ total, compacted, merged }: BacklogUsage, limits: BacklogLimits): Pressure {
  const shareOf = ({ bytes, count }: Amount, bytesMax = Math.min(limits.bytes, limits.diskBytes)) =>
    Math.max(bytes && bytes / bytesMax, count / limits.count);
  const mayOverrun = total.bytes >= OVERRUN_SEGMENTS * limits.segmentBytes;
  const isOverrun = mayOverrun && shareOf(total) >= 1;
  const added = difference(total, compacted);
  const hasGrown = shareOf(added) >= 1 / 8 ||
    added.bytes >= Math.max(compacted.bytes, FIRST_PASS_SEGMENTS * limits.segmentBytes);
  const thins = shareOf(compacted) >= 1 / 4 && shareOf(difference(compacted, merged)) >= 1 / 16;
  const levels = [
    mayOverrun && shareOf(total, limits.bytes) >= 1,
    isOverrun || shareOf(merged) >= 3 / 4,
    shareOf(merged) >= 1 / 4,
    true,
  ];
  return {
    pass: thins ? "thin" : hasGrown ? "compact" : undefined,
    accepted: (Accepted.None - levels.indexOf(true)) as Accepted,
  };
}

export function difference(a: Amount, b: Amount): Amount {
  return { bytes: a.bytes - b.bytes, count: a.count - b.count };
}
