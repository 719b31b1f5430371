/** A datacenter of an earlier release takes the repairs, and the changes of streams, of an upgraded one. */
import { assertEquals } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { commandsFor, STREAM, streamWrites, valuesOf } from "../support/examples/later_streams.ts";
import { until } from "../support/program.ts";
import { startRedis } from "../support/real_servers.ts";
import { testWithRelease } from "../support/releases.ts";
import { RespClient } from "../support/resp_client.ts";

const program = "redis-server-8.8";

testWithRelease("56150d35", [program], "an earlier release takes repairs and changes of streams", async (release) => {
  await using first = await startRedis({ program });
  await using second = await startRedis({ program });
  const locations = [first, second].map(({ port }, i) => ({
    datacenter: `dc${i}`,
    rack: "r",
    tokens: [0],
    redisPort: port,
  }));
  await using cluster = await startConfiguredCluster(locations, [], release);
  using remote = await RespClient.connect(second.port);
  const isEqual = async () => (await remote.call("GET", "k")).text === "right";
  const isReady = async () => (await cluster.node(0).fetch("/readyz")).status === 200;
  await until("the node is ready", isReady);
  using earlier = await cluster.node(0).connect();
  await earlier.call("SET", "k", "right");
  await until("both have the key", isEqual);
  await cluster.node(0).stop();
  await cluster.node(0).startFromFile();
  await until("the upgraded node is ready", isReady);
  using client = await cluster.node(0).connect();
  for (const [line, left] of streamWrites) {
    await client.pipeline(commandsFor(line, `${STREAM}; ${line}`));
    await until(line, async () => valuesOf(await remote.call("XRANGE", line, "-", "+")) === left);
  }
  // The restart of a primary has scheduled a repair.
  await remote.call("SET", "unlogged", "wrong");
  const isRepaired = async () => /^dynomite_repair_keys_total 1$/m.test((await cluster.node(0).fetch("/metrics")).body);
  await until("the key is repaired", isRepaired, 60_000);
  assertEquals((await remote.call("EXISTS", "unlogged")).text, "0");
});
