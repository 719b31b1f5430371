/** A key that is read stays in the cache, wherever it is read and whichever replica evicts. */
import { assert, assertEquals } from "@std/assert";
import type { Conf } from "../../../conf/options/schema.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import type { EmbeddedDataStore } from "../../../core/storage/embedded/mod.ts";
import { type NodeLocation, racks, SimCluster } from "../../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../../support/sim_memcached.ts";

const VALUE = "x".repeat(1_000);
const HOT = Array.from({ length: 20 }, (_, i) => `hot${i}`);
/** About 300 keys fit, and each round writes 40. */
const LIMIT_BYTES = 350_000;
const ROUNDS = 16;

async function start(locations: readonly NodeLocation[], conf: Partial<Conf>): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, {
    conf: {
      replication: "ordered",
      readConsistency: Consistency.One,
      maxMemoryBytes: LIMIT_BYTES,
      maxMemoryPolicy: "allkeys-lru",
      ...conf,
    },
    delayMs: 1,
    splitsOnceIn: 0,
  });
  await cluster.ready();
  return cluster;
}
const engineOf = ({ nodes }: SimCluster, node: number) =>
  (nodes[node]!.running!.node.dataStore as EmbeddedDataStore).engine;
const primaryOf = ({ nodes }: SimCluster) =>
  nodes.findIndex(({ running }) => running?.node.logs.status.replicas.some(({ isPrimary }) => isPrimary));

async function writeCold(cluster: SimCluster, node: number, round: number): Promise<void> {
  for (let i = 0; i < 40; i++) await cluster.call(node, "SET", `cold${round}:${i}`, VALUE);
  await cluster.clock.run(1_000);
}
async function countHot(cluster: SimCluster, node: number): Promise<number> {
  let count = 0;
  for (const key of HOT) if (await cluster.call(node, "GET", key) === VALUE) count++;
  return count;
}
/** Returns the number of hot keys that are left. */
async function churn(cluster: SimCluster, writer: number, reader: number): Promise<number> {
  for (const key of HOT) await cluster.call(writer, "SET", key, VALUE);
  await cluster.clock.run(1_000);
  for (let round = 0; round < ROUNDS; round++) {
    await countHot(cluster, reader);
    await writeCold(cluster, writer, round);
  }
  assert(engineOf(cluster, writer).arena.usedBytes < 1.05 * LIMIT_BYTES);
  return await countHot(cluster, reader);
}

for (const maxMemoryPolicy of ["allkeys-lru", "allkeys-lfu"] as const) {
  Deno.test(`${maxMemoryPolicy}: keys that only a follower reads aren't evicted`, async () => {
    await using cluster = await start(racks(3), { maxMemoryPolicy });
    const primary = primaryOf(cluster);
    assertEquals(await churn(cluster, primary, (primary + 1) % 3), HOT.length);
  });
}

Deno.test("a new primary keeps the keys that were read at the former one", async () => {
  await using cluster = await start(racks(3), {});
  const primary = primaryOf(cluster);
  await churn(cluster, primary, primary);
  await cluster.clock.run(300);
  await cluster.crash(primary);
  await cluster.clock.until(() => primaryOf(cluster) >= 0);
  for (let round = 0; round < 2; round++) await writeCold(cluster, primaryOf(cluster), ROUNDS + round);
  assertEquals(await countHot(cluster, primaryOf(cluster)), HOT.length);
});

Deno.test("keys that only another datacenter reads aren't evicted, and all replicas hear of the reads", async () => {
  await using cluster = await start([...racks(2, 1, "eu"), ...racks(2, 1, "us")], {});
  assertEquals(await churn(cluster, 0, 3), HOT.length);
  await cluster.clock.run(300);
  for (const node of [0, 1, 2]) assert(Number(await cluster.engine(node, "OBJECT", "IDLETIME", "hot0")) <= 1);
});

Deno.test("reads are noted only while an eviction policy can use them", async () => {
  await using cluster = await start(racks(3), { maxMemoryBytes: 0 });
  const engines = [0, 1, 2].map((node) => engineOf(cluster, node));
  const noting = async () => (await cluster.clock.run(1_000), engines.map(({ usage }) => usage.reads.isOn));
  assertEquals(await noting(), [false, false, false]);
  engines[0]!.settings.values.maxmemory = LIMIT_BYTES;
  assertEquals(await noting(), [true, true, true]);
  for (const engine of engines) engine.setEvictionPolicy("allkeys-random");
  assertEquals(await noting(), [false, false, false]);
});

Deno.test("Memcached with several shards per node: items that are fetched outlast a scan", async () => {
  await using cluster = await start([...racks(2, 2), racks(3)[2]!], { dataStore: "memcached" });
  const [writer, reader] = [await connectMemcached(cluster, 0), await connectMemcached(cluster, 4)];
  const store = (keys: readonly string[]) =>
    callMemcached(cluster, writer, keys.map((key) => `ms ${key} 1000\r\n${VALUE}\r\n`).join(""));
  const fetch = () => callMemcached(cluster, reader, HOT.map((key) => `mg ${key}\r\n`).join(""));
  await store(HOT);
  await cluster.clock.run(1_000);
  for (let i = 0; i < 5; i++) await fetch();
  for (let round = 0; round < ROUNDS; round++) {
    await store(Array.from({ length: 40 }, (_, i) => `cold${round}:${i}`));
    await cluster.clock.run(1_000);
  }
  assert(engineOf(cluster, 4).keyCount < 40 * ROUNDS / 1.8);
  assertEquals(await fetch(), HOT.map(() => "HD"));
  for (const { connection } of [writer, reader]) connection.close();
});
