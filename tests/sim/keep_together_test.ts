/** `dynomite keep-together` on whole nodes. spanning_history_test.ts has it among random faults. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { GroupName } from "../../core/contracts/key_groups.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { exec, untilGrouped } from "../support/spanning_keys.ts";

const JOBS = Array.from({ length: 200 }, (_, i) => `q:mail:${i * 7919}`);
const OTHERS = JOBS.map((key) => `x${key}`);
const INCR_ALL = "for _, key in ipairs(ARGV) do redis.call('INCR', key) end return #ARGV";
const SLOW = { conf: { copyRate: 2048 } };

const nodeOf = (cluster: SimCluster, index: number) => cluster.nodes[index]!.running.node;
const spanningRequests = (cluster: SimCluster) => nodeOf(cluster, 0).metrics.stats.spanning_requests;
/** For each node that has such keys, their number. */
async function counts(cluster: SimCluster, pattern: string): Promise<number[]> {
  return (await cluster.engines("KEYS", pattern)).filter((keys) => keys !== "[]").map((keys) => keys.split(" ").length);
}
async function start(locations = racks(3, 2), options: SimClusterOptions = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, { delayMs: 1, ...options });
  await cluster.ready();
  await cluster.call(0, "MSET", ...[...JOBS, ...OTHERS].flatMap((key) => [key, 1]));
  await cluster.clock.run(2_000);
  return cluster;
}
async function change(cluster: SimCluster, name: GroupName, isTogether: boolean): Promise<void> {
  assertEquals(nodeOf(cluster, 1).groupedKeys.change(name, isTogether), undefined);
  await untilGrouped(cluster);
}
async function assertValues(cluster: SimCluster, keys: readonly string[], value: number): Promise<void> {
  await cluster.clock.run(500);
  for (const node of cluster.nodes.keys()) {
    assertEquals(await cluster.call(node, "MGET", ...keys), `[${keys.map(() => value).join(" ")}]`, `at node ${node}`);
  }
}

const layouts = [
  ["one rack", racks(1, 3), 1],
  ["three racks", racks(3, 2), 3],
  ["two datacenters", [...racks(1, 2), ...racks(1, 3, "dc2")], 2],
] as const;
for (const [name, locations, copies] of layouts) {
  for (const hasRedis of [false, true]) {
    Deno.test(`a prefix gets one owner and loses it, in ${name} (${hasRedis ? "Redis" : "files"})`, async () => {
      await using cluster = await start([...locations], { hasRedis, hasDisks: !hasRedis });
      const [jobs, others] = [await counts(cluster, "q:*"), await counts(cluster, "x*")];
      await change(cluster, "q:", true);
      assertEquals([await counts(cluster, "q:*"), await counts(cluster, "x*")], [Array(copies).fill(200), others]);
      await Promise.all(cluster.nodes.map((_, node) => cluster.crash(node)));
      await Promise.all(cluster.nodes.map((_, node) => cluster.restart(node)));
      await cluster.ready();
      await exec(await cluster.connect(0), ...JOBS.map((key) => ["INCR", key]));
      assertEquals(spanningRequests(cluster), 0);
      await change(cluster, "q:", false);
      assertEquals(await counts(cluster, "q:*"), jobs);
      await assertValues(cluster, JOBS, 2);
      await assertValues(cluster, OTHERS, 1);
    });
  }
}

Deno.test("scripts and blocked clients lose nothing while a prefix moves, and scripts then run at its owner", async () => {
  await using cluster = await start(racks(3, 2), SLOW);
  const [client, blocked] = [await cluster.connect(0), await cluster.connect(3)];
  const some = JOBS.slice(0, 8);
  let value = 1;
  const run = async () => {
    assertEquals(await client.call("EVAL", INCR_ALL, 1, some[0]!, ...some), "8");
    value++;
  };
  for (const isTogether of [true, false]) {
    const popped = blocked.call("BLPOP", ...some.map((key) => `${key}:list`), 0);
    nodeOf(cluster, 0).groupedKeys.change("q:", isTogether);
    const first = value;
    for (; nodeOf(cluster, 0).logs.ring.change !== undefined; await cluster.clock.run(50)) await run();
    assert(value > first + 5);
    await client.call("RPUSH", `${some[3]}:list`, "job");
    assertEquals(await popped, `[${some[3]}:list job]`);
    const before = spanningRequests(cluster);
    await run();
    assertEquals(spanningRequests(cluster) - before, isTogether ? 0 : 1);
    await assertValues(cluster, some, value);
  }
});

Deno.test("a script that was queued before a change of the groups makes no private copies", async () => {
  await using cluster = await start();
  const client = await cluster.connect(0);
  for (const [keys, isTogether] of [[OTHERS, true], [JOBS, false]] as const) {
    await client.pipeline([["MULTI"], ["EVAL", INCR_ALL, 1, JOBS[0]!, ...keys]]);
    await change(cluster, "q:", isTogether);
    assertEquals(await client.call("EXEC"), "[200]");
    await assertValues(cluster, keys, 2);
  }
});

Deno.test("a script reaches a key that a prefix has taken from its hash tag", async () => {
  await using cluster = await start(racks(1, 2), { conf: { hashTag: "{}" } });
  await change(cluster, "{a}x", true);
  assertEquals(await cluster.call(0, "EVAL", INCR_ALL, 1, "{a}", "{a}1", "{a}x1"), "2");
  assertEquals(await cluster.call(1, "EXISTS", "{a}x1"), "1");
});

Deno.test("a function finds the keys of other nodes, also if its own have a tag or are kept together", async () => {
  await using cluster = await start(racks(1, 2), { conf: { hashTag: "{}" } });
  await change(cluster, "q:", true);
  await cluster.call(
    0,
    "FUNCTION",
    "LOAD",
    `#!lua name=l\nredis.register_function('up', function(_, ARGV) ${INCR_ALL} end)`,
  );
  for (const key of ["{a}", "q:"]) await cluster.call(0, "FCALL", "up", 1, key, ...OTHERS);
  await assertValues(cluster, OTHERS, 3);
});

for (const count of [1, 3]) {
  Deno.test(`a database gets one owner, and keys can still enter and leave it, in ${count} racks`, async () => {
    await using cluster = await start(racks(count, 2));
    const [client, other] = [await cluster.connect(0), await cluster.connect(1)];
    await client.pipeline([["SELECT", 1], ["MSET", ...JOBS.flatMap((key) => [key, 5])]]);
    await change(cluster, 1, true);
    assertEquals(await client.call("EVAL", INCR_ALL, 1, "any", ...JOBS), "200");
    assertEquals(spanningRequests(cluster), 0);
    await assertValues(cluster, JOBS, 1);
    for (const key of OTHERS.slice(0, 6)) {
      assertEquals(await other.call("MOVE", key, 1), "1");
      assertEquals(await client.call("COPY", key, key, "DB", 0), "1");
      assertEquals(await exec(other, ["INCR", key], ["SELECT", 1], ["INCR", key], ["SELECT", 0]), "[2 OK 2 OK]");
      assertEquals(await other.call("EVAL", "redis.call('SELECT', 1) return redis.call('INCR', KEYS[1])", 1, key), "3");
      assertEquals([await other.call("GET", key), await client.call("GET", key)], ["2", "3"]);
    }
    for (const size of ["400", "206"]) {
      assertEquals([await client.call("SWAPDB", 0, 1), await client.call("DBSIZE")], ["OK", size]);
    }
    await change(cluster, 1, false);
    assertEquals([await client.call("DBSIZE"), await other.call("DBSIZE")], ["206", "400"]);
    assertEquals(await client.call("MGET", ...JOBS), `[${JOBS.map(() => 6).join(" ")}]`);
  });
}

Deno.test("a move waits for a node that is down, and can be cancelled at another node", async () => {
  await using cluster = await start(racks(3, 2), SLOW);
  const jobs = await counts(cluster, "q:*");
  await cluster.stop(5);
  nodeOf(cluster, 0).groupedKeys.change("q:", true);
  await cluster.clock.run(5_000);
  assertMatch(nodeOf(cluster, 0).ringChanges.notice!.text, /10.0.0.6:8101 is down/);
  await cluster.restart(5);
  while (nodeOf(cluster, 1).topology.groups === undefined) await cluster.clock.run(100);
  await cluster.clock.run(500);
  assertEquals(nodeOf(cluster, 1).groupedKeys.statuses, [{ name: "q:", state: "gathering" }]);
  await change(cluster, "q:", false);
  assertEquals(await counts(cluster, "q:*"), jobs);
  await assertValues(cluster, JOBS, 1);
});

Deno.test("a group moves as a whole to a node that joins, and a dead node can be removed while one is formed", async () => {
  await using cluster = await start(racks(3, 2), { conf: { ...SLOW.conf, enableGossip: true, gossipIntervalMs: 200 } });
  await change(cluster, "q:", true);
  await cluster.add({ ...racks(1)[0]!, tokens: [nodeOf(cluster, 0).partitioner.groupOf("q:").token] }, [0]);
  await untilGrouped(cluster);
  assertEquals([await counts(cluster, "q:*"), await cluster.engine(6, "EXISTS", ...JOBS)], [[200, 200, 200], "200"]);
  nodeOf(cluster, 0).groupedKeys.change("q:", false);
  await cluster.clock.run(300);
  await cluster.crash(6);
  cluster.nodes.pop();
  await cluster.clock.run(5_000);
  assertEquals(nodeOf(cluster, 0).ringChanges.remove("10.0.0.7:8101"), undefined);
  await untilGrouped(cluster);
  await assertValues(cluster, [...JOBS, ...OTHERS], 1);
});

Deno.test("a node whose keys are kept together refuses replication: leaderless", async () => {
  await using cluster = await start(racks(1, 2), { hasDisks: true });
  await change(cluster, "q:", true);
  await assertRejects(() => cluster.reconfigure(0, { replication: "leaderless" }), Error, "keep-together --undo");
});

Deno.test("all nodes name the prefix of frequent transactions, until it is kept together", async () => {
  await using cluster = await start(racks(1, 2));
  const client = await cluster.connect(0);
  const names = () => nodeOf(cluster, 1).groupedKeys.advice.map(({ name }) => name);
  for (let i = 0; i < 600 && names().length === 0; i++) {
    await exec(client, ...JOBS.slice(0, 8).map((key) => ["GET", key]));
    await cluster.clock.run(40);
  }
  assertEquals(names(), ["q:mail:"]);
  await change(cluster, "q:", true);
  assertEquals(names(), []);
});

Deno.test("a scan starts again and a snapshot fails if keys have moved meanwhile", async () => {
  await using cluster = await start(racks(1, 3));
  const client = await cluster.connect(0);
  for (const isTogether of [true, false]) {
    const found = new Set<string>();
    const scan = async (cursor: string) => {
      const [next, keys] = (await client.pipeline([["SCAN", cursor, "COUNT", 1000]]))[0]!.items!;
      for (const key of keys!.items!) found.add(show(key));
      return show(next!);
    };
    const snapshot = show((await client.pipeline([["DYNO_SNAPSHOT", 0, 1]]))[0]!.items![0]!);
    let cursor = await scan(await scan("0"));
    await change(cluster, "q:", isTogether);
    while (cursor !== "0") cursor = await scan(cursor);
    assertEquals(found.size, JOBS.length + OTHERS.length);
    assertMatch(await client.call("DYNO_SNAPSHOT", snapshot, 1), /start again/);
  }
});
