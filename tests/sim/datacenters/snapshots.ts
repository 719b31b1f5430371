/** What settling keys has cost. */
import { isSnapshot } from "../../../core/effects/effect.ts";
import type { SimCluster } from "../../support/sim_cluster.ts";

/** The number of snapshots, and of requests for them, in the first node's log. */
export function countSnapshots(cluster: SimCluster): number {
  return settledKeys(cluster).length;
}
/** The key of each. */
export function settledKeys({ nodes }: SimCluster): string[] {
  const { log } = nodes[0]!.running.node.logs.status.replicas[0]!;
  return log.slice(log.oldest).flatMap(({ effects }) => effects.find(isSnapshot)?.keys ?? []);
}
