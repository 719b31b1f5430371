/**
 * Decides how a joining replica gets the backlog for other datacenters. As the primary without it, the replica could only
 * resync them, which loses increments. So its log begins where the primary's backlog does, and the archived entries are
 * sent like any others (primary/followers.ts). It has no say in elections until it has them all.
 */
import type { StoredLog } from "../../log/stored_log.ts";
import type { Message } from "../../messages/messages.ts";

export interface BacklogPlan {
  /** The primary has the entries after this position, and another datacenter may be missing them. */
  readonly lacked: number;
  /** A log that is replaced begins here at the latest. It is `oldest`, or a position in memory. */
  readonly after: number;
  /** True if the replica keeps its log, and false if it must not. Undefined if the backlog doesn't decide that. */
  readonly isContinued: boolean | undefined;
}

/** `log` is the primary's. The replica has room for `bytesMax` of entries, and for half of that in its datastore. */
export function planBacklog(log: StoredLog, join: Message & { type: "join" }, bytesMax: number): BacklogPlan {
  const { shared, needsAllKeys, needsEarlier, partial, backlog } = join;
  const known = Math.max(log.sharedWithOthers(), log.lastShared);
  const lacked = Math.max(known, log.oldest);
  const inMemory = Math.max(lacked, log.startOf(log.end, bytesMax / 2));
  if (lacked >= log.after) return { lacked, after: inMemory, isContinued: undefined };
  const fits = log.backlogBytes(log.oldest) <= bytesMax;
  // A primary that has restarted can't tell whether the beginning of another backlog is a gap.
  // One that has lost a part of its own mustn't replace a replica's.
  const hasGap = backlog === undefined
    ? needsEarlier
    : fits && (backlog.isEmpty || !log.lacksBacklog) && backlog.gapEnd > lacked &&
      (known > 0 || backlog.isEmpty);
  const canContinue = shared >= log.oldest && (!needsAllKeys || partial !== undefined);
  return { lacked, after: fits ? log.oldest : inMemory, isContinued: canContinue && !hasGap };
}
