import type { EntryId } from "../../../effects/effect.ts";
import type { LogSummary } from "../../messages/messages.ts";

/**
 * Picks the winner of an election: a replica whose log has every entry that may have been acknowledged at a quorum
 * level. Ties go to the longest log, then to a replica with a vote, then to one that is fit to lead,
 * and finally to the first in `replicas`. That order differs between shards, which spreads the primaries.
 *
 * A replica without a vote may have lost entries, but it can also be the only one that still has them. So it competes
 * if its data is consistent with its log. If no replica is known to be consistent, one that may have all keys wins.
 *
 * The old primary knows how far it has acknowledged. If it hasn't answered, an entry counts as acknowledged if the
 * voters that have it could form a majority together with the replicas that have no vote or didn't answer.
 */
export function bestLog(
  promises: ReadonlyMap<number, LogSummary>,
  replicas: readonly number[],
  majority: number,
): number {
  const complete = [...promises].filter(([, log]) => knowsPosition(log));
  const filled = [...promises].filter(([, { lacksKeys }]) => !lacksKeys);
  const candidates = complete.length > 0 ? complete : filled.length > 0 ? filled : [...promises];
  const unknown = replicas.length - candidates.filter(([, { canVote }]) => canVote).length;
  const newest = Math.max(...candidates.map(([, { fullEpoch }]) => fullEpoch));
  const current = candidates.map(([, summary]) => summary).filter(({ fullEpoch }) => fullEpoch === newest);
  const votersWith = (end: number) => current.filter((log) => log.canVote && log.fullEpochEnd >= end).length;
  const possible = current.map(({ fullEpochEnd }) => fullEpochEnd).filter((end) =>
    votersWith(end) + unknown >= majority
  );
  const required = current.find(({ acknowledged }) => acknowledged !== undefined)?.acknowledged ??
    Math.max(0, ...possible);
  const rank = ([peer, { fullEpoch, fullEpochEnd, end, canVote, isUnfit }]: [number, LogSummary]) => [
    fullEpoch === newest ? Math.min(fullEpochEnd, required) : -1,
    end,
    canVote ? 1 : 0,
    isUnfit === true ? 0 : 1,
    -replicas.indexOf(peer),
  ];
  return candidates.reduce((best, other) => isHigher(rank(other), rank(best)) ? other : best)[0];
}

/**
 * True if the winner may lack a write that a quorum has acknowledged, because a majority of the `count` replicas doesn't
 * know what it has acknowledged. If a majority is all of them, each had every write.
 */
export function mayLackWrites(
  promises: ReadonlyMap<number, LogSummary>,
  winner: number,
  count: number,
  majority: number,
): boolean {
  const { fullEpoch: epoch, fullEpochEnd: position } = promises.get(winner)!;
  const isCovered = (log: LogSummary) =>
    knowsPosition(log) || (log.acknowledgedMax !== undefined && reaches({ epoch, position }, log.acknowledgedMax));
  return count > majority && count - [...promises.values()].filter(isCovered).length >= majority;
}
/** True if a log that ends at `end`, in a full epoch, has all acknowledged entries up to `other`. */
export function reaches(end: EntryId, other: EntryId): boolean {
  return end.epoch > other.epoch || (end.epoch === other.epoch && end.position >= other.position);
}
function knowsPosition(log: LogSummary): boolean {
  return log.canVote || log.isConsistent;
}

function isHigher(a: readonly number[], b: readonly number[]): boolean {
  const difference = a.findIndex((value, i) => value !== b[i]);
  return difference >= 0 && a[difference]! > b[difference]!;
}
