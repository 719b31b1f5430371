/** Explains why a shard can't serve requests even though enough of its replicas are up. */
import { Consistency, majority } from "../../../pipeline/consistency.ts";
import type { LogNode } from "../../replica/base/log_node.ts";
import type { LogCoordinator } from "../../requests/log_coordinator.ts";
import { describeReplica } from "../../requests/replica_failures.ts";

/**
 * Returns why the shard can't serve such a request, or undefined if it can. `lacksMajority` is true for a peer
 * that has reported that it is a primary without a majority.
 */
export function whyUnavailable(
  { known, replica, statuses, replicaSet: { replicas, remote } }: LogCoordinator,
  node: Pick<LogNode, "self" | "isDown" | "describe">,
  isWrite: boolean,
  level: Consistency,
  lacksMajority: (peer: number) => boolean,
): string | undefined {
  if (!isWrite && level === Consistency.One && replica?.reads.canRead(undefined)) return undefined;
  if ((known.live ?? known.relay) === undefined) return "the replicas have no primary";
  if (level === Consistency.One) return undefined;
  const nameOf = (peer: number) => describeReplica(node.describe(peer));
  // Only voting replicas are notified when another replica regains its vote.
  const knowsVotes = replica !== undefined && !replica.isLearner;
  const unable = replicas.flatMap((peer) => {
    if (node.isDown(peer)) return `${nameOf(peer)} is down`;
    if (!knowsVotes || (peer === node.self ? replica.log.canVote : statuses.canVote(peer))) return [];
    return `${nameOf(peer)} may have lost writes`;
  });
  const needed = majority(replicas.length);
  // The primary's report can be a second old, so local knowledge of the votes takes precedence.
  const mayLackVotes = !knowsVotes || replicas.length - unable.length < needed;
  const isDegraded = replica?.isPrimary
    ? replica.primary.followers.lacksMajority
    : statuses.isDegraded(known.peer) || (mayLackVotes && lacksMajority(known.peer ?? -1));
  const what = isWrite ? "write" : "read";
  if (isDegraded) {
    return `${what} needs the votes of ${needed} of ${replicas.length} racks: ${
      unable.join(", ") || "the primary has no majority"
    }`;
  }
  const other = level === Consistency.EachSafeQuorum ? remote.find(({ peer }) => lacksMajority(peer)) : undefined;
  return other && `${what} needs a majority in each datacenter: ${nameOf(other.peer)} has too few votes`;
}
