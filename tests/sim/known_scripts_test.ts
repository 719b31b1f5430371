/** A script that a node has seen can be called by its hash with the keys of every owner. */
import { assertEquals, assertGreater, assertLess, assertMatch } from "@std/assert";
import { createHash } from "node:crypto";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { exec, keysOf } from "../support/spanning_keys.ts";

const SCRIPT = "return redis.call('INCR', KEYS[1])";
const HASH = createHash("sha1").update(SCRIPT).digest("hex");

for (const [rackCount, replication] of [[1, "ordered"], [3, "ordered"], [3, "leaderless"]] as const) {
  const name = `${rackCount} racks, ${replication}`;
  const start = async () => {
    const cluster = await SimCluster.start(racks(rackCount, 2), { conf: { replication } });
    await cluster.ready();
    return cluster;
  };

  Deno.test(`EVALSHA follows EVAL for a key of another node, until SCRIPT FLUSH (${name})`, async () => {
    await using cluster = await start();
    const { a, b } = keysOf(cluster);
    const client = await cluster.connect(0);
    const replies = await client.pipeline([["EVAL", SCRIPT, 1, a], ["EVALSHA", HASH, 1, b], ["EVALSHA", HASH, 1, b]]);
    assertEquals(replies.map(show), ["1", "1", "2"]);
    await cluster.clock.run(100);
    assertEquals(await cluster.engines("SCRIPT", "EXISTS", HASH), cluster.nodes.map(() => "[1]"));
    assertEquals(await cluster.call(1, "EVALSHA", HASH, 1, b), "3");
    await cluster.call(1, "SCRIPT", "FLUSH");
    await cluster.clock.run(100);
    assertMatch(await client.call("EVALSHA", HASH, 1, b), /^-NOSCRIPT/);
  });

  if (replication === "leaderless") continue;
  Deno.test(`EVALSHA follows EVAL also in transactions (${name})`, async () => {
    await using cluster = await start();
    const { a, b } = keysOf(cluster);
    const client = await cluster.connect(0);
    assertEquals(await exec(client, ["EVAL", SCRIPT, 1, a]), "[1]");
    assertEquals(await exec(client, ["EVALSHA", HASH, 1, b]), "[1]");
    assertEquals(await exec(client, ["EVALSHA", HASH, 1, a], ["EVALSHA", HASH, 1, b]), "[2 2]");
  });
}

Deno.test("an owner that has restarted gets a script again", async () => {
  await using cluster = await SimCluster.start(racks(1, 2));
  const { a, b } = keysOf(cluster);
  const key = cluster.ownerOf(a) === 0 ? b : a;
  await cluster.call(0, "SCRIPT", "LOAD", SCRIPT);
  assertEquals(await cluster.call(0, "EVALSHA", HASH, 1, key), "1");
  await cluster.crash(1);
  await cluster.restart(1);
  await cluster.clock.run(11_000);
  assertEquals(await cluster.call(0, "EVALSHA", HASH, 1, key), "1");
});

Deno.test("SCRIPT EXISTS denies a script that only the servers have, because it couldn't span their keys", async () => {
  await using cluster = await SimCluster.start(racks(1, 2), { hasRedis: true });
  await cluster.call(0, "SCRIPT", "LOAD", SCRIPT);
  assertEquals(await cluster.call(1, "SCRIPT", "EXISTS", HASH), "[1]");
  for (const [nodes, exists] of [[[1], "[1]"], [[0, 1], "[0]"]] as const) {
    await Promise.all(nodes.map((node) => cluster.crash(node)));
    await Promise.all(nodes.map((node) => cluster.restart(node)));
    await cluster.ready();
    assertEquals(await cluster.call(1, "SCRIPT", "EXISTS", HASH), exists);
  }
});

Deno.test("a script that one node has seen is known to all, in the order of a pipeline", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { delayMs: 1 });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  await cluster.call(0, "EVAL", SCRIPT, 1, a);
  const call = ["EVALSHA", HASH, 1, b];
  const replies = await (await cluster.connect(3)).pipeline([
    ["SET", b, 5],
    call,
    ["GET", b],
    ["SCRIPT", "FLUSH"],
    call,
  ]);
  assertMatch(replies.map(show).join(), /^OK,6,6,OK,-NOSCRIPT/);
  await cluster.call(0, "EVAL", SCRIPT, 1, a);
  assertEquals(await exec(await cluster.connect(4), ["EVALSHA", HASH, 1, b], ["PING"]), "[7 PONG]");
});

for (const hasRedis of [false, true]) {
  Deno.test(`loading a script aborts no WATCH (${hasRedis ? "server" : "embedded engine"})`, async () => {
    await using cluster = await SimCluster.start(racks(2, 2), { hasRedis });
    await cluster.ready();
    const client = await cluster.connect(0);
    await client.pipeline([["EVAL", SCRIPT, 1, "key"], ["WATCH", "key"]]);
    assertEquals(await cluster.call(0, "EVALSHA", HASH, 1, "other"), "1");
    await cluster.clock.run(100);
    assertEquals(await exec(client, ["INCR", "key"]), "[2]");
    assertEquals(await cluster.engines("SCRIPT", "EXISTS", HASH), cluster.nodes.map(() => "[1]"));
  });
}

Deno.test("a slow join ends although nodes keep reloading a script", async () => {
  await using cluster = await SimCluster.start(racks(2), { conf: { enableGossip: true, copyRate: 4096 } });
  await cluster.ready();
  const client = await cluster.connect(0);
  await client.pipeline(Array.from({ length: 600 }, (_, i) => ["SET", `${i * 7919}:key`, "x".repeat(200)]));
  await client.call("SCRIPT", "LOAD", SCRIPT);
  await cluster.add({ datacenter: "dc1", rack: "rack1", tokens: [2 ** 31] }, [0, 1]);
  let seconds = 0;
  for (; cluster.nodes[0]!.running.node.topology.owners.length < 3; await cluster.clock.run(1_000)) {
    assertEquals(await client.call("EVALSHA", HASH, 1, "count"), String(++seconds));
    assertLess(seconds, 60);
  }
  assertGreater(seconds, 12);
});

for (const [nodesPerRack, hasRedis] of [[1, false], [1, true], [2, false]] as const) {
  const name = `${3 * nodesPerRack} nodes, ${hasRedis ? "server" : "embedded engine"}`;
  Deno.test(`a transaction with EVALSHA runs whole at a primary that has never seen its script (${name})`, async () => {
    await using cluster = await SimCluster.start(racks(3, nodesPerRack), { hasRedis });
    await cluster.ready();
    let count = 0;
    for (const own of [0, nodesPerRack]) {
      const client = await cluster.connect(own);
      if (own === 0) assertEquals(await client.call("EVAL", SCRIPT, 1, "key"), String(++count));
      else assertEquals(await exec(client, ["EVAL", SCRIPT, 1, "key"]), `[${++count}]`);
      for (const node of cluster.nodes.keys().filter((node) => node !== own)) {
        await cluster.crash(node);
        await cluster.restart(node);
        await cluster.ready();
        await cluster.clock.run(1_000);
        const call = ["EVALSHA", HASH, 1, "key"];
        assertEquals(await exec(client, ["INCR", "key"], call, call), `[${++count} ${++count} ${++count}]`);
      }
    }
    // A simulated server lacks CLIENT TRACKING, which a node uses for a script that it doesn't know.
    if (hasRedis) return;
    await cluster.call(0, "SCRIPT", "FLUSH");
    await cluster.clock.run(100);
    assertMatch(await exec(await cluster.connect(nodesPerRack), ["EVALSHA", HASH, 1, "key"]), /NOSCRIPT/);
  });
}

Deno.test("a transaction with many calls of a long script stays within max_request_bytes", async () => {
  await using cluster = await SimCluster.start(racks(3), { conf: { maxRequestBytes: 2 ** 20 } });
  await cluster.ready();
  const client = await cluster.connect(0);
  const hash = await client.call("SCRIPT", "LOAD", SCRIPT.padEnd(20_000));
  assertMatch(await exec(client, ...new Array(100).fill(["EVALSHA", hash, 1, "key"])), / 99 100\]$/);
});

Deno.test("a transaction over two owners runs whole after they have lost its script", async () => {
  await using cluster = await SimCluster.start(racks(3, 2));
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  const client = await cluster.connect(0);
  await client.call("EVAL", SCRIPT, 1, "key");
  assertEquals(await client.call("EVALSHA", HASH, 1, "key"), "2");
  await cluster.clock.run(100);
  await cluster.engines("SCRIPT", "FLUSH");
  const calls = [a, b, b, a].map((key) => ["EVALSHA", HASH, 1, key]);
  assertEquals(await exec(client, ...calls), "[1 1 2 2]");
});
