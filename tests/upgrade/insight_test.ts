/** Release 0.5 doesn't share its diagnostics. The other nodes say so, and still cover each other. */
import { assertEquals, assertMatch } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { RELEASE_0_5, testWithRelease } from "../support/releases.ts";
import { until } from "../support/until.ts";

testWithRelease(RELEASE_0_5, [], "diagnostics name the node that isn't upgraded", async (release) => {
  await using cluster = await startConfiguredCluster(
    ["a", "b", "c"].map((rack) => ({ rack, tokens: [0] })),
    [],
    release,
  );
  await waitForReplicas(cluster);
  for (const upgraded of [1, 2]) {
    await cluster.node(upgraded).stop();
    await cluster.node(upgraded).startFromFile();
    await waitForReplicas(cluster);
  }
  using monitor = await cluster.node(1).connect();
  using client = await cluster.node(2).connect();
  await monitor.call("MONITOR");
  assertEquals((await client.pipeline([["FLUSHALL"], ["SLOWLOG", "RESET"]])).map(({ text }) => text), ["OK", "OK"]);
  assertMatch((await monitor.replies(1))[0]!.text, /"FLUSHALL"$/);
  await until("the flush is an event", async () => (await cluster.node(1).fetch("/events")).body.includes("FLUSHALL"));
  const missing: string[] = JSON.parse((await cluster.node(1).fetch("/hotkeys")).body).missing_nodes;
  assertEquals(missing.map((node) => node.split(":")[0]), [cluster.node(0).host]);
});
