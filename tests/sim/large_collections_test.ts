/** Compaction, snapshots and resyncs read large collections in steps, while clients change them. */
import { assert, assertEquals, assertGreater, assertLess } from "@std/assert";
import type { ValuePart } from "../../core/effects/replica_datastore.ts";
import { encode } from "../../core/lib/bytes.ts";
import type { EmbeddedDataStore } from "../../core/storage/embedded/embedded_datastore.ts";
import { completeSegments } from "../../core/storage/embedded/file/segment_names.ts";
import { EngineParts } from "../../core/storage/embedded/replica/engine_parts.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { SLICE_MS } from "../../core/system/slices.ts";
import { EngineSnapshot } from "../../protocols/redis/feed/snapshots/engine_snapshot.ts";
import { payloadOf } from "../../protocols/redis/rdb/rdb_file.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { settled } from "../support/settled.ts";
import { DATA_FILE, racks, SimCluster } from "../support/sim_cluster.ts";
import { SimDisk } from "../support/sim_disk.ts";

/** On a simulated disk, this is large. */
const ELEMENTS = 60;
const SEEDS = 12;
const LATER = "4000000000000";

/**
 * `%` is the key, `#` a random element or index, `~` a small count, and `^` the next stream id. `&` is too
 * long for a pack. The first write adds.
 */
const TYPES = {
  hash: {
    writes: [
      "HSET % # v#",
      "HSET % # a-much-longer-value-#",
      "HSET % # &&&&&&&&",
      "HDEL % # #",
      `HPEXPIREAT % ${LATER}~ FIELDS 1 #`,
      "HPERSIST % FIELDS 1 #",
    ],
    reads: ["HGETALL %", `HPEXPIRETIME % FIELDS ${ELEMENTS} ${[...Array(ELEMENTS).keys()].join(" ")}`],
  },
  set: { writes: ["SADD % m#& m#", "SREM % m#&", "SPOP %"], reads: ["SMEMBERS %"] },
  // It gains and loses an order of its own.
  small: { writes: ["SADD % m# # n#", "SREM % m# #", "SADD % &", "SREM % &"], reads: ["SMEMBERS %"] },
  sorted: {
    writes: ["ZADD % # m#&", "ZINCRBY % ~ m#&", "ZREM % m#&", "ZREMRANGEBYRANK % 0 ~"],
    reads: ["ZRANGE % 0 -1 WITHSCORES"],
  },
  list: {
    writes: [
      "RPUSH % #",
      "LPUSH % # # # #",
      "LPOP % ~",
      "RPOP % ~",
      "LSET % # x",
      "LINSERT % BEFORE # y",
      "LINSERT % AFTER # #",
      "LREM % ~ #",
      "LREM % -2 #",
      "LTRIM % ~ -2",
      "LMOVE % % RIGHT LEFT",
    ],
    reads: ["LRANGE % 0 -1"],
  },
  stream: {
    writes: [
      "XADD % ^ f #",
      "XDEL % #-0",
      "XTRIM % MAXLEN 5~",
      "XGROUP CREATE % g 0",
      "XREADGROUP GROUP g c COUNT 2 STREAMS % >",
    ],
    reads: ["XRANGE % - +", "XINFO STREAM %", "XPENDING % g"],
  },
};
const KEYS = Object.keys(TYPES) as (keyof typeof TYPES)[];
const RARE_WRITES = [`PEXPIREAT % ${LATER}`, "PERSIST %", "RENAME % %2", "RENAME %2 %", "COPY %2 % REPLACE", "DEL %"];
const READS = KEYS.flatMap((type) =>
  [type, `${type}2`].flatMap((key) => [...TYPES[type].reads, "PEXPIRETIME %"].map((read) => read.replace("%", key)))
);

class Writes {
  #lastId = 0;
  constructor(readonly random: SeededRandom) {}

  initial(): string[] {
    return KEYS.flatMap((key) => Array.from({ length: ELEMENTS }, () => this.#fill(TYPES[key].writes[0]!, key)));
  }
  next(): string {
    const key = this.#pick(KEYS);
    const { writes } = TYPES[key];
    return this.#fill(
      this.#pick(this.random.below(150) === 0 ? RARE_WRITES : [writes[0]!, writes[0]!, ...writes]),
      key,
    );
  }
  #pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)]!;
  }
  #fill(line: string, key: string): string {
    return line.replaceAll("%", key).replaceAll("&", "x".repeat(130)).replace("^", () => `${++this.#lastId}-0`)
      .replace(/[#~]/g, (sign) => String(this.random.below(sign === "#" ? ELEMENTS : 3)));
  }
}

/** An engine whose slices have a single step. */
function start(seed: number, path: string) {
  const random = new SeededRandom(seed);
  const [disk, writes] = [new SimDisk(random), new Writes(random)];
  const redis = new EmbeddedRedis(path, seed, disk.files);
  let now = 0;
  redis.clock.now = () => now += SLICE_MS;
  for (const line of writes.initial()) redis.run(line);
  const write = () => {
    for (let count = random.below(2 + seed % 5); count > 0; count--) redis.run(writes.next());
    if (random.below(4) > 0) return;
    // A script is undone.
    const { undo } = redis.engine;
    const savepoint = undo.open();
    for (let i = 0; i < 4; i++) redis.run(writes.next());
    assert(undo.rollBack(savepoint));
    undo.close();
    redis.engine.commit();
  };
  return { redis, disk, random, write };
}
const contentOf = (redis: EmbeddedRedis) => READS.map((read) => `${read}: ${redis.run(read)}`);

Deno.test("compaction rewrites large collections in steps, and the process can stop after any of them", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { redis, disk, random, write } = start(seed, DATA_FILE);
    const assertStored = () => {
      using restarted = new EmbeddedRedis(DATA_FILE, seed, disk.afterPowerFailure(1).files);
      assertEquals(contentOf(restarted), contentOf(redis), `seed ${seed}`);
      assertEquals(restarted.engine.staging?.index.size() ?? 0, 0);
    };
    const file = redis.engine.file!;
    let steps = 0;
    for (let round = 0; round < 2; round++) {
      file.compact();
      await settled();
      const old = completeSegments(disk.files, DATA_FILE);
      for (; old.some((path) => disk.files.stat(path) !== undefined); write()) {
        assertLess(++steps, 5000, `seed ${seed}`);
        file.maintain();
        await Promise.resolve();
        if (random.below(30) === 0) assertStored();
      }
      assertStored();
    }
    assertGreater(steps, 2 * ELEMENTS);
    assertEquals(disk.files.stat(`${DATA_FILE}.1`), undefined);
    redis[Symbol.dispose]();
  }
});

Deno.test("writes to a single collection don't begin a segment each", async () => {
  const disk = new SimDisk(new SeededRandom(1));
  using redis = new EmbeddedRedis(DATA_FILE, 1, disk.files);
  redis.run("RPUSH list a");
  for (let i = 0; i < 300; i++) {
    redis.args("RPUSH", "list", "x".repeat(1000));
    // The disk's first check begins the second segment.
    await Promise.resolve();
    redis.engine.maintain();
  }
  assertLess(disk.files.list("/").length, 100);
});

Deno.test("compaction allows for data that is larger in the file than in memory", async () => {
  const disk = new SimDisk(new SeededRandom(1));
  using redis = new EmbeddedRedis(DATA_FILE, 1, disk.files);
  const file = redis.engine.file!;
  const maintain = async () => {
    for (let i = 0; i < 50; i++, await settled()) file.maintain();
  };
  for (let i = 0; i < 4000; i++) redis.run(`XADD x${Math.floor(i / 100)} * temperature ${i % 9} humidity 1 pressure 2`);
  const { bytes } = file.segments;
  assertGreater(bytes, 4 * redis.engine.dataBytes);
  await maintain();
  const segments = completeSegments(disk.files, DATA_FILE);
  await maintain();
  assertEquals(completeSegments(disk.files, DATA_FILE), segments, "nothing is left to gain");
  for (let i = 0; i < 40; i++) if (i % 10 !== 0) redis.run(`DEL x${i}`);
  await maintain();
  assertLess(file.segments.bytes, bytes / 3);
});

Deno.test("a snapshot has large collections as they were at its start", () => {
  // A snapshot doesn't keep the order of fields and members.
  const unordered = (
    redis: EmbeddedRedis,
  ) => [redis.run("DEBUG DIGEST"), ...contentOf(redis).filter((line) => !/^(HGETALL|SMEMBERS)/.test(line))];
  for (let seed = 1; seed <= 3 * SEEDS; seed++) {
    const { redis, redis: { engine, executor }, write } = start(seed, ":memory:");
    for (let i = 0; i < 20; i++) write();
    const expected = unordered(redis);
    assert(!expected[0]!.startsWith("-"), expected[0]);
    using restored = new EmbeddedRedis();
    let steps = 0;
    for (const snapshot = new EngineSnapshot(engine, executor); !snapshot.isDone; write(), steps++) {
      assertEquals(snapshot.problem, undefined);
      const entry = snapshot.next();
      if (entry === undefined) continue;
      assertEquals(restored.args("RESTORE", entry.key, String(entry.expiresAt), payloadOf(entry), "ABSTTL"), "OK");
    }
    assertEquals(unordered(restored), expected, `seed ${seed}`);
    assertGreater(steps, 2 * KEYS.length);
  }
});

Deno.test("a deleted collection is freed when the snapshot that reads it ends", () => {
  const { redis, redis: { engine, engine: { arena }, executor } } = start(1, ":memory:");
  const { usedBytes } = arena;
  const snapshot = new EngineSnapshot(engine, executor);
  redis.args("DEL", ...KEYS);
  assertGreater(arena.usedBytes, usedBytes / 2);
  snapshot.close();
  assertLess(arena.usedBytes, usedBytes / 20);
});

function recordParts() {
  const all: ValuePart[] = [];
  const { apply } = EngineParts.prototype;
  EngineParts.prototype.apply = function (parts) {
    all.push(...parts);
    return apply.call(this, parts);
  };
  return { all, [Symbol.dispose]: () => void (EngineParts.prototype.apply = apply) };
}

for (let seed = 1; seed <= 4; seed++) {
  Deno.test(`a resync of large collections ends while they keep changing, seed ${seed}`, async () => {
    const conf = { replication: "ordered", copyRate: 16 * 1024 } as const;
    await using cluster = await SimCluster.start(racks(3), { seed, hasDisks: true, delayMs: 1, conf });
    await cluster.ready();
    const random = new SeededRandom(seed);
    const writes = new Writes(random);
    const client = await cluster.connect(0);
    await client.pipeline(writes.initial().map((line) => line.split(" ")));
    // The scan takes long enough for the collections to change, so they are copied twice.
    await client.pipeline(Array.from({ length: 100 }, (_, i) => ["SET", i, i]));
    using parts = recordParts();
    await cluster.crash(2);
    cluster.disks[2] = new SimDisk(random);
    await cluster.restart(2);
    const copies = () => cluster.nodes[2]!.running.node.insight.whyNotReady() !== undefined;
    let [rounds, crashesAfter] = [0, seed % 2 === 0 ? 10 + 35 * seed % 130 : Infinity];
    for (; copies(); await cluster.clock.run(5)) {
      assertLess(++rounds, 5000);
      await client.pipeline(
        [writes.next(), writes.next(), "RPOPLPUSH list list2", "RPOPLPUSH list2 list", "ZRANGESTORE sorted2 sorted 0 2"]
          .map((line) => line.split(" ")),
      );
      if (parts.all.length < crashesAfter) continue;
      crashesAfter = Infinity;
      await cluster.crash(2);
      await cluster.restart(2);
    }
    assertGreater(parts.all.filter(({ isLast }) => isLast).length, KEYS.length);
    await cluster.clock.run(500);
    for (const isRestarted of [false, true]) {
      if (isRestarted) await cluster.reconfigure(2, {});
      for (const read of READS) {
        const [first, , copy] = await cluster.engines(...read.split(" "));
        assertEquals(copy, first, read);
      }
    }
  });
}

for (const kind of ["verification", "automatic repair"]) {
  Deno.test(`the ${kind} sends followers a large collection in parts, and keeps the quorum`, async () => {
    await using cluster = await SimCluster.start(racks(3), { delayMs: 1, conf: { replication: "ordered" } });
    await cluster.ready();
    const client = await cluster.connect(0);
    await client.call("SELECT", 1);
    await client.call("HSET", "h", ...Array.from({ length: 300 }, (_, i) => [i, "x".repeat(4000)]).flat());
    await cluster.clock.run(500);
    const nodes = cluster.nodes.map(({ running }) => running.node);
    const replicas = nodes.map(({ logs }) => logs.status.replicas[0]!);
    const followers = [0, 1, 2].filter((i) => !replicas[i]!.isPrimary);
    for (const i of followers) {
      const { keyspace, hashes } = (nodes[i]!.dataStore as EmbeddedDataStore).engine.dataset(1);
      hashes.set(keyspace.find(encode("h")), encode("7"), encode(`wrong ${i}`));
    }
    using parts = recordParts();
    const { verifier, autoRepair } = nodes[followers[0]!]!;
    if (kind === "verification") verifier.start({ repairs: true, keysPerSecond: 100_000 });
    else autoRepair.request("a test");
    const { end } = replicas[0]!.log;
    await cluster.clock.until(() => {
      assertGreater(replicas.filter(({ log }) => log.canVote).length, 1);
      return verifier.report?.state !== "running" && !nodes.some(({ autoRepair }) => autoRepair.isPending);
    }, 120_000);
    assertEquals(parts.all.filter(({ isLast }) => isLast).length, 2);
    assertEquals(replicas[0]!.log.end, end, "the value isn't logged");
    assertEquals(
      nodes.reduce((sum, { autoRepair }) => sum + autoRepair.repairedKeys, verifier.report?.repairedKeys ?? 0),
      1,
    );
  });
}
