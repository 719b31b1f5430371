/** `auto_keep_together` on whole nodes. The oracle and spanning_history_test.ts move such groups among random faults. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { examine } from "../../conf/cli/status/status.ts";
import { describeTopology, ringOf } from "../../core/admin/cluster.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { restartAll } from "../support/faulty_run.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { exec, findMove, keysOf, untilGrouped } from "../support/spanning_keys.ts";

const FOUR_NODES = [...racks(1, 2), ...racks(3).slice(1)];
const GOSSIP = { enableGossip: true, gossipIntervalMs: 500 };
const BOTH = ['"limit:ID:*"', '"q:mail:*"'];
const ADD = "local id = redis.call('INCR', KEYS[1]) return redis.call('SET', ARGV[1] .. id, 1)";

const nodeOf = (cluster: SimCluster, index: number) => cluster.nodes[index]!.running.node;
/** Without the notices about the options and racks of these clusters. */
const statusAt = (cluster: SimCluster, index: number) =>
  examine(describeTopology(ringOf(nodeOf(cluster, index)), "", ""), []).filter(({ text }) =>
    !/ is unsafe: | has two racks/.test(text)
  );
const groupsIn = (cluster: SimCluster, state: string) =>
  nodeOf(cluster, 1).autoGrouping.status.groups.filter((group) => group.state === state).map(({ name }) => name).sort();
const countHolders = async (cluster: SimCluster, pattern: string) =>
  (await cluster.engines("KEYS", pattern)).filter((keys) => keys !== "[]").length;

async function start(locations = FOUR_NODES, options: SimClusterOptions = {}): Promise<SimCluster> {
  const conf = { autoKeepTogether: true, readConsistency: Consistency.Quorum, hashTag: "{}", ...options.conf };
  const cluster = await SimCluster.start(locations, { delayMs: 1, ...options, conf });
  await cluster.ready();
  return cluster;
}
/** Runs a queue, a rate limiter and a cache for at most 15 s. Returns the number of rounds. */
async function runUntil(cluster: SimCluster, isDone: (rounds: number) => boolean, pauseMs: number, hasScripts = true) {
  const client = await cluster.connect(1);
  let round = 0;
  for (const end = cluster.clock.now() + 15_000; !isDone(round); await cluster.clock.run(pauseMs)) {
    assert(cluster.clock.now() < end, JSON.stringify(nodeOf(cluster, 1).autoGrouping.status));
    round++;
    if (hasScripts) assertEquals(await client.call("EVAL", ADD, 1, "q:mail:id", "q:mail:"), "OK");
    else await exec(client, ["INCR", "q:mail:id"], ["SET", `q:mail:${round}`, 1]);
    await exec(client, ["INCR", `limit:${round}`], ["INCR", `limit:${round}:minute`]);
    await client.call("MSET", `cache:${round}`, 1, `cache:${round + 1}`, 1);
  }
  return round;
}
async function assertGrouped(cluster: SimCluster, rounds: number): Promise<void> {
  await untilGrouped(cluster);
  assertEquals(groupsIn(cluster, "together"), BOTH);
  assertEquals(await cluster.call(0, "DBSIZE"), String(4 * rounds + 2));
  for (const [pattern, holders] of [["q:*", 3], ["limit:*", 4], ["cache:*", 4]] as const) {
    assertEquals(await countHolders(cluster, pattern), holders, pattern);
  }
  const before = nodeOf(cluster, 1).metrics.stats.spanning_requests;
  await runUntil(cluster, (rounds) => rounds === 10, 0, false);
  assertEquals(nodeOf(cluster, 1).metrics.stats.spanning_requests, before);
}
async function fill(cluster: SimCluster, from: number, count: number, bytes: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, i) => `q:${from + i}`);
  assertEquals(await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, "x".repeat(bytes)])), "OK");
  return keys;
}
function requestGroup(cluster: SimCluster): void {
  nodeOf(cluster, 0).logs.ring.requestRegrouping([{ names: [], prefixes: ["q:"], place: 5 }]);
}

Deno.test("three nodes learn groups without a ring change, keep them over a restart, and form them at a join", async () => {
  await using cluster = await start(racks(3), { hasDisks: true, conf: GOSSIP });
  const { ids } = nodeOf(cluster, 0).logs.routing;
  const rounds = await runUntil(cluster, () => groupsIn(cluster, "learned").length === 2, 200);
  assertEquals(nodeOf(cluster, 0).logs.routing.ids, ids);
  await restartAll(cluster);
  await cluster.ready();
  await cluster.add({ ...racks(1)[0]!, tokens: [2 ** 31] }, [0]);
  await assertGrouped(cluster, rounds);

  nodeOf(cluster, 3).states.set("LEAVING");
  await untilGrouped(cluster);
  assertEquals(groupsIn(cluster, "learned"), BOTH);
  assertEquals(await cluster.engine(0, "DBSIZE"), String(4 * rounds + 2));
});

for (const hasRedis of [false, true]) {
  Deno.test(`later applications are gathered within 15 s, until the option is off (${hasRedis ? "Redis" : "files"})`, async () => {
    await using cluster = await start(FOUR_NODES, { hasRedis, hasDisks: !hasRedis });
    const rounds = await runUntil(cluster, () => groupsIn(cluster, "together").length === 2, 20, !hasRedis);
    await assertGrouped(cluster, rounds);
    await cluster.reconfigure(3, { autoKeepTogether: false });
    await cluster.clock.until(() => nodeOf(cluster, 0).topology.groups === undefined);
    await untilGrouped(cluster);
    assertEquals([await countHolders(cluster, "q:*"), await cluster.call(0, "DBSIZE")], [4, String(4 * rounds + 2)]);
  });
}

Deno.test("a group is dissolved, with a notice, before its node is full", async () => {
  await using cluster = await start(racks(2, 2));
  await cluster.call(0, "CONFIG", "SET", "maxmemory", "4mb");
  requestGroup(cluster);
  await untilGrouped(cluster);
  await fill(cluster, 0, 100, 10_000);
  await cluster.clock.run(18_000);
  assertMatch(statusAt(cluster, 3)[0]!.text, /^the keys "q:\*" \(about 100 keys, .*B\) are kept together on 10/);
  await fill(cluster, 100, 220, 10_000);
  await cluster.clock.until(() => nodeOf(cluster, 0).topology.groups === undefined);
  await untilGrouped(cluster);
  assertMatch(statusAt(cluster, 0)[0]!.text, /"q:\*" are used together, but are spread again: .* room/);
  await fill(cluster, 320, 200, 10_000);
});

for (const command of ["remove", "keep-together"]) {
  Deno.test(`a regrouping leaves the cluster healthy, and gives way to ${command}`, async () => {
    await using cluster = await start(FOUR_NODES, { conf: { ...GOSSIP, copyRate: 2048 } });
    const keys = await fill(cluster, 0, 200, 100);
    requestGroup(cluster);
    await cluster.clock.run(2_000);
    assertEquals(groupsIn(cluster, "gathering"), ['"q:*"']);
    for (const node of cluster.nodes.keys()) {
      assertEquals(nodeOf(cluster, node).insight.whyNotReady(), undefined);
      assertEquals(statusAt(cluster, node).filter(({ level }) => level !== "healthy"), []);
    }
    if (command === "remove") nodeOf(cluster, 1).states.set("LEAVING");
    else nodeOf(cluster, 1).groupedKeys.change("q:1", true);
    await cluster.clock.run(1_000);
    assertEquals([groupsIn(cluster, "gathering"), groupsIn(cluster, "together")], [[], []]);
    await untilGrouped(cluster);
    assertEquals(await cluster.call(0, "EXISTS", ...keys), "200");
  });
}

for (
  const [what, victim, isRemoved] of [["source is removed", 0, true], ["learner loses its data", 1, false]] as const
) {
  Deno.test(`no key is lost if a regrouping's ${what}`, async () => {
    await using cluster = await start(FOUR_NODES, { conf: { ...GOSSIP, copyRate: 4096 } });
    const keys = await fill(cluster, 0, 100, 100);
    nodeOf(cluster, 0).logs.ring.requestRegrouping([{ names: [], prefixes: ["q:"], place: FOUR_NODES[1]!.tokens[0]! }]);
    await cluster.clock.run(500);
    assertEquals(groupsIn(cluster, "gathering"), ['"q:*"']);
    await cluster.crash(victim);
    await cluster.clock.run(3_000);
    if (isRemoved) assertEquals(nodeOf(cluster, 2).ringChanges.remove("10.0.0.1:8101"), undefined);
    else await cluster.restart(victim);
    await cluster.clock.until(() => findMove(nodeOf(cluster, 1)) === undefined);
    assertEquals([await cluster.engine(1, "EXISTS", ...keys), await cluster.call(2, "EXISTS", ...keys)], [
      "100",
      "100",
    ]);
  });
}

Deno.test("pipelined scripts of different users get one owner, so that they share their tries", async () => {
  await using cluster = await start();
  const client = await cluster.connect(1);
  for (let user = 0; groupsIn(cluster, "together").length === 0; await cluster.clock.run(800)) {
    assert(user < 600, "no group has formed");
    // Few scripts miss, so the others keep sharing their tries.
    const call = (i: number) => ["EVAL", ADD, 1, `limit:${++user}`, i % 2 === 0 ? `{limit:${user}}` : `limit:${user}:`];
    await client.pipeline(Array.from({ length: 40 }, (_, i) => call(i)));
  }
  assertEquals(groupsIn(cluster, "together"), ['"limit:*"']);
});

Deno.test("the keys of pipelines stay at the first nodes after a join, except those of a cache", async () => {
  await using cluster = await start(racks(3), { conf: GOSSIP });
  const client = await cluster.connect(1);
  for (let id = 0; groupsIn(cluster, "learned").length < 2; await cluster.clock.run(200)) {
    assert(id < 1_000, JSON.stringify(groupsIn(cluster, "learned")));
    const ids = Array.from({ length: 10 }, () => ++id);
    await client.pipeline(ids.map((id) => ["EVAL", ADD, 1, `limit:${id}`, `limit:${id}:`]));
    await client.pipeline(ids.map((id) => ["SET", `cache:${id % 10}`, 1]));
    await client.pipeline(ids.flatMap((id) => [["SADD", "queues", "mail"], ["LPUSH", "queue:mail", id]]));
  }
  await cluster.add({ ...racks(1)[0]!, tokens: [2 ** 31] }, [0]);
  await untilGrouped(cluster);
  assertEquals(groupsIn(cluster, "together"), ['"limit:*"', '"queue:mail", "queues"']);
  assertEquals(await cluster.engine(3, "KEYS", "[lq]*"), "[]");
});

Deno.test("a pipeline of scripts for alternating owners gets no error from a join that changes one of them", async () => {
  await using cluster = await start(FOUR_NODES, { delayMs: 5, conf: { ...GOSSIP, autoKeepTogether: false } });
  const client = await cluster.connect(2);
  const { a, b } = keysOf(cluster);
  const keys = Array.from({ length: 100 }, (_, i) => i % 2 === 0 ? b : a);
  await cluster.add({ ...FOUR_NODES[1]!, rack: FOUR_NODES[2]!.rack }, [0]);
  while (nodeOf(cluster, 2).topology.voters.length < 5) {
    const replies = await client.pipeline(keys.map((key) => ["EVAL", ADD, 1, key, `{${key}}`]));
    assertEquals(new Set(replies.map(show)), new Set(["OK"]));
  }
});

for (const hasRedis of [false, true]) {
  Deno.test(`DBSIZE and KEYS count each key once throughout a regrouping (${hasRedis ? "Redis" : "memory"})`, async () => {
    await using cluster = await start(racks(2, 2), { hasRedis });
    // Enough keys to make the engine free them in the background.
    const { length } = await fill(cluster, 0, hasRedis ? 40 : 5_000, 1);
    const [client, other] = [await cluster.connect(0), await cluster.connect(1)];
    requestGroup(cluster);
    do {
      assertEquals([await client.call("DBSIZE"), await other.call("DBSIZE")], [`${length}`, `${length}`]);
      assertEquals((await client.pipeline([["KEYS", "q:1?"]]))[0]!.items!.length, 10);
      await cluster.clock.run(20);
    } while (!(await cluster.engines("DBSIZE")).slice(0, 2).includes("0"));
  });
}

Deno.test("a file system's database becomes a group, which survives a restart", async () => {
  await using cluster = await start(FOUR_NODES, { hasDisks: true, conf: { databases: 2 } });
  const client = await cluster.connect(1);
  await client.call("SELECT", 1);
  let files = 0;
  for (; groupsIn(cluster, "together").length === 0; await cluster.clock.run(100)) {
    assert(++files < 200, "no group has formed");
    await exec(client, ["SET", `i${files}`, 1], ["HSET", `d${files % 8}`, files, 1], ["INCR", "totalInodes"]);
  }
  await untilGrouped(cluster);
  await restartAll(cluster);
  await cluster.ready();
  assertEquals(groupsIn(cluster, "together"), ["of database 1"]);
  const next = await cluster.connect(1);
  await next.call("SELECT", 1);
  const inodes = Array.from({ length: files }, (_, i) => `i${i + 1}`);
  assertEquals(await exec(next, ["EXISTS", ...inodes]), `[${files}]`);
  assertEquals(nodeOf(cluster, 1).metrics.stats.spanning_requests, 0);
  for (const key of inodes) assertEquals(await next.call("MOVE", key, 0), "1");
  assertEquals(await cluster.call(2, "EXISTS", ...inodes), `${files}`);
});

Deno.test("a database's group doesn't slow down SWAPDB of others, and ends with its own", async () => {
  await using cluster = await start(racks(2, 2), { conf: { databases: 3 } });
  const keys = await fill(cluster, 0, 20, 1);
  nodeOf(cluster, 0).logs.ring.requestRegrouping([{ names: [], prefixes: [], place: 5, database: 1 }]);
  await untilGrouped(cluster);
  const copiesKeys = async (...databases: number[]) => {
    const { stats, stats: { spanning_requests: before } } = nodeOf(cluster, 3).metrics;
    assertEquals(await cluster.call(3, "SWAPDB", ...databases), "OK");
    return stats.spanning_requests > before;
  };
  assertEquals([await copiesKeys(0, 2), await copiesKeys(2, 1)], [false, true]);
  await cluster.clock.until(() => nodeOf(cluster, 0).topology.groups === undefined, 15_000);
  await untilGrouped(cluster);
  assertMatch(statusAt(cluster, 0)[0]!.text, /of database 1 .* spread again: SWAPDB/);
  assertEquals([await copiesKeys(1, 0), await cluster.call(0, "EXISTS", ...keys)], [false, "20"]);
});
