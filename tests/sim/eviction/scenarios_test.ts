/** Memory limits where a node can't simply evict the keys of the shard that is written. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { encode } from "../../../core/lib/bytes.ts";
import type { EmbeddedDataStore } from "../../../core/storage/embedded/mod.ts";
import { racks, SimCluster } from "../../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../../support/sim_memcached.ts";
import { Cluster, engineOf, KB } from "./cluster.ts";

const SMALL = 200 * KB;
const LARGE = 4 * SMALL;
const VALUE = "x".repeat(1_000);

const namesOf = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`);

async function write(cluster: Cluster, keys: readonly string[]): Promise<void> {
  for (let i = 0; i < keys.length; i += 10) {
    const replies = await cluster.send(keys.slice(i, i + 10).map((key) => ["SET", key, VALUE]));
    assertEquals(new Set(replies), new Set(["OK"]));
  }
}
async function countFound(cluster: Cluster, keys: readonly string[]): Promise<number> {
  return (await cluster.send(keys.map((key) => ["GET", key]))).filter((reply) => reply === VALUE).length;
}

for (const [policy, nodes] of [["noeviction", 3], ["noeviction", 4], ["volatile-lru", 4]] as const) {
  Deno.test(`${policy} on ${nodes} nodes: a full replica stops writes until keys are deleted or it is down`, () =>
    Cluster.run({ limits: Array(nodes).fill(LARGE), policy, seed: 1 }, async (cluster) => {
      const { world } = cluster;
      const small = world.machines[2]!;
      cluster.setLimit(small, SMALL);
      await world.sleep(2_000);
      const epochs = await cluster.countEpochs();
      const refused: string[] = [];
      for (let batch = 0; batch < 60; batch++) {
        // Names can't become cold.
        const keys = namesOf(`${VALUE} ${batch} `, 8);
        const replies = await cluster.send([...keys.map((key) => ["SET", key, "1"]), ["SETEX", `${batch}`, "99", "1"]]);
        for (const reply of replies) assertMatch(reply, /^(OK|-OOM )/);
        refused.push(...keys.filter((_, i) => replies[i] !== "OK"));
        cluster.checkLimits(1.15, `in batch ${batch}`);
      }
      assert(cluster.useOf(small) > 1);
      assertEquals(world.machines.filter(({ node }) => node!.dataStore.memoryRefusal!()).map(String), [small.host]);
      assertEquals(await cluster.countEpochs(), epochs);

      const set = ["SET", refused[0]!, "1"];
      await small.stop();
      await world.sleep(500);
      assertEquals(await cluster.send([set]), ["OK"]);
      cluster.start(small);
      assert(await world.until(async () => (await cluster.send([set]))[0]!.startsWith("-OOM"), 10_000));
      assertEquals(await cluster.send([["FLUSHALL"]]), ["OK"]);
      assertEquals(await cluster.send([set]), ["OK"]);
    }));
}

Deno.test("noeviction: a small follower makes values cold, even without a write, and refuses nothing", () =>
  Cluster.run({ limits: [LARGE, LARGE, SMALL], policy: "noeviction", seed: 1 }, async (cluster) => {
    const keys = namesOf("key", 500);
    await write(cluster, keys);
    cluster.checkLimits(1.01, "after the writes");
    for (const machine of cluster.world.machines) cluster.setLimit(machine, SMALL / 2);
    await cluster.world.sleep(500);
    cluster.checkLimits(1, "after the limits were lowered");
    assertEquals(await countFound(cluster, keys), keys.length);
  }));

Deno.test("a shard that gets all writes takes memory from idle shards, and each eviction has one event", () =>
  Cluster.run({ limits: Array(5).fill(SMALL), policy: "allkeys-lru", seed: 1 }, async (cluster) => {
    const { world, world: { machines } } = cluster;
    await cluster.send([["CONFIG", "SET", "notify-keyspace-events", "Ee"]]);
    using subscriber = await machines[0]!.connect();
    await subscriber!.call("SUBSCRIBE", "__keyevent@0__:evicted");
    const old = namesOf("old", 350);
    await write(cluster, old);
    await world.sleep(3_000);
    const shardOf = (key: string) => machines[0]!.node!.logs.routing.replicaSetOf(encode(key), 0).id;
    const busy = namesOf("new", 2_000).filter((key) => shardOf(key) === shardOf("new0")).slice(0, 120);
    await write(cluster, busy);
    await world.sleep(500);
    cluster.checkLimits(1, "after the writes");
    assertEquals(await countFound(cluster, busy), 120);
    const evicted = old.length - await countFound(cluster, old);
    assertEquals(machines.reduce((sum, machine) => sum + engineOf(machine).eviction.evicted, 0), evicted);
    assertEquals((await subscriber!.receive(evicted + 1, 500)).length, evicted);
  }));

Deno.test("a small node joins a full cache within its limit", () =>
  Cluster.run({ limits: [LARGE, LARGE, LARGE], policy: "allkeys-lru", seed: 1 }, async (cluster) => {
    await write(cluster, namesOf("key", 900));
    await cluster.add([SMALL]);
    await cluster.world.sleep(1_000);
    cluster.checkLimits(1, "after the join");
    assert(cluster.useOf(cluster.world.machines[3]!) > 0.8);
  }));

Deno.test("Memcached: a small node with several shards keeps its limit and the newest items", async () => {
  const conf = { dataStore: "memcached", replication: "ordered", maxMemoryPolicy: "allkeys-lru" } as const;
  await using cluster = await SimCluster.start([...racks(2, 2), racks(3)[2]!], { conf, delayMs: 1 });
  await cluster.ready();
  const engines = cluster.nodes.map(({ running }) => (running!.node.dataStore as EmbeddedDataStore).engine);
  const small = engines[4]!;
  small.settings.values.maxmemory = SMALL;
  const client = await connectMemcached(cluster, 0);
  for (let batch = 0; batch < 40; batch++) {
    const keys = namesOf(`${batch}-`, 10);
    const replies = await callMemcached(cluster, client, keys.map((key) => `ms ${key} 1000\r\n${VALUE}\r\n`).join(""));
    assertEquals(new Set(replies), new Set(["HD"]));
    await cluster.clock.run(300);
    assert(small.arena.usedBytes <= SMALL);
    assert(keys.every((key) => small.dataset(0).index.idOf(encode(key)) !== 0));
  }
  assertEquals(engines.reduce((sum, { keyCount }) => sum + keyCount, 0), 3 * small.keyCount);
  client.connection.close();
});
