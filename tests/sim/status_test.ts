/** `dynomite status`, `/readyz`, the metrics and the dashboard agree with what clients get. */
import { assertEquals, assertMatch, assertNotEquals, assertStringIncludes } from "@std/assert";
import { examine } from "../../conf/cli/status/status.ts";
import { describeTopology, ringOf } from "../../core/admin/cluster.ts";
import { renderMetrics } from "../../core/admin/metrics.ts";
import { lagText } from "../../core/admin/ui/replicas.js";
import type { TopologyBody } from "../../core/reports/admin_bodies.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { type NodeLocation, racks, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

async function start(locations: readonly NodeLocation[], level: Consistency = Consistency.Quorum): Promise<SimCluster> {
  // Without fsyncs, a power failure costs a vote.
  const conf = { readConsistency: level, writeConsistency: level, dataStoreSync: "normal" } as const;
  const cluster = await SimCluster.start(locations, { hasDisks: true, delayMs: 1, conf });
  await cluster.ready();
  await cluster.call(0, "SET", "k", "1");
  await cluster.clock.run(2000);
  return cluster;
}
function topologyAt(cluster: SimCluster, index: number): TopologyBody {
  const topology = describeTopology(ringOf(nodeOf(cluster, index)), "murmur", undefined);
  // Every simulated cluster has `insecure`.
  return { ...topology, notices: topology.notices.filter(({ state }) => state !== "unsafe"), copies: 1 };
}
function lagsAt(cluster: SimCluster, index: number): string[] {
  return topologyAt(cluster, index).datacenters[0]!.racks.map(({ nodes }) => lagText(nodes[0]!.replicas!));
}
async function losePower(cluster: SimCluster, index: number, ms: number): Promise<void> {
  cluster.disks[index]!.losePower(0);
  await cluster.crash(index);
  await cluster.clock.run(ms);
  await cluster.restart(index);
  await cluster.clock.run(4000);
}

// After a quick restart of a follower, its primary stays in a full epoch.
for (const [size, rack, ms] of [[1, 0, 0], [1, 1, 0], [1, 1, 3000], [2, 0, 0], [2, 1, 0]] as const) {
  Deno.test(`all nodes report a majority without votes (${size} per rack, rack ${rack} down for ${ms} ms)`, async () => {
    await using cluster = await start(racks(3, size));
    const down = 2 * size;
    const name = `10.0.0.${down + 1}:8101`;
    await cluster.stop(down);
    await cluster.clock.run(3000);
    assertEquals(examine(topologyAt(cluster, 0), []).map(({ level, remedy }) => [level, remedy]), [
      ["degraded", `Start it. If it is lost: dynomite replace ${name}`],
    ]);
    await losePower(cluster, rack * size, ms);
    for (const index of cluster.nodes.keys().filter((index) => index !== down)) {
      const findings = examine(topologyAt(cluster, index), []);
      assertEquals(findings.map(({ level, remedy }) => [level, remedy]), [
        ["failing", `Start ${name}.`],
        ["failing", `Start ${name}.`],
        ["degraded", `Start it. If it is lost: dynomite replace ${name} --lose-keys`],
      ]);
      assertMatch(findings[0]!.text, size === 1 ? /^reads fail: .*may have lost writes/ : /^reads fail for some keys/);
      assertStringIncludes(nodeOf(cluster, index).insight.whyNotReady()!, `Start ${name}.`);
      assertStringIncludes(renderMetrics(nodeOf(cluster, index)), 'dynomite_requests_failing{class="write"} 1');
    }
    if (size === 1) assertMatch(await cluster.call(0, "GET", "k"), /^-/);
    await cluster.restart(down);
    await cluster.clock.until(() => cluster.nodes.every((_, i) => examine(topologyAt(cluster, i), []).length === 0));
    assertEquals(await cluster.call(0, "GET", "k"), "1");
    assertStringIncludes(renderMetrics(nodeOf(cluster, 0)), 'dynomite_requests_failing{class="write"} 0');
  });
}

Deno.test("lost votes are no outage at dc_one", async () => {
  await using cluster = await start(racks(3), Consistency.One);
  await cluster.stop(2);
  await losePower(cluster, 1, 0);
  assertEquals(examine(topologyAt(cluster, 1), []).map(({ level }) => level), ["degraded"]);
});

Deno.test("a replica that has missed writes doesn't lack nothing, after a failover or as the only one", async () => {
  await using cluster = await start(racks(3));
  assertEquals(lagsAt(cluster, 0), ["nothing", "nothing", "nothing"]);
  await cluster.stop(2);
  await cluster.call(0, "SET", "k", "2");
  for (const index of [0, 1]) await cluster.reconfigure(index, {});
  await cluster.clock.run(4000);
  assertNotEquals(lagsAt(cluster, 0)[2], "nothing");
  for (const index of [0, 1]) await cluster.stop(index);
  await cluster.restart(2);
  await cluster.clock.run(4000);
  assertEquals(lagsAt(cluster, 2), ["unknown", "unknown", "unknown"]);
});

Deno.test("status shows another datacenter with its backlog, and a spare, without calling them problems", async () => {
  await using cluster = await start([...racks(2), ...racks(1, 1, "dc2")], Consistency.One);
  await cluster.clock.run(6000);
  const spare = { about: "members", name: null, state: "spare", problem: false, text: "10.0.0.9:8101 is a spare" };
  const figures = "lag: 0.0 s; backlog: 0 writes, 0 B; unsettled keys: 0; conflicts: 0";
  assertEquals(examine({ ...topologyAt(cluster, 1), notices: [spare] }, []), [
    { level: "healthy", text: spare.text },
    { level: "healthy", text: `dc2 is connected; ${figures}` },
  ]);
  const link = () => topologyAt(cluster, 2).other_datacenters!.map(({ state, writes }) => [state, writes]);
  for (const index of [0, 1]) cluster.cut(index, 2);
  await cluster.call(2, "SET", "k", "2");
  assertEquals(link(), [["connected", 1]]);
  await cluster.clock.run(6000);
  assertEquals(link(), [["unreachable", 1]]);
});
