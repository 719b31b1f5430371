/** Names of nodes, as short as the layout allows. The dashboard has the same (core/admin/ui/node_id.js). */
import type { PlannedNode } from "../../cluster/plan.ts";

/** `rack2`, `dc1 rack2`, `rack2 node1` or `dc1 rack2 node1`: parts that all nodes share are omitted. */
export function nameOf({ datacenter, rack, number }: PlannedNode, nodes: readonly PlannedNode[]): string {
  return [
    ...nodes.some((node) => node.datacenter !== datacenter) ? [datacenter] : [],
    rack,
    ...nodes.some((node) => node.number > 1) ? [`node${number}`] : [],
  ].join(" ");
}
