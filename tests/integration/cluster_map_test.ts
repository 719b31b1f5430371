/** The cluster map in real Redis servers: one that comes back empty, or with the data of another cluster. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { withRedisRacks } from "../support/cluster/redis_racks.ts";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

/** The id of the cluster in the map that this server has; undefined for none. */
async function clusterOf(port: number): Promise<string | undefined> {
  using server = await RespClient.connect(port);
  const [, map] = await server.pipeline([["SELECT", 15], ["HGET", "dynomite:journal", "map"]]);
  return map!.type === "$" ? JSON.parse(map!.text).cluster : undefined;
}

testWith(["redis-server"], "a restarted server gets the map and the settings of the cluster again", async () => {
  await withRedisRacks(async ({ servers, client }) => {
    const { port } = servers[2]!;
    await client.call("SET", "key", "value");
    assertEquals((await client.call("CONFIG", "SET", "notify-keyspace-events", "Kl", "hz", "7")).text, "OK");
    await until("the cluster has an id", async () => await clusterOf(port) !== undefined);
    const id = await clusterOf(port);
    await servers[2]!.stop();
    await using _restarted = await startRedis({ port });
    using server = await RespClient.connect(port);
    const setting = async (name: string) => (await server.call("CONFIG", "GET", name)).items![1]!.text;
    await until("the server has the map", async () => await clusterOf(port) === id);
    await until("it has the settings", async () => await setting("hz") === "7");
    // The log needs the events of expired and evicted keys.
    await until(
      "it has the events",
      async () => [...await setting("notify-keyspace-events")].sort().join("") === "EKelx",
    );
  });
});

testWith(["redis-server"], "a node stops when its server comes back with the data of another cluster", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_map_" });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  {
    await using staging = new AsyncDisposableStack();
    const servers = [await startRedis(), await startRedis(), await startRedis({ folder })].map((one) =>
      staging.use(one)
    );
    const nodes = servers.map(({ port }, i) => ({ rack: `r${i + 1}`, tokens: [0], redisPort: port }));
    using client = await staging.use(await startConfiguredCluster(nodes)).node(0).connect();
    await client.call("SET", "key", "staging");
    await until("staging has an id", async () => await clusterOf(servers[2]!.port) !== undefined);
    using server = await RespClient.connect(servers[2]!.port);
    await until("the server has the key", async () => (await server.call("GET", "key")).text === "staging");
    await server.call("SAVE");
  }
  await withRedisRacks(async ({ cluster, servers, engines, client }) => {
    const { port } = servers[2]!;
    await client.call("SET", "key", "production");
    await until("production has an id", async () => await clusterOf(port) !== undefined);
    await servers[2]!.stop();
    await using _foreign = await startRedis({ port, folder });
    const { code, stderr } = await cluster.node(2).process.ended();
    assertEquals(code, 1);
    assertStringIncludes(stderr, "stopped: the data can't be used: it now belongs to the cluster");
    using server = await RespClient.connect(port);
    const values = await Promise.all([engines[0]!, engines[1]!, server].map((one) => one.call("GET", "key")));
    assertEquals(values.map(({ text }) => text), ["production", "production", "staging"]);
  });
});

testWith(["redis-server"], "the map of a single rack is hidden from clients, and returns after FLUSHALL", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = [stack.use(await startRedis()), stack.use(await startRedis())];
  const nodes = servers.map(({ port }, i) => ({ rack: "r1", tokens: [i * 2 ** 31], redisPort: port }));
  using client = await stack.use(await startConfiguredCluster(nodes)).node(0).connect();
  for (let i = 0; i < 20; i++) await client.call("SET", `key${i}`, i);
  await until("the cluster has an id", async () => await clusterOf(servers[1]!.port) !== undefined);
  const id = await clusterOf(servers[1]!.port);
  assertEquals((await client.call("INFO", "keyspace")).text.match(/^db\d+:keys=\d+/gm), ["db0:keys=20"]);
  await client.call("FLUSHALL");
  await until("the server has the map again", async () => await clusterOf(servers[1]!.port) === id);
});

testWith(["redis-server"], "a client that tracks all keys isn't told of the journal and the map", async () => {
  await withRedisRacks(async ({ cluster, client }) => {
    using tracker = await RespClient.connect(cluster.node(0).port, 3);
    await tracker.call("CLIENT", "TRACKING", "ON", "BCAST");
    await client.pipeline([["CONFIG", "SET", "hz", "7"], ["SET", "first", ""]]);
    const told = new Set<string>();
    while (!told.has("last")) {
      const [push] = await tracker.replies(1);
      for (const { text } of push!.items![1]!.items ?? []) told.add(text);
      await client.call("SET", "last", "");
    }
    assertEquals([...told].filter((key) => key !== "first"), ["last"]);
  });
});
