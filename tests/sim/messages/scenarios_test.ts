/** Messages, keyspace events and invalidations between regions, also while their writes are late or lost. */
import { assert, assertEquals } from "@std/assert";
import { MERGED } from "../../../core/contracts/homes.ts";
import type { Client } from "../../support/concurrent_client.ts";
import { racks, type SimClient, SimCluster } from "../../support/sim_cluster.ts";
import { call, callAll, type Regions, ROUND_TRIP_MS, testInRegions, textOf } from "../homes/regions.ts";
import type { Machine } from "../operator/machine.ts";

/** `;` separates the commands, and `%` stands for the key. */
const EVENTS: Readonly<Record<string, string>> = {
  "SET % 1;GETSET % 2;INCR %;DECR %;INCRBYFLOAT % 0.5;GETDEL %": "set set incrby incrby incrbyfloat del",
  "RPUSH % a b c d;LPOP %;RPOP % 2;BLPOP % 1": "rpush lpop rpop lpop del",
  "SADD % a b;SPOP %;SPOP %": "sadd spop spop del",
  "ZADD % 1 a 2 b 3 c;ZINCRBY % 1 a;ZPOPMAX %;ZREMRANGEBYSCORE % 0 9": "zadd zincr zpopmax zremrangebyscore del",
  "HSET % f 1 g 1;HINCRBYFLOAT % f 0.5;HPEXPIRE % 300 FIELDS 1 f": "hset hincrbyfloat hexpire hexpired",
  "HSETEX % PX 300 FIELDS 1 f 1": "hset hexpire hexpired del",
  "SET % 1 PX 300": "set expire expired",
};

/** The events of each key, once no more arrive. */
async function eventsAt(subscriber: Client): Promise<Record<string, string>> {
  const messages = await subscriber.receive(Infinity, 3000) as string[][];
  const byKey = Map.groupBy(messages, ([, , channel]) => channel!.slice("__keyspace@0__:".length));
  return Object.fromEntries([...byKey].map(([key, events]) => [key, events.map((event) => event[3]).join(" ")]));
}
async function subscribe(machine: Machine, pattern: string): Promise<Client> {
  const client = (await machine.connect())!;
  await client.call("PSUBSCRIBE", pattern);
  return client;
}
async function mergeWithHomes(world: Regions): Promise<[eu: Machine, us: Machine]> {
  const [eu, us] = [world.in("eu").at(-1)!, world.in("us").at(-1)!];
  await world.mustHome(eu, "all", MERGED);
  for (const region of ["eu", "us"]) await world.mustHome(eu, `prefix ${region}:`, region);
  return [eu, us];
}

testInRegions("keyspace events have the same names in every region", { nodes: { eu: 3, us: 4 } }, async (world) => {
  const [eu, us] = await mergeWithHomes(world);
  await call(eu, "CONFIG SET notify-keyspace-events KA");
  // In the second round, a key has expired in the other region before its write arrives.
  for (const cutMs of [0, 2000]) {
    const subscribers = await Promise.all([eu, us].map((machine) => subscribe(machine, "__keyspace@0__:*")));
    const expected: Record<string, string> = {};
    if (cutMs > 0) world.cut("eu");
    for (const prefix of cutMs > 0 ? ["any", "eu"] : ["any", "eu", "us"]) {
      for (const [commands, events] of Object.entries(EVENTS)) {
        const key = `${prefix}:${cutMs}:${Object.keys(expected).length}`;
        expected[key] = events;
        await callAll(eu, ...commands.replaceAll("%", key).split(";"));
      }
    }
    await world.sleep(cutMs);
    world.cut();
    await world.sleep(cutMs);
    assertEquals(await Promise.all(subscribers.map(eventsAt)), [expected, expected]);
  }
});

testInRegions("an invalidation follows its write in every region", {}, async (world) => {
  const [eu, us] = await mergeWithHomes(world);
  const primary = world.in("eu").find(({ node }) => node!.logs.status.replicas[0]!.isPrimary)!;
  // The other nodes of eu could tell us of a write long before it arrives.
  world.network.packets.rules.push(({ from, to }) =>
    from === primary.host && world.in("us").some(({ host }) => host === to) ? 100 : 0
  );
  for (
    const [cacher, level] of world.in("us").flatMap((one) => ["dc_one", "dc_quorum"].map((l) => [one, l] as const))
  ) {
    using cache = (await cacher.connect())!;
    using target = (await cacher.connect())!;
    const id = String(await target.call("CLIENT", "ID"));
    await target.call("SUBSCRIBE", "__redis__:invalidate");
    await cache.pipeline([["DYNO_CONFIG:CONN_CONSISTENCY", level], ["CLIENT", "TRACKING", "ON", "REDIRECT", id]]);
    await world.sleep(1000);
    for (const key of ["any", "eu", "us"].map((prefix) => `${prefix}:${cacher.host}:${level}`)) {
      assertEquals(await cache.call("GET", key), null);
      const written = call(world.pick([eu, us]), `SET ${key} new`);
      while (!textOf((await target.receive(1))[0]).includes(key));
      assertEquals([await cache.call("GET", key), await written], ["new", "OK"], key);
    }
  }
});

testInRegions("keyspace events don't make writes wait for a distant subscriber", { fsyncMs: 1 }, async (world) => {
  const [eu, us] = await mergeWithHomes(world);
  await call(eu, "CONFIG SET notify-keyspace-events K$");
  using subscriber = await subscribe(us, "*");
  await call(eu, "SET first 1");
  await subscriber.receive(1);
  const keys = Array.from({ length: 10 }, (_, i) => `key${i}`);
  const [, trips] = await world.timed(() =>
    callAll(eu, ...keys.flatMap((key) => [`SET ${key} 1`, `PUBLISH c ${key}`]))
  );
  assert(trips < 3, `${trips} round trips of ${ROUND_TRIP_MS} ms`);
  const texts = (await subscriber.receive(2 * keys.length) as string[][]).map((message) => message[3]);
  assertEquals(texts, keys.flatMap((key) => ["set", key]));
});

const textsOf = ({ arrived }: SimClient) => arrived.map(({ items }) => items![2]!.text);
const LINKS = [[0, 2], [0, 3], [1, 2], [1, 3]] as const;

async function startStatic(options = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start([...racks(2), ...racks(2, 1, "dc2")], { remoteDelayMs: 20, ...options });
  await cluster.ready();
  await cluster.clock.run(2000);
  return cluster;
}

for (const [outcome, cutMs] of [["is delivered after it", 30_000], ["ends the subscription", 70_000]] as const) {
  Deno.test(`a message whose write is cut off holds up no local one, and ${outcome}`, async () => {
    await using cluster = await startStatic();
    const subscriber = await cluster.connect(2);
    await subscriber.call("SUBSCRIBE", "news");
    const primary = [0, 1].find((node) => cluster.nodes[node]!.running.node.logs.status.replicas[0]!.isPrimary)!;
    for (const node of [2, 3]) cluster.cut(primary, node);
    await (await cluster.connect(1 - primary)).pipeline([["SET", "key", 1], ["PUBLISH", "news", "far"]]);
    for (const [a, b] of LINKS) cluster.cut(a, b);
    await cluster.clock.run(5000);
    await cluster.call(3, "PUBLISH", "news", "near");
    await cluster.call(3, "EVAL", "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', 'script')", 1, "own");
    await cluster.clock.run(cutMs);
    assertEquals([textsOf(subscriber), subscriber.ended], [["near", "script"], cutMs > 60_000]);
    if (subscriber.ended) return;
    for (const [a, b] of LINKS) cluster.heal(a, b);
    await cluster.clock.until(() => subscriber.arrived.length === 3);
    assertEquals([textsOf(subscriber)[2], await cluster.call(2, "GET", "key")], ["far", "1"]);
  });
}

Deno.test("a resync between datacenters disconnects the subscribers, because it loses messages", async () => {
  await using cluster = await startStatic({ heapLimitBytes: 80_000, archiveBytes: 0 });
  const subscriber = await cluster.connect(2);
  await subscriber.call("SUBSCRIBE", "news");
  for (const [a, b] of LINKS) cluster.cut(a, b);
  await cluster.clock.run(3000);
  const script = (
    text: string,
  ) => ["EVAL", `redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', '${text}')`, 1, "k"];
  const writer = await cluster.connect(0);
  await writer.pipeline([script("lost"), ...Array.from({ length: 1000 }, (_, i) => ["SET", `key${i}`, "x"])]);
  await cluster.clock.run(1000);
  for (const [a, b] of LINKS) cluster.heal(a, b);
  await cluster.clock.run(10_000);
  assertEquals([textsOf(subscriber), subscriber.ended], [[], true]);

  const next = await cluster.connect(2);
  await next.call("SUBSCRIBE", "news");
  await writer.pipeline([script("a"), ["PUBLISH", "news", "b"]]);
  await cluster.clock.run(1000);
  assertEquals([textsOf(next), next.ended], [["a", "b"], false]);
});

for (
  const [count, outcome] of [[20, "keeps the messages of replaced writes"], [
    400,
    "that drops messages disconnects",
  ]] as const
) {
  Deno.test(`a compacted backlog ${outcome}`, async () => {
    const files = { hasDisks: true, hasBacklogFiles: true, splitsOnceIn: 1000 };
    await using cluster = await startStatic({ ...files, heapLimitBytes: 80_000, archiveBytes: 100_000 });
    const subscriber = await cluster.connect(2);
    await subscriber.call("SUBSCRIBE", "news");
    for (const [a, b] of LINKS) cluster.cut(a, b);
    const writer = await cluster.connect(0);
    const script = ["EVAL", "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', 'text')", 1, "k"];
    for (let round = 0; round < 20; round++, await cluster.clock.run(300)) {
      await writer.pipeline([...Array(count / 20).fill(script), ["SET", "k", "x".repeat(2000)]]);
    }
    assert(cluster.nodes[0]!.running.node.logs.status.replicas[0]!.log.intactAfter > 0);
    for (const [a, b] of LINKS) cluster.heal(a, b);
    await cluster.clock.run(10_000);
    assertEquals(subscriber.ended || textsOf(subscriber).length, count === 20 ? count : true);
  });
}

Deno.test("a message doesn't wait for an entry that its datacenter has only merged", async () => {
  await using cluster = await startStatic();
  const subscriber = await cluster.connect(2);
  await subscriber.call("SUBSCRIBE", "news");
  for (const writer of [2, 0, 2]) {
    await cluster.call(writer, "INCR", "key");
    await cluster.clock.run(200);
    for (const node of [0, 1]) await cluster.call(node, "PUBLISH", "news", node);
    await cluster.clock.run(10);
    assertEquals(textsOf(subscriber).splice(-2), ["0", "1"]);
    subscriber.arrived.length = 0;
  }
});
