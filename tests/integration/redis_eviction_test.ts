/** `replication: ordered` in front of Redis servers that evict keys, or are full. */
import { assertEquals, assertMatch, equal } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, REDIS_7_0, type RedisOptions, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";

const KEYS = 2000;
const VALUE = "x".repeat(2000);

async function start(stack: AsyncDisposableStack, server: RedisOptions = {}, ...lines: string[]) {
  const servers = await Promise.all([0, 1, 2].map(async () => stack.use(await startRedis(server))));
  const direct = await Promise.all(servers.map(async ({ port }) => stack.use(await RespClient.connect(port))));
  const nodes = servers.map(({ port }, i) => ({ rack: `r${i + 1}`, tokens: [0], redisPort: port }));
  const cluster = stack.use(await startConfiguredCluster(nodes, ["replication: ordered", ...lines]));
  await waitForReplicas(cluster);
  return { cluster, direct, client: stack.use(await cluster.node(0).connect()) };
}
async function primaryOf(cluster: RealCluster): Promise<number> {
  const stats = await Promise.all([0, 1, 2].map((node) => cluster.node(node).stats()));
  return stats.findIndex(({ placements_led }) => placements_led === 1);
}

testWith([LOOPBACK_ADDRESSES, "redis-server"], "keys that one server evicts are deleted in all racks", async () => {
  await using stack = new AsyncDisposableStack();
  const { cluster, direct: clients, client } = await start(stack);
  await client.pipeline(Array.from({ length: KEYS }, (_, i) => ["SET", `key ${i}`, VALUE]));
  const sizes = async () =>
    await Promise.all(clients.map(async (client) => Number((await client.call("DBSIZE")).text)));
  await until("all servers have the keys", async () => (await sizes()).every((size) => size === KEYS));
  const primary = await primaryOf(cluster);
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

testWith([LOOPBACK_ADDRESSES, "redis-server"], "a small server leaves another datacenter's hashes whole", async () => {
  await using stack = new AsyncDisposableStack();
  const small = { args: ["--maxmemory", "3mb", "--maxmemory-policy", "allkeys-random"] };
  const servers = [stack.use(await startRedis()), stack.use(await startRedis(small))];
  const nodes = servers.map(({ port }, i) => ({ datacenter: `dc${i}`, rack: "r1", tokens: [0], redisPort: port }));
  const cluster = stack.use(await startConfiguredCluster(nodes, ["replication: ordered"]));
  await until("rules are accepted", async () => (await cluster.node(1).fetch("/homes/merge?all")).status === 200);
  const clients = await Promise.all([0, 1].map(async (node) => stack.use(await cluster.node(node).connect())));
  const keys = Array.from({ length: KEYS }, (_, i) => `key ${i}`);
  const inSteps = async (client: RespClient, commandOf: (key: string) => Args) => {
    const replies = [];
    for (let i = 0; i < KEYS; i += 50) replies.push(...await client.pipeline(keys.slice(i, i + 50).map(commandOf)));
    return replies;
  };
  await inSteps(clients[0]!, (key) => ["HSET", key, "text", VALUE]);
  for (const client of [...clients, ...clients]) await inSteps(client, (key) => ["HINCRBY", key, "count", 1]);
  const valuesAt = async (client: RespClient) => {
    const replies = await inSteps(client, (key) => ["HGETALL", key]);
    return [...new Set(replies.map(({ items }) => items!.map(({ text }) => text.slice(0, 5)).sort().join()))].sort();
  };
  const found = () => Promise.all(clients.map(valuesAt));
  const expected = [["4,count,text,xxxxx"], ["", "4,count,text,xxxxx"]];
  await until("the values are whole or missing", async () => equal(await found(), expected), 30_000).catch(() => {});
  assertEquals(await found(), expected);
});

testWith([LOOPBACK_ADDRESSES, "redis-server"], "full servers serve reads and deletions in every database", async () => {
  await using stack = new AsyncDisposableStack();
  const { direct, client } = await start(
    stack,
    REDIS_7_0,
    "read_consistency: dc_quorum",
    "write_consistency: dc_quorum",
  );
  const inEach = async (client: RespClient, ...command: string[]) => {
    const replies = await client.pipeline([0, 3, 4].flatMap((database) => [["SELECT", database], command]));
    return replies.filter((_, i) => i % 2 === 1).map(({ text }) => text.split(" ")[0]).join();
  };
  const untilAllHave = (sizes: string) =>
    until(
      sizes,
      async () => (await Promise.all(direct.map((one) => inEach(one, "DBSIZE")))).every((is) => is === sizes),
    );
  await inEach(client, "MSET", "a", "1", "b", "2", "c", "3");
  await untilAllHave("3,3,3");
  await client.call("CONFIG", "SET", "maxmemory", 1);
  assertEquals(await inEach(client, "GET", "b"), "2,2,2");
  assertEquals(await inEach(client, "LLEN", "b"), "WRONGTYPE,WRONGTYPE,WRONGTYPE");
  assertEquals((await client.call("DEL", "a", "b")).text, "2");
  await untilAllHave("3,3,1");
  assertEquals(await inEach(client, "SET", "d", "4"), "OOM,OOM,OOM");

  // Without SELECT, the deletion would hit database 0.
  for (const server of direct) await server.call("ACL", "SETUSER", "default", "-select");
  const deleting = client.call("DEL", "c");
  await until("a SELECT is refused", async () => {
    const logs = await Promise.all(direct.map((server) => server.call("ACL", "LOG")));
    return logs.some(({ items }) => items!.length > 0);
  });
  for (const server of direct) await server.call("ACL", "SETUSER", "default", "+select");
  await deleting;
  for (const server of direct) assertMatch(await inEach(server, "EXISTS", "c"), /^1,1,/);
});

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "replicas get the write that fills the server of the primary",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { cluster, direct, client } = await start(stack, REDIS_7_0);
    await client.call("SADD", "set", ...Array.from({ length: KEYS }, (_, i) => i + VALUE));
    const primary = direct[await primaryOf(cluster)]!;
    const used = /used_memory:(\d+)/.exec((await primary.call("INFO", "memory")).text)![1]!;
    await primary.call("CONFIG", "SET", "maxmemory", Number(used) + 500_000);
    // The order is the server's own, so the log gets the value.
    const { type } = await client.call(
      "SORT",
      "set",
      "BY",
      "weight:*",
      "ALPHA",
      "GET",
      "#",
      "GET",
      "#",
      "STORE",
      "list",
    );
    await primary.call("CONFIG", "SET", "maxmemory", 0);
    await until("all servers have the same list", async () => {
      const heads = await Promise.all(direct.map(async (server) => (await server.call("LINDEX", "list", 0)).text));
      return new Set(heads).size === 1 && (type === "-" || heads[0]!.endsWith(VALUE));
    });
  },
);

testWith([LOOPBACK_ADDRESSES, "redis-server"], "a restarted node keeps a limit raised at its server", async () => {
  await using stack = new AsyncDisposableStack();
  const { cluster, direct, client } = await start(stack);
  const server = direct[1]!;
  const get = async (name: string) => Number((await server.call("CONFIG", "GET", name)).items![1]!.text);
  await client.call("CONFIG", "SET", "maxmemory", 50e6, "maxmemory-samples", 7);
  await until("the server has the settings", async () => await get("maxmemory-samples") === 7);
  await cluster.node(1).stop();
  await server.call("CONFIG", "SET", "maxmemory", 90e6, "maxmemory-samples", 5);
  await cluster.node(1).startFromFile();
  await until("the settings are restored", async () => await get("maxmemory-samples") === 7);
  await waitForReplicas(cluster);
  assertEquals(await get("maxmemory"), 90e6);

  await client.call("CONFIG", "SET", "maxmemory", 60e6);
  await until("a new setting lowers the limit", async () => await get("maxmemory") === 60e6);
  await server.call("CONFIG", "SET", "maxmemory", 0);
  await server.call("CLIENT", "KILL", "TYPE", "normal");
  await until("a lost limit is restored", async () => await get("maxmemory") === 60e6);
});
