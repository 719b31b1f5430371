/** Runs a cache on three to seven nodes with unequal limits, while nodes fail and limits are lowered. */
import { assert, assertEquals } from "@std/assert";
import { encode } from "../../../core/lib/bytes.ts";
import type { EvictionPolicy } from "../../../core/storage/embedded/settings.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { Cluster, engineOf, KB } from "./cluster.ts";

const POLICIES: readonly EvictionPolicy[] = [
  "allkeys-lru",
  "volatile-lru",
  "allkeys-lfu",
  "volatile-ttl",
  "allkeys-random",
];
const SMALLEST_BYTES = 400 * KB;
const BATCH_KEYS = 12;
const BATCH_MS = 200;
/** This many batches hold a little more than the smallest node of three. */
const FILLING_BATCHES = 36;
/** A node may exceed its limit by the writes in flight. One that catches up can't ask for evictions yet. */
const BUSY_USE_MAX = 1.1;
const CATCHING_UP_USE_MAX = 1.3;
/** The fullest node has at least this much, or else too many keys were evicted. */
const USE_MIN = 0.8;
const NEWEST_KEYS = 2 * BATCH_KEYS;
/** Written once and then only read, so that followers take them for the coldest. They have no expiry. */
const HOT_KEYS = Array.from({ length: 12 }, (_, i) => `hot${i}`);

class Cache {
  readonly keys: string[] = [];

  constructor(readonly cluster: Cluster) {}

  async write(batches: number, when: string, useMax = BUSY_USE_MAX): Promise<void> {
    const { cluster, cluster: { world } } = this;
    for (let batch = 0; batch < batches; batch++) {
      const keys = Array.from({ length: BATCH_KEYS }, (_, i) => `page${this.keys.length + i}`);
      this.keys.push(...keys);
      const writes = keys.map((key) => ["SET", key, "x".repeat(200 + world.random.below(1_600)), "EX", "9000"]);
      const replies = await cluster.send([...writes, ...batch % 2 === 0 ? HOT_KEYS.map((key) => ["GET", key]) : []]);
      assertEquals(replies.slice(0, BATCH_KEYS).find((reply) => reply !== "OK"), undefined, `${when}, a write failed`);
      cluster.checkLimits(useMax, when);
      await world.sleep(BATCH_MS);
    }
  }
  /** Checks a full cache at rest. A restart forgets when keys were used, so that their order is unknown afterwards. */
  async check(when: string, knowsOrder = true): Promise<void> {
    const { cluster, cluster: { world, policy } } = this;
    await world.sleep(1_000);
    cluster.checkLimits(1, when);
    const use = cluster.useOf(cluster.fullest);
    assert(use >= USE_MIN, `${when}, the fullest node uses only ${use.toFixed(2)} of its limit`);
    const keyspaces = world.serving.map((machine) => engineOf(machine).dataset(0).keyspace);
    const copiesOf = (key: string) => keyspaces.filter((keyspace) => keyspace.index.idOf(encode(key)) !== 0).length;
    assertEquals(this.keys.filter((key) => copiesOf(key) % 3 !== 0), [], `${when}, the replicas differ`);
    const kept = [
      ...policy.startsWith("volatile") || (knowsOrder && policy !== "allkeys-random") ? HOT_KEYS : [],
      ...knowsOrder && /lru|ttl/.test(policy) ? this.keys.slice(-NEWEST_KEYS) : [],
    ];
    assertEquals(kept.filter((key) => copiesOf(key) === 0), [], `${when}, the wrong keys were evicted`);
  }
}

/** Throws if a check fails. Five consecutive seeds have all numbers of nodes, and the first five use allkeys-lru. */
export function simulateCache(seed: number): Promise<{ written: number }> {
  const random = new SeededRandom(seed);
  const nodes = 3 + seed % 5;
  const limits = Array.from({ length: nodes }, () => SMALLEST_BYTES * [1, 1.25, 2, 4][random.below(4)]!);
  limits[random.below(nodes)] = SMALLEST_BYTES;
  const policy = POLICIES[Math.floor((seed - 1) / 5) % POLICIES.length]!;
  return Cluster.run({ limits, policy, seed }, async (cluster) => {
    const { world } = cluster;
    const cache = new Cache(cluster);
    const filling = Math.ceil(FILLING_BATCHES * nodes / 3);
    await cluster.send(HOT_KEYS.map((key) => ["SET", key, "hot"]));
    await cache.write(filling / 2, "while the cache fills");
    const epochs = await cluster.countEpochs();
    await cache.write(filling, "in a full cache");
    await cache.check("after the cache has filled");

    for (const machine of world.chance(0.5) ? world.machines : [world.pick(world.machines)]) {
      cluster.setLimit(machine, 0.7 * engineOf(machine).arena.usedBytes);
    }
    await cache.check("after a limit was lowered");
    assertEquals(await cluster.countEpochs(), epochs, "a full cache has held elections");

    const absent = world.chance(0.7) ? cluster.fullest : world.pick(world.machines);
    await (world.chance(0.5) ? absent.stop() : absent.kill());
    await cache.write(filling, `while ${absent} is down`);
    cluster.start(absent);
    await cache.write(15, `while ${absent} catches up`, CATCHING_UP_USE_MAX);
    await cluster.ready();
    await cache.write(5, `after ${absent} has caught up`);
    await cache.check(`after ${absent} has caught up`, false);

    const resized = cluster.fullest;
    await resized.stop();
    cluster.start(resized, Math.floor(0.6 * cluster.limits.get(resized)!));
    await cluster.ready();
    await cache.check(`after ${resized} has restarted with a lower limit`, false);
    return { written: cache.keys.length };
  });
}
