/** Node states in clusters with and without gossip: which requests a node gets, and what clients see. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { describePeers } from "../../core/admin/peers.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { message, SimPeerLink } from "../support/sim_peer_link.ts";
import { evenTokens, racks, show, SimCluster } from "../support/sim_cluster.ts";
import {
  enter,
  INTERVAL_MS,
  nodeOf,
  requestsSent,
  startGossiping,
  stateSeen,
  withGossip,
} from "../support/state_cluster.ts";

const REFUSED = "-LOADING Dynomite: Dynomite's current state does not allow this request";
const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

/** Writes and reads every key through one node. All requests must succeed. */
async function writeAndRead(cluster: SimCluster, index: number, value: string): Promise<void> {
  const client = await cluster.connect(index);
  const written = (await client.pipeline(keys.map((key) => ["SET", key, value]))).map(show);
  assertEquals(new Set(written), new Set(["OK"]));
  // At DC_ONE the writes may not have reached the other racks yet.
  await cluster.clock.run(50);
  const read = (await client.pipeline(keys.map((key) => ["GET", key]))).map(show);
  assertEquals(new Set(read), new Set([value]));
  client.close();
  await cluster.clock.run(50);
}

for (const [name, levels] of [["DC_ONE", {}], ["DC_QUORUM", quorum]] as const) {
  Deno.test(`a node only gets the requests that its state allows, and clients at ${name} get no errors`, async () => {
    await using cluster = await startGossiping(racks(3), levels);
    await writeAndRead(cluster, 0, "first");
    requestsSent(cluster, 0, 1);
    const missed = () => nodeOf(cluster, 0).metrics.stats.missed_writes;

    assert(await enter(cluster, 1, "STANDBY") < INTERVAL_MS / 10, "the new state was not announced at once");
    await writeAndRead(cluster, 0, "second");
    assertEquals(requestsSent(cluster, 0, 1), { reads: 0, writes: 0 });
    assertEquals([await cluster.engine(1, "GET", "k0"), missed()], ["first", keys.length]);
    // The node forwards the requests of its own clients.
    await writeAndRead(cluster, 1, "third");
    assertEquals(await cluster.engines("GET", "k0"), ["third", "first", "third"]);

    await enter(cluster, 1, "WRITES_ONLY");
    const before = missed();
    await writeAndRead(cluster, 0, "fourth");
    assertEquals(requestsSent(cluster, 0, 1), { reads: 0, writes: keys.length });
    assertEquals([nodeOf(cluster, 1).localStore.deferred.count, missed()], [keys.length, before]);
    await writeAndRead(cluster, 1, "fifth");
    await cluster.clock.run(60_000);
    assertEquals(nodeOf(cluster, 1).localStore.deferred.count, 2 * keys.length);
    assertEquals([await cluster.engine(1, "GET", "k0"), missed()], ["first", before]);
    assertEquals(
      nodeOf(cluster, 0).peers.list().map(({ up }) => up),
      [true, true],
      "a deferred write counted as a failure",
    );

    await enter(cluster, 1, "RESUMING");
    await cluster.clock.until(() => nodeOf(cluster, 1).localStore.deferred.count === 0);
    await cluster.clock.run(10);
    assertEquals(await cluster.engine(1, "GET", "k0"), "fifth");
    requestsSent(cluster, 0, 1);
    await writeAndRead(cluster, 0, "sixth");
    assertEquals(requestsSent(cluster, 0, 1), { reads: 0, writes: keys.length });
    assertEquals([await cluster.engine(1, "GET", "k0"), missed()], ["sixth", before]);

    await enter(cluster, 1, "NORMAL");
    await writeAndRead(cluster, 0, "seventh");
    const { reads, writes } = requestsSent(cluster, 0, 1);
    // A DC_ONE read uses the node's own rack.
    assertEquals([reads, writes], [name === "DC_ONE" ? 0 : keys.length, keys.length]);
    await writeAndRead(cluster, 1, "eighth");
    assertEquals(await cluster.engines("GET", "k19"), ["eighth", "eighth", "eighth"]);
  });
}

Deno.test("gossip keeps the state of a node until it changes or the node restarts", async () => {
  await using cluster = await startGossiping(racks(3));
  await enter(cluster, 2, "STANDBY");
  await cluster.clock.run(100 * INTERVAL_MS);
  assertEquals([0, 1, 2].map((by) => stateSeen(cluster, by, 2)), ["STANDBY", "STANDBY", "STANDBY"]);
  // A new node learns it too.
  await cluster.add({ datacenter: "dc1", rack: "rack4", tokens: [0] }, [0]);
  await cluster.clock.until(() => stateSeen(cluster, 3, 2) === "STANDBY", 5 * INTERVAL_MS);
  await cluster.crash(2);
  await cluster.clock.until(() => stateSeen(cluster, 0, 2) === "DOWN");
  await cluster.restart(2);
  await cluster.clock.until(() => [0, 1, 2, 3].every((by) => stateSeen(cluster, by, 2) === "NORMAL"), 10 * INTERVAL_MS);
});

Deno.test("clients get the state error if a key has no other replica, and a deferred write isn't lost", async () => {
  await using cluster = await startGossiping(racks(1, 2), { timeoutMs: 1000 });
  const key = keys.find((key) => cluster.ownerOf(key) === 1)!;
  await enter(cluster, 1, "STANDBY");
  assertEquals(await cluster.call(0, "SET", key, "v"), `${REFUSED} (10.0.0.2:8101 is STANDBY)`);
  assertEquals(await cluster.call(0, "GET", key), `${REFUSED} (10.0.0.2:8101 is STANDBY)`);
  assertEquals(await cluster.call(1, "GET", key), REFUSED);
  await enter(cluster, 1, "WRITES_ONLY");
  assertMatch(
    await cluster.call(0, "SET", key, "one"),
    /^-ERR Dynomite: Dynomite's current state defers this write: .* \(at 10\.0\.0\.2:8101\)$/,
  );
  assertEquals(await cluster.call(0, "GET", key), `${REFUSED} (10.0.0.2:8101 is WRITES_ONLY)`);
  // A client of the node itself waits until it resumes, and gets its replies in order.
  const client = await cluster.connect(1);
  client.send([["APPEND", key, "two"], ["GET", key], ["ECHO", "e"]]);
  await cluster.clock.run(60_000);
  assertEquals(client.arrived.length, 0);
  await enter(cluster, 1, "RESUMING");
  await cluster.clock.until(() => client.arrived.length === 3);
  assertEquals(client.arrived.map(show), ["6", REFUSED, "e"]);
  client.close();
  await enter(cluster, 1, "NORMAL");
  assertEquals(await cluster.call(0, "GET", key), "onetwo");
});

Deno.test("a deferred write doesn't count for a quorum: with two racks, DC_QUORUM fails at once", async () => {
  await using cluster = await startGossiping(racks(2), quorum);
  await enter(cluster, 1, "WRITES_ONLY");
  for (const index of [0, 1]) {
    const before = cluster.clock.now();
    assertMatch(
      await cluster.call(index, "INCR", "n"),
      /^-ERR Dynomite: write needs 2 of 2 racks, 1 answered: rack2 .* (queued it|defers this write)/,
    );
    assert(cluster.clock.now() - before < 100, `the error took ${cluster.clock.now() - before} ms`);
  }
  await enter(cluster, 1, "NORMAL");
  await cluster.clock.run(10);
  assertEquals(await cluster.engines("GET", "n"), ["2", "2"]);
  assertEquals([0, 1].map((index) => nodeOf(cluster, index).metrics.stats.missed_writes), [0, 0]);
});

Deno.test("a single node refuses and defers requests of its clients, up to the limit of the queue", async () => {
  await using cluster = await SimCluster.leaderless(racks(1), { conf: { timeoutMs: 500, maxHeldWrites: 3 } });
  const node = nodeOf(cluster, 0);
  const client = await cluster.connect(0);
  assertEquals(node.states.set("STANDBY"), undefined);
  assertEquals(await client.call("SET", "k", "v"), REFUSED);
  assertEquals(await client.call("MSET", "k", "v", "l", "w"), REFUSED);
  assertEquals(await client.call("GET", "k"), REFUSED);
  assertEquals(await client.call("DBSIZE"), REFUSED);
  assertEquals(await client.call("PING"), `${REFUSED} (the node is STANDBY)`);
  node.states.set("WRITES_ONLY");
  client.send(["1", "2", "3", "4"].map((value) => ["RPUSH", "l", value]));
  await cluster.clock.run(10_000);
  assertEquals([client.arrived.length, node.localStore.deferred.count], [0, 3]);
  node.states.set("NORMAL");
  await cluster.clock.until(() => client.arrived.length === 4);
  const answers = client.arrived.splice(0).map(show);
  assertEquals(answers.slice(0, 3), ["1", "2", "3"]);
  assertMatch(answers[3]!, /^-LOADING Dynomite: The queue of deferred writes is full \(limit: 3 writes, \d+ bytes\)$/);
  assertEquals([await client.call("LRANGE", "l", "0", "-1"), node.states.own], ["[1 2 3]", "NORMAL"]);

  assertMatch(String(node.states.set("JOINING")), /can't be set by an operator/);
  assertMatch(String(node.states.set("DOWN")), /can't be set by an operator/);
  assertMatch(String(node.states.set("LEAVING")), /enable_gossip is false/);
  assertEquals(node.states.own, "NORMAL");
  client.close();
});

Deno.test("without gossip a node learns the state of a peer that refuses a request, and avoids it until it returns", async () => {
  // Node 1 is in the rack of node 0, which therefore prefers it.
  const locations = [...racks(1, 2), { datacenter: "dc1", rack: "rack2", tokens: [0] }];
  await using cluster = await SimCluster.leaderless(locations, { delayMs: 1 });
  await writeAndRead(cluster, 0, "first");
  const { stats } = nodeOf(cluster, 0).metrics;
  nodeOf(cluster, 1).states.set("STANDBY");
  requestsSent(cluster, 0, 1);
  const client = await cluster.connect(0);
  for (const key of keys) assertEquals(await client.call("GET", key), "first");
  const { reads } = requestsSent(cluster, 0, 1);
  assertEquals([reads, stats.retried_reads], [1, 1], "only the first read is sent to the peer");
  await cluster.clock.run(10_000);
  assertEquals(stateSeen(cluster, 0, 1), "STANDBY");
  for (const key of keys) assertEquals(await client.call("GET", key), "first");
  assertEquals(requestsSent(cluster, 0, 1).reads, 0);
  assertEquals(stats.missed_writes, 0);
  for (const key of keys) assertEquals(await client.call("SET", key, "second"), "OK");
  await cluster.clock.run(50);
  const { writes } = requestsSent(cluster, 0, 1);
  assertEquals(stats.missed_writes, writes, "refused writes are missed");
  nodeOf(cluster, 1).states.set("WRITES_ONLY");
  for (const key of keys) assertEquals(await client.call("SET", key, "third"), "OK");
  await cluster.clock.run(50);
  assertEquals([stats.missed_writes, nodeOf(cluster, 1).localStore.deferred.count], [writes, writes]);
  await cluster.clock.until(() => stateSeen(cluster, 0, 1) === "WRITES_ONLY", 1_500);
  nodeOf(cluster, 1).states.set("NORMAL");
  await cluster.clock.until(() => stateSeen(cluster, 0, 1) === "NORMAL", 1_500);
  requestsSent(cluster, 0, 1);
  for (const key of keys) assertEquals(await client.call("GET", key), "third");
  assertEquals(requestsSent(cluster, 0, 1).reads, writes);
  client.close();
});

Deno.test("a write reaches another datacenter through a node whose state allows it to forward requests", async () => {
  await using cluster = await startGossiping([...racks(2), ...racks(3, 1, "dc2")]);
  for (const state of ["STANDBY", "WRITES_ONLY"] as const) {
    // Node 0 would send its writes for dc2 to this node.
    await enter(cluster, 2, state);
    const failovers = nodeOf(cluster, 0).metrics.stats.remote_peer_failover_requests;
    await writeAndRead(cluster, 0, state);
    await cluster.clock.run(100);
    assertEquals(await cluster.engines("GET", "k3"), [state, state, "nil", state, state]);
    assertEquals(nodeOf(cluster, 0).metrics.stats.remote_peer_failover_requests, failovers + keys.length);
    assertEquals(requestsSent(cluster, 0, 2), { reads: 0, writes: 0 });
  }
  await enter(cluster, 2, "NORMAL");
  await cluster.clock.run(100);
  assertEquals(
    await cluster.engine(2, "GET", "k3"),
    "WRITES_ONLY",
    "writes from the other racks of its datacenter were not deferred",
  );
});

Deno.test("reads without a key use a rack whose nodes all allow reads", async () => {
  await using cluster = await startGossiping(racks(2, 2));
  await writeAndRead(cluster, 0, "v");
  await enter(cluster, 1, "RESUMING");
  requestsSent(cluster, 0, 1);
  const client = await cluster.connect(0);
  assertEquals(await client.call("DBSIZE"), String(keys.length));
  assertEquals((await client.pipeline([["KEYS", "*"]]))[0]!.items!.length, keys.length);
  let cursor = "0";
  let found = 0;
  do {
    const [reply] = await client.pipeline([["SCAN", cursor, "COUNT", "3"]]);
    cursor = show(reply!.items![0]!);
    found += reply!.items![1]!.items!.length;
  } while (cursor !== "0");
  assertEquals([found, requestsSent(cluster, 0, 1).reads], [keys.length, 0]);
  await enter(cluster, 1, "WRITES_ONLY");
  const { missed_writes } = nodeOf(cluster, 0).metrics.stats;
  assertEquals(await client.call("FLUSHALL"), "OK");
  await cluster.clock.run(50);
  assertEquals([nodeOf(cluster, 1).localStore.deferred.count, nodeOf(cluster, 0).metrics.stats.missed_writes], [
    1,
    missed_writes,
  ]);
  await enter(cluster, 1, "NORMAL");
  assertEquals(await cluster.engines("DBSIZE"), ["0", "0", "0", "0"]);
  client.close();
});

Deno.test("JOINING ends at once for the first node, and after a few seconds if all seeds are down", async () => {
  await using first = await SimCluster.leaderless(racks(1), { conf: withGossip });
  assertEquals(nodeOf(first, 0).states.own, "NORMAL");
  assert(!first.logger.lines.some((line) => line.includes("JOINING")));
  await using cluster = await SimCluster.leaderless(racks(2), { conf: withGossip, delayMs: 1, seedsOf: () => [0] });
  await cluster.crash(0);
  const before = cluster.clock.now();
  await cluster.add({ datacenter: "dc1", rack: "rack3", tokens: [0] }, [0]);
  assert(cluster.clock.now() - before < 10_000, `the start took ${cluster.clock.now() - before} ms`);
  assertEquals(nodeOf(cluster, 2).states.own, "NORMAL");
  assert(cluster.logger.lines.some((line) => line.includes("state changed from NORMAL to JOINING")));
  assertEquals(await cluster.call(2, "SET", "k", "v"), "OK");
});

Deno.test("a node that joins in STANDBY gets no reads", async () => {
  await using cluster = await startGossiping(racks(2));
  await writeAndRead(cluster, 0, "v");
  await cluster.add({ datacenter: "dc1", rack: "rack1", tokens: [2 ** 31] }, [0], { startState: "standby" });
  await cluster.clock.until(() => [0, 1, 2].every((by) => stateSeen(cluster, by, 2) === "STANDBY"), 10 * INTERVAL_MS);
  const client = await cluster.connect(0);
  const values = (await client.pipeline(keys.map((key) => ["GET", key]))).map(show);
  assertEquals(new Set(values), new Set(["v"]));
  client.close();
  await enter(cluster, 2, "NORMAL");
});

Deno.test("a LEAVING node returns to the ring when it is set to NORMAL", async () => {
  await using cluster = await startGossiping(racks(3));
  const size = (index: number) => nodeOf(cluster, index).topology.nodes.length;
  assertEquals(nodeOf(cluster, 2).states.set("LEAVING"), undefined);
  await cluster.clock.until(() => size(0) === 2 && size(1) === 2, 5 * INTERVAL_MS);
  assertEquals(await cluster.call(2, "SET", "k", "v"), "OK");
  nodeOf(cluster, 2).states.set("NORMAL");
  await cluster.clock.until(() => size(0) === 3 && size(1) === 3, 10 * INTERVAL_MS);
  await cluster.clock.until(() => [0, 1].every((by) => stateSeen(cluster, by, 2) === "NORMAL"));
  await writeAndRead(cluster, 0, "w");
  assertEquals(await cluster.engine(2, "GET", "k1"), "w");
});

Deno.test("node.states.setPeer() disables a peer, enables it, and resets its links", async () => {
  const [, half] = evenTokens(2);
  await using cluster = await SimCluster.leaderless(
    [...racks(1, 2), { datacenter: "dc1", rack: "rack2", tokens: [half!] }],
    {
      delayMs: 1,
    },
  );
  const node = nodeOf(cluster, 0);
  const client = await cluster.connect(0);
  requestsSent(cluster, 0, 1);
  const peer = "10.0.0.2:8101";
  node.states.setPeer(peer, "down");
  assertEquals(node.states.of(peer), "DOWN");
  for (const key of keys) assertEquals(await client.call("SET", key, "w"), "OK");
  for (const key of keys) assertEquals(await client.call("GET", key), "w");
  assertEquals(requestsSent(cluster, 0, 1), { reads: 0, writes: 0 });
  node.states.setPeer(peer, "up");
  assertEquals(node.states.of(peer), "NORMAL");
  for (const key of keys) assertEquals(await client.call("SET", key, "v"), "OK");
  assert(requestsSent(cluster, 0, 1).writes > 0);
  const links = () => cluster.network.links.length;
  const before = links();
  node.states.setPeer(peer, "down");
  node.states.setPeer(peer, "reset");
  await cluster.clock.until(() => node.peers.list().every(({ up }) => up), 5_000);
  assert(links() >= before, `${links()} links, ${before} before`);
  for (const key of keys) assertEquals(await client.call("GET", key), "v");
  const { server_err, server_eof, server_ejects } = node.peers.find("10.0.0.2:8101")!.pool.stats;
  assertEquals([server_err, server_eof, server_ejects], [0, 0, 0], "a reset counted as a failure");
  // "up" doesn't make an unreachable peer reachable.
  await cluster.crash(1);
  await cluster.clock.until(() => node.states.of(peer) === "DOWN");
  node.states.setPeer(peer, "up");
  assertEquals(node.states.of(peer), "DOWN");
  client.close();
});

Deno.test("a C Dynomite peer gets the same replies in each state as from another C Dynomite node", async () => {
  // Recorded from C Dynomite (node_state_errors). Only the version in the header differs.
  const get = "*2\r\n$3\r\nGET\r\n$5\r\nprobe\r\n";
  const set = "*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$1\r\n1\r\n";
  const refused = "-ERR Dynomite: Dynomite's current state does not allow this request\r\n";
  const reply = (id: number, payload: string) => message(id, 5, payload, { version: 2 });
  await using cluster = await SimCluster.leaderless(racks(1), { conf: { timeoutMs: 500 } });
  const node = nodeOf(cluster, 0);
  using link = await SimPeerLink.open(cluster, 0);
  node.states.set("STANDBY");
  assertEquals(await link.send(message(1, 3, get)), reply(1, refused));
  assertEquals(await link.send(message(2, 3, set)), reply(2, refused));
  node.states.set("WRITES_ONLY");
  assertEquals(await link.send(message(3, 3, get)), reply(3, refused));
  assertEquals(await link.send(message(4, 3, set)), "");
  await cluster.clock.run(30_000);
  assertEquals([link.received.endsWith(reply(3, refused)), link.ended], [true, false]);
  const before = link.received.length;
  node.states.set("RESUMING");
  await cluster.clock.run(10);
  assertEquals(link.received.slice(before), reply(4, "+OK\r\n"));
  assertEquals(await link.send(message(5, 3, get)), reply(5, refused));
  assertEquals(await link.send(message(6, 3, set)), reply(6, "+OK\r\n"));
  node.states.set("NORMAL");
  assertEquals(await link.send(message(7, 3, get)), reply(7, "$-1\r\n"));
  assertEquals(await link.send(message(8, 3, set)), reply(8, "+OK\r\n"));
  // A node of this program gets an error at once instead of waiting. The write still runs later.
  node.states.set("WRITES_ONLY");
  using peer = await SimPeerLink.open(cluster, 0);
  const put = "*3\r\n$3\r\nSET\r\n$1\r\ny\r\n$1\r\n2\r\n";
  assertMatch(
    await peer.send(message(1, 3, put, { version: 2 })),
    /^ {3}\$2014\$ 1 5 .*-ERR Dynomite: .* defers this write/s,
  );
  node.states.set("NORMAL");
  assertEquals(await cluster.engine(0, "GET", "y"), "2");
});

Deno.test("/peers shows the state of a peer that refuses every write, and what it missed, without gossip", async () => {
  await using cluster = await SimCluster.leaderless(racks(2), { delayMs: 1 });
  nodeOf(cluster, 1).states.set("STANDBY");
  const client = await cluster.connect(0);
  for (const key of keys) assertEquals(await client.call("SET", key, "v"), "OK");
  await cluster.clock.run(1_500);
  const [peer] = describePeers(nodeOf(cluster, 0)) as Record<string, unknown>[];
  assertEquals([peer!.state, peer!.missed_writes, peer!.failures], ["STANDBY", keys.length, keys.length]);
  assertMatch(String(peer!.last_error), /^can't serve reads and writes: .* is STANDBY\)$/);
  client.close();
});
