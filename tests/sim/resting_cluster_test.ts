/** In a large datacenter, nodes that share no log send each other few heartbeats, and still notice failures soon. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { startRoles, testOrdered } from "../support/ordered_cluster.ts";
import { LogLinks } from "../../core/replication/messages/log_links.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const KEYS = Array.from({ length: 24 }, (_, i) => `key${i}`);

async function startResting(rackCount: number, nodesPerRack: number): Promise<SimCluster> {
  const cluster = await SimCluster.start(racks(rackCount, nodesPerRack), { delayMs: 1 });
  await cluster.ready();
  await cluster.clock.run(8_000);
  return cluster;
}
/** What an average node sends in a second. */
async function countHeartbeats(cluster: SimCluster): Promise<number> {
  const { sendHeartbeat } = LogLinks.prototype;
  let count = 0;
  LogLinks.prototype.sendHeartbeat = function (...args) {
    count++;
    sendHeartbeat.apply(this, args);
  };
  try {
    await cluster.clock.run(10_000);
  } finally {
    LogLinks.prototype.sendHeartbeat = sendHeartbeat;
  }
  return count / 10 / cluster.nodes.length;
}
/** The nodes to which node `index` would send no clients. */
function unreadyAt(cluster: SimCluster, index: number): string[] {
  const { topology, clientAddresses } = nodeOf(cluster, index);
  return topology.nodes.filter((node) => !clientAddresses.isReady(node)).map(({ host }) => host);
}
async function timeWrites(cluster: SimCluster, index: number): Promise<number> {
  const begunAt = cluster.clock.now();
  const replies = await Promise.all(KEYS.map((key) => cluster.call(index, "INCR", key)));
  assertEquals(new Set(replies), new Set(["1"]));
  return cluster.clock.now() - begunAt;
}

for (const nodesPerRack of [4, 8]) {
  Deno.test(`a resting node sends 30 heartbeats a second, among ${3 * nodesPerRack} nodes`, async () => {
    await using cluster = await startResting(3, nodesPerRack);
    const before = cluster.logger.lines.length;
    const count = await countHeartbeats(cluster);
    assert(count >= 20 && count <= 30, `${count} heartbeats`);
    for (const index of cluster.nodes.keys()) assertEquals(unreadyAt(cluster, index), []);
    assertEquals(cluster.logger.lines.slice(before).filter((line) => line.includes("reset")), []);
  });
}

for (const [rackCount, nodesPerRack] of [[3, 7], [2, 10]] as const) {
  Deno.test(`all nodes of ${rackCount} resting racks notice a silent node within 2.5 s, and rest again`, async () => {
    await using cluster = await startResting(rackCount, nodesPerRack);
    const others = [...cluster.nodes.keys()].slice(1);
    for (const index of others) cluster.cut(0, index);
    await cluster.clock.run(2_500);
    for (const index of others) assertEquals(unreadyAt(cluster, index), ["10.0.0.1"], `at node ${index}`);
    assert(await timeWrites(cluster, 5) < 100);
    for (const index of others) cluster.heal(0, index);
    await cluster.ready();
    await cluster.clock.run(10_000);
    assert(await countHeartbeats(cluster) <= 30);
  });
}

Deno.test("a request finds out within primary_timeout that the link to a resting primary is cut", async () => {
  await using cluster = await startResting(3, 7);
  // All nodes of one rack that share no log with node 0.
  for (let index = 8; index < 14; index++) cluster.cut(0, index);
  const ms = await timeWrites(cluster, 0);
  assert(ms > 100 && ms < 1_400, `${ms} ms`);
});

const largerThanKeys: Readonly<Record<string, readonly Args[]>> = {
  "log is": Array.from({ length: 200 }, () => ["SET", "key", "x".repeat(1000)]),
  "functions are": [
    ["FUNCTION", "LOAD", `#!lua name=l\nredis.register_function('f', function() end) -- ${"x".repeat(50_000)}`],
    ["SET", "key", 1],
  ],
};
for (const [name, writes] of Object.entries(largerThanKeys)) {
  Deno.test(`a resting node doesn't rewrite its file if its ${name} larger than its keys`, async () => {
    await using cluster = await SimCluster.start(racks(name === "log is" ? 3 : 1), { hasDisks: true });
    await cluster.ready();
    await (await cluster.connect(0)).pipeline(writes);
    // The reserve grows by one step a second.
    await cluster.clock.run(20_000);
    const steps = new Set<string>();
    for (const disk of cluster.disks) disk.onStep = (step) => void steps.add(step);
    await cluster.clock.run(5_000);
    assertEquals([...steps].filter((step) => step.startsWith("write")), []);
  });
}

testOrdered("countClientWork() sees the clients of peers, but no monitor", async (start) => {
  const { cluster, primary, node } = await startRoles(start, Consistency.Quorum, true);
  await using _ = cluster;
  const counts = () => cluster.nodes.map(({ running }) => running.node.insight.countClientWork());
  const workingFor = async (...command: string[]) => {
    const before = counts();
    await cluster.call(node, ...command);
    await cluster.clock.run(15_000);
    return [0, 1, 2].filter((index) => counts()[index] !== before[index]);
  };
  assertEquals(await workingFor("SET", "key", "value"), [0, 1, 2]);
  assertEquals(await workingFor("GET", "key"), [node, primary].sort());
  assertEquals([await workingFor("PING"), await workingFor("INFO", "memory")], [[], []]);
});
