/** The previous release doesn't share its diagnostics. The other nodes say so, and still cover each other. */
import { assertEquals, assertMatch } from "@std/assert";
import { ProcessCluster } from "../support/process_cluster.ts";
import { waitForReplicas } from "../support/redis_racks.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import { until } from "../support/until.ts";

testWithRelease(PREVIOUS_RELEASE, [], "diagnostics name the node that isn't upgraded", async (release) => {
  await using cluster = await ProcessCluster.start(["a", "b", "c"].map((rack) => ({ rack, tokens: [0] })), [], release);
  await waitForReplicas(cluster);
  for (const upgraded of [1, 2]) {
    await cluster.stop(upgraded);
    await cluster.restart(upgraded);
    await waitForReplicas(cluster);
  }
  using monitor = await cluster.connect(1);
  using client = await cluster.connect(2);
  await monitor.call("MONITOR");
  assertEquals((await client.pipeline([["FLUSHALL"], ["SLOWLOG", "RESET"]])).map(({ text }) => text), ["OK", "OK"]);
  assertMatch((await monitor.replies(1))[0]!.text, /"FLUSHALL"$/);
  await until("the flush is an event", async () => (await cluster.fetch(1, "/events")).body.includes("FLUSHALL"));
  const missing: string[] = JSON.parse((await cluster.fetch(1, "/hotkeys")).body).missing_nodes;
  assertEquals(missing.map((node) => node.split(":")[0]), [cluster.nodes[0]!.host]);
});
