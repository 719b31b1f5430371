/** Keys that are deleted by range, and freed later. */
import { assert, assertEquals, assertGreater } from "@std/assert";
import { ByteWriter, decode, encode } from "../../core/lib/bytes.ts";
import { hashByName } from "../../core/ring/hash/mod.ts";
import { KeySelection } from "../../core/ring/key_selection.ts";
import { Partitioner } from "../../core/ring/partitioner.ts";
import type { ReplicaSet } from "../../core/ring/replica_set.ts";
import type { EmbeddedDataStore } from "../../core/storage/embedded/embedded_datastore.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { CHECKED_AT_ONCE } from "../../core/storage/embedded/range_tombstones.ts";
import { removeRange } from "../../core/storage/embedded/replica/engine_replica.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { redisRequest } from "../support/redis_request.ts";
import { SimClock } from "../support/sim_clock.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { simSeeds } from "../support/sim_seeds.ts";
import { untilGrouped } from "../support/spanning_keys.ts";

const KEYS = Array.from({ length: 1.5 * CHECKED_AT_ONCE }, (_, i) => `key:${i}`);
const protocol = new RedisProtocol();
/** Four ranges. The second turn of the ring has them in another order. */
const ring = {
  ends: [1, 2, 3].map((i) => i * 2 ** 30 - 1),
  at: (token: number): ReplicaSet => ({ id: Math.floor(token / 2 ** 30) % 5 % 4, local: [], remote: [], nearest: [] }),
};

class Store {
  readonly partitioner = new Partitioner(hashByName.murmur, "{}");
  readonly #disk: SimDisk | undefined;
  engine!: Engine;
  #executor!: RedisExecutor;

  /** Without a disk, it removes keys one by one. */
  constructor(disk?: SimDisk) {
    this.#disk = disk;
    this.open();
  }
  open(): void {
    const file = this.#disk ? { path: "/node.db", files: this.#disk.files } : { path: ":memory:" };
    this.engine = new Engine({ ...file, databases: 2, clock: new SimClock(), random: new SeededRandom(1) });
    this.#executor = new RedisExecutor(this.engine, protocol);
  }
  run(database: number, ...words: string[]): string {
    const out = new ByteWriter();
    this.#executor.execute(Object.assign(redisRequest(...words), { database }), 0, out);
    this.engine.commit();
    return decode(out.take());
  }
  remove(range: number): void {
    const select = () => ({
      keys: KeySelection.of(this.partitioner, ring, ({ id }) => id === range).encode(),
      held: KeySelection.of(this.partitioner, ring, () => true).encode(),
    });
    const owns = (key: Uint8Array, database: number) =>
      ring.at(this.partitioner.tokenOf(key, 0, key.length, database)).id === range;
    removeRange(this.engine.datasets, { replicaSet: 1, isWhole: false, owns, ...this.#disk && { select } });
    this.engine.commit();
  }
}

function compareStores(seed: number): void {
  const random = new SeededRandom(seed);
  const disk = new SimDisk(random);
  const stores = [new Store(disk), new Store()] as const;
  const [lazy] = stores;
  const key = () => KEYS[random.below(30)]!;
  const runIn = (database: number, ...words: string[]) =>
    assert(lazy.run(database, ...words) === stores[1].run(database, ...words), `seed ${seed}: ${words.slice(0, 3)}`);
  const run = (...words: string[]) => runIn(random.below(2), ...words);
  const remove = (range = random.below(4)) => stores.forEach((store) => store.remove(range));
  const actions = [
    () => run("MSET", ...KEYS.flatMap((name) => [name, "1"])),
    remove,
    remove,
    () => run("KEYS", "*"),
    () => run("SCAN", "0", "COUNT", "100000"),
    () => run("SWAPDB", "0", "1"),
    () => Array.from({ length: random.below(60) }, () => lazy.engine.freeSome()),
    () => {
      const group = lazy.partitioner.groupOf(random.below(2) === 0 ? 1 : "key:1");
      const groups = random.below(2) === 0 ? { together: [group] } : { together: [], moving: group };
      for (const { partitioner } of stores) partitioner.useGroups(groups);
    },
    () => {
      if (random.below(2) === 0) lazy.engine.file!.compact();
      lazy.engine.maintain();
    },
    () => {
      disk.kill();
      lazy.open();
    },
  ];
  for (let step = 0; step < 60; step++) {
    actions[step < 2 ? 0 : random.below(actions.length)]!();
    run("INCR", key());
    run("RPUSH", key(), "x");
    run("RENAME", key(), key());
    run("COPY", key(), key());
    run("MOVE", key(), "1");
    run("EXPIRE", key(), "100");
    run("DEL", key());
  }
  while (lazy.engine.freeSome());
  run("INFO", "keyspace");
  for (const database of [0, 1]) runIn(database, "MGET", ...KEYS);
}

Deno.test("a tombstone has the same result as deleting each key, also after compaction and a crash", () => {
  for (const seed of simSeeds(10)) compareStores(seed);
});

Deno.test("after a flush of all ranges, only new keys are counted, and dead ones are freed before any is evicted", () => {
  const store = new Store(new SimDisk(new SeededRandom(1)));
  const { arena, eviction } = store.engine;
  store.run(0, "MSET", ...KEYS.flatMap((key) => [key, "1"]));
  const { usedBytes } = arena;
  for (const range of [0, 1, 2, 3]) store.remove(range);
  assertEquals([arena.usedBytes, store.run(0, "DBSIZE")], [usedBytes, ":0\r\n"]);
  store.run(0, "SET", "new", "1");
  assertEquals([store.run(0, "DBSIZE"), store.run(0, "RANDOMKEY")], [":1\r\n", "$3\r\nnew\r\n"]);
  store.run(0, "CONFIG", "SET", "maxmemory", String(usedBytes >> 2), "maxmemory-policy", "allkeys-lru");
  eviction.makeRoom();
  assertGreater(usedBytes / 3, arena.usedBytes);
  assertGreater(store.engine.dataset(0).keyspace.find(encode("new")), 0);
});

const MANY_KEYS = Array.from({ length: 6 * CHECKED_AT_ONCE }, (_, i) => `q:${i * 7919}`);
const unfreedCounts = ({ nodes }: SimCluster) =>
  nodes.map(({ running }) => (running.node.dataStore as EmbeddedDataStore).engine.unfreedCount);

/** Four nodes in three racks, so that two of them have both ranges. */
async function startCluster(): Promise<SimCluster> {
  const cluster = await SimCluster.start(racks(3, 2).filter((_, i) => i !== 3 && i !== 5), {
    delayMs: 1,
    hasDisks: true,
  });
  await cluster.ready();
  assertEquals(await cluster.call(0, "MSET", ...MANY_KEYS.flatMap((key) => [key, 1])), "OK");
  await cluster.clock.run(500);
  return cluster;
}

Deno.test("FLUSHALL hides the keys of several ranges at once, and they stay deleted after a crash", async () => {
  await using cluster = await startCluster();
  assertEquals(await cluster.call(0, "FLUSHALL"), "OK");
  assertEquals(await cluster.call(0, "INCR", "q:0"), "1");
  await cluster.clock.run(100);
  assertEquals(unfreedCounts(cluster), [1, 1, 1, 1]);
  for (const node of cluster.nodes.keys()) assertEquals(await cluster.call(node, "DBSIZE"), "1");
  await cluster.crash(3);
  await cluster.restart(3);
  await cluster.clock.run(2_000);
  assertEquals(unfreedCounts(cluster), [0, 0, 0, 0]);
  assertEquals((await cluster.engines("KEYS", "*")).sort(), ["[]", "[q:0]", "[q:0]", "[q:0]"]);
});

Deno.test("a range that comes back before its keys are freed has only their current values", async () => {
  await using cluster = await startCluster();
  const engines = cluster.nodes.map(({ running }) => (running.node.dataStore as EmbeddedDataStore).engine);
  for (const engine of engines) engine.freeSome = () => false;
  const change = async (isTogether: boolean) => {
    assertEquals(cluster.nodes[0]!.running.node.groupedKeys.change("q:", isTogether), undefined);
    await untilGrouped(cluster);
  };
  await change(true);
  assert((await cluster.engines("KEYS", "*")).includes("[]"));
  assertGreater(Math.min(...engines.map(({ keyCount }) => keyCount)), CHECKED_AT_ONCE);
  await cluster.call(0, "DEL", ...MANY_KEYS.slice(100));
  await change(false);
  for (const engine of engines) while (Engine.prototype.freeSome.call(engine));
  assertEquals(engines.reduce((sum, { keyCount }) => sum + keyCount, 0), 300);
});

Deno.test("keys that expire together are removed without waiting for the periodic sweep", async () => {
  await using cluster = await startCluster();
  const script = "for _, key in ipairs(KEYS) do redis.call('SET', key, 1, 'PX', 1000) end";
  await cluster.call(0, "FLUSHALL");
  for (let i = 0; i < MANY_KEYS.length; i += 1000) {
    await cluster.call(0, "EVAL", script, 1000, ...MANY_KEYS.slice(i, i + 1000));
  }
  assertGreater(Number(await cluster.call(0, "DBSIZE")), 10_000);
  await cluster.clock.run(2_000);
  assertEquals(await cluster.engines("DBSIZE"), ["0", "0", "0", "0"]);
});
