/** A ring for tests of the stats port. Nodes have the format of `dyn_seeds`; the first is this node. */
import type { RingView } from "../../core/admin/cluster.ts";
import type { NodeState } from "../../core/contracts/node_state.ts";
import { buildTopology, type NodeDescription } from "../../core/ring/topology.ts";

export function describedNode(record: string): NodeDescription {
  const [host, port, rack, datacenter, tokens] = record.split(":") as [string, string, string, string, string];
  return { name: host, host, port: Number(port), rack, datacenter, tokens: tokens.split(",").map(Number) };
}

/** `states` is by name; all others are NORMAL. */
export function ringView(records: readonly string[], states: Readonly<Record<string, NodeState>> = {}): RingView {
  const [self, ...others] = records.map(describedNode);
  return {
    topology: buildTopology(7, self!, others),
    stateOf: ({ name }) => states[name] ?? "NORMAL",
    problemOf: ({ name }) => states[name] === "DOWN" ? "connection refused" : undefined,
    missedWritesOf: () => 0,
  };
}
