/** Changes of the ring while clients use it. */
import { assert, assertAlmostEquals, assertEquals, assertMatch } from "@std/assert";
import { buildTopology, type NodeDescription } from "../../core/ring/topology.ts";
import { evenTokens, racks, show, SimCluster } from "../support/sim_cluster.ts";

function describe(cluster: SimCluster, index: number, tokens?: readonly number[]): NodeDescription {
  const { conf } = cluster.nodes[index]!;
  const host = `10.0.0.${index + 1}`;
  return { name: host, host, port: 8101, rack: conf.rack, datacenter: conf.datacenter, tokens: tokens ?? conf.tokens };
}

Deno.test("NodeRing.change() uses the new ring for later requests, and keeps the replies to those in flight", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 3), { delayMs: 10 });
  const { node } = cluster.nodes[0]!.running;
  const keys = Array.from({ length: 60 }, (_, i) => `k${i}`);
  const client = await cluster.connect(0);
  client.send(keys.map((key) => ["SET", key, "old"]));
  await cluster.clock.run(12);
  assert(client.arrived.length < 60, "no request was in flight");
  // The third node leaves the ring.
  const [first, second] = evenTokens(2);
  node.ring.change(
    buildTopology(2, describe(cluster, 0, [first!]), [describe(cluster, 1, [second!])]),
  );
  await cluster.clock.until(() => client.arrived.length === 60);
  assertEquals(client.arrived.splice(0).map(({ text }) => text), keys.map(() => "OK"));
  const keysOnThird = Number(await cluster.engine(2, "DBSIZE"));
  assert(keysOnThird > 0);
  await client.pipeline(keys.map((key) => ["SET", key, "new"]));
  assertEquals(Number(await cluster.engine(2, "DBSIZE")), keysOnThird);
  assertEquals((await cluster.engines("GET", "k1")).slice(0, 2).filter((value) => value === "new").length, 1);
  await cluster.clock.run(6000);
  assertEquals(node.peers.list().map(({ name }) => name), ["10.0.0.2:8101"]);
  assertEquals(await client.call("DBSIZE"), "60");
  client.close();
});

Deno.test("NodeRing.change() connects to new nodes, and keeps the links of the others", async () => {
  await using cluster = await SimCluster.leaderless(racks(3));
  const { node } = cluster.nodes[0]!.running;
  const [self, two, three] = [0, 1, 2].map((index) => describe(cluster, index)) as [
    NodeDescription,
    NodeDescription,
    NodeDescription,
  ];
  node.ring.change(buildTopology(2, self, [two]));
  const [before] = node.peers.list();
  await cluster.clock.run(1000);
  node.ring.change(buildTopology(3, self, [three, two]));
  await cluster.clock.until(() => node.peers.list().every((peer) => peer.up));
  assertEquals([node.peers.list().length, node.peers.list()[0] === before], [2, true]);
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
  assertEquals(await cluster.engines("GET", "k"), ["v", "v", "v"]);
});

/** One node has all keys of the rack, and the other one takes over those of the first node. */
async function startMoving() {
  const cluster = await SimCluster.leaderless(racks(1, 2));
  const { node } = cluster.nodes[0]!.running;
  const key = ["a", "b", "c", "d", "e"].find((name) => cluster.ownerOf(name) === 0)!;
  let version = 1;
  const giveKeysTo = (owner: 0 | 1) => {
    const tokens = owner === 0 ? [0, 1] : [1, 0];
    const [first, second] = tokens.map((token, index) => describe(cluster, index, [token]));
    node.ring.change(buildTopology(++version, first!, [second!]));
  };
  return { cluster, node, key, giveKeysTo };
}

Deno.test("clients that are blocked on a key wait on at its new owner, and the first one is served first", async () => {
  const { cluster, key, giveKeysTo } = await startMoving();
  await using _ = cluster;
  giveKeysTo(0);
  const clients = [await cluster.connect(0), await cluster.connect(0)].reverse();
  for (const client of clients) {
    client.send([["BLPOP", key, "0"]]);
    await cluster.clock.run(100);
  }
  for (const [owner, element] of [[1, "x"], [0, "y"]] as const) {
    giveKeysTo(owner);
    await cluster.clock.run(100);
    assertEquals(clients.map(({ arrived }) => arrived.length), element === "x" ? [0, 0] : [1, 0]);
    await cluster.engine(owner, "RPUSH", key, element);
    await cluster.clock.run(1_000);
  }
  assertEquals(clients.map(({ arrived }) => arrived.map(show)), [[`[${key} x]`], [`[${key} y]`]]);
  for (const client of clients) client.close();
});

Deno.test("a client that is blocked while its key moves gets an element of the former owner, and keeps its timeout", async () => {
  const { cluster, key, giveKeysTo } = await startMoving();
  await using _ = cluster;
  giveKeysTo(1);
  const client = await cluster.connect(0);
  client.send([["BLPOP", key, "2"]]);
  await cluster.clock.run(100);
  // The element is popped when the ring changes, but not here yet.
  await cluster.engine(1, "RPUSH", key, "x");
  await cluster.clock.run(1_000);
  assertEquals(client.arrived.splice(0).map(show), [`[${key} x]`]);
  const since = cluster.clock.now();
  client.send([["BLPOP", key, "2"]]);
  await cluster.clock.run(1_500);
  giveKeysTo(0);
  await cluster.clock.until(() => client.arrived.length === 1);
  assertEquals(client.arrived.splice(0).map(show), ["nil"]);
  assertAlmostEquals(cluster.clock.now() - since, 2_000, 50);
  client.close();
});

Deno.test("a client that is blocked on a key gets an error if no node can serve it any more", async () => {
  const { cluster, node, key, giveKeysTo } = await startMoving();
  await using _ = cluster;
  giveKeysTo(0);
  const client = await cluster.connect(0);
  client.send([["BLPOP", key, "0"]]);
  await cluster.clock.run(100);
  // The other node has a copy of all keys, in a rack of its own, and they share no log.
  const other = { ...describe(cluster, 1, [0]), rack: "rack2" };
  node.ring.change(buildTopology(9, describe(cluster, 0, [0]), [other]));
  await cluster.clock.until(() => client.arrived.length === 1, 11_000);
  assertMatch(show(client.arrived[0]!), /^-ERR Dynomite: The request needs a primary/);
  client.close();
});
