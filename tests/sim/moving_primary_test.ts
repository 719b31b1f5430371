/** The primary moves to the replica whose clients send most requests. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const DEPTH = 100;
const increments = Array.from({ length: DEPTH }, () => ["INCR", "counter"]);

const primaryOf = (cluster: SimCluster) =>
  [0, 1, 2].findIndex((index) => nodeOf(cluster, index).logs.report()!.replicaSetsLed > 0);

async function start(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start(racks(3), { ...options, delayMs: 10 });
  await cluster.ready();
  await cluster.clock.run(1_000);
  const first = primaryOf(cluster);
  let count = 0;
  /** Increments at this node for 3 s or more, and checks each reply. */
  const load = async (node: number, between?: () => Promise<unknown>) => {
    const client = await cluster.connect(node);
    for (let i = 0; i < 130; i++) {
      const replies = await client.pipeline(increments);
      assertEquals(replies.map(show), increments.map(() => String(++count)));
      await between?.();
    }
  };
  return { cluster, first, load, other: (first + 1) % 3, third: (first + 2) % 3 };
}

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const setups = { "in memory": {}, "in front of Redis at dc_quorum": { hasRedis: true, conf: quorum } };
for (const [name, options] of Object.entries(setups)) {
  Deno.test(`the primary moves to its clients under load, and rests there: ${name}`, async () => {
    const { cluster, load, other, third } = await start(options);
    await using _ = cluster;
    await load(other);
    await cluster.clock.run(5_000);
    assertEquals(primaryOf(cluster), other);
    await load(third);
    assertEquals(primaryOf(cluster), other);
  });
}

Deno.test("the primary moves to an application with 300 requests per second within 10 seconds", async () => {
  const { cluster, other } = await start();
  await using _ = cluster;
  const client = await cluster.connect(other);
  for (let i = 0; i < 30; i++) {
    client.send(increments);
    await cluster.clock.run(333);
  }
  assertEquals(primaryOf(cluster), other);
});

for (const lateMs of [130, 250, 700]) {
  Deno.test(`a move at dc_one leaves one primary if the first messages of the new one take ${lateMs} ms`, async () => {
    const { cluster, first, load, other, third } = await start();
    await using _ = cluster;
    const { clock } = cluster;
    let mostPrimaries = 0;
    let hasMoved = false;
    const stop = clock.every(1, () => {
      const leading = [0, 1, 2].filter((index) => nodeOf(cluster, index).logs.report()!.replicaSetsLed > 0);
      mostPrimaries = Math.max(mostPrimaries, leading.length);
      if (hasMoved || !leading.includes(other)) return;
      hasMoved = true;
      for (const peer of [first, third]) {
        cluster.cut(other, peer);
        clock.after(lateMs, () => cluster.heal(other, peer));
      }
    });
    await load(other).finally(stop);
    assertEquals([hasMoved, mostPrimaries], [true, 1]);
  });
}

Deno.test("the primary doesn't move while clients watch keys", async () => {
  const { cluster, first, load, other } = await start();
  await using _ = cluster;
  const watcher = await cluster.connect(other);
  await load(other, async () => {
    const replies = await watcher.pipeline([["MULTI"], ["SET", "k", "v"], ["EXEC"], ["WATCH", "k"]]);
    assertEquals(replies.map(show), ["OK", "QUEUED", "[OK]", "OK"]);
  });
  assertEquals(primaryOf(cluster), first);
});

Deno.test("the primary doesn't move while clients of several nodes wait for a key", async () => {
  const { cluster, first, load, other, third } = await start();
  await using _ = cluster;
  const waiting = [await cluster.connect(third), await cluster.connect(other)];
  for (const client of waiting) {
    client.send([["BLPOP", "jobs", 0]]);
    await cluster.clock.run(100);
  }
  await load(other);
  await cluster.call(first, "RPUSH", "jobs", "a", "b");
  await cluster.clock.run(100);
  assertEquals([primaryOf(cluster), ...waiting.map(({ arrived }) => show(arrived[0]!))], [
    first,
    "[jobs a]",
    "[jobs b]",
  ]);
});

Deno.test("racks that are far apart elect a primary, and another one when it fails", async () => {
  for (const delayMs of [30, 150]) {
    await using cluster = await SimCluster.start(racks(3), { conf: quorum, delayMs });
    await cluster.clock.run(8_000);
    const first = primaryOf(cluster);
    assertEquals(await cluster.call((first + 1) % 3, "INCR", "counter"), "1");
    await cluster.crash(first);
    assertEquals(await cluster.call((first + 1) % 3, "INCR", "counter"), "2");
  }
});
