/** This release opens the stopped clusters of earlier ones. write_fixtures.ts has stored them. */
import { assert, assertEquals } from "@std/assert";
import {
  BASE_VERSION,
  formatVersion,
  OWN_VERSION,
  PREVIOUS_VERSION,
  type Version,
} from "../../core/contracts/cluster_version.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { MemcachedClient } from "../support/memcached_client.ts";
import { testWith } from "../support/real_servers.ts";
import { type Fixture, listFixtures, parseFixture, unpack } from "../support/stopped/fixture.ts";
import { type Layout, layouts } from "../support/stopped/layouts.ts";
import { StoredCluster } from "../support/stopped/stored_cluster.ts";
import { until } from "../support/until.ts";

const VERSIONS = { held: PREVIOUS_VERSION, leaderless: BASE_VERSION };
/** A starting cluster mostly waits, so this many run at once. */
const LANES = 3;
/** The fixtures that cover the most. The others need `LAYOUTS=all`. */
const QUICK = [
  "0.1-static",
  "0.3-static",
  "0.4-standard",
  "0.5-memcached",
  "0.6-held",
  "0.7-datacenters",
  "0.7-static",
];

async function untilVersion({ nodes }: StoredCluster, version: Version): Promise<void> {
  const series = `dynomite_cluster_version_info{version="${formatVersion(version)}"}`;
  for (const node of nodes) {
    await until(`${node.name} has ${series}`, async () => (await node.fetch("/metrics")).body.includes(series));
  }
}

/** Adds to the counter of a node, and returns the result. */
async function increment(cluster: StoredCluster, { protocol }: Layout, node: Machine): Promise<string> {
  if (protocol === "memcached") {
    using client = await MemcachedClient.connect(node.port);
    const [reply] = await client.call(`ma ${node.name} N0 J1 v\r\n`);
    return reply!.split("\r\n")[1] || reply!;
  }
  using client = await cluster.connect(node);
  return (await client.call("INCR", node.name)).text;
}

async function open(fixture: Fixture): Promise<void> {
  const layout = layouts[fixture.layout]!;
  await using cluster = await StoredCluster.open(layout, fixture.release);
  cluster.password = layout.password;
  await unpack(fixture, cluster.folder);
  // 0.1 has no other kind of replication, and only an operator changes it.
  const staysBehind = fixture.release === 1 ? "leaderless" : layout.staysBehind;
  const check = async (count: number) => {
    await cluster.untilReady();
    await layout.check(cluster);
    for (const node of cluster.nodes) assertEquals(await increment(cluster, layout, node), `${count}`);
    await untilVersion(cluster, staysBehind ? VERSIONS[staysBehind] : OWN_VERSION);
  };
  await cluster.explain(async () => {
    // The first nodes run without their peers for a while.
    for (const node of cluster.nodes) await cluster.start(node);
    await check(1);
    await Promise.all(cluster.nodes.map((node) => cluster.stop(node)));
    await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
    await check(2);
    // The reads have seen only the values of the primaries.
    await cluster.operate("verify");
    if (staysBehind !== "held") return;
    await cluster.operate("finish-upgrade");
    await untilVersion(cluster, OWN_VERSION);
    await layout.check(cluster);
  });
}

testWith(["tar", "redis-server"], "a stopped cluster opens whole, takes writes, and restarts", async (test) => {
  const chosen = Deno.env.get("LAYOUTS") === "all" ? listFixtures() : QUICK.map(parseFixture);
  // The fixtures of a layout have the same ports.
  const queue = [...Map.groupBy(chosen, ({ layout }) => layout).values()].sort((a, b) => b.length - a.length);
  await Promise.all(Array.from({ length: LANES }, async () => {
    while (queue.length > 0) {
      for (const fixture of queue.shift()!) {
        const name = `${formatVersion(fixture.release)}, ${fixture.layout}`;
        await test.step({
          name,
          fn: () => open(fixture),
          sanitizeOps: false,
          sanitizeResources: false,
          sanitizeExit: false,
        });
      }
    }
  }));
});

Deno.test("the previous release has stored a stopped cluster", () => {
  const isStored = listFixtures().some(({ release }) => release === PREVIOUS_VERSION);
  assert(isStored, `run: deno task fixtures ${formatVersion(PREVIOUS_VERSION)} COMMIT`);
});
