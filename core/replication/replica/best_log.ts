import type { LogSummary } from "../messages/messages.ts";

/**
 * The replica whose log has every entry that may have been acknowledged at a quorum level. Among several: the one with
 * the longest log, then one with a vote, then one with room and a right clock, then the first in the replica set's order,
 * which differs between replica sets and so spreads the primaries.
 *
 * A replica without a vote may have forgotten entries, but it can also be the only one that still has them. So its log
 * competes, if its data is that of the log. If no replica knows that of its data, one that may have all keys wins.
 *
 * The old primary knows how far it acknowledged. Without its answer, an entry counts as acknowledged if the voters that
 * have it, and the replicas that have no vote or didn't answer, could form a majority.
 */
export function bestLog(
  promises: ReadonlyMap<number, LogSummary>,
  replicas: readonly number[],
  majority: number,
): number {
  const complete = [...promises].filter(([, log]) => log.canVote || (log.isConsistent ?? log.fullEpoch > 0));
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

function isHigher(a: readonly number[], b: readonly number[]): boolean {
  const difference = a.findIndex((value, i) => value !== b[i]);
  return difference >= 0 && a[difference]! > b[difference]!;
}
