/** The manual's table of conflicts, and what settling them costs. */
import { assert, assertEquals } from "@std/assert";
import { EntryLog } from "../../../core/replication/log/entry_log.ts";
import { PartHistory } from "../../../core/replication/log/part_history.ts";
import { AppendOrder } from "../../../core/replication/replica/datacenters/append_orders.ts";
import { STEP_ENTRIES } from "../../../core/replication/replica/datacenters/key_index.ts";
import { RecentChanges } from "../../../core/replication/replica/datacenters/recent_changes.ts";
import { testOrdered } from "../../support/ordered_cluster.ts";
import { racks, type SimClient, SimCluster } from "../../support/sim_cluster.ts";
import { countSnapshots, settledKeys } from "./snapshots.ts";

const locations = [...racks(1), ...racks(1, 1, "dc2")];
const [SOON, LATER] = [4_000_000_000, 4_100_000_000];

/** The writes before the cut, the earlier and the later write, a read, and its reply. */
type Case = readonly [string, string, string, string, string | number];
const merged: readonly Case[] = [
  ["SET % 0", "SET % 1", "SET % 2", "GET %", 2],
  ["SET % 0", "SET % 10", "INCR %", "GET %", 11],
  ["SET % 0", "INCR %", "DEL %", "EXISTS %", 0],
  ["HSET % f 0", "HSET % f old g old", "HSET % f new", "HMGET % f g", "[new old]"],
  ["HSET % f 0 g 0", "HDEL % f", "HSET % f new", "HGET % f", "new"],
  ["HSET % f 0 g 0", "HSET % f 1", "HDEL % f", "HEXISTS % f", 0],
  ["HSET % f 0", "HSET % f 10", "HINCRBY % f 1", "HGET % f", 11],
  ["SADD % m n", "SREM % m", "SADD % m", "SISMEMBER % m", 1],
  ["ZADD % 0 m", "ZADD % 2 m", "ZADD % 1 m", "ZSCORE % m", 1],
  ["ZADD % 0 m", "ZADD % GT 2 m", "ZADD % GT 1 m", "ZSCORE % m", 2],
  ["ZADD % 0 m", "ZINCRBY % 0.5 m", "ZINCRBY % 0.25 n", "ZRANGE % 0 -1 WITHSCORES", "[n 0.25 m 0.5]"],
  ["SADD % m n o p", "SREM % m", "SMOVE % % m; SMOVE % %moved n", "SCARD %", 2],
  ["ZADD % 1 a 5 b 6 c", "ZADD % 7 d", "ZREMRANGEBYSCORE % 0 2; ZADD % 8 e", "ZRANGE % 0 -1", "[b c d e]"],
  ["ZADD % 1 a 5 b 6 c", "ZREMRANGEBYRANK % 0 -3", "ZADD % 0 d", "ZRANGE % 0 -1", "[d b c]"],
  ["ZADD % 0 a 0 b 0 c", "ZREMRANGEBYLEX % - (b", "ZADD % 0 a", "ZRANGE % 0 -1", "[a b c]"],
  ["SETBIT % 1 1", "SETBIT % 7 1; SETBIT % 8 1", "SETBIT % 7 0", "BITCOUNT %", 2],
  ["SET % 0", `EXPIREAT % ${LATER}`, `EXPIREAT % ${SOON}`, "EXPIRETIME %", SOON],
  ["SET % 0", `EXPIREAT % ${SOON}`, "PERSIST %", "TTL %", -1],
];
const settled: readonly Case[] = [
  ["DEL %", "RPUSH % a", "RPUSH % b", "LRANGE % 0 -1", "[a b]"],
  ["DEL %", "RPUSH % job; RPUSH % job", "RPUSH % job; LPOP %", "LLEN %", 2],
  ["SET % x", "APPEND % a", "APPEND % b", "GET %", "xab"],
  ["DEL %", "INCR %", "SADD % m", "TYPE %", "string"],
  [`SET % 5 PXAT ${SOON}000`, "DEL %", "INCR %", "EXPIRETIME %", SOON],
  [`SET % 5 PXAT ${SOON}000`, "DEL %", "MULTI; INCRBY % 3; DECR %; EXEC", "EXPIRETIME %", SOON],
  [`SET % 5 PXAT ${SOON}000`, "DEL %", "INCRBY % 3; DECR %", "GET %", 2],
  ["SET % 5", "DEL %", "INCR %", "TTL %", -1],
  ["SADD % m", "DEL %; SADD % n", `EXPIREAT % ${SOON}; SADD % n`, "EXPIRETIME %", SOON],
  [`SADD % m; EXPIREAT % ${SOON}`, "SADD % n", "SREM % m", "EXPIRETIME %", SOON],
  [`SADD % m; EXPIREAT % ${SOON}`, "SREM % m", "SADD % n", "TTL %", -1],
];

async function run(client: SimClient, line: string, key: string): Promise<void> {
  await client.pipeline(line.split("; ").map((command) => command.replaceAll("%", key).split(" ")));
}

for (const [name, cases] of Object.entries({ merged, settled })) {
  testOrdered(`${name} conflicts end as in timestamp order, whichever datacenter writes later`, async (start) => {
    await using cluster = await start(locations);
    const clients = [await cluster.connect(0), await cluster.connect(1)];
    const keys = cases.flatMap((steps, i) => [0, 1].map((first) => ({ key: `key${i}-${first}`, steps, first })));
    for (const { key, steps } of keys) await run(clients[0]!, steps[0], key);
    await cluster.clock.run(500);
    cluster.cut(0, 1);
    for (const { key, steps, first } of keys) await run(clients[first]!, steps[1], key);
    for (const { key, steps, first } of keys) await run(clients[1 - first]!, steps[2], key);
    cluster.heal(0, 1);
    await cluster.clock.run(8000);
    for (const { key, steps } of keys) {
      const reply = `${steps[4]}`;
      assertEquals(await cluster.engines(...steps[3].replace("%", key).split(" ")), [reply, reply], steps.join(" | "));
    }
    assertEquals(countSnapshots(cluster) > 0, name === "settled", settledKeys(cluster).join());
  });
}

testOrdered("a shared leaderboard is settled once, while both datacenters keep writing to it", async (start) => {
  await using cluster = await start(locations, {}, 30);
  const clients = [await cluster.connect(0), await cluster.connect(1)];
  for (let i = 0; i < 20; i++) clients[0]!.send([["ZADD", "board", i, `old${i}`]]);
  await cluster.clock.run(500);
  for (let step = 0; step < 600; step++) {
    for (const [i, client] of clients.entries()) {
      client.send([step % 7 === i ? ["ZREM", "board", step % 5] : ["ZADD", "board", 100 + step + i, step % 5]]);
      if (step % 50 === 0) client.send([["ZREMRANGEBYRANK", "board", 0, -21]]);
      if (step === 10) client.send([["ZINCRBY", "board", `0.${i + 1}`, "old19"]]);
      if (step % 3 === 0) client.send([["ZADD", "board", "XX", 50 + i, "old18"]]);
    }
    await cluster.clock.run(10);
  }
  const count = countSnapshots(cluster);
  assert(count > 0 && count <= 6, `${count} requests and snapshots`);
  await cluster.clock.run(200);
  const [here, there] = await cluster.engines("ZRANGE", "board", "0", "-1", "WITHSCORES");
  assertEquals(here, there);
});

Deno.test("3,000 lists are settled within two seconds of their writes' arrival", async () => {
  await using cluster = await SimCluster.start(locations, { delayMs: 1, remoteDelayMs: 30, splitsOnceIn: 1000 });
  await cluster.ready();
  const keys = Array.from({ length: 3000 }, (_, i) => `list${i}`);
  const clients = [await cluster.connect(0), await cluster.connect(1)];
  const replicas = cluster.nodes.map(({ running }) => running.node.logs.status.replicas[0]!);
  cluster.cut(0, 1);
  for (const [i, client] of clients.entries()) await client.pipeline(keys.map((key) => ["RPUSH", key, i]));
  cluster.heal(0, 1);
  await cluster.clock.until(() => replicas[1]!.datacenters.unsettledKeys > 0);
  await cluster.clock.until(() => replicas.every(({ datacenters }) => datacenters.unsettledKeys === 0), 2000);
  const heads = await clients[1]!.pipeline(keys.map((key) => ["LINDEX", key, 0]));
  assertEquals(new Set(heads.map(({ text }) => text)), new Set(["0"]));
});

Deno.test("a new primary indexes a long backlog in steps, and then merges by it", async () => {
  const options = { delayMs: 1, hasDisks: true, hasBacklogFiles: true, heapLimitBytes: 4e6, splitsOnceIn: 1e6 };
  await using cluster = await SimCluster.start(locations, options);
  await cluster.ready();
  await cluster.clock.run(2000);
  cluster.cut(0, 1);
  await (await cluster.connect(1)).call("HSET", "user", "name", "old", "visits", 1);
  const visits = Array.from({ length: 1000 }, () => ["HINCRBY", "user", "visits", 1]);
  const client = await cluster.connect(0);
  await client.call("HSET", "user", "name", "new");
  for (let count = 0; count < 2.2 * STEP_ENTRIES; count += visits.length) await client.pipeline(visits);
  await cluster.stop(0);
  const { forEachEffects } = EntryLog.prototype;
  let longest = 0;
  using cleanUp = new DisposableStack();
  cleanUp.defer(() => EntryLog.prototype.forEachEffects = forEachEffects);
  EntryLog.prototype.forEachEffects = function (after, end, visit) {
    longest = Math.max(longest, end - after);
    forEachEffects.call(this, after, end, visit);
  };
  await cluster.restart(0);
  cluster.heal(0, 1);
  await cluster.clock.run(8000);
  assertEquals(await cluster.engines("HMGET", "user", "name", "visits"), ["[new 11001]", "[new 11001]"]);
  assertEquals(longest, STEP_ENTRIES);
});

Deno.test("a primary reads the changes of many busy keys and of a long stream in steps", async () => {
  const options = { delayMs: 1, hasDisks: true, hasBacklogFiles: true, heapLimitBytes: 4e6, splitsOnceIn: 1e6 };
  await using cluster = await SimCluster.start(locations, options);
  await cluster.ready();
  await cluster.clock.run(2000);
  cluster.cut(0, 1);
  const counters = [..."abc"].map((key) => ["HINCRBY", key, "visits", 1]);
  const append = ["XADD", "stream", "*", "field", "value"];
  await (await cluster.connect(1)).pipeline([...counters, append]);
  const client = await cluster.connect(0);
  const write = async (commands: typeof counters, times: number) => {
    const batch = Array.from({ length: 500 }, () => commands).flat();
    for (let count = 0; count < times; count += 500) await client.pipeline(batch);
  };
  await write([append], 12_000);
  await write(counters, 4500);
  await cluster.stop(0);

  // The most entries that one call adds to histories, or to the order of the stream.
  let [added, most, reads] = [0, 0, 0];
  const count = () => void added++;
  const endCall = () => [added, most] = [0, Math.max(most, added)];
  using cleanUp = new DisposableStack();
  cleanUp.use(afterEachCall(PartHistory.prototype, "add", count));
  cleanUp.use(afterEachCall(AppendOrder.prototype, "add", count));
  cleanUp.use(afterEachCall(EntryLog.prototype, "headAt", () => assert(++reads < 2e6, "the reads are linear")));
  for (const name of ["catchUp", "tick", "merge"] as const) {
    cleanUp.use(afterEachCall(RecentChanges.prototype, name, endCall));
  }
  await cluster.restart(0);
  cluster.heal(0, 1);
  const areMerged = async () => (await cluster.engines("HGET", "c", "visits")).join() === "4501,4501";
  for (let i = 0; i < 30 && !await areMerged(); i++) await cluster.clock.run(1000);
  for (const key of "abc") assertEquals(await cluster.engines("HGET", key, "visits"), ["4501", "4501"]);
  assertEquals(await cluster.engines("XLEN", "stream"), ["12001", "12001"]);
  assert(most > 0 && most <= 2 * STEP_ENTRIES, `${most} entries in one call`);
});

function afterEachCall<T>(object: T, name: keyof T, task: () => void): Disposable {
  const method = object[name];
  object[name] = function (this: T, ...args: unknown[]) {
    const result = Reflect.apply(method as () => unknown, this, args);
    task();
    return result;
  } as T[keyof T];
  return { [Symbol.dispose]: () => void (object[name] = method) };
}

Deno.test("a node in front of Redis that stops before it has noticed a cut keeps its backlog", async () => {
  const options = { delayMs: 1, hasRedis: true, hasBacklogFiles: true, conf: { replication: "ordered" } } as const;
  await using cluster = await SimCluster.start(locations, options);
  await cluster.ready();
  await cluster.clock.run(2000);
  cluster.cut(0, 1);
  for (const node of [1, 0]) await (await cluster.connect(node)).call("HSET", "user", "name", `of${node}`);
  await cluster.stop(0);
  await cluster.restart(0);
  cluster.heal(0, 1);
  await cluster.clock.run(8000);
  assertEquals(await cluster.engines("HGET", "user", "name"), ["of0", "of0"]);
});

Deno.test("a rate limiter in Redis ends, although its expiry time had left the log before a failover", async () => {
  const options = { delayMs: 1, hasRedis: true, heapLimitBytes: 80_000, conf: { replication: "ordered" } } as const;
  await using cluster = await SimCluster.start([...racks(3), ...racks(3, 1, "dc2")], options);
  await cluster.ready();
  const datacenters = [[0, 1, 2], [3, 4, 5]];
  const isPrimary = (node: number) => cluster.nodes[node]!.running.node.logs.status.replicas[0]!.isPrimary;
  const primaries = datacenters.map((nodes) => nodes.find(isPrimary)!);
  const others = datacenters.map((nodes) => nodes.filter((node) => !isPrimary(node)));
  const clients = await Array.fromAsync(others, ([node]) => cluster.connect(node!));
  await clients[0]!.pipeline([["INCR", "hits"], ["PEXPIRE", "hits", 15_000]]);
  for (let round = 0; round < 10; round++) {
    await clients[0]!.pipeline(Array.from({ length: 40 }, () => ["SET", "filler", round]));
    await cluster.clock.run(200);
  }
  for (const node of primaries) await cluster.crash(node);
  await cluster.clock.run(4000);
  for (const a of others[0]!) for (const b of others[1]!) cluster.cut(a, b);
  for (const client of clients) assertEquals((await client.pipeline([["INCR", "hits"]]))[0]!.text, "2");
  await cluster.clock.run(12_000);
  for (const a of others[0]!) for (const b of others[1]!) cluster.heal(a, b);
  await cluster.clock.run(8000);
  for (const client of clients) assertEquals((await client.pipeline([["PTTL", "hits"]]))[0]!.text, "-2");
});
