/** The lines of docs/reference/limits.md hold at every node, with any number of replicas and shards. */
import { assert, assertAlmostEquals, assertEquals, assertLess, assertMatch } from "@std/assert";
import type { Conf } from "../../conf/options/conf.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { LineClient } from "../support/line_client.ts";
import { hostOf, type NodeLocation, racks, show, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const VALUE_BYTES_MAX = 2 ** 17;
const layouts = { "one node": racks(1), "three nodes": racks(3), "six nodes": racks(3, 2) };

/** An eighth of the heap, which is the limit of the logs, the subscriptions and the waiting replies. */
const SHARE_BYTES = 2 * 2 ** 20;
const VALUE = "x".repeat(50_000);

async function startAt(locations: readonly NodeLocation[], conf: Partial<Conf> = {}): Promise<SimCluster> {
  const levels = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  const cluster = await SimCluster.start(locations, {
    conf: { ...levels, atomicCommands: true, maxRequestBytes: 2 ** 21, ...conf },
    heapLimitBytes: 8 * SHARE_BYTES,
    splitsOnceIn: 0,
  });
  await cluster.ready();
  return cluster;
}
const nodeOf = ({ nodes }: SimCluster, index: number) => nodes[index]!.running.node;
const followerOf = (cluster: SimCluster) =>
  cluster.nodes.findLastIndex(({ running }) => running.node.logs.report()!.replicaSetsLed === 0);

for (const [name, locations] of Object.entries(layouts)) {
  const start = (conf: Partial<Conf>) => startAt(locations, conf);

  Deno.test(`limits of values, transactions, scripts and databases: ${name}`, async () => {
    await using cluster = await start({ maxRequestBytes: VALUE_BYTES_MAX, databases: 4 });
    const value = "x".repeat(VALUE_BYTES_MAX);
    for (const node of cluster.nodes.keys()) {
      const call = (...args: (string | number)[]) => cluster.call(node, ...args);
      assertEquals(await call("SET", "k", value), "OK");
      assert(await call("GET", "k") === value);
      assertMatch(await call("SET", "k", `${value}!`), /^-ERR Protocol error: invalid bulk length/);

      const client = await cluster.connect(node);
      const sets = [..."abcd"].map((key) => ["SET", key, value.slice(VALUE_BYTES_MAX / 2)]);
      assertMatch(show((await client.pipeline([["MULTI"], ...sets, ["EXEC"]])).at(-1)!), /^-EXECABORT/);
      assertEquals(await call("EXISTS", ..."abcd"), "0");
      client.close();

      await call("SADD", "set", "a");
      assertMatch(await call("SRANDMEMBER", "set", -(2 ** 20) - 1), /^-ERR /);
      assertEquals([await call("SELECT", 3), (await call("SELECT", 4)).slice(0, 4)], ["OK", "-ERR"]);
      assertMatch(await call("EVAL", "return redis.call('SELECT', 4)", 0), /^-ERR DB index is out of range/);
    }
  });

  Deno.test(`the limit of connections: ${name}`, async () => {
    await using cluster = await start({ clientConnections: 2 });
    for (const node of cluster.nodes.keys()) {
      const replies = [];
      for (let i = 0; i < 3; i++) replies.push(await (await cluster.connect(node)).call("SET", "k", i));
      assertMatch(replies.join(), /^OK,OK,-ERR max number of clients/);
    }
  });

  Deno.test(`limits of Memcached's keys and items: ${name}`, async () => {
    await using cluster = await start({ dataStore: "memcached" });
    const node = cluster.nodes.length - 1;
    const client = await connectMemcached(cluster, node);
    const call = (text: string) => callMemcached(cluster, client, text);
    const store = (name: string, key: string, bytes: number) =>
      call(`${name} ${key} 0 0 ${bytes}\r\n${"x".repeat(bytes)}\r\n`);
    assertEquals(await store("set", "k".repeat(250), 1), ["STORED"]);
    assertMatch((await call(`get ${"k".repeat(251)}\r\n`)).join(), /^CLIENT_ERROR/);
    assertEquals(await store("set", "k", 1_000_000), ["STORED"]);
    assertMatch((await store("append", "k", 100_000)).join(), /^(NOT_STORED|SERVER_ERROR)/);
    assertEquals(await call("mg k s\r\n"), ["HD s1000000"]);
    assertEquals(await store("set", "k", 2 ** 20), ["SERVER_ERROR object too large for cache"]);
    assertEquals(await call("mg k s\r\n"), ["EN"]);
    client.connection.close();
  });
}

for (const [name, locations] of Object.entries(layouts).slice(1)) {
  Deno.test(`limits of requests, and of those before authentication: ${name}`, async () => {
    await using cluster = await startAt(locations, { maxRequestBytes: VALUE_BYTES_MAX, requirepass: "word" });
    const answer = async (text: string) => {
      const address = { kind: "tcp", host: hostOf(followerOf(cluster)), port: 8102 } as const;
      const client = new LineClient(await cluster.network.connect(address, 1_000));
      client.send(text);
      await cluster.clock.run(300);
      const outcome = `${client.lines.at(-1)?.trim()}${client.ended ? ", closed" : ""}`;
      client.connection.close();
      return outcome;
    };
    const request = (...args: string[]) => `*${args.length}\r\n${args.map((a) => `$${a.length}\r\n${a}\r\n`).join("")}`;
    const afterLogin = (text: string) => answer(request("AUTH", "word") + text);
    const [refused, value] = [/^-ERR Protocol error.*, closed$/, "x".repeat(VALUE_BYTES_MAX)];
    assertEquals(await afterLogin(request("MSET", "a", value, "b", "x".repeat(60_000))), "+OK");
    assertMatch(await afterLogin(request("MSET", "a", value, "b", "x".repeat(70_000))), refused);
    assertMatch(await afterLogin("*10000000\r\n"), refused);
    assertEquals(await afterLogin(`SET a ${"x".repeat(65_000)}\r\n`), "+OK");
    assertMatch(await afterLogin(`SET a ${"x".repeat(70_000)}\r\n`), refused);
    assertMatch(await answer(request("MGET", ...Array(9).fill("x".repeat(2 ** 14)))), /^-NOAUTH[^,]*$/);
    assertMatch(await answer(request("MGET", ..."abcdefghij")), refused);
    assertMatch(await answer(request("GET", "x".repeat(2 ** 14 + 1))), refused);
  });

  Deno.test(`the limit of unanswered requests: ${name}`, async () => {
    await using cluster = await startAt(locations, { maxClientPending: 10 });
    const node = followerOf(cluster);
    const client = await cluster.connect(node);
    const others = cluster.nodes.toSpliced(node, 1);
    for (const { host } of others) host.freeze();
    client.send(Array(500).fill(["INCR", "n"]));
    await cluster.clock.run(100);
    assertEquals([...nodeOf(cluster, node).logs.status.unansweredCommands()].length, 10);
    for (const { host } of others) host.thaw();
    await cluster.clock.until(() => client.arrived.length === 500);
    assertEquals(client.arrived.map(show), client.arrived.map((_, i) => `${i + 1}`));
  });

  Deno.test(`the limit of subscriptions: ${name}`, async () => {
    await using cluster = await startAt(locations);
    const node = followerOf(cluster);
    const client = await cluster.connect(node);
    const replies = (await client.pipeline(Array.from({ length: 4_200 }, (_, i) => ["SUBSCRIBE", `c${i}`]))).map(show);
    const count = replies.findIndex((reply) => reply.startsWith("-ERR no memory for more subscriptions"));
    assertAlmostEquals(SHARE_BYTES / count, 500, 30);
    const publish = (index: number) => cluster.call((node + 1) % 3, "PUBLISH", `c${index}`, "");
    assertEquals([await publish(count - 1), await publish(count)], ["1", "0"]);
    client.close();
    await cluster.clock.until(() => nodeOf(cluster, node).pubsub.usedBytes === 0);
  });

  for (const [count, isDisconnected] of [[10, false], [300, true]] as const) {
    Deno.test(`the limit of messages for a node that is behind, ${count} messages: ${name}`, async () => {
      await using cluster = await startAt(locations);
      const node = followerOf(cluster);
      const subscriber = await cluster.connect(node);
      await subscriber.call("SUBSCRIBE", "news");
      const publisher = await cluster.connect((node + 1) % 3);
      for (const other of cluster.nodes.keys()) cluster.cut(node, other);
      await cluster.clock.run(3_000);
      await publisher.pipeline(Array.from({ length: count }, (_, i) => ["PUBLISH", "news", `${i} ${VALUE}`]));
      for (const other of cluster.nodes.keys()) cluster.heal(node, other);
      await cluster.clock.until(() => subscriber.ended || subscriber.arrived.length === count);
      assertEquals(subscriber.ended, isDisconnected);
      const numbers = subscriber.arrived.map(({ items }) => parseInt(items![2]!.text));
      assertEquals(numbers, [...numbers.keys()]);
    });
  }

  Deno.test(`the limit of the replication logs: ${name}`, async () => {
    await using cluster = await startAt(locations);
    const node = followerOf(cluster);
    const client = await cluster.connect((node + 1) % 3);
    cluster.nodes[node]!.host.freeze();
    await cluster.clock.run(3_000);
    await client.pipeline(Array.from({ length: 400 }, (_, i) => ["SET", `key${i % 20}`, `${i} ${VALUE}`]));
    for (const index of cluster.nodes.keys()) {
      assertLess(nodeOf(cluster, index).logs.status.replicas[0]!.log.bytes, SHARE_BYTES + 1);
    }
    cluster.nodes[node]!.host.thaw();
    await cluster.clock.run(1_000);
    await cluster.ready();
    for (let key = 0; key < 20; key++) {
      const values = (await cluster.engines("GET", `key${key}`)).filter((value) => value !== "nil");
      assertEquals(values.map((value) => parseInt(value)), Array(3).fill(380 + key));
    }
  });
}

Deno.test("the limit of replies that wait for earlier ones: six nodes", async () => {
  await using cluster = await startAt(layouts["six nodes"], { readConsistency: Consistency.One });
  const [own, other] = [true, false].map((isOwn) => [..."abcdefgh"].find((key) => !cluster.ownerOf(key) === isOwn)!);
  await cluster.call(0, "SET", own!, VALUE);
  const client = await cluster.connect(0);
  const owners = cluster.nodes.filter((_, i) => i % 2 === 1);
  for (const { host } of owners) host.freeze();
  client.send([["GET", other!], ...Array(200).fill(["GET", own])]);
  await cluster.clock.run(300);
  const { usedBytes, limitBytes } = nodeOf(cluster, 0).parts.backpressure.deferredReplies;
  assert(usedBytes <= limitBytes && limitBytes === SHARE_BYTES, `${usedBytes} of ${limitBytes} bytes`);
  for (const { host } of owners) host.thaw();
  await cluster.clock.until(() => client.arrived.length === 201);
  assertEquals(show(client.arrived[0]!), "nil");
  assert(client.arrived.slice(1).every(({ type, text }) => text === VALUE || (type === "-" && /memory/.test(text))));
});
