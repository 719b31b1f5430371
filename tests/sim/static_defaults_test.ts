/** What a static cluster does with files that name no levels, replication or credentials. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { parseConf } from "../../conf/options/parse.ts";
import type { Conf } from "../../conf/options/schema.ts";
import { describeTopology, ringOf } from "../../core/admin/cluster.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { FakePeer } from "../support/fake_peer.ts";
import { LineClient } from "../support/line_client.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";
import { message } from "../support/sim_peer_link.ts";
import { SimRedis } from "../support/sim_redis.ts";

/** The options under test, as a file with these lines has them. */
function optionsOf(...lines: string[]): Partial<Conf> {
  const { conf } = parseConf(["p:", "listen: 10.0.0.1:8102", "servers: 127.0.0.1:1", ...lines].join("\n  "), "p.yml");
  const { readConsistency, writeConsistency, atomicCommands, dataStore, replication } = conf;
  const sources = Object.fromEntries(lines.map((line) => [line.split(":")[0], "file"]));
  return { readConsistency, writeConsistency, atomicCommands, dataStore, replication, sources };
}
const nodeOf = ({ nodes }: SimCluster, index: number) => nodes[index]!.running.node;
function noticesAt(cluster: SimCluster, index: number): string {
  const { notices } = describeTopology(ringOf(nodeOf(cluster, index)), "murmur", undefined);
  return notices.map(({ text, remedy }) => `${text}. ${remedy}`).join("\n");
}

// ---- Levels
Deno.test("a node that is cut off grants no lock", async () => {
  await using cluster = await SimCluster.start(racks(3), { conf: optionsOf() });
  await cluster.ready();
  for (const other of [1, 2]) cluster.cut(0, other);
  await cluster.clock.run(5_000);
  assertMatch(await cluster.call(0, "SET", "lock", "ann", "NX"), /^-/);
  assertEquals(await cluster.call(1, "SET", "lock", "ben", "NX"), "OK");
});

Deno.test("MGET never sees a part of an MSET over two shards", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { conf: optionsOf(), delayMs: 1, jitterMs: 5 });
  await cluster.ready();
  const keys = [..."abcdefgh"];
  assert(new Set(keys.map((key) => cluster.ownerOf(key))).size > 1);
  const [writer, reader] = [await cluster.connect(0), await cluster.connect(3)];
  for (let round = 0; round < 30; round++) {
    const [, [read]] = await Promise.all([
      writer.pipeline([["MSET", ...keys.flatMap((key) => [key, round])]]),
      reader.pipeline([["MGET", ...keys]]),
    ]);
    assertEquals(new Set(read!.items!.map(({ text }) => text)).size, 1, `round ${round}`);
  }
  for (const client of [writer, reader]) client.close();
});

Deno.test("status says that a quorum needs both of two racks, unless the levels are dc_one", async () => {
  await using cluster = await SimCluster.start(racks(2), { conf: optionsOf() });
  await cluster.ready();
  assertMatch(noticesAt(cluster, 0), /^dc1 has two racks, and a quorum needs both.* to dc_one/m);
  assertEquals(
    await cluster.call(0, "CONFIG", "SET", "read_consistency", "dc_one", "write_consistency", "dc_one"),
    "OK",
  );
  await cluster.clock.run(2_000);
  assert(!noticesAt(cluster, 0).includes("two racks"));
  assertStringIncludes(noticesAt(cluster, 0), "write_consistency=dc_one is unsafe");
});

Deno.test("unnamed levels are dc_one from the first answer of a C node until it is replaced", async () => {
  const conf = optionsOf("read_consistency: dc_quorum");
  await using cluster = await SimCluster.start(racks(2), { conf });
  for (const index of [0, 1]) await cluster.crash(index);
  await cluster.restart(0);
  const { levels } = nodeOf(cluster, 0);
  {
    using _legacy = new FakePeer(cluster.network, "10.0.0.2");
    await cluster.clock.run(15_000);
    assertEquals(levels, { read: Consistency.Quorum, write: Consistency.One });
  }
  await cluster.clock.run(15_000);
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
  await cluster.restart(1);
  await cluster.clock.run(15_000);
  assertEquals(levels, { read: Consistency.Quorum, write: Consistency.Quorum });
});

// ---- Seeds that haven't answered
const MISSING = /^-LOADING .*10.0.0.1:8101, which may have it, hasn't answered.* remove it from the seeds of all nodes/;

/** Three racks at `dc_one`, of which only the first still has the data, and is down. */
async function startWithoutData(options: SimClusterOptions): Promise<SimCluster> {
  const cluster = await SimCluster.start(racks(3), { hasDisks: true, delayMs: 1, ...options });
  await cluster.ready();
  assertEquals(await cluster.call(0, "SET", "k", "old"), "OK");
  await cluster.clock.run(1_000);
  for (const index of [0, 1, 2]) await cluster.stop(index);
  for (const index of [1, 2]) {
    cluster.disks[index] = new SimDisk(new SeededRandom(index));
    await cluster.reconfigure(index, { loseKeys: true });
  }
  await cluster.clock.run(10_000);
  return cluster;
}

Deno.test("empty nodes acknowledge no write at dc_one that the data of a missing seed would replace", async () => {
  await using cluster = await startWithoutData({});
  const commands = [["SET", "k", "new"], ["EVAL", "return redis.call('SET', 'k', 'new')", "0"], ["FLUSHALL"]];
  for (const command of [...commands, ["GET", "k"]]) assertMatch(await cluster.call(1, ...command), MISSING);
  assertEquals(await cluster.call(1, "PING"), "PONG");
  assertStringIncludes(await cluster.call(1, "INFO"), "redis_version");
  assertStringIncludes(nodeOf(cluster, 1).insight.whyNotReady()!, "remove it from the seeds of all nodes");
  await cluster.restart(0);
  await cluster.ready();
  assertEquals(await cluster.call(1, "GET", "k"), "old");
});

for (const enableGossip of [false, true]) {
  Deno.test(`empty nodes serve once a lost seed is removed from their lists (gossip: ${enableGossip})`, async () => {
    await using cluster = await startWithoutData({ conf: { enableGossip, gossipIntervalMs: 500 } });
    for (const { running, conf } of cluster.nodes.slice(1)) {
      assertMatch(await cluster.call(1, "SET", "k", "new"), MISSING);
      await running.reload({ ...conf, dynSeeds: conf.dynSeeds.slice(1) });
      await cluster.clock.run(5_000);
    }
    assertEquals(await cluster.call(1, "SET", "k", "new"), "OK");
  });
}

Deno.test("an empty node in front of Redis acknowledges no write between meeting its cluster and joining it", async () => {
  await using cluster = await SimCluster.start(racks(3), { hasRedis: true, delayMs: 5 });
  await cluster.ready();
  await cluster.stop(1);
  cluster.servers[1]!.stop();
  cluster.servers[1] = new SimRedis(cluster.network, cluster.clock, { kind: "tcp", host: "127.0.0.2", port: 6379 });
  const peers = [1, 2, 3].map((i) => ({ kind: "tcp", host: `10.0.0.${i}`, port: 8101 } as const));
  for (const peer of peers) cluster.network.refuse(peer, "no route to host");
  await cluster.restart(1);
  const client = await cluster.connect(1);
  let count = 0;
  for (; count < 10 || !nodeOf(cluster, 1).logs.hasLogs; count++) {
    if (count === 10) peers.forEach((peer) => cluster.network.restore(peer));
    client.send([["SET", `key${count}`, "v"]]);
    await cluster.clock.run(5);
  }
  await cluster.ready();
  await cluster.clock.until(() => client.arrived.length === count);
  for (const [i, reply] of client.arrived.entries()) {
    if (show(reply) === "OK") assertEquals(await cluster.call(0, "GET", `key${i}`), "v");
  }
  client.close();
});

Deno.test("empty nodes wait for a seed that runs while its Redis server is down", async () => {
  await using cluster = await SimCluster.start(racks(3), { hasRedis: true, splitsOnceIn: 0 });
  await cluster.ready();
  assertEquals(await cluster.call(0, "SET", "k", "old"), "OK");
  await cluster.clock.run(1_000);
  for (const index of [0, 1, 2]) await cluster.stop(index);
  for (const index of [0, 1, 2]) cluster.servers[index]!.stop();
  for (const index of [1, 2]) {
    const address = { kind: "tcp", host: `127.0.0.${index + 1}`, port: 6379 } as const;
    cluster.servers[index] = new SimRedis(cluster.network, cluster.clock, address);
  }
  for (const index of [0, 1, 2]) await cluster.restart(index);
  assertMatch(await cluster.call(1, "SET", "k", "new"), /^-LOADING .* the datastore of 10.0.0.1:8101, which may have/);
  cluster.servers[0]!.start();
  await cluster.ready();
  assertEquals(await cluster.call(1, "GET", "k"), "old");
});

Deno.test("an empty node keeps serving after the only C node that it has met goes down", async () => {
  await using cluster = await SimCluster.start(racks(2));
  await cluster.crash(1);
  await cluster.reconfigure(0, {});
  assertMatch(await cluster.call(0, "SET", "k", "v"), /^-LOADING /);
  {
    using _legacy = new FakePeer(cluster.network, "10.0.0.2");
    await cluster.clock.until(() => nodeOf(cluster, 0).peers.list()[0]!.up);
    assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
  }
  await cluster.clock.run(15_000);
  assertEquals(await cluster.call(0, "SET", "k", "w"), "OK");
});

// ---- Memcached servers
const MEMCACHED = "data_store: memcached";
const set = (key: string, value: string) => `set ${key} 0 0 ${value.length}\r\n${value}\r\n`;
async function send(cluster: SimCluster, index: number, requests: string): Promise<string[]> {
  const client = await connectMemcached(cluster, index);
  const lines = await callMemcached(cluster, client, requests);
  client.connection.close();
  return lines;
}

Deno.test("a node in front of Memcached gets the deletions that it has missed", async () => {
  await using cluster = await SimCluster.start(racks(3), { conf: optionsOf(MEMCACHED), hasMemcached: true });
  await cluster.ready();
  assertEquals(await send(cluster, 0, set("gone", "old") + set("kept", "old")), ["STORED", "STORED"]);
  await cluster.clock.run(3_000);
  await cluster.stop(2);
  assertEquals(await send(cluster, 0, "delete gone\r\n"), ["DELETED"]);
  await cluster.restart(2);
  await cluster.ready();
  assertEquals(["gone", "kept"].map((key) => cluster.memcached[2]!.get(key)), [undefined, "old"]);
});

// ---- Access
/** What a program on another machine gets for a request at the peer port. */
async function askPeerPort(cluster: SimCluster): Promise<string> {
  const client = new LineClient(await cluster.network.connect({ kind: "tcp", host: "10.0.0.1", port: 8101 }, 1000));
  client.send(message(1, 3, "*2\r\n$3\r\nGET\r\n$4\r\ncard\r\n"));
  await cluster.clock.run(1_000);
  client.connection.close();
  return client.lines.join("\n");
}

for (
  const [name, conf, servesClients, servesPeers] of [
    ["no credential", {}, false, false],
    ["a password", { requirepass: "pw" }, false, false],
    ["allow_c_peers", { allowLegacyPeers: true }, false, true],
    ["insecure", { insecure: true }, true, true],
  ] as const
) {
  Deno.test(`with ${name}, other machines get only what it opens`, async () => {
    await using cluster = await SimCluster.start(racks(1), { conf: { insecure: false, ...conf }, seedsOf: () => [] });
    await cluster.engine(0, "SET", "card", "private");
    assertMatch(await cluster.call(0, "GET", "card"), servesClients ? /^private$/ : /^-(DENIED|NOAUTH)/);
    assertEquals((await askPeerPort(cluster)).includes("private"), servesPeers);
  });
}

Deno.test("a node without a credential uses no peer on another machine, and says why", async () => {
  await using cluster = await SimCluster.start(racks(2));
  await cluster.reconfigure(0, { insecure: false });
  await cluster.clock.run(5_000);
  assertEquals([0, 1].map((index) => nodeOf(cluster, index).peers.list()[0]!.up), [false, false]);
  assertMatch(nodeOf(cluster, 0).peers.list()[0]!.pool.lastError!, /must authenticate: .*secret.*allow_c_peers/);
});
