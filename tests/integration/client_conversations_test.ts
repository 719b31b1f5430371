/** valkey-glide itself, and commands that StackExchange.Redis, Redisson and Lettuce depend on. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { type Arg, RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { startEngineNode, type TestNode } from "../support/test_node.ts";
import { startTwoPerRack } from "../support/two_per_rack.ts";

const settings: Partial<Conf> = {
  redisCluster: true,
  hash: "redis_slots",
  sentinelPortOffset: 1,
  primaryTimeoutMs: 10_000,
};

function portOf({ running }: TestNode, name: "cluster" | "sentinel"): number {
  return (running.node.ports.addresses[name] as { port: number }).port;
}
async function call(port: number, ...args: Arg[]) {
  using client = await RespClient.connect(port);
  return await client.call(...args);
}
/** The last elements of the messages before `last`. */
async function messagesBefore(subscriber: RespClient, last: string): Promise<string[]> {
  const texts: string[] = [];
  for (let text; (text = (await subscriber.replies(1))[0]!.items!.at(-1)!.text) !== last;) texts.push(text);
  return texts;
}

Deno.test("StackExchange.Redis finds the roles of CLUSTER NODES, and sentinels that call themselves so", async () => {
  await using cluster = await startTwoPerRack(false, settings);
  const { nodes } = cluster;
  await until("two nodes are masters", async () => {
    const roles = await Promise.all(nodes.map(async (node) => {
      using client = await RespClient.connect(portOf(node, "cluster"));
      const [map, info, role] = await client.pipeline([["CLUSTER", "NODES"], ["INFO", "replication"], ["ROLE"]]);
      const named = /myself,(\w+)/.exec(map!.text)![1];
      assertEquals([/role:(\w+)/.exec(info!.text)![1], role!.items![0]!.text], [named, named]);
      assertMatch((await call(node.port, "INFO")).text, /redis_mode:cluster[^]*role:master/);
      return named;
    }));
    return roles.filter((role) => role === "master").length === 2;
  });
  const [own, ...others] = nodes.map((node) => portOf(node, "sentinel"));
  assertMatch((await call(own!, "INFO", "server")).text, /redis_mode:sentinel/);
  await until("it names the other sentinels", async () => {
    const { items } = await call(own!, "SENTINEL", "SENTINELS", "mymaster");
    return items!.map(({ items }) => items![5]!.text).sort().join() === others.sort().join();
  });
  const master = await call(own!, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster");
  assert(cluster.ports.includes(Number(master.items![1]!.text)));
});

Deno.test("Lettuce subscribes to * at its sentinel, and gets only the messages of sentinels", async () => {
  await using cluster = await startTwoPerRack(false, { sentinelPortOffset: 1 });
  using lettuce = await RespClient.connect(portOf(cluster.nodes[0]!, "sentinel"));
  await lettuce.call("PSUBSCRIBE", "*");
  for (const port of cluster.ports) assertEquals((await call(port, "PUBLISH", "orders", "one")).text, "0");
  await until(
    "it knows all nodes",
    async () => (await call(cluster.ports[0]!, "SENTINEL", "REPLICAS", "m")).items!.length === 5,
  );
  cluster.nodes[0]!.running.node.clientAddresses.update();
  await cluster.nodes[5]![Symbol.asyncDispose]();
  assertEquals((await lettuce.replies(1))[0]!.items![2]!.text, "+sdown");
});

const UNLOCK = "redis.call('del', KEYS[1]) redis.call(ARGV[2], KEYS[2], ARGV[1]) return 1";
const LIBRARY = `#!lua name=locks\nredis.register_function('unlock', function(KEYS, ARGV) ${UNLOCK} end)`;

async function assertUnlocksAreHeard(ports: readonly number[]): Promise<void> {
  using stack = new DisposableStack();
  await call(ports[0]!, "FUNCTION", "LOAD", LIBRARY);
  for (const prefix of ["S", ""]) {
    const [channel, waiters] = ["redisson_lock__channel:{lock}", [] as RespClient[]];
    for (const port of ports) waiters.push(stack.use(await RespClient.connect(port)));
    for (const waiter of waiters) await waiter.call(`${prefix}SUBSCRIBE`, channel);
    for (
      const script of [["EVAL", UNLOCK], ["FCALL", "unlock"], ["EVAL", `local _ = _G ${UNLOCK}`], ["EVAL", UNLOCK]]
    ) {
      for (const text of ["0", "end"]) {
        assertEquals((await call(ports[0]!, ...script, 2, "lock", channel, text, `${prefix}PUBLISH`)).text, "1");
      }
      for (const waiter of waiters) assertEquals(await messagesBefore(waiter, "end"), ["0"], script.join(" "));
    }
  }
}

testWith(["redis-server"], "Redisson's waiters hear an unlock once, at a single node in front of Redis", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server);
  await assertUnlocksAreHeard([node.port]);
  const channels = async () => (await call(server.port, "PUBSUB", "SHARDCHANNELS", "r*")).items!.length;
  await until("the node has unsubscribed", async () => await channels() === 0);
  using waiter = await RespClient.connect(node.port);
  await waiter.call("SSUBSCRIBE", ...Array.from({ length: 2_500 }, (_, i) => `r${i}`));
  await call(server.port, "CLIENT", "KILL", "TYPE", "pubsub");
  await until("it has subscribed again", async () => await channels() === 2_500);
});

for (const hasServers of [false, true]) {
  const datastore = hasServers ? "in front of Redis" : "with the embedded engine";
  testWith(["redis-server"], `Redisson's waiters hear an unlock once, at all nodes ${datastore}`, async () => {
    await using cluster = await startTwoPerRack(hasServers, settings);
    await assertUnlocksAreHeard(cluster.ports);
  });

  testWith(
    ["redis-server"],
    `a caching client hears of a change once, also without its rack, ${datastore}`,
    async () => {
      await using cluster = await startTwoPerRack(hasServers, { primaryTimeoutMs: 3_000 });
      await until("the rack is current", () => cluster.nodes[0]!.running.node.rackData.isCurrent);
      using client = await RespClient.connect(cluster.ports[0]!, 3);
      await client.call("CLIENT", "TRACKING", "ON", "BCAST");
      /** Returns the keys that are named up to `key`. */
      const change = async (key: string) => {
        await until("it is written", async () => (await call(cluster.ports[4]!, "SET", key, 1)).text === "OK", 30_000);
        const named: string[] = [];
        while (!named.includes(key)) {
          named.push(...(await client.replies(1))[0]!.items![1]!.items?.map(({ text }) => text) ?? []);
        }
        return named;
      };
      const isReported = (node: TestNode) => node.running.node.dataStore.reportsChanges === true;
      await until("its rack reports", () => cluster.nodes.slice(0, 2).every(isReported));
      for (const key of "abcdefgh") assertEquals(await change(key), [key]);
      await cluster.nodes[1]![Symbol.asyncDispose]();
      await until("the other racks report", () => cluster.nodes.slice(2).every(isReported));
      for (const key of "ijklmnop") await change(key);
    },
  );
}

Deno.test({
  name: "valkey-glide counts a subscriber and a key once, and deletes a library",
  // Its native part keeps a socket.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    const { GlideClusterClient } = await import("@valkey/valkey-glide");
    await using cluster = await startTwoPerRack(false, settings);
    await until(
      "the map is whole",
      async () => (await call(cluster.ports[0]!, "CLUSTER", "INFO")).text.includes("known_nodes:6"),
    );
    using subscriber = await RespClient.connect(cluster.ports[3]!);
    await subscriber.pipeline([["SUBSCRIBE", "news"], ["PSUBSCRIBE", "n*"]]);
    const glide = await GlideClusterClient.createClient({
      addresses: [{ host: "127.0.0.1", port: cluster.ports[0]! }],
      requestTimeout: 30_000,
      advancedConfiguration: { connectionTimeout: 30_000 },
    });
    using stack = new DisposableStack();
    stack.defer(() => glide.close());
    assertEquals([await glide.pubsubNumSub(["news"]), await glide.pubsubNumPat()], [
      [{ channel: "news", numSub: 1 }],
      1,
    ]);
    await glide.mset({ a: "1", b: "2", c: "3" });
    assertEquals(await glide.dbsize(), 3);
    await glide.functionLoad(LIBRARY, { replace: true });
    assertEquals(await glide.functionDelete("locks"), "OK");
    assertMatch(showValue(await call(cluster.ports[0]!, "FUNCTION", "DELETE", "locks")), /Library not found/);
  },
});
