/** The option `atomic_commands`. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds of support/split_history.ts. */
import { assertEquals, assertGreater, assertMatch, assertRejects } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { simSeeds } from "../support/sim_seeds.ts";
import { keysOf } from "../support/spanning_keys.ts";
import { runSplitHistory } from "../support/split_history.ts";

for (const seed of simSeeds(2)) {
  for (const rackCount of [1, 3] as const) {
    Deno.test(`MSET, DEL and MGET are linearizable under faults in ${rackCount} racks: seed ${seed}`, async () => {
      assertGreater((await runSplitHistory(seed, rackCount, 25)).acknowledged, 0);
    });
  }
}
Deno.test("runSplitHistory() finds torn commands without atomic_commands", async () => {
  await assertRejects(() => runSplitHistory(3, 3, 15, false), Error, "isn't linearizable");
});

async function start(rackCount = 3, splitsOnceIn = 1): Promise<SimCluster> {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, atomicCommands: true };
  const cluster = await SimCluster.start(racks(rackCount, 2), { conf, delayMs: 1, splitsOnceIn });
  await cluster.ready();
  await cluster.clock.run(2_000);
  return cluster;
}
/** Keys of node 0, and of the nodes that `whileFrozen` stops. */
function keysByOwner(cluster: SimCluster) {
  const { a, a2, b, b2 } = keysOf(cluster);
  return cluster.ownerOf(a) === 0 ? { own: a, own2: a2, far: b } : { own: b, own2: b2, far: a };
}
function primaryOf(cluster: SimCluster, shard: number): number {
  const { logs, topology } = cluster.nodes[0]!.running.node;
  const primary = topology.nodes[logs.report()!.replicaSets[shard]!.primary!]!;
  return cluster.nodes.findIndex(({ running }) => running.node.topology.local.host === primary.host);
}
async function whileFrozen(cluster: SimCluster, work: () => Promise<void>): Promise<void> {
  const owners = cluster.nodes.filter((_, i) => i % 2 === 1);
  for (const { host } of owners) host.freeze();
  await work();
  for (const { host } of owners) host.thaw();
  await cluster.clock.run(500);
}

Deno.test("MGET is repeated only if one of its keys has changed, and leaves dc_one reads local", async () => {
  await using cluster = await start();
  const { a, a2, b } = keysOf(cluster);
  const { metrics: { stats }, coordinator } = cluster.nodes[0]!.running.node;
  await cluster.call(0, "MSET", a, 1, b, 1);
  await cluster.call(1, "SET", a2, 1);
  assertEquals([await cluster.call(0, "MGET", a, b), stats.repeated_reads], ["[1 1]", 0]);
  await cluster.call(1, "SET", a, 2);
  assertEquals([await cluster.call(0, "MGET", a, b), stats.repeated_reads], ["[2 1]", 1]);
  await cluster.call(1, "FLUSHALL");
  assertEquals([await cluster.call(0, "EXISTS", a, b), stats.repeated_reads], ["0", 2]);
  assertEquals([stats.locked_commands, coordinator.cluster.readsAtPrimaries], [1, undefined]);
});

Deno.test("a pipeline's reads of a key that changes all the time finish, and never go back", async () => {
  await using cluster = await start();
  const { a, b, b2 } = keysOf(cluster);
  await cluster.call(0, "MSET", a, 0, b, 0);
  const [writer, reader] = [await cluster.connect(2), await cluster.connect(0)];
  for (let turn = 0; turn < 1_000; turn++) {
    writer.send([["INCR", turn % 16 === 0 ? a : b]]);
    if (turn % 100 === 0 && turn < 500) reader.send([["MGET", a, b], ["MGET", a, b2], ["MGET", a, b], ["GET", a]]);
    await cluster.clock.run(0.5);
  }
  const seen = reader.arrived.map((reply) => Number((reply.items?.[0] ?? reply).text));
  assertEquals([seen.length, seen], [20, seen.toSorted((x, y) => x - y)]);
  assertGreater(cluster.nodes[0]!.running.node.metrics.stats.locked_commands, 1);
});

Deno.test("commands that share a transaction get their own replies, in order", async () => {
  await using cluster = await start();
  const { a, a2, b, b2 } = keysOf(cluster);
  const client = await cluster.connect(0);
  const replies = await client.pipeline([
    ["MSET", a, 1, b, 1],
    ["MSET", a, 2, b2, 2, a2, 2],
    ["DEL", b, a2, b],
    ["UNLINK", b, b2],
    ["MSET", a, 3, b],
    ["MGET", a, a2, b, b2],
    ["SET", b, 4],
  ]);
  assertMatch(replies.map(show).join(), /^OK,OK,2,1,-ERR wrong number.*,\[2 nil nil nil\],OK$/);
});

Deno.test("MSET gets through the crash of a primary at any of its steps", async () => {
  for (const victim of [0, 1]) {
    for (const ms of [2.5, 5.5, 7.5]) {
      await using cluster = await start();
      const { a, b } = keysOf(cluster);
      const index = primaryOf(cluster, victim);
      const client = await cluster.connect((index + 2) % 6);
      client.send([["MSET", a, 1, b, 1], ["MGET", a, b]]);
      await cluster.clock.run(ms);
      await cluster.crash(index);
      await cluster.clock.until(() => client.arrived.length === 2);
      assertEquals(client.arrived.map(show), ["OK", "[1 1]"], `range ${victim}, after ${ms} ms`);
    }
  }
});

for (const rackCount of [1, 3]) {
  Deno.test(`a pipeline's write waits for an earlier one of another shard, in ${rackCount} racks`, async () => {
    await using cluster = await start(rackCount);
    const { own, own2, far } = keysByOwner(cluster);
    const first: Args = ["HSET", far, "state", "new"];
    const pipelines: Args[][] = [
      [first, ["SET", own, 1]],
      [["DEL", far], ["SADD", own, 1]],
      [first, ["SET", own2, 1], ["ZADD", own, 1, 1], ["EXISTS", own]],
      [first, ["SET", own, 1], first, ["INCR", own], first, ["INCR", own]],
      [first, ["MSET", own, 1, own2, 1]],
      [first, ["EVAL", "return redis.call('SET', KEYS[1], 1)", 1, own]],
      [["EVAL", "return redis.call('HSET', KEYS[1], 'state', 'new')", 1, far], ["SET", own, 1]],
      [["MULTI"], first, ["EXEC"], ["XADD", own, "*", "id", 1]],
      [first, ["MULTI"], ["LPUSH", own, 1], ["EXEC"]],
      [first, ["MULTI"], ["GET", own2], ["EXEC"], ["SET", own, 1]],
    ];
    for (const pipeline of pipelines) {
      const client = await cluster.connect(0);
      await whileFrozen(cluster, async () => {
        client.send(pipeline);
        await cluster.clock.run(100);
        assertEquals(await cluster.engine(0, "EXISTS", own), "0", pipeline.join("; "));
      });
      assertEquals([client.arrived.length, await cluster.call(0, "DEL", own)], [pipeline.length, "1"]);
    }
  });
}

Deno.test("a pipeline's requests that share a transaction get the replies that they would get alone", async () => {
  await using cluster = await start(3, 0);
  const { a, a2, b, b2 } = keysOf(cluster);
  const steps: [request: Args, reply: string][] = [
    [["SET", a, "text"], "OK"],
    [["RPUSH", b, 1, 2], "2"],
    [["INCR", a], "-ERR value is not an integer or out of range"],
    [["SET", b2, 1], "OK"],
    [["SET", a2, 1], "OK"],
    [["SET", a2, 2, "NX"], "nil"],
    [["LPOP", b, 2], "[1 2]"],
    [["SET", a, 3, "GET"], "text"],
    [["GET", b2], "1"],
    [["DEL", b2], "1"],
    [["APPEND", a, 4], "2"],
    [["GET", a], "34"],
  ];
  const replies = await (await cluster.connect(0)).pipeline(steps.map(([request]) => request));
  assertEquals(replies.map(show), steps.map(([, reply]) => reply));
  // The first write is sent at once, and DEL waits for the read of its key.
  assertEquals(cluster.nodes[0]!.running.node.metrics.stats.locked_commands, 7);
});

Deno.test("a client's next pipeline becomes a transaction from its first write", async () => {
  await using cluster = await start(3, 0);
  const { a, b } = keysOf(cluster);
  const { stats } = cluster.nodes[0]!.running.node.metrics;
  const client = await cluster.connect(0);
  const counts: number[] = [];
  for (const keys of [[a, b, a, b, a], [a, b, a, b, a], [a, a], [a, b, a, b, a]]) {
    const before = stats.locked_commands;
    await client.pipeline(keys.map((key) => ["INCR", key]));
    counts.push(stats.locked_commands - before);
  }
  assertEquals([counts, await client.call("MGET", a, b)], [[4, 5, 0, 4], "[11 6]"]);
});

Deno.test("a pipeline's writes run once and in order, if a primary crashes at any step", async () => {
  for (const victim of [0, 1]) {
    for (const ms of [2.5, 7.5, 11.5, 15.5]) {
      await using cluster = await start(3, 0);
      const { a, b } = keysOf(cluster);
      const index = primaryOf(cluster, victim);
      const client = await cluster.connect((index + 2) % 6);
      client.send([a, b, a, b, a, b].map((key) => ["INCR", key]));
      await cluster.clock.run(ms);
      await cluster.crash(index);
      await cluster.clock.until(() => client.arrived.length === 6);
      assertEquals(client.arrived.map(show).join(""), "112233", `range ${victim}, after ${ms} ms`);
    }
  }
});

Deno.test("a pipeline of many jobs takes few round trips, and keeps the order of its queue", async () => {
  await using cluster = await start();
  const client = await cluster.connect(0);
  await client.call("SET", "first", 1);
  const ids = Array.from({ length: 100 }, (_, i) => i * 7919);
  const since = cluster.clock.now();
  await client.pipeline(ids.flatMap((id): Args[] => [["SET", `${id}:job`, 1], ["RPUSH", "queue", id]]));
  assertGreater(30, cluster.clock.now() - since);
  assertEquals(await client.call("LRANGE", "queue", 0, -1), `[${ids.join(" ")}]`);
});
