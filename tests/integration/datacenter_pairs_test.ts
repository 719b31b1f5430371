/** Two datacenters in front of Redis servers have equal copies after changes whose order matters. */
import { assertEquals } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, type RedisOptions, startRedis, testWith } from "../support/real_servers.ts";
import type { RespClient } from "../support/resp_client.ts";
import type { RespReply } from "../support/resp_value.ts";
import { show } from "../support/sim_cluster.ts";

async function run(client: RespClient, lines: readonly string[]): Promise<string[]> {
  return (await client.pipeline(lines.map((line) => line.split(" ")))).map(show);
}

/** Runs `body` with a client in each datacenter, when both have their logs. */
async function withDatacenters(
  options: RedisOptions,
  body: (cluster: RealCluster, one: RespClient, other: RespClient) => Promise<void>,
): Promise<void> {
  await using first = await startRedis(options);
  await using second = await startRedis(options);
  const locations = [first, second].map(({ port: redisPort }, i) => (
    { datacenter: `dc${i + 1}`, rack: "rack", tokens: [0], redisPort }
  ));
  await using cluster = await startConfiguredCluster(locations, ["replication: ordered"]);
  for (const node of [0, 1]) {
    await until("the logs have begun", async () => (await cluster.node(node).stats()).placements_led === 1);
  }
  using one = await cluster.node(0).connect();
  using other = await cluster.node(1).connect();
  await body(cluster, one, other);
}

/** How a key begins, the command of each datacenter, and a read. */
const pairs = [
  ["SET a 10", "INCR a", "INCRBYFLOAT a 0.5", "GET a"],
  ["SET b 10", "INCRBYFLOAT b 0.5", "DECRBY b 3", "GET b"],
  ["HSET c f 10", "HINCRBYFLOAT c f 0.5", "HINCRBY c f 2", "HGET c f"],
  ["SET d 9223372036854775801", "INCRBY d 5", "INCRBY d 4", "GET d"],
  ["ZADD e 0 m", "ZINCRBY e inf m", "ZINCRBY e -inf m", "ZSCORE e m"],
  ["DEL f", "INCR f", "SADD f m", "TYPE f"],
] as const;

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "two datacenters keep increments of integers and floats, and agree on those that fail in one order",
  () =>
    withDatacenters({}, async (cluster, one, other) => {
      const column = (i: 0 | 1 | 2 | 3) => pairs.map((pair) => pair[i]);
      await run(one, [...column(0), "SET ready 1"]);
      await until("the keys have arrived", async () => (await other.call("GET", "ready")).text === "1");
      // Each node gets its commands while it is frozen, so it runs them before it hears of the others.
      for (const node of cluster.nodes) node.kill("SIGSTOP");
      await one.sendAll(column(1).map((line) => line.split(" ")));
      await other.sendAll(column(2).map((line) => line.split(" ")));
      for (const node of cluster.nodes) node.kill("SIGCONT");
      const [here, there] = [await one.replies(pairs.length), await other.replies(pairs.length)];
      // If a node is slow, it can get the float first, and then refuses the integer.
      const counted = ({ type }: RespReply, increment: number) => type === "-" ? 0 : increment;
      const sums = [counted(here[0]!, 1), counted(there[1]!, -3), counted(there[2]!, 2)].map((n) => `${10.5 + n}`);
      await run(one, ["SET one 1"]);
      await run(other, ["SET other 1"]);
      await until("both datacenters have the same values", async () => {
        const reads = ["EXISTS one other", ...column(3)];
        const values = await run(one, reads);
        return values[0] === "2" && values.join() === (await run(other, reads)).join();
      });
      assertEquals((await run(other, column(3))).slice(0, 3), sums);
    }),
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server-7.4"],
  "an increment that reaches another datacenter after its key or field has expired leaves equal copies",
  () =>
    withDatacenters({ program: "redis-server-7.4" }, async (cluster, one, other) => {
      await run(one, ["HSET h f 1 stays 1", "HPEXPIRE h 2000 FIELDS 1 f", "SET n 1 PX 2000", "SET ready 1"]);
      await until("the keys have arrived", async () => (await other.call("GET", "ready")).text === "1");
      cluster.node(1).kill("SIGSTOP");
      await run(one, ["HINCRBY h f 1", "INCR n", "SET ready 2"]);
      // On a slow machine they have expired before the increments, which then stay.
      await until("both have expired", async () => {
        return (await run(one, ["HPTTL h FIELDS 1 f", "PTTL n"])).every((time) => time.includes("-"));
      });
      cluster.node(1).kill("SIGCONT");
      const reads = ["GET ready", "HGET h f", "GET n"];
      const expected = (await run(one, reads)).join();
      await until("the other datacenter has the same", async () => (await run(other, reads)).join() === expected);
    }),
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "a key that has expired in the first datacenter comes back if the other one has renewed it",
  () =>
    withDatacenters({}, async (cluster, one, other) => {
      await run(other, ["SET lease me PX 2000", "SET clock 1 PX 2500"]);
      await until("the key has arrived", async () => (await one.call("GET", "lease")).text === "me");
      cluster.node(0).kill("SIGSTOP");
      await run(other, ["PERSIST lease"]);
      await until("its former time has passed", async () => show(await other.call("EXISTS", "clock")) === "0");
      cluster.node(0).kill("SIGCONT");
      await until("the key is back", async () => (await one.call("GET", "lease")).text === "me");
      assertEquals(await run(other, ["GET lease"]), ["me"]);
    }),
);
