/** Replicas of Memcached that share a log. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { decodeLatin1, encodeLatin1 } from "../../core/lib/bytes.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { EmbeddedDataStore } from "../../core/storage/embedded/mod.ts";
import { randomItemWrite } from "../support/item_writes.ts";
import { type NodeLocation, racks, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const KEYS = ["a", "b", "c", "d", "e\0\r\n "];
const SETTLE_MS = 5_000;

async function start(locations: readonly NodeLocation[], seed = 1, level: Consistency = Consistency.Quorum) {
  const levels = { readConsistency: level, writeConsistency: level };
  const conf = { dataStore: "memcached", replication: "ordered", ...levels } as const;
  const cluster = await SimCluster.start(locations, { seed, conf, delayMs: 1, jitterMs: 2 });
  await cluster.clock.run(SETTLE_MS);
  return cluster;
}
async function call(cluster: SimCluster, node: number, requests: string): Promise<string[]> {
  const client = await connectMemcached(cluster, node);
  const lines = await callMemcached(cluster, client, requests);
  client.connection.close();
  return lines;
}
/** All that the engine of a node has of these keys. */
function itemsAt(cluster: SimCluster, node: number, keys = KEYS): unknown[] {
  const { items } = (cluster.nodes[node]!.running!.node.dataStore as EmbeddedDataStore).engine;
  return keys.map((key) =>
    items.load(encodeLatin1(key)) === 0
      ? undefined
      : [decodeLatin1(items.value), items.flags, items.cas, items.expiresAt, items.marks & 1]
  );
}

Deno.test("Memcached: all racks have the same items after any write, and after a restart", async () => {
  for (let seed = 1; seed <= 6; seed++) {
    await using cluster = await start(racks(3), seed);
    const random = new SeededRandom(seed);
    const up = new Set([0, 1, 2]);
    for (let step = 0; step < 150; step++) {
      const node = [...up][random.below(up.size)]!;
      const write = await randomItemWrite(random, KEYS, (request) => call(cluster, node, request));
      await call(cluster, node, write);
      await cluster.clock.run(random.below(20) === 0 ? 1_500 : 150);
      for (const other of up) {
        assertEquals(itemsAt(cluster, other), itemsAt(cluster, node), `seed ${seed}: ${JSON.stringify(write)}`);
      }
      if (step % 25 !== 24) continue;
      const gone = [0, 1, 2].find((other) => !up.has(other));
      if (gone === undefined) await cluster.crash(node);
      else await cluster.restart(gone);
      if (gone === undefined) up.delete(node);
      else up.add(gone);
      await cluster.clock.run(3 * SETTLE_MS);
    }
  }
});

for (const level of [Consistency.One, Consistency.Quorum]) {
  Deno.test(`Memcached: add, cas, incr and append are exact with clients at all nodes, level ${level}`, async () => {
    await using cluster = await start(racks(3, 2), 1, level);
    const clients = await Promise.all([0, 1, 2, 3, 4, 5].map((node) => connectMemcached(cluster, node)));
    const race = async (requestOf: (client: number) => string) => {
      clients.forEach((client, i) => {
        client.lines.length = 0;
        client.send(`${requestOf(i)}mn\r\n`);
      });
      await cluster.clock.until(() => clients.every(({ lines }) => lines.at(-1) === "MN\r"));
      return clients.map(({ lines }) => lines[0]!.trimEnd());
    };
    const winners = (replies: string[]) => replies.filter((reply) => reply === "STORED").length;
    for (const key of ["k1", "k2", "k3", "k4"]) {
      assertEquals(winners(await race(() => `add ${key} 0 0 1\r\n0\r\n`)), 1);
      assertEquals((await race(() => `incr ${key} 1\r\n`)).sort(), ["1", "2", "3", "4", "5", "6"]);
      const values = await race(() => `gets ${key}\r\n`);
      assertEquals(winners(await race((i) => `cas ${key} 0 0 1 ${values[i]!.split(" ")[4]}\r\n-\r\n`)), 1);
      await race((i) => `append ${key} 0 0 1\r\n${i}\r\n`);
      await cluster.clock.run(200);
      const texts = await Promise.all([0, 2, 4].map(async (node) => (await call(cluster, node, `get ${key}\r\n`))[1]!));
      assertEquals([new Set(texts).size, [...texts[0]!].sort().join("")], [1, "-012345"]);
    }
    for (const client of clients) client.connection.close();
  });
}

Deno.test("Memcached: a CAS value stays valid when the primary fails", async () => {
  for (const gone of [0, 1, 2]) {
    await using cluster = await start(racks(3));
    const cas = (await call(cluster, gone, "set k 0 0 1\r\n1\r\ngets k\r\n"))[1]!.split(" ")[4];
    await cluster.crash(gone);
    await cluster.clock.run(SETTLE_MS);
    const swap = `cas k 0 0 1 ${cas}\r\n2\r\n`;
    assertEquals(await call(cluster, (gone + 1) % 3, swap + swap), ["STORED", "EXISTS"]);
  }
});

Deno.test("Memcached: datacenters add up their increments, and agree on the other writes", async () => {
  await using cluster = await start([...racks(2), ...racks(2, 1, "dc2")]);
  await call(cluster, 0, "set a 0 0 1\r\n0\r\nset b 0 0 1\r\n-\r\n");
  await cluster.clock.run(SETTLE_MS);
  const clients = await Promise.all([0, 2].map((node) => connectMemcached(cluster, node)));
  clients.forEach((client, i) =>
    client.send(`incr a 1\r\nma a N0 D2\r\nappend b 0 0 1\r\n${i}\r\nset c ${i} 0 1\r\n${i}\r\n`.repeat(10))
  );
  await cluster.clock.run(SETTLE_MS);
  const [, a, , b, ...rest] = await call(cluster, 0, "get a b c\r\n");
  assertEquals([a, b!.length], ["60", 21]);
  for (const node of [1, 2, 3]) {
    const [, otherA, , otherB, ...otherRest] = await call(cluster, node, "get a b c\r\n");
    assertEquals([otherA, otherB, otherRest], [a, b, rest]);
  }
  for (const client of clients) client.connection.close();
});

Deno.test("Memcached: an item that one datacenter has touched survives its expiry in the other", async () => {
  await using cluster = await start([...racks(1), ...racks(1, 1, "dc2")]);
  for (const writer of [0, 1]) {
    await call(cluster, writer, "set a 0 3 2\r\nme\r\n");
    await cluster.clock.run(300);
    cluster.cut(0, 1);
    await call(cluster, writer, "touch a 1000\r\n");
    const touched = itemsAt(cluster, writer);
    await cluster.clock.run(SETTLE_MS);
    cluster.heal(0, 1);
    await cluster.clock.run(3 * SETTLE_MS);
    for (const node of [0, 1]) assertEquals(itemsAt(cluster, node), touched);
  }
});

Deno.test("Memcached: a replica that gets a copy of all keys carries out a pending flush_all", async () => {
  await using cluster = await start(racks(3));
  await call(cluster, 0, "set a 0 0 1\r\n1\r\nflush_all 30\r\n");
  await cluster.crash(2);
  await cluster.restart(2);
  await cluster.clock.run(3 * SETTLE_MS);
  assertEquals(itemsAt(cluster, 2), itemsAt(cluster, 0));
  await cluster.clock.run(4 * SETTLE_MS);
  await call(cluster, 0, "set b 0 0 1\r\n2\r\n");
  await cluster.clock.run(500);
  for (const node of [0, 1, 2]) assertEquals(itemsAt(cluster, node, ["a", "b"]).map(Boolean), [false, true]);
});

Deno.test("Memcached: a counter that two datacenters create at once has the increments of both", async () => {
  await using cluster = await start([...racks(2), ...racks(2, 1, "dc2")]);
  const count = (n: number) =>
    `add a 0 600 1\r\n0\r\nms b 1 ME\r\n0\r\nma c N600\r\n${
      "incr a 1\r\nincr b 1\r\nma c\r\nma d N0 J1\r\n".repeat(n)
    }`;
  const links = [[0, 2], [0, 3], [1, 2], [1, 3]] as const;
  for (const [a, b] of links) cluster.cut(a, b);
  await call(cluster, 0, count(5));
  await cluster.clock.run(2_000);
  await call(cluster, 2, count(3));
  for (const [a, b] of links) cluster.heal(a, b);
  await cluster.clock.run(3 * SETTLE_MS);
  const [first, ...others] = [0, 1, 2, 3].map((node) =>
    (itemsAt(cluster, node, [..."abcd"]) as unknown[][]).map(([value, , , expiresAt]) => [value, expiresAt])
  );
  // In one Memcached, the second `ma c N600` finds the counter, and increments it.
  assertEquals(first!.map(([value]) => value), ["8", "8", "9", "8"]);
  for (const other of others) assertEquals(other, first);
});

Deno.test("Memcached: items that a node has loaded from its file survive compaction and another restart", async () => {
  await using cluster = await SimCluster.start(racks(1), { hasDisks: true, conf: { dataStore: "memcached" } });
  await call(cluster, 0, "set a 7 0 3\r\nold\r\n");
  const before = itemsAt(cluster, 0, ["a"]);
  for (let restart = 0; restart < 2; restart++) {
    await cluster.stop(0);
    await cluster.restart(0);
    for (let i = 0; i < 30; i++) {
      await call(cluster, 0, `set b 0 0 1000\r\n${"x".repeat(1000)}\r\n`);
      await cluster.clock.run(200);
    }
  }
  assertEquals(itemsAt(cluster, 0, ["a"]), before);
});

Deno.test("Memcached: a restart of all nodes keeps the writes that the first one to start has missed", async () => {
  const levels = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  const conf = { dataStore: "memcached", replication: "ordered", ...levels } as const;
  await using cluster = await SimCluster.start(racks(3), { conf, delayMs: 1, hasDisks: true });
  await cluster.ready();
  await call(cluster, 0, "set a 0 0 3\r\nold\r\n");
  await cluster.crash(0);
  await cluster.clock.run(SETTLE_MS);
  assertEquals(await call(cluster, 1, "set a 0 0 3\r\nnew\r\n"), ["STORED"]);
  for (const node of [1, 2]) await cluster.stop(node);
  for (const node of [0, 1, 2]) await cluster.restart(node);
  await cluster.ready();
  assertEquals(await call(cluster, 0, "get a\r\n"), ["VALUE a 0 3", "new", "END"]);
  assertEquals(cluster.logger.lines.filter((line) => line.includes("bypasses the log")), []);
});

Deno.test("Memcached: the right to recache that a write has won survives a failover", async () => {
  await using cluster = await start(racks(3));
  await call(cluster, 0, "ms stale 1\r\nx\r\nmd stale I\r\nms ending 1 T100\r\nx\r\n");
  const reads = "mg new N300\r\nmg permanent N0 t\r\nmg stale R30\r\nmg ending R200\r\n";
  assertEquals(await call(cluster, 0, reads), ["HD W", "HD t-1 W", "HD X W", "HD W"]);
  for (const node of [0, 1, 2]) {
    await cluster.crash(node);
    await cluster.clock.run(SETTLE_MS);
    assertEquals(await call(cluster, (node + 1) % 3, reads), ["HD Z", "HD t-1 Z", "HD Z X", "HD Z"], `node ${node}`);
    await cluster.restart(node);
    await cluster.clock.run(2 * SETTLE_MS);
  }
});
