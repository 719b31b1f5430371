/** Messages during failures and overload. The oracle and the liveness mode try random faults. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { ALL_FORMS, Audience, ENABLE_EVENTS, type Form } from "../support/audience.ts";
import { hostOf, racks, show, type SimClient, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { Client } from "../support/concurrent_client.ts";

const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
/** A stream then keeps half a megabyte. */
const SMALL_HEAP = { heapLimitBytes: 8 * 2 ** 20, splitsOnceIn: 1000 };
const SCRIPT = "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', ARGV[1])";

async function start(locations = racks(3), options: SimClusterOptions = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, { conf, delayMs: 1, splitsOnceIn: 8, ...options });
  await cluster.ready();
  await cluster.clock.run(1_000);
  return cluster;
}
/** The primary first. */
function rolesOf({ nodes }: SimCluster): [number, number, number] {
  const primary = nodes.findIndex(({ running }) => running.node.logs.status.replicas[0]!.isPrimary);
  return [primary, (primary + 1) % 3, (primary + 2) % 3];
}
async function subscribe(cluster: SimCluster, node: number, channel = "news"): Promise<SimClient> {
  const client = await cluster.connect(node);
  await client.call("SUBSCRIBE", channel);
  return client;
}
const textsOf = ({ arrived }: SimClient) => arrived.map(({ items }) => items![2]!.text);

const layouts: readonly (readonly [string, ReturnType<typeof racks>, readonly Form[], number])[] = [
  ["three racks of two nodes", racks(3, 2), ALL_FORMS, 2],
  ["one rack without logs", racks(1, 3), ["plain", "script", "transaction"], 1],
];
for (const [name, locations, forms, listsMax] of layouts) {
  Deno.test(`messages keep the order of each publisher and of each key's writes: ${name}`, async () => {
    await using cluster = await start(locations, { jitterMs: 30 });
    const { network, clock, nodes } = cluster;
    const connect = async (node: number) => (await Client.open(network, clock, nodes[node]!.conf.listen!))!;
    const audience = new Audience(new SeededRandom(1), forms, listsMax);
    if (forms.includes("event")) await cluster.call(0, ...ENABLE_EVENTS);
    for (const node of nodes.keys()) void audience.subscribe(`node ${node}`, await connect(node));
    await clock.until(() => audience.subscribers.length === nodes.length);
    for (const node of [0, 1, 2]) void audience.publish(`node ${node}`, await connect(node), 25);
    await clock.until(() => audience.acknowledgedCount === 75 && audience.findMissing() === undefined);
    const violation = audience.findViolation(await connect(0));
    await clock.run(1_000);
    assertEquals(await violation, undefined);
    assertEquals(audience.subscribers.map(({ texts }) => texts.length), nodes.map(() => 75));
  });
}

Deno.test("messages go around a broken link, and are counted", async () => {
  await using cluster = await start();
  const [primary, follower] = rolesOf(cluster);
  const early = await subscribe(cluster, follower);
  cluster.cut(primary, follower);
  const late = await subscribe(cluster, follower, "other");
  assertEquals(await cluster.call(primary, "PUBLISH", "other", "a"), "1");
  await cluster.call(primary, "EVAL", SCRIPT, 1, "key", "b");
  assertEquals(await cluster.call(primary, "PUBLISH", "news", "c"), "1");
  await cluster.clock.run(10);
  assertEquals([textsOf(late), textsOf(early)], [["a"], ["b", "c"]]);
});

Deno.test("the next primary sends the acknowledged messages and events that the last one didn't", async () => {
  await using cluster = await start();
  const [primary, follower] = rolesOf(cluster);
  await cluster.call(0, "CONFIG", "SET", "notify-keyspace-events", "Kl");
  const subscriber = await subscribe(cluster, follower);
  await subscriber.call("SUBSCRIBE", "__keyspace@0__:list");
  cluster.cut(primary, follower);
  const writer = await cluster.connect(primary);
  await writer.pipeline([
    ["EVAL", SCRIPT, 1, "key", "a"],
    ["MULTI"],
    ["RPUSH", "list", 1, 2],
    ["PUBLISH", "news", "b"],
    ["LPOP", "list"],
  ]);
  writer.send([["EXEC"]]);
  await cluster.clock.run(50);
  await cluster.crash(primary);
  assertEquals(textsOf(subscriber), []);
  await cluster.clock.run(15_000);
  assertEquals([textsOf(subscriber), subscriber.ended], [["a", "rpush", "b", "lpop"], false]);
});

for (const outcome of ["catches up", "overflows", "loses its sender"] as const) {
  Deno.test(`publishers don't wait for a silent node, whose subscribers see no gap: it ${outcome}`, async () => {
    await using cluster = await start(racks(3), SMALL_HEAP);
    const [primary, silent, sender] = rolesOf(cluster);
    const [subscriber, healthy] = [await subscribe(cluster, silent), await subscribe(cluster, primary)];
    for (const node of [primary, sender]) cluster.cut(node, silent);
    await cluster.clock.run(3_000);
    const [publisher, startedAt] = [await cluster.connect(sender), cluster.clock.now()];
    await publisher.pipeline([["PUBLISH", "news", "a"], ["EVAL", SCRIPT, 1, "key", "b"], ["PUBLISH", "news", "c"]]);
    assert(cluster.clock.now() - startedAt < 50);
    if (outcome === "overflows") await publisher.pipeline(Array(40).fill(["PUBLISH", "other", "x".repeat(20_000)]));
    if (outcome === "loses its sender") await cluster.crash(sender);
    else cluster.heal(sender, silent);
    cluster.heal(primary, silent);
    await cluster.clock.run(13_000);
    assertEquals([textsOf(healthy), healthy.ended], [["a", "b", "c"], false]);
    assertEquals(
      [textsOf(subscriber), subscriber.ended],
      outcome === "catches up" ? [["a", "b", "c"], false] : [[], true],
    );
  });
}

Deno.test("a node that is cut off acknowledges no message, and lets its subscribers go elsewhere", async () => {
  await using cluster = await start();
  const [own, other] = [await subscribe(cluster, 0), await subscribe(cluster, 1)];
  for (const node of [1, 2]) cluster.cut(0, node);
  assertMatch(await cluster.call(0, "PUBLISH", "news", "a"), /^-ERR .* is cut off/);
  const replies = await (await cluster.connect(0)).pipeline([["MULTI"], ["PUBLISH", "news", "b"], ["EXEC"]]);
  assertMatch(show(replies[2]!), /^\[-ERR .* is cut off/);
  await cluster.clock.run(11_000);
  assertEquals([own.ended, other.ended], [true, false]);
});

for (const outcome of ["stays down", "restarts"]) {
  Deno.test(`without logs, subscribers are disconnected if a script's node crashes and ${outcome}`, async () => {
    await using cluster = await start(racks(1, 2));
    const owner = cluster.ownerOf("k");
    const subscriber = await subscribe(cluster, 1 - owner);
    await cluster.clock.run(20_000);
    assertEquals(subscriber.ended, false);
    cluster.cut(0, 1);
    assertEquals(await cluster.call(owner, "EVAL", SCRIPT, 1, "k", "lost"), "nil");
    await cluster.crash(owner);
    cluster.heal(0, 1);
    if (outcome === "restarts") await cluster.restart(owner);
    await cluster.clock.run(outcome === "restarts" ? 5_000 : 20_000);
    assertEquals([textsOf(subscriber), subscriber.ended], [[], true]);
  });
}

Deno.test("a subscriber that returns to a deaf node sees no gap when the old messages arrive", async () => {
  await using cluster = await start();
  const [primary, deaf, other] = rolesOf(cluster);
  let subscriber = await subscribe(cluster, deaf);
  const publisher = await cluster.connect(primary);
  const texts = Array.from({ length: 40 }, (_, i) => String(i));
  for (const node of [primary, other]) cluster.nodes[node]!.host.cut(hostOf(deaf));
  for (const text of texts) {
    await publisher.call("PUBLISH", "news", text);
    await cluster.clock.run(400);
    if (subscriber.ended) subscriber = await subscribe(cluster, deaf);
  }
  for (const node of [primary, other]) cluster.heal(node, deaf);
  await cluster.clock.run(5_000);
  assertEquals(textsOf(subscriber), texts.slice(-subscriber.arrived.length));
});

Deno.test("the last node publishes while the others are stopped", async () => {
  await using cluster = await start();
  const subscriber = await subscribe(cluster, 0);
  for (const node of [1, 2]) await cluster.stop(node);
  await cluster.clock.run(15_000);
  assertEquals(await cluster.call(0, "PUBLISH", "news", "a"), "1");
  await cluster.restart(1);
  const later = await subscribe(cluster, 1);
  await cluster.clock.run(3_000);
  assertEquals([textsOf(subscriber), subscriber.ended, textsOf(later), later.ended], [["a"], false, [], false]);
});

Deno.test("a burst that exceeds a stream's memory slows its publisher, and loses nothing", async () => {
  await using cluster = await start(racks(3), SMALL_HEAP);
  const subscriber = await subscribe(cluster, 1);
  const sizes = [...Array(40).fill(20_000), 600_000, 0];
  const replies = await (await cluster.connect(0)).pipeline(sizes.map((size) => ["PUBLISH", "news", "x".repeat(size)]));
  await cluster.clock.until(() => subscriber.arrived.length === sizes.length);
  assertEquals([new Set(replies.map(show)), textsOf(subscriber).map(({ length }) => length)], [new Set(["1"]), sizes]);
});

for (const fault of ["its replica is frozen", "the link to its replica is cut", "its replica is cut off"] as const) {
  Deno.test(`a cached key is invalidated within 3 s if ${fault}`, async () => {
    await using cluster = await start(racks(3, 2));
    const key = [..."abcdefgh"].find((key) => cluster.ownerOf(key) !== 0)!;
    const cache = await cluster.connect(0);
    await cache.pipeline([["HELLO", 3], ["CLIENT", "TRACKING", "ON"]]);
    await cluster.clock.run(1_000);
    if (fault === "its replica is frozen") cluster.nodes[1]!.host.freeze();
    else for (const node of fault === "its replica is cut off" ? [3, 5] : [0]) cluster.cut(1, node);
    for (let round = 0; round < 3; round++) {
      cache.arrived.length = 0;
      cache.send([["GET", key]]);
      const findReply = () => cache.arrived.findIndex(({ type }) => type !== ">");
      await cluster.clock.until(() => findReply() >= 0);
      assertEquals(await cluster.call(2, "SET", key, round), "OK");
      await cluster.clock.run(3_000);
      assertMatch(cache.arrived.slice(findReply()).map(show).join(), /invalidate/, `round ${round}`);
    }
    cluster.nodes[1]!.host.thaw();
  });
}

Deno.test("a node that leaves the ring serves its subscribers until it stops", async () => {
  await using cluster = await start(racks(2, 2), { conf: { ...conf, enableGossip: true, gossipIntervalMs: 200 } });
  const [subscriber, publisher] = [await subscribe(cluster, 3), await cluster.connect(0)];
  assertEquals(cluster.nodes[3]!.running.node.states.set("LEAVING"), undefined);
  const texts = Array.from({ length: 60 }, (_, i) => String(i));
  for (const [i, text] of texts.entries()) {
    await publisher.call(...i % 2 === 0 ? ["PUBLISH", "news", text] : ["EVAL", SCRIPT, 1, text, text]);
    await cluster.clock.run(5 * i);
  }
  assertEquals([cluster.nodes[0]!.running.node.topology.owners.length, textsOf(subscriber)], [3, texts]);
});

Deno.test("another datacenter gets each message and event once, also those of an outage", async () => {
  await using cluster = await start([...racks(2), ...racks(2, 1, "dc2")], { remoteDelayMs: 20 });
  await cluster.call(0, ...ENABLE_EVENTS);
  const subscribers = [await subscribe(cluster, 2), await subscribe(cluster, 3)];
  for (const subscriber of subscribers) await subscriber.call("SUBSCRIBE", "__keyspace@0__:key");
  const links = [[0, 2], [0, 3], [1, 2], [1, 3]] as const;
  for (const [a, b] of links) cluster.cut(a, b);
  const transaction = [["MULTI"], ["SET", "other", 1], ["PUBLISH", "news", "c"], ["EXEC"]];
  await (await cluster.connect(0)).pipeline([
    ["PUBLISH", "news", "a"],
    ["EVAL", SCRIPT, 1, "key", "b"],
    ...transaction,
  ]);
  await cluster.clock.run(8_000);
  for (const [a, b] of links) cluster.heal(a, b);
  await cluster.clock.run(8_000);
  for (const subscriber of subscribers) assertEquals(textsOf(subscriber).sort(), ["a", "b", "c", "set"]);
});
