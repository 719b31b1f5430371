/** Messages during an upgrade. */
import { assertEquals } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";

const SCRIPT = "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', ARGV[1])";

testWithRelease(
  PREVIOUS_RELEASE,
  [],
  "subscribers get each message once at every step of an upgrade",
  async (release) => {
    await using cluster = await startConfiguredCluster(
      ["a", "b", "c"].map((rack) => ({ rack, tokens: [0] })),
      [],
      release,
    );
    await waitForReplicas(cluster);
    for (const upgraded of cluster.nodes.keys()) {
      await cluster.node(upgraded).stop();
      await cluster.node(upgraded).startFromFile();
      await waitForReplicas(cluster);
      using stack = new DisposableStack();
      const subscribers = await Promise.all(
        [0, 1, 2].map(async (node) => stack.use(await cluster.node(node).connect())),
      );
      for (const subscriber of subscribers) await subscriber.call("PSUBSCRIBE", "news*");
      for (const node of cluster.nodes.keys()) {
        using client = await cluster.node(node).connect();
        const forms = {
          script: [["EVAL", SCRIPT, 1, "key", "script"]],
          transaction: [["MULTI"], ["INCR", "key"], ["PUBLISH", "news", "transaction"], ["EXEC"]],
          plain: [["PUBLISH", "news", "plain"]],
        };
        for (const [text, commands] of Object.entries(forms)) {
          await client.pipeline(commands);
          for (const subscriber of subscribers) assertEquals((await subscriber.replies(1))[0]!.items![3]!.text, text);
        }
      }
    }
  },
);
