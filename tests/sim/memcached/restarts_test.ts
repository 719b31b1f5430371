/** Nodes in front of Memcached servers are killed. An older value must never return. */
import { assert, assertEquals } from "@std/assert";
import type { Conf } from "../../../conf/options/schema.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { JOURNAL_KEY, MAP_KEY } from "../../../protocols/memcached/log/own_items.ts";
import { racks, SimCluster } from "../../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../../support/sim_memcached.ts";
import { simSeeds } from "../../support/sim_seeds.ts";

const ALL = [0, 1, 2];
const set = (key: string, value: string) => `set ${key} 0 0 ${value.length}\r\n${value}\r\n`;

async function start(seed = 1, locations = racks(3), more: Partial<Conf> = {}): Promise<SimCluster> {
  const levels = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  const conf = { dataStore: "memcached", replication: "ordered", ...levels, ...more } as const;
  const options = { seed, conf, hasMemcached: true, delayMs: 1, jitterMs: 1, splitsOnceIn: 8, hasBacklogFiles: true };
  const cluster = await SimCluster.start(locations, options);
  await cluster.ready();
  await cluster.clock.until(() => cluster.memcached.every((server) => server.get(JOURNAL_KEY) !== undefined));
  await call(cluster, 0, set("changed", "old") + set("deleted", "old") + set("kept", "old"));
  await cluster.clock.run(100);
  return cluster;
}
async function call(cluster: SimCluster, node: number, requests: string): Promise<string[]> {
  const client = await connectMemcached(cluster, node);
  const lines = await callMemcached(cluster, client, requests);
  client.connection.close();
  return lines;
}
/** Writes while one node is cut off, and returns the other nodes. */
async function writeWithout(cluster: SimCluster, behind: number, first = ""): Promise<number[]> {
  const others = ALL.filter((node) => node !== behind);
  for (const node of others) cluster.cut(node, behind);
  await cluster.clock.run(3_000);
  if (first !== "") await call(cluster, others[0]!, first);
  const replies = await call(cluster, others[0]!, `delete deleted\r\n${set("changed", "new")}`);
  assertEquals(replies.at(-1), "STORED");
  return others;
}
async function restart(cluster: SimCluster, nodes: readonly number[], meanwhile = () => {}): Promise<void> {
  await Promise.all(nodes.map((node) => cluster.crash(node)));
  meanwhile();
  for (const a of cluster.nodes.keys()) for (const b of cluster.nodes.keys()) cluster.heal(a, b);
  await Promise.all(nodes.map((node) => cluster.restart(node)));
  await cluster.ready();
}
async function assertItems(cluster: SimCluster, changed: string | undefined, kept: string | undefined): Promise<void> {
  await cluster.clock.run(500);
  const items = cluster.memcached.map((server) => ["changed", "deleted", "kept"].map((key) => server.get(key)));
  assertEquals(items, cluster.memcached.map(() => [changed, undefined, kept]));
}

for (const behind of ALL) {
  for (const killsAll of [false, true]) {
    const killed = killsAll ? "three" : "two";
    Deno.test(`${killed} killed nodes keep the writes that node ${behind} has missed`, async () => {
      await using cluster = await start();
      const others = await writeWithout(cluster, behind);
      await restart(cluster, killsAll ? ALL : others);
      await assertItems(cluster, "new", "old");
    });
  }
  Deno.test(`one journal is enough for the writes that node ${behind} has missed`, async () => {
    for (const evicting of [0, 1]) {
      await using cluster = await start();
      const others = await writeWithout(cluster, behind);
      await restart(cluster, ALL, () => {
        for (const key of [JOURNAL_KEY, MAP_KEY]) cluster.memcached[others[evicting]!]!.evict(key);
      });
      await assertItems(cluster, "new", "old");
    }
  });
  Deno.test(`the older values of node ${behind} don't return when the others have lost their journals`, async () => {
    await using cluster = await start();
    const others = await writeWithout(cluster, behind);
    await restart(cluster, others, () => others.forEach((node) => cluster.memcached[node]!.evict(JOURNAL_KEY)));
    await assertItems(cluster, undefined, undefined);
    await call(cluster, behind, set("changed", "later"));
    await assertItems(cluster, "later", undefined);
  });
  Deno.test(`the older values of node ${behind} don't return when the other servers restart`, async () => {
    await using cluster = await start();
    const others = await writeWithout(cluster, behind);
    for (const node of others) cluster.memcached[node]!.restart();
    await cluster.clock.run(100);
    await restart(cluster, []);
    await assertItems(cluster, undefined, undefined);
  });
}

const replicaOf = (cluster: SimCluster, node: number) => cluster.nodes[node]!.running.node.logs.status.replicas[0]!;
const primaryOf = (cluster: SimCluster) => ALL.find((node) => replicaOf(cluster, node).isPrimary)!;

Deno.test("a follower doesn't win with a journal whose writes never reached its server", async () => {
  await using cluster = await start();
  // The preferred replica, which wins among equal logs, becomes a follower.
  const preferred = primaryOf(cluster);
  const other = (preferred + 1) % 3;
  while (replicaOf(cluster, preferred).isPrimary) await call(cluster, other, set("kept", "old").repeat(20));
  await call(cluster, other, "delete deleted\r\n");
  await cluster.clock.run(1_100);
  cluster.memcached[preferred]!.stallsAt = "changed";
  assertEquals(await call(cluster, other, set("changed", "new")), ["STORED"]);
  await cluster.clock.run(10);
  await restart(cluster, ALL, () => cluster.memcached[preferred]!.stallsAt = undefined);
  await assertItems(cluster, "new", "old");
});

Deno.test("an election doesn't empty a shard while two killed nodes fetch the keys of their last writes", async () => {
  // With most seeds, the election begins while they fetch. The loop below asserts that.
  await using cluster = await start(2);
  const primary = primaryOf(cluster);
  const others = ALL.filter((node) => node !== primary);
  await call(cluster, primary, "delete deleted\r\n");
  for (const node of others) cluster.memcached[node]!.stallsAt = "key0";
  const client = await connectMemcached(cluster, primary);
  client.send(`gat 0 ${Array.from({ length: 4_000 }, (_, i) => `key${i}`).join(" ")}\r\n`);
  await cluster.clock.run(100);
  await Promise.all(others.map((node) => cluster.crash(node)));
  client.connection.close();
  for (const node of others) cluster.memcached[node]!.stallsAt = undefined;
  await Promise.all(others.map((node) => cluster.restart(node)));
  await cluster.clock.until(() => others.every((node) => replicaOf(cluster, node).log.isCopying));
  const { log, election } = replicaOf(cluster, primary);
  for (const { epoch } = log.epoch; log.epoch.epoch === epoch; await cluster.clock.run(1)) {
    assert(others.every((node) => replicaOf(cluster, node).log.isCopying));
    election.start();
  }
  await cluster.ready();
  await assertItems(cluster, "old", "old");
});

Deno.test("the journal and the map survive flush_all", async () => {
  await using cluster = await start();
  await writeWithout(cluster, 0, "flush_all\r\n");
  await restart(cluster, ALL);
  await assertItems(cluster, "new", undefined);
});

Deno.test("an idle node replaces the items that its server has evicted, and clients can't use them", async () => {
  await using cluster = await start();
  for (const server of cluster.memcached) for (const key of [JOURNAL_KEY, MAP_KEY]) server.evict(key);
  await cluster.clock.run(1_100);
  for (const { keys } of cluster.memcached) assert(keys.includes(JOURNAL_KEY) && keys.includes(MAP_KEY));
  const replies = await call(cluster, 0, `${set(MAP_KEY, "x")}delete ${JOURNAL_KEY}\r\n`);
  assertEquals(replies, Array(2).fill("CLIENT_ERROR this key is reserved for the node"));
});

Deno.test("a datacenter whose nodes are killed keeps the writes that another one has yet to get", async () => {
  await using cluster = await start(1, [...racks(3), ...racks(1, 1, "dc2")]);
  for (const node of ALL) cluster.cut(node, 3);
  await writeWithout(cluster, 0);
  await restart(cluster, ALL);
  await cluster.clock.run(10_000);
  await assertItems(cluster, "new", "old");
});

for (const seed of simSeeds(2)) {
  Deno.test(`counters keep each acknowledged increment when random nodes are killed, seed ${seed}`, async () => {
    await using cluster = await start(seed, racks(3, 1 + seed % 2));
    const random = new SeededRandom(seed);
    const nodes = [...cluster.nodes.keys()];
    const counters = [..."abcd"].map((key) => ({ key, least: 0, most: 0 }));
    await call(cluster, 0, counters.map(({ key }) => set(key, "0")).join(""));
    for (let round = 0; round < 4; round++) {
      const [behind, writer] = [random.below(nodes.length), random.below(nodes.length)];
      for (const node of nodes) if (node !== behind && behind !== writer) cluster.cut(node, behind);
      await cluster.clock.run(random.below(2) * 3_000);
      const clients = await Promise.all(counters.map(() => connectMemcached(cluster, writer)));
      for (let left = 1 + random.below(30); left > 0; left--) {
        const i = random.below(counters.length);
        clients[i]!.send(`incr ${counters[i]!.key} 1\r\n`);
        counters[i]!.most++;
        await cluster.clock.run(random.below(4));
      }
      await restart(cluster, nodes.filter((node) => node === writer || random.below(4) > 0));
      for (const [i, counter] of counters.entries()) {
        const least = Math.max(counter.least, ...clients[i]!.lines.map(Number).filter(Number.isInteger));
        clients[i]!.connection.close();
        const value = Number((await call(cluster, behind, `get ${counter.key}\r\n`))[1]);
        assert(value >= least && value <= counter.most, `${counter.key}: ${value}, not ${least} to ${counter.most}`);
        counter.least = counter.most = value;
        await cluster.clock.run(100);
        const copies = cluster.memcached.flatMap((server) => server.get(counter.key) ?? []);
        assertEquals(copies.map(Number), [value, value, value]);
      }
    }
  });
}
