import type { LogSummary } from "../messages/messages.ts";

/**
 * The replica whose log has every entry that may have been acknowledged at a quorum level. Among several: the one with
 * the longest log, then one whose datastore has room, then the first in the replica set's order, which differs between
 * replica sets and so spreads the primaries.
 *
 * The old primary knows how far it acknowledged. Without its answer, an entry counts as acknowledged if the replicas
 * that have it and those that didn't answer could form a majority.
 */
export function bestLog(
  promises: ReadonlyMap<number, LogSummary>,
  replicas: readonly number[],
  majority: number,
): number {
  const canVote = [...promises].filter(([, summary]) => summary.canVote);
  const candidates = canVote.length > 0 ? canVote : [...promises];
  const unknown = replicas.length - canVote.length;
  const newest = Math.max(...candidates.map(([, { fullEpoch }]) => fullEpoch));
  const current = candidates.map(([, summary]) => summary).filter(({ fullEpoch }) => fullEpoch === newest);
  const ends = current.map(({ fullEpochEnd }) => fullEpochEnd);
  const possible = ends.filter((end) => ends.filter((other) => other >= end).length + unknown >= majority);
  const required = current.find(({ acknowledged }) => acknowledged !== undefined)?.acknowledged ??
    Math.max(0, ...possible);
  const rank = ([peer, { fullEpoch, fullEpochEnd, end, lacksRoom }]: [number, LogSummary]) => [
    fullEpoch === newest ? Math.min(fullEpochEnd, required) : -1,
    end,
    lacksRoom === true ? 0 : 1,
    -replicas.indexOf(peer),
  ];
  return candidates.reduce((best, other) => isHigher(rank(other), rank(best)) ? other : best)[0];
}

function isHigher(a: readonly number[], b: readonly number[]): boolean {
  const difference = a.findIndex((value, i) => value !== b[i]);
  return difference >= 0 && a[difference]! > b[difference]!;
}
