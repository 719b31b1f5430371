/**
 * Redis servers delete expired keys by themselves, a follower's perhaps before it gets a write that keeps the key. Also
 * then, all replicas have the same data in the end.
 */
import { LATE_MS } from "../../core/effects/replica_datastore.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";

const SESSIONS = 300;
const sessions = Array.from({ length: SESSIONS }, (_, i) => `session ${i}`);

/** Three nodes at dc_quorum, and a client of the first. `program` is that of their servers. */
async function withCluster(
  program: string,
  body: (
    cluster: RealCluster,
    /** Of the Redis servers. */
    clients: readonly RespClient[],
    client: RespClient,
    forEach: (...commands: ((session: string) => Args)[]) => Promise<unknown>,
  ) => Promise<void>,
): Promise<void> {
  await using servers = new AsyncDisposableStack();
  const engines = await Promise.all([0, 1, 2].map(async () => servers.use(await startRedis({ program }))));
  const clients = await Promise.all(engines.map(async ({ port }) => servers.use(await RespClient.connect(port))));
  const nodes = engines.map(({ port }, i) => ({ rack: `r${i + 1}`, tokens: [0], redisPort: port }));
  const levels = ["read_consistency: dc_quorum", "write_consistency: dc_quorum"];
  await using cluster = await startConfiguredCluster(nodes, ["replication: ordered", ...levels]);
  await waitForReplicas(cluster);
  using client = await cluster.node(0).connect();
  await body(
    cluster,
    clients,
    client,
    (...commands) => client.pipeline(sessions.flatMap((session) => commands.map((command) => command(session)))),
  );
}
async function primaryOf(cluster: RealCluster): Promise<number> {
  const stats = await Promise.all([0, 1, 2].map((node) => cluster.node(node).stats()));
  return stats.findIndex(({ placements_led }) => placements_led === 1);
}

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "a node that was down has the keys whose expiry time was extended meanwhile",
  () =>
    withCluster("redis-server", async (cluster, clients, client, forEach) => {
      await forEach((key) => ["HSET", key, "user", 1], (key) => ["EXPIRE", key, 100]);
      await client.call("SADD", "source", "x");
      await client.call("EXPIRE", "source", 100);
      await until("all have the keys", () => areEqual(clients, SESSIONS + 1));
      await cluster.node(1).crash();
      await forEach((key) => ["HINCRBY", key, "visits", 1], (key) => ["EXPIRE", key, 1000]);
      await client.call("PERSIST", "session 0");
      await client.call("SUNIONSTORE", "copy", "source");
      await client.call("DEL", "source");
      await expireAll(clients[1]!);
      await cluster.node(1).startFromFile();
      await until("all have the same data", () => areEqual(clients, SESSIONS + 1));
    }),
);

// These report expired keys before and after the reply to a command.
for (const program of ["redis-server", "redis-server-8.8"]) {
  testWith(
    [LOOPBACK_ADDRESSES, program],
    `a follower that gets a write too late has the keys whose expiry time it extends, with ${program}`,
    () =>
      withCluster(program, async (cluster, clients, _client, forEach) => {
        await forEach((key) => ["SET", key, "5", "EX", 100]);
        await until("all have the keys", () => areEqual(clients, SESSIONS));
        // Until then, a node takes a report for one about the value before: this one couldn't have expired.
        await new Promise((resolve) => setTimeout(resolve, LATE_MS + 100));
        const follower = await primaryOf(cluster) === 1 ? 2 : 1;
        cluster.node(follower).kill("SIGSTOP");
        await forEach((key) => ["INCR", key], (key) => ["EXPIRE", key, 1000]);
        await expireAll(clients[follower]!);
        cluster.node(follower).kill("SIGCONT");
        await until("all have the same data", () => areEqual(clients, SESSIONS));
      }),
  );
}

testWith(
  [LOOPBACK_ADDRESSES, "redis-server-8.8"],
  "all racks have what was written just after a key expired",
  () =>
    withCluster("redis-server-8.8", async (_cluster, clients, client, forEach) => {
      // Only commands find expired keys.
      for (const server of clients) await server.call("CONFIG", "SET", "hz", 1);
      await forEach((key) => ["SET", key, "old", "PX", 20]);
      await new Promise((resolve) => setTimeout(resolve, 25));
      await forEach((key) => ["SET", key, "new"]);
      await client.call("SET", "source", "x");
      await client.call("SET", "copy", "x");
      await until("all have the same data", () => areEqual(clients, SESSIONS + 2));
    }),
);

/**
 * Makes a server delete all keys, as if their times were over: no test has to be faster than that. Redis 7.0 takes a
 * time that ends during PEXPIRE for a `DEL`, which it doesn't report as expired.
 */
async function expireAll(client: RespClient): Promise<void> {
  const keys = ["source", ...sessions];
  await client.pipeline(keys.map((key) => ["PEXPIRE", key, 500]));
  await until("the server has deleted them", async () => (await client.call("EXISTS", ...keys)).text === "0");
}
async function areEqual(clients: readonly RespClient[], size: number): Promise<boolean> {
  const [first, ...others] = await Promise.all(clients.map(digest));
  const sizes = await Promise.all(clients.map(async (client) => Number((await client.call("DBSIZE")).text)));
  return others.every((other) => other === first) && sizes.every((other) => other === size);
}
/** A text that is the same for equal data. */
async function digest(client: RespClient): Promise<string> {
  const keys = [...sessions, "source", "copy"];
  const replies = await client.pipeline(keys.flatMap((key): Args[] => [["DUMP", key], ["PEXPIRETIME", key]]));
  return replies.map(({ text }) => text).join(" ");
}
