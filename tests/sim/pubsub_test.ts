/** Publish/subscribe over a cluster: receivers, their count, and failures. */
import { assert, assertEquals } from "@std/assert";
import { defaultOutputLimits } from "../../core/pipeline/output_limits.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { FakePeer } from "../support/fake_peer.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, show, type SimClient, SimCluster } from "../support/sim_cluster.ts";

/** Six nodes: two racks of two nodes in dc1, two racks of one node in dc2. */
const sixNodes = [...racks(2, 2), ...racks(2, 1, "dc2")];

/** What a client has received since the last call, after a second. */
async function received(cluster: SimCluster, client: SimClient): Promise<string[]> {
  await cluster.clock.run(1_000);
  client.arrivedAt.length = 0;
  return client.arrived.splice(0).map(show);
}

async function subscriber(cluster: SimCluster, node: number, ...commands: Args[]): Promise<SimClient> {
  const client = await cluster.connect(node);
  await client.pipeline(commands);
  return client;
}

function closeAll(...clients: SimClient[]): void {
  for (const client of clients) client.close();
}

Deno.test("PUBLISH reaches the subscribers on all nodes of all datacenters, and returns their number", async () => {
  await using cluster = await SimCluster.leaderless(sixNodes);
  const clients = await Promise.all(
    sixNodes.map((_, node) => subscriber(cluster, node, ["SUBSCRIBE", "news"], ["PSUBSCRIBE", "n*"])),
  );
  const shard = await subscriber(cluster, 4, ["SSUBSCRIBE", "news"]);
  assertEquals(await cluster.call(3, "PUBLISH", "news", "hello"), "12");
  assertEquals(await cluster.call(5, "PUBLISH", "nothing", "there"), "6");
  assertEquals(await cluster.call(0, "SPUBLISH", "news", "shard"), "1");
  assertEquals(await cluster.call(0, "PUBLISH", "other", "x"), "0");
  for (const client of clients) {
    assertEquals(await received(cluster, client), [
      "[message news hello]",
      "[pmessage n* news hello]",
      "[pmessage n* nothing there]",
    ]);
  }
  assertEquals(await received(cluster, shard), ["[smessage news shard]"]);
  closeAll(...clients, shard);
});

Deno.test("PUBSUB describes the subscriptions of the whole cluster", async () => {
  await using cluster = await SimCluster.leaderless(sixNodes);
  const clients = await Promise.all([
    subscriber(cluster, 0, ["SUBSCRIBE", "a", "b"], ["PSUBSCRIBE", "x*", "y*"]),
    subscriber(cluster, 3, ["SUBSCRIBE", "b", "c"], ["PSUBSCRIBE", "y*", "z*"]),
    subscriber(cluster, 5, ["SUBSCRIBE", "b"], ["SSUBSCRIBE", "s"]),
  ]);
  for (const node of [0, 1, 5]) {
    const channels = await cluster.call(node, "PUBSUB", "CHANNELS");
    assertEquals(channels.slice(1, -1).split(" ").toSorted(), ["a", "b", "c"]);
    assertEquals(await cluster.call(node, "PUBSUB", "NUMSUB", "b", "none", "a"), "[b 3 none 0 a 1]");
    assertEquals(await cluster.call(node, "PUBSUB", "NUMPAT"), "3");
    assertEquals(await cluster.call(node, "PUBSUB", "SHARDCHANNELS", "?"), "[s]");
    assertEquals(await cluster.call(node, "PUBSUB", "SHARDNUMSUB", "s", "b"), "[s 1 b 0]");
  }
  closeAll(...clients);
});

Deno.test("a message is sent only to the nodes that have subscribers for it", async () => {
  await using cluster = await SimCluster.leaderless(racks(3));
  const client = await subscriber(cluster, 1, ["SUBSCRIBE", "news"]);
  const requests = () => cluster.nodes.map(({ running }) => running.node.metrics.peerStats.client_requests);
  const before = requests();
  for (let i = 0; i < 10; i++) {
    await cluster.call(0, "PUBLISH", "news", i);
    await cluster.call(0, "PUBLISH", "other", i);
  }
  assertEquals(requests().map((count, node) => count - before[node]!), [0, 10, 0]);
  closeAll(client);
  await cluster.clock.run(1_000);
  await cluster.call(0, "PUBLISH", "news", "x");
  assertEquals(requests()[1]! - before[1]!, 10);
});

Deno.test("after the reply to SUBSCRIBE no message is missed, whichever node it is published on", async () => {
  for (const seed of [1, 2, 3]) {
    const random = new SeededRandom(seed);
    await using cluster = await SimCluster.leaderless(racks(3, 1), { seed, delayMs: 5, jitterMs: 50 });
    const clients = await Promise.all([0, 1, 2].map((node) => cluster.connect(node)));
    const publishers = await Promise.all([0, 1, 2].map((node) => cluster.connect(node)));
    for (let i = 0; i < 60; i++) {
      await clients[random.below(3)]!.pipeline([["SUBSCRIBE", `channel ${i}`]]);
      assertEquals(await publishers[random.below(3)]!.call("PUBLISH", `channel ${i}`, "x"), "1", `seed ${seed}, ${i}`);
      await cluster.clock.run(100);
      for (const client of clients) client.arrived.length = 0;
    }
    closeAll(...clients, ...publishers);
  }
});

Deno.test("messages of one publisher arrive in order, over several links and between datacenters", async () => {
  const conf = { localPeerConnections: 3, remotePeerConnections: 2 };
  await using cluster = await SimCluster.leaderless(sixNodes, { conf, jitterMs: 20 });
  const clients = await Promise.all([0, 1, 5].map((node) => subscriber(cluster, node, ["SUBSCRIBE", "news"])));
  const publishers = await Promise.all([2, 2, 4].map((node) => cluster.connect(node)));
  const numbers = Array.from({ length: 300 }, (_, i) => i);
  await Promise.all(publishers.map((publisher, from) => {
    return publisher.pipeline(numbers.map((i) => ["PUBLISH", "news", `${from}:${i}`]));
  }));
  for (const client of clients) {
    const messages = (await received(cluster, client)).map((text) => text.slice("[message news ".length, -1));
    for (const from of [0, 1, 2]) {
      const own = messages.filter((text) => text.startsWith(`${from}:`));
      assertEquals(own, numbers.map((i) => `${from}:${i}`));
    }
  }
  closeAll(...clients, ...publishers);
});

Deno.test("a node that is down or unreachable counts no receiver, and gets messages again when it is back", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), { conf: { timeoutMs: 1_000 } });
  const near = await subscriber(cluster, 0, ["SUBSCRIBE", "news"]);
  const far = await subscriber(cluster, 1, ["SUBSCRIBE", "news"]);
  const publisher = await cluster.connect(0);
  const publish = () => publisher.call("PUBLISH", "news", "x");
  assertEquals(await publish(), "2");

  cluster.cut(0, 1);
  const before = cluster.clock.now();
  assertEquals(await publish(), "1");
  assert(cluster.clock.now() - before <= 1_500, "PUBLISH waits no longer than the timeout");
  assertEquals(await cluster.call(2, "PUBLISH", "news", "x"), "2");
  cluster.heal(0, 1);
  await cluster.clock.run(15_000);
  assertEquals(await publish(), "2");

  await cluster.crash(1);
  await cluster.clock.run(1_000);
  assertEquals(await publish(), "1");
  await cluster.restart(1);
  await cluster.clock.run(15_000);
  assertEquals(await publish(), "1");
  const again = await subscriber(cluster, 1, ["SUBSCRIBE", "news"]);
  assertEquals([await publish(), await cluster.call(1, "PUBLISH", "news", "x")], ["2", "2"]);
  closeAll(near, far, again, publisher);
});

Deno.test("a restarted publisher's node learns the subscriptions", async () => {
  await using cluster = await SimCluster.leaderless(racks(2));
  const client = await subscriber(cluster, 0, ["SUBSCRIBE", "news"], ["PSUBSCRIBE", "p*"], ["SSUBSCRIBE", "s"]);
  await cluster.crash(1);
  await cluster.restart(1);
  await cluster.clock.run(12_000);
  assertEquals(await cluster.call(1, "PUBLISH", "news", "x"), "1");
  assertEquals(await cluster.call(1, "PUBLISH", "pp", "x"), "1");
  assertEquals(await cluster.call(1, "SPUBLISH", "s", "x"), "1");
  const { peerStats } = cluster.nodes[0]!.running.node.metrics;
  const before = peerStats.client_requests;
  assertEquals(await cluster.call(1, "PUBLISH", "other", "x"), "0");
  assertEquals(peerStats.client_requests, before, "the node knows that this has no subscribers");
  closeAll(client);
});

Deno.test("SUBSCRIBE waits a second for a frozen node, and the next ones don't", async () => {
  await using cluster = await SimCluster.leaderless(racks(3));
  cluster.nodes[2]!.host.freeze();
  const client = await cluster.connect(0);
  const times: number[] = [];
  for (const channel of ["a", "b", "c"]) {
    const before = cluster.clock.now();
    await client.pipeline([["SUBSCRIBE", channel]]);
    times.push(cluster.clock.now() - before);
  }
  assert(times[0]! >= 1_000 && times[0]! <= 1_500, `${times}`);
  assert(times[1]! < 100 && times[2]! < 100, `${times}`);
  assertEquals(await cluster.call(1, "PUBLISH", "c", "x"), "1");
  cluster.nodes[2]!.host.thaw();
  await cluster.clock.run(20_000);
  assertEquals(await cluster.call(2, "PUBLISH", "c", "x"), "1");
  closeAll(client);
});

Deno.test("a message doesn't overtake the replies to earlier requests of a RESP3 client", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2), { delayMs: 50 });
  const key = Array.from({ length: 20 }, (_, i) => `k${i}`).find((name) => cluster.ownerOf(name) === 1)!;
  const client = await subscriber(cluster, 0, ["HELLO", "3"], ["SUBSCRIBE", "news"]);
  const publisher = await cluster.connect(0);
  client.send([["SET", key, "v"], ["GET", key]]);
  await cluster.clock.run(60);
  assertEquals(client.arrived, []);
  publisher.send([["PUBLISH", "news", "1"], ["PUBLISH", "news", "2"]]);
  await cluster.clock.run(10);
  client.send([["PING"]]);
  assertEquals(await received(cluster, client), ["OK", "v", "[message news 1]", "[message news 2]", "PONG"]);
  // Its own message comes after the reply, as in Redis 8.8.
  client.send([["GET", key], ["PUBLISH", "news", "own"], ["PING"]]);
  assertEquals(await received(cluster, client), ["v", "1", "[message news own]", "PONG"]);
  closeAll(client, publisher);
});

Deno.test("a blocked RESP3 client gets its messages", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2), { delayMs: 50 });
  const names = Array.from({ length: 20 }, (_, i) => `k${i}`);
  const [near, far] = [0, 1].map((node) => names.find((name) => cluster.ownerOf(name) === node)!);
  const publisher = await cluster.connect(0);
  for (const key of [near!, far!]) {
    const client = await subscriber(cluster, 0, ["HELLO", "3"], ["SUBSCRIBE", "news"]);
    // The reply to GET is still on its way when the first message comes.
    client.send([["GET", far!], ["BLPOP", key, 0]]);
    await cluster.clock.run(60);
    publisher.send([["PUBLISH", "news", "1"], ["PUBLISH", "news", "2"]]);
    assertEquals(await received(cluster, client), ["nil", "[message news 1]", "[message news 2]"]);
    await publisher.call("PUBLISH", "news", "3");
    assertEquals(await received(cluster, client), ["[message news 3]"]);
    publisher.arrived.length = 0;
    await publisher.call("RPUSH", key, "element");
    client.send([["PING"]]);
    assertEquals(await received(cluster, client), [`[${key} element]`, "PONG"]);
    closeAll(client);
  }
  closeAll(publisher);
});

Deno.test("a subscriber that doesn't read is closed, and the others get all messages", async () => {
  const pubsub = { hardBytes: 2_000_000, softBytes: 200_000, softSeconds: 3 };
  await using cluster = await SimCluster.leaderless(racks(2), {
    conf: { clientOutputLimits: { ...defaultOutputLimits, pubsub } },
  });
  const fast = await subscriber(cluster, 0, ["SUBSCRIBE", "news"]);
  const publisher = await cluster.connect(1);
  const { node } = cluster.nodes[0]!.running;
  const subscribeSilently = async () => {
    const connection = await cluster.network.connect({ kind: "tcp", host: "10.0.0.1", port: 8102 }, 1000);
    const line = new TextEncoder().encode("SUBSCRIBE news\r\n");
    for (let sent = 0; sent < line.length;) sent += await connection.write(line.subarray(sent));
    await cluster.clock.run(100);
    return connection;
  };
  const message = "x".repeat(50_000);
  const publish = async (count: number) => {
    const counts = await publisher.pipeline(Array.from({ length: count }, () => ["PUBLISH", "news", message]));
    return counts.map(show);
  };

  const stuck = await subscribeSilently();
  const counts = await publish(60);
  assertEquals([counts[0], counts.at(-1)], ["2", "1"]);
  assertEquals(node.metrics.stats.client_output_limit_closed, 1);
  stuck.close();

  const slow = await subscribeSilently();
  assertEquals((await publish(10)).at(-1), "2");
  await cluster.clock.run(2_500);
  assertEquals(node.metrics.stats.client_output_limit_closed, 1);
  await cluster.clock.run(1_000);
  assertEquals(node.metrics.stats.client_output_limit_closed, 2);
  slow.close();
  assertEquals((await received(cluster, fast)).length, 70);
  assertEquals(node.metrics.buffers.usedBytes, 0);
  closeAll(fast, publisher);
});

Deno.test("PUBLISH in a transaction reaches all nodes, when the transaction is executed", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2));
  const clients = [await subscriber(cluster, 0, ["SUBSCRIBE", "a"]), await subscriber(cluster, 1, ["SUBSCRIBE", "a"])];
  const client = await cluster.connect(0);
  const replies = await client.pipeline([["MULTI"], ["SET", "k", "v"], ["PUBLISH", "a", "x y"], ["PUBSUB", "NUMPAT"]]);
  assertEquals(replies.map(show), ["OK", "QUEUED", "QUEUED", "QUEUED"]);
  assertEquals(await received(cluster, clients[0]!), []);
  assertEquals(await client.call("EXEC"), "[OK 2 0]");
  assertEquals(await client.call("GET", "k"), "v");
  for (const other of clients) assertEquals(await received(cluster, other), ["[message a x y]"]);
  // A client can subscribe, and gets its own message after the reply.
  await client.pipeline([["HELLO", "3"], ["MULTI"], ["SUBSCRIBE", "b"], ["PUBLISH", "b", "own"]]);
  client.send([["EXEC"]]);
  assertEquals(await received(cluster, client), ["[[subscribe b 1] 1]", "[message b own]"]);
  closeAll(...clients, client);
});

Deno.test("commands about subscribers reply the same in a transaction as without", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 3));
  const clients = [
    await subscriber(cluster, 0, ["SUBSCRIBE", "a", "b"], ["PSUBSCRIBE", "x*"]),
    await subscriber(cluster, 1, ["SUBSCRIBE", "b"], ["PSUBSCRIBE", "x*", "y*"]),
    await subscriber(cluster, 2, ["SSUBSCRIBE", "a"]),
  ];
  const commands = [
    "PUBLISH a 1",
    "PUBLISH x 1",
    "PUBLISH none 1",
    "SPUBLISH a 1",
    "PUBSUB NUMSUB a b",
    "PUBSUB NUMPAT",
  ]
    .map((line) => line.split(" "));
  for (const index of [0, 1, 2]) {
    const client = await cluster.connect(index);
    const expected = (await client.pipeline(commands)).map(show);
    assertEquals(expected, ["1", "2", "0", "1", "[a 1 b 2]", "2"]);
    const replies = await client.pipeline([["MULTI"], ["SET", "k", "v"], ...commands, ["GET", "k"], ["EXEC"], [
      "PING",
    ]]);
    assertEquals(replies.slice(-2).map(show), [`[OK ${expected.join(" ")} v]`, "PONG"]);
    client.close();
  }
  closeAll(...clients);
});

Deno.test("EXEC waits for a node with subscribers no longer than the timeout", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2), { conf: { timeoutMs: 1_000 } });
  const clients = [await subscriber(cluster, 0, ["SUBSCRIBE", "a"]), await subscriber(cluster, 1, ["SUBSCRIBE", "a"])];
  const client = await cluster.connect(0);
  cluster.cut(0, 1);
  assertEquals((await client.pipeline([["MULTI"], ["PUBLISH", "a", "x"], ["EXEC"], ["PING"]])).map(show).slice(2), [
    "[1]",
    "PONG",
  ]);
  closeAll(...clients, client);
});

Deno.test("publish/subscribe works on a node in the state STANDBY", async () => {
  await using cluster = await SimCluster.leaderless(racks(2), { conf: { startState: "standby" } });
  const clients = [await subscriber(cluster, 0, ["SUBSCRIBE", "a"]), await subscriber(cluster, 1, ["SUBSCRIBE", "a"])];
  assertEquals([await cluster.call(0, "PUBLISH", "a", "x"), await cluster.call(1, "PUBLISH", "a", "x")], ["2", "2"]);
  closeAll(...clients);
});

Deno.test("a node of C Dynomite gets nothing about publish/subscribe", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), { seedsOf: (index) => index === 2 ? [] : [0, 1, 2] });
  await cluster.crash(2);
  using legacy = new FakePeer(cluster.network, "10.0.0.3");
  await cluster.clock.run(12_000);
  const client = await subscriber(cluster, 0, ["SUBSCRIBE", "a"], ["PSUBSCRIBE", "*"]);
  assertEquals([await cluster.call(0, "PUBLISH", "a", "x"), await cluster.call(1, "PUBLISH", "a", "x")], ["2", "2"]);
  assertEquals(await cluster.call(1, "PUBSUB", "NUMPAT"), "1");
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
  assertEquals(legacy.requests.map(({ payload }) => payload.split("\r\n")[2]), ["SET"]);
  closeAll(client);
});
