/** The cluster version among nodes of this release. tests/upgrade has the tests with the previous one. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { renderMetrics } from "../../core/admin/metrics.ts";
import { BASE_VERSION, OWN_VERSION, PREVIOUS_VERSION } from "../../core/contracts/cluster_version.ts";
import { writeMap } from "../../core/replication/cluster/cluster_map.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const HELD = { holdUpgrade: true };
const versionsOf = (
  { nodes }: SimCluster,
) => [...new Set(nodes.map(({ running }) => running.node.logs.version.current))];
/** A release opens a node's data unless it is earlier than this version. */
const acceptedOf = ({ nodes }: SimCluster) =>
  nodes.map(({ running }) => running.node.map.map!.agreement!.version!.accepted);
const untilRaised = (cluster: SimCluster) => cluster.clock.until(() => versionsOf(cluster).join() === `${OWN_VERSION}`);

const stores = { files: { hasDisks: true }, Redis: { hasRedis: true }, memory: {} };
const layouts = {
  "three racks": racks(3),
  "one rack": racks(1, 2),
  "two datacenters": [...racks(2, 2), ...racks(1, 1, "dc2")],
};

for (const [name, store] of Object.entries(stores)) {
  for (const [layout, locations] of Object.entries(layouts)) {
    Deno.test(`the version rises when the last hold ends, and a later hold has no effect: ${layout} (${name})`, async () => {
      await using cluster = await SimCluster.start(locations, { ...store, delayMs: 1, conf: HELD });
      for (const index of locations.keys()) {
        await cluster.ready();
        await cluster.clock.run(1_000);
        assertEquals(versionsOf(cluster), [PREVIOUS_VERSION]);
        assertEquals(new Set(acceptedOf(cluster)), new Set([PREVIOUS_VERSION]));
        await cluster.reconfigure(index, { holdUpgrade: false });
      }
      await untilRaised(cluster);
      await cluster.reconfigure(0, HELD);
      await untilRaised(cluster);
    });
  }
}

Deno.test("a single node with a hold keeps the previous version when it gets a peer", async () => {
  const conf = { enableGossip: true };
  await using cluster = await SimCluster.start(racks(1), { hasDisks: true, conf });
  await cluster.reconfigure(0, HELD);
  await cluster.call(0, "SET", "key", "value");
  await cluster.add(racks(2)[1]!, [0]);
  await cluster.ready();
  await cluster.clock.run(3_000);
  assertEquals([versionsOf(cluster), acceptedOf(cluster)], [[PREVIOUS_VERSION], [PREVIOUS_VERSION, PREVIOUS_VERSION]]);
});

Deno.test("finish() is refused while a node is down, and isn't remembered", async () => {
  await using cluster = await SimCluster.start(racks(3), { hasDisks: true, conf: HELD });
  await cluster.ready();
  await cluster.crash(2);
  await cluster.clock.run(500);
  assertStringIncludes(nodeOf(cluster, 0).logs.version.finish()!, "waiting for 10.0.0.3:8101");
  await cluster.restart(2);
  await cluster.clock.run(3_000);
  const metrics = () => renderMetrics(nodeOf(cluster, 1)).match(/^dynomite_(cluster_version|upgrade_holding).*/gm);
  assertEquals(metrics(), ['dynomite_cluster_version_info{version="0.7"} 1', "dynomite_upgrade_holding_nodes 3"]);
  assertEquals(nodeOf(cluster, 0).logs.version.finish(), undefined);
  await untilRaised(cluster);
  assertEquals(metrics(), ['dynomite_cluster_version_info{version="0.8"} 1', "dynomite_upgrade_holding_nodes 0"]);
});

Deno.test("a version that was in use survives a crash of all nodes at any moment", async () => {
  const outcomes = new Set<boolean>();
  for (let ms = 0; ms <= 12; ms += 2) {
    await using cluster = await SimCluster.start(racks(3), { seed: ms + 1, hasDisks: true, delayMs: 3, conf: HELD });
    await cluster.ready();
    await cluster.clock.until(() => nodeOf(cluster, 0).logs.version.finish() === undefined);
    await cluster.clock.run(ms);
    const wasUsed = versionsOf(cluster).includes(OWN_VERSION);
    outcomes.add(wasUsed);
    for (const disk of cluster.disks) disk.kill();
    for (const index of [0, 1, 2]) await cluster.crash(index);
    let refusing = 0;
    for (const index of [0, 1, 2]) {
      await cluster.restart(index);
      if (acceptedOf(cluster)[index] === OWN_VERSION) refusing++;
      await cluster.stop(index);
    }
    assert(!wasUsed || refusing >= 2, `after ${ms} ms, the previous release would open a majority of the files`);
    for (const index of [0, 1, 2]) await cluster.restart(index);
    await cluster.clock.run(3_000);
    assertEquals(versionsOf(cluster), [refusing > 0 ? OWN_VERSION : PREVIOUS_VERSION]);
  }
  assertEquals(outcomes.size, 2);
});

Deno.test("a node refuses the data of a later cluster version", async () => {
  await using cluster = await SimCluster.start(racks(2), { hasDisks: true });
  await untilRaised(cluster);
  await cluster.clock.run(1_000);
  const { map: { map }, dataStore } = nodeOf(cluster, 0);
  const version = { accepted: OWN_VERSION + 1, agreed: OWN_VERSION };
  void dataStore.logDatastore!.mapStore!.write(writeMap({ ...map!, agreement: { ...map!.agreement!, version } }));
  await cluster.stop(0);
  await assertRejects(() => cluster.restart(0), Error, "this node runs a release before 0.9, the cluster version");
});

Deno.test("without an agreed ring, only a single node without a hold has its own version", async () => {
  await using single = await SimCluster.start(racks(1));
  assertEquals(versionsOf(single), [OWN_VERSION]);
  await single.reconfigure(0, HELD);
  assertEquals(versionsOf(single), [PREVIOUS_VERSION]);
  assertStringIncludes(nodeOf(single, 0).logs.version.finish()!, "restart it with hold_upgrade: false");
  await using leaderless = await SimCluster.leaderless(racks(2));
  await leaderless.clock.run(3_000);
  assertEquals(versionsOf(leaderless), [BASE_VERSION]);
  assertStringIncludes(nodeOf(leaderless, 0).logs.version.finish()!, "leaderless");
});
