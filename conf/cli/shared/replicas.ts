/** Formats the state of a node's replicas under `replication: ordered`. */
import type { TopologyBody } from "../../../core/reports/admin_bodies.ts";
import { amount, count } from "./format.ts";

export { describeLag } from "../../../core/reports/status.ts";

/** The kind of replication, such as `ordered, 3 shards`, followed by any problems with the primaries. */
export function describePrimaries({ placements }: TopologyBody): string {
  if (placements === null) return "leaderless";
  const cutOff = placements.filter((replicaSet) => replicaSet.cut_off).length;
  const without = placements.filter((replicaSet) => replicaSet.primary === null && !replicaSet.cut_off).length;
  const degraded = placements.filter((replicaSet) => replicaSet.degraded).length;
  const problems = [
    ...cutOff > 0 ? [`${count(cutOff)} can't be reached`] : [],
    ...without > 0 ? [`${count(without)} without a primary`] : [],
    ...degraded > 0 ? [`${count(degraded)} without a majority`] : [],
  ];
  const all = amount(placements.length, "shard");
  return `ordered, ${all}${problems.length === 0 ? "" : `: ${problems.join(", ")}`}`;
}
