/**
 * Determines what a cluster may lose if it continues without a member. Every removal and replacement calls `findLoss`,
 * and needs an operator's consent if there is a loss.
 *
 * The rule is the same as in an election. Each acknowledged write is on a majority of its shard's replicas, so nothing
 * is lost if every majority includes a replica that is up and has a vote.
 */
import { majority } from "../../pipeline/consistency.ts";
import { memoized } from "../../lib/memoized.ts";
import type { ReplicaSet } from "../../ring/replica_set.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import { addressOf } from "../../system/transport.ts";
import type { Announcement } from "../cluster/announcement.ts";
import { type ClusterConfig, Phase } from "../cluster/cluster_config.ts";

export interface Loss {
  /** "keys" if a shard has no complete replica on any running node of any datacenter. */
  readonly what: "keys" | "acknowledged writes";
  /** The other replicas of the affected shards that are down. `withoutVote` has those that are up but can't vote. */
  readonly down: readonly TopologyNode[];
  readonly withoutVote: readonly TopologyNode[];
}

export interface LossView {
  readonly config: ClusterConfig;
  readonly topology: Topology;
  /** The status that the member announces; undefined if the member is down. */
  announcementOf(node: TopologyNode): Announcement | undefined;
}

/** What may be lost without `member`; undefined if the other members have all its acknowledged writes. */
export function findLoss(view: LossView, member: TopologyNode): Loss | undefined {
  const { topology, announcementOf } = view;
  const hasVote = (node: TopologyNode) =>
    node !== member && hasKeys(view, node) && announcementOf(node)!.admission?.hasVotes !== false;
  const isAtRisk = (replicas: readonly TopologyNode[]) =>
    replicas.includes(member) && replicas.filter((node) => !hasVote(node)).length >= majority(replicas.length);
  const ranges = replicasByRange(topology).filter((datacenters) => datacenters.some(isAtRisk));
  if (ranges.length === 0) return undefined;
  const hasCopies = ranges.every((range) => range.flat().some((node) => node !== member && hasKeys(view, node)));
  const others = [...new Set(ranges.flat().filter(isAtRisk).flat())].filter((node) =>
    node !== member && !hasVote(node)
  );
  return {
    what: hasCopies ? "acknowledged writes" : "keys",
    down: others.filter((node) => announcementOf(node) === undefined),
    withoutVote: others.filter(announcementOf),
  };
}

/** True if the node is up and its replicas have all their keys, though possibly not the latest writes. */
export function hasKeys({ config, announcementOf }: LossView, node: TopologyNode): boolean {
  return announcementOf(node) !== undefined &&
    (config.phase === Phase.None || announcementOf(node)!.hasAllKeys !== false);
}

/** For each shard, its replicas in each datacenter. */
export const replicasByRange: (topology: Topology) => readonly (readonly TopologyNode[])[][] = memoized(
  ({ nodes, replicaSets }: Topology) => {
    const groupsOf = ({ local, remote }: ReplicaSet) => [local, ...remote].filter(({ length }) => length > 0);
    return replicaSets.replicaSets.map((set) => groupsOf(set).map((group) => group.map((node) => nodes[node]!)));
  },
);

/** Describes the loss for an operator, as the rest of a sentence that begins with the member's address. */
export function describeLoss({ what, down, withoutVote }: Loss): string {
  const causes = [
    ...down.map((node) => `${addressOf(node)} is missing, too`),
    ...withoutVote.map((node) => `${addressOf(node)} may be behind`),
  ];
  return `may have ${what} that no running node has${causes.length > 0 ? ` (${causes.join("; ")})` : ""}`;
}
