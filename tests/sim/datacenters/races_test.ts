/** Writes that race in several datacenters end as in one datastore that ran them in the order of their times. */
import { assertEquals } from "@std/assert";
import { SeededRandom } from "../../../core/system/random.ts";
import { isNote } from "../../../core/effects/conditions.ts";
import { STEPS_MAX } from "../../../core/replication/log/timeline.ts";
import { racks, show, SimCluster } from "../../support/sim_cluster.ts";
import type { Plan } from "./plan.ts";
import { countSnapshots, settledKeys } from "./snapshots.ts";
import { Datacenters } from "./world.ts";

const [T, LATER, LATEST] = [4_000_000_000, 4_100_000_000, 4_200_000_000];
const FIELD = "FIELDS 1 f";

/**
 * The first step is replicated before a cut. The others take turns in the datacenters, and each passes its condition
 * there. `;` separates commands, `%` stands for the key, and `%2` for a second one.
 */
type Race = string;

/** A snapshot decides whether these keep their expiry times. */
const EXPIRING: readonly Race[] = [
  `SADD % m | DEL %; SADD % n | EXPIREAT % ${T}; SADD % n`,
  `SADD % m; EXPIREAT % ${T} | SADD % n | SREM % m`,
  `SADD % m; EXPIREAT % ${T} | SREM % m | SADD % n`,
];

/** Unlike one datastore, the datacenters keep this expiry time, because the increment's client sets none. */
const RESET: Race = `SET % 5 EXAT ${T} | DEL % | INCR %`;

/** The entries decide these. */
const DECIDED: readonly Race[] = [
  `SET % 0 | DEL % | SET % 1 XX EXAT ${T}`,
  "SET % 0 | SET % a | SET % b XX",
  "SET % 0 | SET % a XX | SET % b XX | SET % c XX | SET % d XX",
  "SET % 0 | DEL % | SET % a XX | SET % b NX | SET % c XX KEEPTTL",
  " | SET % fresh | SET % stale NX",
  " | SET % fresh | SETNX % stale",
  ` | SET % a NX | SET % b NX EXAT ${T}`,
  " | SET % 1 NX | SET % 5 NX | INCR % | INCR %",
  " | INCR % | SET % 5 NX | INCR %",
  " | HSET % f 1 | SET % 5 NX",
  " | SET % stale NX | SET % fresh",
  " | SET % stale NX | DEL %",
  "SET % 0 | SET % fresh | SET % stale IFEQ 0",
  "SET % 0 | SET % 0 | SET % fresh IFEQ 0",
  "SET % 0 | SET % 1 | SET % stale IFNE 1",
  `SET % 0 | EXPIREAT % ${T} | SET % 1 KEEPTTL`,
  "SET % 0 | SET % a KEEPTTL | SET % b KEEPTTL | SET % c KEEPTTL",
  `SET % 0 | EXPIREAT % ${T} | EXPIREAT % ${LATER} NX`,
  `SET % 0 EXAT ${T} | PERSIST % | EXPIREAT % ${LATER} XX`,
  `SET % 0 EXAT ${T} | EXPIREAT % ${LATEST} | EXPIREAT % ${LATER} GT`,
  `SET % 0 EXAT ${LATEST} | EXPIREAT % ${T} | EXPIREAT % ${LATER} LT`,
  `SET % 0 EXAT ${T} | SET % 1 | EXPIREAT % ${LATER} GT`,
  ` | INCR %; EXPIREAT % ${T} NX | MULTI; INCR %; EXPIREAT % ${LATER} NX; EXEC`,
  "HSET % g 0 | HSET % f fresh | HSETNX % f stale",
  " | HSETNX % f a | HSETNX % f b",
  "HSET % g 0 | HINCRBY % f 1 | HSETNX % f 7 | HINCRBY % f 2 | HINCRBY % f 4",
  "ZADD % 0 m 0 n 0 x 0 y | ZREM % m | ZADD % XX 2 m 3 n 4 o",
  "ZADD % 0 m 0 n | DEL % | ZADD % XX 2 m",
  "ZADD % 0 m | ZADD % XX 1 m | ZADD % XX 2 m | ZADD % XX 3 m",
  "ZADD % 0 n | ZADD % NX 1 m | ZADD % NX 2 m 3 o 4 n",
  "ZADD % 0 m 0 n 0 x 0 y | ZREM % m | ZADD % XX INCR 2 m",
  "ZADD % 0 n | GEOADD % 1 1 m | GEOADD % NX 2 2 m 3 3 o",
  "XGROUP CREATE % g 0 MKSTREAM | DEL % | XADD % NOMKSTREAM 2-1 f 1",
  "SET % 0 | DEL % | EVAL SCRIPT 1 % SET 1 XX",
  ` | SET % a | EVAL SCRIPT 1 % SET b NX EX 1000000`,
  `SET % 0 EXAT ${T} | EXPIREAT % ${LATEST} | EVAL SCRIPT 1 % EXPIREAT ${LATER} GT`,
];
/** These need Redis 8. */
const LATER_COMMANDS: readonly Race[] = [
  "SET % mine | SET % theirs | DELEX % IFEQ mine",
  `HSET % f token g 0 x 0 | HDEL % f | HEXPIREAT % ${T} ${FIELD}`,
  `HSET % f token g 0 | DEL % | HEXPIREAT % ${T} ${FIELD}`,
  `HSET % f old | HSET % f new | HEXPIREAT % ${T} ${FIELD}`,
  `HSET % f 10 | HINCRBY % f 5 | HEXPIREAT % ${T} ${FIELD}`,
  `HSET % f 10; HEXPIREAT % ${T} ${FIELD} | HEXPIREAT % ${LATER} ${FIELD} | HINCRBY % f 5`,
  `HSET % f 1 | HEXPIREAT % ${T} ${FIELD} | HEXPIREAT % ${LATER} ${FIELD} | HEXPIREAT % ${LATEST} ${FIELD}`,
  `HSET % f 1 | HEXPIREAT % ${T} ${FIELD} | HEXPIREAT % ${LATER} NX ${FIELD}`,
  `HSET % f 1 g 0 x 0; HEXPIREAT % ${T} ${FIELD} | HDEL % f | HPERSIST % ${FIELD}`,
  `HSET % f old | HSET % f new | HGETEX % EXAT ${T} ${FIELD}`,
  "HSET % g 0 | HSET % f new | HGETEX % PERSIST FIELDS 2 f g",
  `HSET % g 0 x 0 y 0 | HSET % f fresh | HSETEX % FNX EXAT ${T} FIELDS 2 f stale h stale`,
  `HSET % f 0 g 0 x 0 | HDEL % f | HSETEX % FXX ${FIELD} 1`,
];
/** A datacenter has to adopt the value of the one that got these in order. */
const SETTLED: readonly Race[] = [
  " | SET % fresh | MSETNX % stale %2 stale",
  " | SET %2 fresh | MSETNX % stale %2 stale",
  "SET % 0 | INCR % | SET % stale IFEQ 0",
  "SADD % m n | SREM % m | SMOVE % %2 m",
  "SADD % m n; SADD %2 m | SREM % m | SMOVE % %2 m",
  "RPUSH % a | DEL % | LPUSHX % b",
  "SET % 0 | DEL % | RENAME % %2",
  "SET % 0 | SET % fresh | RENAME % %2",
  "SET % 0 KEEPTTL | SET % 1 KEEPTTL | SET % stale IFNE 1",
  "SET % stale | SET %2 fresh | RENAMENX % %2",
  "SET % stale | SET %2 fresh | COPY % %2",
  "SET % stale | SET % fresh | COPY % %2",
  "SADD % a | SADD % b | SUNIONSTORE %2 %",
  "SET % 9223372036854775800 | INCRBY % 5 | INCRBY % 4",
];
const ITEMS: readonly Race[] = [
  " | set % 0 0 1/a | add % 0 0 1/b",
  " | add % 0 0 1/a | add % 0 0 1/b",
  " | add % 0 0 1/0; incr % 2 | add % 0 0 1/0; incr % 3",
  " | add % 0 0 1/a; append % 0 0 1/b | ms % 1 ME/c",
  " | ma % N0 J5 D2 | ma % N0 J5 D3",
  "set % 0 0 1/1 | delete % | ma % N0 J5 D3",
  "set % 0 0 1/a | delete % | replace % 0 0 1/b",
  "set % 0 0 1/a | delete % | ms % 1 MR/b",
  "set % 0 0 1/a | delete % | append % 0 0 1/b",
  "set % 0 0 1/a | delete % | touch % 1000",
  "set % 0 0 1/a | set % 0 0 1/b | append % 0 0 1/c",
  "set % 0 0 1/a | touch % 0 | cas % 0 0 1 CAS/b",
  "set % 0 0 1/a | replace % 0 0 1/b | replace % 0 0 1/c | replace % 0 0 1/d",
];
/** In one Memcached, the later write would have had the CAS value from before the cut. */
const STALE_TOKENS: readonly Race[] = [
  "set % 0 0 1/a | set % 0 0 1/a | cas % 0 0 1 CAS/b",
  "set % 0 0 1/a | cas % 0 0 1 CAS/b | cas % 0 0 1 CAS/c",
  "set % 0 0 1/1 | incr % 1 | cas % 0 0 1 CAS/c",
  "set % 0 0 1/a | append % 0 0 1/b | ms % 1 CCAS/c",
  "set % 0 0 1/a | set % 0 0 1/b | md % CCAS",
  "set % 0 0 1/a | delete % | cas % 0 0 1 CAS/b",
];

const SCRIPT = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))";
const READS: Readonly<Record<string, string>> = {
  none: "EXISTS %",
  string: "GET %",
  hash: "HMGET % f g h",
  set: "SORT_RO % ALPHA",
  zset: "ZRANGE % 0 -1 WITHSCORES",
  list: "LRANGE % 0 -1",
  stream: "XRANGE % - +",
};

function start(plan: Partial<Plan>): Promise<Datacenters> {
  const defaults = { datacenters: 2, racks: 1, store: "embedded", faults: [], writes: 0 } as const;
  return Datacenters.start({ ...defaults, ...plan }, 1, new SeededRandom(1));
}

async function failOverAll(world: Datacenters): Promise<void> {
  for (const datacenter of world.numbers) await world.failOver(datacenter);
}

async function run(world: Datacenters, datacenter: number, step: string, key: string): Promise<string> {
  const commands = step.replaceAll("%", key).split(";").map((command) => command.trim()).filter(Boolean);
  if (commands.length === 0) return "";
  if (!world.plan.store.startsWith("memcached")) {
    const words = commands.map((command) => command.split(" ").map((word) => word === "SCRIPT" ? SCRIPT : word));
    return show(await world.callAll(datacenter, words));
  }
  const token = step.includes("CAS") ? (await world.callMemcached(datacenter, `mg ${key} c`))[0]!.split(" c")[1] : "";
  const requests = commands.join("\r\n").replaceAll("/", "\r\n").replace("CAS", token ?? "1");
  return (await world.callMemcached(datacenter, requests)).join(" ");
}

async function read(world: Datacenters, datacenter: number, key: string): Promise<string> {
  if (world.plan.store.startsWith("memcached")) return await run(world, datacenter, "mg % v", key);
  const values = await Array.fromAsync([key, `${key}2`], async (name) => {
    const type = await run(world, datacenter, "TYPE %", name);
    const hasFieldTimes = type === "hash" && world.plan.store !== "redis";
    const reads = [READS[type]!, "EXPIRETIME %", ...hasFieldTimes ? ["HEXPIRETIME % FIELDS 2 f g"] : []];
    return await Array.fromAsync(reads, (command) => run(world, datacenter, command, name));
  });
  return values.join("; ");
}

/** What happens before the cut begins, before it ends, and right after that. */
type Events = Partial<Record<"before" | "meanwhile" | "afterwards", () => Promise<void>>>;

/** Each race runs with either datacenter first, and in only one. */
async function check(world: Datacenters, races: readonly Race[], events: Events = {}): Promise<void> {
  const { clock } = world.cluster;
  const steps = races.map((race) => race.split("|"));
  const keyOf = (race: number, first: number | "alone") => `{${race}-${first}}`;
  const firsts = [0, 1, "alone"] as const;
  for (const [i, [before]] of steps.entries()) {
    for (const first of firsts) await run(world, 0, before!, keyOf(i, first));
  }
  await clock.run(500);
  await events.before?.();
  for (const datacenter of world.numbers) world.isolate(datacenter);
  for (const [i, [, ...writes]] of steps.entries()) {
    for (const [turn, write] of writes.entries()) {
      for (const first of [0, 1]) await run(world, (first + turn) % world.numbers.length, write, keyOf(i, first));
      if (turn === 0 || !STALE_TOKENS.includes(races[i]!)) await run(world, 0, write, keyOf(i, "alone"));
    }
  }
  if (races.includes(RESET)) await run(world, 0, `EXPIREAT % ${T}`, keyOf(races.indexOf(RESET), "alone"));
  await events.meanwhile?.();
  world.heal();
  await events.afterwards?.();
  await clock.run(8000);
  const wrong: string[] = [];
  for (const [i, race] of races.entries()) {
    const right = await read(world, 0, keyOf(i, "alone"));
    for (const first of [0, 1]) {
      const found = await Array.fromAsync(world.numbers, (datacenter) => read(world, datacenter, keyOf(i, first)));
      if (found.some((value) => value !== right)) wrong.push(`${race}: ${found.join(" and ")}, not ${right}`);
    }
  }
  assertEquals(wrong, []);
}

Deno.test("conditions are tested again, and no value has to be sent", async () => {
  await using world = await start({});
  const races = [...DECIDED, ...LATER_COMMANDS];
  await check(world, races);
  assertEquals([...new Set(settledKeys(world.cluster).map((key) => races[parseInt(key.slice(1))]))], []);
});

Deno.test("conditions on several keys, and keys that are derived from others, follow the order of the times", async () => {
  await using world = await start({});
  await check(world, [...SETTLED, ` | SET % fresh | MSETEX 2 % stale %2 stale NX EXAT ${T}`]);
});

Deno.test("conditions are tested again in front of Redis", async () => {
  await using world = await start({ store: "redis" });
  // The simulated server runs no scripts.
  await check(world, [...DECIDED, ...SETTLED].filter((race) => !race.includes("EVAL")));
});

Deno.test("new primaries test the conditions of their predecessors", async () => {
  await using world = await start({ racks: 3 });
  await check(world, [...DECIDED, ...LATER_COMMANDS], { meanwhile: () => failOverAll(world) });
});

for (const failing of [[0], [1], [0, 1]]) {
  Deno.test(`conflicts are settled although the primaries that found them fail: ${failing}`, async () => {
    await using world = await start({ racks: 3 });
    const { clock, nodes } = world.cluster;
    const hasConflicts = () =>
      nodes.some(({ running }) => running.node.logs.status.replicas[0]!.datacenters.unsettledKeys > 0);
    await check(world, [...SETTLED, ...EXPIRING, RESET], {
      // The new primaries haven't seen the first steps.
      before: () => clock.run(5000).then(() => failOverAll(world)),
      async afterwards() {
        await clock.until(hasConflicts);
        await clock.run(100);
        for (const datacenter of failing) await world.failOver(datacenter);
      },
    });
  });
}

Deno.test("conditions are tested again in three datacenters", async () => {
  await using world = await start({ datacenters: 3 });
  await check(world, [
    ...[...DECIDED, ...LATER_COMMANDS, ...SETTLED].filter((race) => race.split("|").length === 3),
    " | SET % a NX | SET % b NX | SET % c NX",
    " | SET % a | DEL % | SET % c NX",
    "SET % 0 | DEL % | SET % a XX | INCR %",
    `HSET % f 1 g 1 | HDEL % f | HINCRBY % f 1 | HEXPIREAT % ${T} ${FIELD}`,
  ]);
});

for (const store of ["memcached", "memcached-server"] as const) {
  Deno.test(`the conditions of items are tested again (${store})`, async () => {
    await using world = await start({ store });
    await check(world, [...ITEMS, ...STALE_TOKENS]);
  });
}

for (const store of ["embedded", "redis"] as const) {
  Deno.test(`a condition sees the expiry times as of its own time (${store})`, async () => {
    await using world = await start({ store });
    const { clock } = world.cluster;
    await run(world, 0, "SET renewed first PX 1500", "");
    await clock.run(200);
    world.isolate(0);
    await run(world, 0, "SET ended first PX 500; SET held first PX 2500; PEXPIRE renewed 100000", "");
    await clock.run(2000);
    for (const key of ["ended", "held", "renewed"]) assertEquals(await run(world, 1, "SET % second NX", key), "OK");
    await clock.run(2000);
    world.heal();
    await clock.run(8000);
    const values = await world.cluster.engines("MGET", "ended", "held", "renewed");
    assertEquals(values, ["[second nil first]", "[second nil first]"]);
  });
}

for (const first of [0, 1]) {
  Deno.test(`flushes and swaps follow the order of the times, with datacenter ${first} first`, async () => {
    await using world = await start({});
    const races = [
      ["SET a 0", "FLUSHDB", "SET a 1 XX; SET b 1 NX", "[nil 1] [nil nil] [nil nil]"],
      ["SET a 0", "SET b 1", "SWAPDB 0 1", "[nil nil] [0 1] [nil nil]"],
      ["SET a 0", "SWAPDB 0 1", "SET b 1", "[nil 1] [0 nil] [nil nil]"],
      ["SET a 0; SELECT 1; SET b 1", "SWAPDB 0 1", "SWAPDB 1 2", "[nil 1] [nil nil] [0 nil]"],
      ["SET a 0; SELECT 1; SET b 1", "FLUSHDB", "SWAPDB 0 1", "[nil 1] [nil nil] [nil nil]"],
      ["SET a 0; SELECT 1; SET b 1", "SWAPDB 0 1", "FLUSHDB", "[nil nil] [0 nil] [nil nil]"],
      ["SET a 0; SELECT 1; SET b 1", "SWAPDB 0 1|SET b 2", "SWAPDB 1 2", "[nil 2] [nil nil] [0 nil]"],
    ] as const;
    for (const [before, earlier, later, right] of races) {
      await run(world, 0, `FLUSHALL; ${before}`, "");
      await world.cluster.clock.run(500);
      world.isolate(0);
      const [early, last = ""] = earlier.split("|");
      for (const [turn, step] of [early!, later, last].entries()) await run(world, (first + turn) % 2, step, "");
      world.heal();
      await world.cluster.clock.run(15_000);
      for (const datacenter of world.numbers) {
        const found = await Array.fromAsync([0, 1, 2], (db) => run(world, datacenter, `SELECT ${db}; MGET a b`, ""));
        assertEquals(found.join(" "), right, `${earlier}, ${later}, in datacenter ${datacenter}`);
      }
    }
  });
}

Deno.test("a cluster that may return to the previous release logs no conditions, and the later write wins", async () => {
  await using world = await start({ isHeld: true });
  world.isolate(0);
  for (const datacenter of world.numbers) await run(world, datacenter, `SET k of${datacenter} NX; HSETNX h f 1`, "");
  world.heal();
  await world.cluster.clock.run(5000);
  assertEquals(await world.cluster.engines("GET", "k"), ["of1", "of1"]);
  const { log } = world.cluster.nodes[0]!.running.node.logs.status.replicas[0]!;
  assertEquals(log.slice(log.oldest).flatMap(({ effects }) => effects.filter(isNote)), []);
});

Deno.test("a key with more changes than its timeline holds is settled", async () => {
  await using world = await start({});
  await run(world, 0, "SET k 0", "");
  await world.cluster.clock.run(500);
  world.isolate(0);
  await run(world, 0, "DEL k", "");
  await world.callAll(1, Array.from({ length: STEPS_MAX + 100 }, (_, i) => ["SET", "k", i, "XX"]));
  world.heal();
  await world.cluster.clock.run(8000);
  const [here, there] = await world.cluster.engines("GET", "k");
  assertEquals([here, countSnapshots(world.cluster) > 0], [there, true]);
});

Deno.test("an increment counts once although a later expiry time of its field has overtaken it", async () => {
  const locations = ["dc1", "dc2", "dc3"].flatMap((name) => racks(1, 1, name));
  await using cluster = await SimCluster.start(locations, { delayMs: 1, conf: { replication: "ordered" } });
  await cluster.ready();
  await cluster.call(0, "HSET", "hash", "other", 1);
  await cluster.clock.run(500);
  cluster.cut(0, 1);
  await cluster.call(0, "HINCRBY", "hash", "count", 5);
  await cluster.clock.run(50);
  await cluster.call(2, "HEXPIREAT", "hash", 4_000_000_000, "LT", "FIELDS", 1, "count");
  await cluster.clock.run(50);
  cluster.heal(0, 1);
  await cluster.clock.run(8000);
  assertEquals(await cluster.engines("HGET", "hash", "count"), ["5", "5", "5"]);
});
