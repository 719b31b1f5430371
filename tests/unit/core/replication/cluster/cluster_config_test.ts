import { assertEquals } from "@std/assert";
import { NO_CONFIG, Phase, ringOf, topologyOf } from "../../../../../core/replication/cluster/cluster_config.ts";
import { buildTopology } from "../../../../../core/ring/topology.ts";
import { machineOf } from "../../../../../core/ring/worker_tokens.ts";
import { workersAt } from "../../../../../gossip/join/workers.ts";

Deno.test("topologyOf() keeps leaving workers in their machine", () => {
  const nodes = [...workersAt("a:1", 2), ...workersAt("b:1", 2)]
    .map((node, i) => ({ ...node, name: node.host, datacenter: "dc1", rack: "rack1", tokens: [i] }));
  const desired = buildTopology(1, nodes[0]!, nodes.slice(0, 2));
  const config = { ...NO_CONFIG, phase: Phase.Running, ring: ringOf(nodes), next: ringOf(desired.owners) };
  assertEquals(topologyOf(config, desired, nodes[0]!, nodes).owners.map(machineOf), ["a:1", "a:1", "b:1", "b:1"]);
});
