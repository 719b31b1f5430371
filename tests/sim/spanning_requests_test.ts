/** Requests whose keys are in several ranges, on three racks of two nodes (docs/internals/transactions.md). */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { LARGE_STEP_BYTES, STEP_BYTES } from "../../core/effects/locks.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { exec, keysOf } from "../support/spanning_keys.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

function openTransactions(cluster: SimCluster, nodes = [...cluster.nodes.keys()]): number {
  return nodes.reduce((sum, node) => sum + cluster.nodes[node]!.running.node.logs.report()!.openTransactions, 0);
}
function replicasOf(cluster: SimCluster, key: string): number[] {
  return [0, 2, 4].map((first) => first + (cluster.ownerOf(key) === 0 ? 0 : 1));
}

testOrdered("WATCH guards a transaction on the keys of another node", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  const client = await cluster.connect(2);
  for (const [watched, written] of [[a, b], [b, a]] as const) {
    await client.call("WATCH", watched);
    assertEquals(await exec(client, ["SET", written, "kept"]), "[OK]");
    assertEquals(await cluster.call(5, "GET", written), "kept");
    await client.call("WATCH", watched, written);
    await cluster.call(5, "SET", watched, "changed");
    assertEquals(await exec(client, ["SET", written, "lost"]), "nil");
    assertEquals(await cluster.call(5, "GET", written), "kept");
  }
  assertEquals(openTransactions(cluster), 0);
});

testOrdered("clients that watch accounts on two nodes lose no transfer", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  await cluster.call(0, "MSET", a, 100, b, 0);
  await Promise.all([0, 3, 5].map(async (node) => {
    const client = await cluster.connect(node);
    for (let done = 0; done < 5;) {
      await client.call("WATCH", a, b);
      const [from, to] = [Number(await client.call("GET", a)), Number(await client.call("GET", b))];
      if (await exec(client, ["SET", a, from - 1], ["SET", b, to + 1]) !== "nil") done++;
    }
  }));
  assertEquals(await cluster.call(1, "MGET", a, b), "[85 15]");
});

testOrdered("at dc_one, a worker finds the job whose name a transaction has queued", async (start) => {
  await using cluster = await start(racks(3, 2));
  const { a, a2, b, b2 } = keysOf(cluster);
  const producer = await cluster.connect(0);
  for (const [queue, job] of [[a, b], [b2, a2]] as const) {
    for (const node of cluster.nodes.keys()) {
      const worker = await cluster.connect(node);
      const working = worker.pipeline([["BLPOP", queue, 0], ["GET", job]]);
      await cluster.clock.run(20);
      await exec(producer, ["SET", job, node], ["RPUSH", queue, job]);
      assertEquals((await working).map(show), [`[${queue} ${job}]`, String(node)]);
    }
  }
});

testOrdered("BLPOP prefers its first key, and serves the client that has waited longest", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  await cluster.call(0, "RPUSH", a, "of a");
  await cluster.call(0, "RPUSH", b, "of b");
  assertEquals(await cluster.call(1, "BLPOP", b, a, 0), `[${b} of b]`);
  assertEquals(await cluster.call(1, "BLPOP", b, a, 0), `[${a} of a]`);
  assertEquals(await cluster.call(1, "BLPOP", b, a, "0.1"), "nil");

  const clients = await Promise.all([4, 1, 2, 5].map((node) => cluster.connect(node)));
  for (const [i, client] of clients.entries()) {
    client.send([i === 1 ? ["BLPOP", b, 0] : ["BLPOP", a, b, 0]]);
    await cluster.clock.run(100);
  }
  await cluster.call(0, "RPUSH", b, 1, 2, 3);
  await cluster.clock.run(300);
  assertEquals(clients.map(({ arrived }) => arrived.map(show).join()), [`[${b} 1]`, `[${b} 2]`, `[${b} 3]`, ""]);
  clients[3]!.close();
  await cluster.clock.run(100);
  await cluster.call(0, "RPUSH", a, "stays");
  await cluster.clock.run(300);
  assertEquals(await cluster.call(0, "LLEN", a), "1");
});

testOrdered("a client that waits for keys of two nodes outlasts their primaries", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b, a2 } = keysOf(cluster);
  const [popping, moving] = [await cluster.connect(4), await cluster.connect(5)];
  popping.send([["BRPOP", a2, b, 0]]);
  moving.send([["BLMOVE", a, b, "LEFT", "LEFT", 0]]);
  await cluster.clock.run(100);
  await Promise.all([cluster.crash(0), cluster.crash(1)]);
  await cluster.clock.run(4000);
  await cluster.call(2, "RPUSH", a, "job");
  await cluster.clock.run(300);
  assertEquals([moving, popping].map(({ arrived }) => arrived.map(show)), [["job"], [`[${b} job]`]]);
});

testOrdered("a client's node that dies at any step leaves all of a transaction or nothing", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  const outcomes = new Set<string>();
  for (let ms = 0; ms < 16; ms++) {
    await cluster.call(0, "MSET", a, "old", b, "old");
    const client = await cluster.connect(5);
    client.send([["MULTI"], ["SET", a, "new"], ["SET", b, "new"], ["EXEC"]]);
    await cluster.clock.run(ms);
    await cluster.crash(5);
    await cluster.clock.run(3000);
    outcomes.add(await cluster.call(0, "MGET", a, b));
    await cluster.restart(5);
    await cluster.ready();
    assertEquals(openTransactions(cluster), 0);
  }
  assertEquals([...outcomes], ["[old old]", "[new new]"]);
});

testOrdered("only the keys of a transaction are unavailable while its other nodes are", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const keys = keysOf(cluster);
  const client = await cluster.connect(4);
  client.send([["MULTI"], ["SET", keys.a, "new"], ["SET", keys.b, "new"], ["EXEC"]]);
  const has = (key: string) => openTransactions(cluster, replicasOf(cluster, key)) > 0;
  await cluster.clock.until(() => has(keys.a) || has(keys.b));
  // The range that is locked first decides.
  const [deciding, locked, free] = has(keys.a) ? [keys.a, keys.b, keys.b2] : [keys.b, keys.a, keys.a2];
  await cluster.clock.until(() => has(locked));
  const lost = replicasOf(cluster, deciding);
  for (const node of lost) cluster.nodes[node]!.host.freeze();
  await cluster.clock.run(5000);
  const node = replicasOf(cluster, locked)[0]!;
  assertMatch(await cluster.call(node, "GET", locked), /locked by a transaction whose other keys are unavailable/);
  assertEquals(await cluster.call(node, "SET", free, "x"), "OK");
  assertEquals(await cluster.call(node, "GET", free), "x");
  for (const node of lost) cluster.nodes[node]!.host.thaw();
  await cluster.clock.run(8000);
  assert(["[nil nil]", "[new new]"].includes(await cluster.call(node, "MGET", deciding, locked)));
  assertEquals(openTransactions(cluster), 0);
});

testOrdered("clients see nothing of the records of transactions", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  const [client, listener] = [await cluster.connect(0), await cluster.connect(3)];
  await client.call("CONFIG", "SET", "notify-keyspace-events", "KA");
  await listener.call("PSUBSCRIBE", "__keyspace@*");
  client.send([["MULTI"], ["SET", a, 1], ["SET", b, 1], ["EXEC"]]);
  const seen = new Set<string>();
  while (client.arrived.length < 4) {
    for (const key of (await cluster.call(1, "KEYS", "*")).slice(1, -1).split(" ")) seen.add(key);
  }
  await cluster.clock.run(300);
  assertEquals(seen.difference(new Set(["", a, b])), new Set());
  assertEquals(await cluster.call(1, "DBSIZE"), "2");
  assertEquals(listener.arrived.map(show).filter((event) => !event.endsWith(":key set]")), []);
  assertMatch(await cluster.call(1, "SELECT", 1024), /out of range/);
});

Deno.test("a script gets the keys of several nodes, and its messages reach subscribers", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { conf: quorum });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  const [client, listener] = [await cluster.connect(0), await cluster.connect(3)];
  await listener.call("SUBSCRIBE", "news");
  const swap = `local a, b = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])
    redis.call('MSET', KEYS[1], b, KEYS[2], a) redis.call('PUBLISH', 'news', a) return a`;
  await client.call("MSET", a, "first", b, "second");
  assertEquals(await client.call("EVAL", swap, 2, a, b), "first");
  assertEquals(await client.call("EVALSHA", await cluster.call(5, "SCRIPT", "LOAD", swap), 2, a, b), "second");
  await client.call("FUNCTION", "LOAD", `#!lua name=l\nredis.register_function('f', function(KEYS) ${swap} end)`);
  assertEquals(await client.call("FCALL", "f", 2, a, b), "first");
  assertMatch(await client.call("EVALSHA", "0".repeat(40), 2, a, b), /^-NOSCRIPT/);
  await cluster.clock.run(100);
  assertEquals(listener.arrived.map(({ items }) => items![2]!.text), ["first", "second", "first"]);
  assertEquals(await client.call("MGET", a, b), "[second first]");
  assertEquals(openTransactions(cluster), 0);
});

Deno.test("a request that needs too much from one node changes nothing, and says why", async () => {
  await using cluster = await SimCluster.start(racks(2, 2), { conf: { maxRequestBytes: 2 ** 20 } });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  await cluster.call(0, "SETRANGE", a, STEP_BYTES, "x");
  assertMatch(await cluster.call(0, "RENAME", a, b), /more than max_request_bytes from one node/);
  assertEquals([await cluster.call(0, "EXISTS", a), await cluster.call(0, "EXISTS", b)], ["1", "0"]);
  assertEquals(openTransactions(cluster), 0);
});

Deno.test("a value of max_request_bytes can be renamed", async () => {
  await using cluster = await SimCluster.start(racks(1, 2), { conf: { maxRequestBytes: STEP_BYTES + 1 } });
  const { a, b } = keysOf(cluster);
  await cluster.call(0, "SETRANGE", a, STEP_BYTES, "x");
  assertEquals(await cluster.call(0, "RENAME", a, b), "OK");
  assertEquals([await cluster.call(0, "EXISTS", a), await cluster.call(0, "GETRANGE", b, STEP_BYTES, -1)], ["0", "x"]);
});

testOrdered("a large value has one name, at whichever step of RENAME a primary dies", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  await cluster.call(4, "SETRANGE", a, LARGE_STEP_BYTES - 1, "x");
  const client = await cluster.connect(4);
  for (let [step, from, to] = [0, a, b]; step < 12; step++) {
    client.send([["RENAME", from, to]]);
    await cluster.clock.run(step);
    const node = replicasOf(cluster, step % 3 === 0 ? from : to)[0]!;
    await cluster.crash(node);
    await cluster.clock.run(4000);
    const reply = show(client.arrived.pop()!);
    const isUnknown = reply !== "OK" && !reply.includes("discarded");
    if (isUnknown ? await cluster.call(5, "EXISTS", to) === "1" : reply === "OK") [from, to] = [to, from];
    assertEquals(await exec(client, ["STRLEN", from], ["EXISTS", to]), `[${LARGE_STEP_BYTES} 0]`, reply);
    await cluster.restart(node);
    await cluster.ready();
    await cluster.clock.run(1000);
  }
  assertEquals(openTransactions(cluster), 0);
});

Deno.test("a large transaction outlasts followers that take seconds to apply it", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { conf: quorum });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  const client = await cluster.connect(0);
  assertEquals(await client.call("MSETNX", a, 1, b, 1), "1");
  client.send([["MULTI"], ["SET", a, "a".repeat(6 * 2 ** 20 + 9)], ["SET", b, "b".repeat(6 * 2 ** 20)], ["EXEC"]]);
  await cluster.clock.until(() => openTransactions(cluster) > 0);
  const followers = replicasOf(cluster, b).slice(1).map((node) => cluster.nodes[node]!.host);
  for (const host of followers) host.freeze();
  await cluster.clock.run(3000);
  for (const host of followers) host.thaw();
  await cluster.clock.until(() => client.arrived.length === 4);
  assertEquals([show(client.arrived[3]!), cluster.nodes[0]!.running.node.metrics.stats.spanning_restarts], [
    "[OK OK]",
    0,
  ]);
});

testOrdered("a client's node that stalls at any step gets the replies of what was committed", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  const [client, { host }] = [await cluster.connect(5), cluster.nodes[5]!];
  for (let ms = 1; ms < 14; ms++) {
    await client.call("DEL", a, b);
    client.send([["MULTI"], ["INCR", a], ["INCR", b], ["EXEC"]]);
    await cluster.clock.run(ms);
    host.freeze();
    await cluster.clock.run(2500);
    host.thaw();
    await cluster.clock.run(1000);
    const reply = client.arrived.splice(0).map(show).at(-1)!;
    assertEquals(await client.call("MGET", a, b), reply.startsWith("-") ? "[nil nil]" : reply, reply);
  }
});

Deno.test("a node that can't keep records makes such requests fail with its address", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { hasRedis: true, conf: quorum });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  assertEquals(await cluster.call(0, "MSETNX", a, 1, b, 1), "1");
  await cluster.reconfigure(3, { datastoreDatabase: 2 });
  await cluster.ready();
  assertMatch(
    await cluster.call(0, "RENAME", a, b),
    /cannot span multiple nodes, because \S+ has the option datastore_database/,
  );
});

testOrdered("MSET with a key that lacks its value sets none of the others", async (start) => {
  await using cluster = await start(racks(3, 2));
  const { a, b, b2 } = keysOf(cluster);
  assertEquals(await cluster.call(0, "MSET", a, 1, b, 2, b2), "-ERR wrong number of arguments for 'mset' command");
  assertEquals(await cluster.call(0, "EXISTS", a, b), "0");
});

Deno.test("a move that waits while a node joins puts its element at the new owner", async () => {
  await using cluster = await SimCluster.start(racks(3), { conf: { ...quorum, enableGossip: true } });
  await cluster.ready();
  const pairs = Array.from({ length: 8 }, (_, i) => [`${i * 7919}:from`, `${i * 104729}:to`] as const);
  for (const pair of pairs) (await cluster.connect(1)).send([["BLMOVE", ...pair, "LEFT", "LEFT", 0]]);
  await cluster.clock.run(100);
  await cluster.add({ ...racks(3)[0]!, tokens: [2 ** 31] }, [0, 1, 2]);
  await cluster.ready();
  await cluster.clock.run(5000);
  assert(pairs.some(([from, to]) => cluster.ownerOf(from) !== cluster.ownerOf(to)));
  for (const [from] of pairs) await cluster.call(0, "RPUSH", from, "job");
  await cluster.clock.run(500);
  for (const [, to] of pairs) assertEquals(await cluster.call(0, "LRANGE", to, 0, -1), "[job]", to);
});

testOrdered("the statistics count requests over several nodes, and those that wait for them", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, a2, b } = keysOf(cluster);
  const client = await cluster.connect(4);
  await exec(client, ["INCR", a], ["INCR", a2]);
  const { stats } = cluster.nodes[4]!.running.node.metrics;
  assertEquals(stats.spanning_requests, 0);
  // A new primary also lets requests wait.
  await client.call("INCR", b);
  const waits = () => cluster.nodes.reduce((sum, { running }) => sum + running.node.logs.report()!.lockWaits, 0);
  const before = waits();
  const others = await Promise.all([4, 4, 4].map((node) => cluster.connect(node)));
  await Promise.all(others.map((client) => exec(client, ["INCR", a], ["INCR", b])));
  assertEquals([stats.spanning_requests, stats.spanning_restarts, stats.spanning_ms > 0], [3, 0, true]);
  assertEquals(waits() - before, 4, "two transactions wait in both ranges");
});

testOrdered("blocked clients get an element before the next request of its writer", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, a2, b } = keysOf(cluster);
  const writer = await cluster.connect(0);
  for (const node of cluster.nodes.keys()) {
    const [first, second] = [await cluster.connect(node), await cluster.connect(5 - node)];
    first.send([["BRPOPLPUSH", a, b, 0]]);
    second.send([["BRPOPLPUSH", b, a2, 0]]);
    await cluster.clock.run(500);
    await writer.call("RPUSH", a, "job");
    const popped = [await writer.call("LPOP", a), await writer.call("LPOP", b), await writer.call("LPOP", a2)];
    assertEquals(popped, ["nil", "nil", "job"]);
  }
});

testOrdered("a key is served again if the client for which it is reserved never comes", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const { a, b } = keysOf(cluster);
  const node = replicasOf(cluster, b)[2]!;
  (await cluster.connect(node)).send([["BLPOP", a, b, 0]]);
  await cluster.clock.run(500);
  cluster.nodes[node]!.host.freeze();
  await cluster.call(0, "RPUSH", a, "job");
  const since = cluster.clock.now();
  assertEquals(await cluster.call(0, "LPOP", a), "job");
  assert(cluster.clock.now() - since < 200);
  cluster.nodes[node]!.host.thaw();
});

Deno.test("a client that waits while its key gets several new logs keeps its timeout", async () => {
  await using cluster = await SimCluster.start(racks(3), { conf: { enableGossip: true } });
  await cluster.ready();
  const clients = await Promise.all(Array.from({ length: 8 }, (_, i) => cluster.connect(i % 3)));
  const end = cluster.clock.now() + 15_000;
  for (const [i, client] of clients.entries()) client.send([["BLPOP", `${i * 7919}:queue`, 15]]);
  await cluster.add({ ...racks(3)[0]!, tokens: [2 ** 31] }, [0, 1, 2]);
  await cluster.clock.run(end - 100 - cluster.clock.now());
  assertEquals(clients.flatMap(({ arrived }) => arrived), []);
  await cluster.clock.run(200);
  for (const { arrived } of clients) assertEquals(arrived.map(show), ["nil"]);
});
