/** `replication: ordered` in front of Redis servers that evict keys. */
import { ProcessCluster } from "../support/process_cluster.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { waitForReplicas } from "../support/redis_racks.ts";

const KEYS = 2000;
const VALUE = "x".repeat(2000);

testWith([LOOPBACK_ADDRESSES, "redis-server"], "keys that one server evicts are deleted in all racks", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await Promise.all([0, 1, 2].map(async () => stack.use(await startRedis())));
  const clients = await Promise.all(servers.map(async ({ port }) => stack.use(await RespClient.connect(port))));
  const nodes = servers.map(({ port }, i) => ({ rack: `r${i + 1}`, tokens: [0], redisPort: port }));
  await using cluster = await ProcessCluster.start(nodes, ["replication: ordered"]);
  const ledBy = async () => {
    const stats = await Promise.all([0, 1, 2].map((node) => cluster.stats(node)));
    return stats.findIndex(({ placements_led }) => placements_led === 1);
  };
  await waitForReplicas(cluster);
  using client = await cluster.connect(0);
  await client.pipeline(Array.from({ length: KEYS }, (_, i) => ["SET", `key ${i}`, VALUE]));
  const sizes = async () =>
    await Promise.all(clients.map(async (client) => Number((await client.call("DBSIZE")).text)));
  await until("all servers have the keys", async () => (await sizes()).every((size) => size === KEYS));
  const primary = await ledBy();
  for (const server of [(primary + 1) % 3, primary]) {
    const [before] = await sizes();
    const used = /used_memory:(\d+)/.exec((await clients[server]!.call("INFO", "memory")).text)![1]!;
    await clients[server]!.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
    await clients[server]!.call("CONFIG", "SET", "maxmemory", Number(used) - 500_000);
    await client.call("SET", "key 0", VALUE);
    await until("all servers have fewer keys, and the same number", async () => {
      const [first, ...others] = await sizes();
      return first! < before! && others.every((size) => size === first);
    });
    await clients[server]!.call("CONFIG", "SET", "maxmemory", 0);
  }
});
