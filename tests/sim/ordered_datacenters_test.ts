/** Whole nodes with `replication: ordered` in several datacenters. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { LogReport } from "../../core/frontend/node_view.ts";
import { racks, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";

/** A replica set has other owners in each datacenter: three racks of two nodes, two racks of one. */
const locations = [...racks(3, 2), ...racks(2, 1, "dc2")];
const [dc1, dc2] = [[0, 1, 2, 3, 4, 5], [6, 7]];

async function start(conf: SimClusterOptions["conf"] = {}, options: SimClusterOptions = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, {
    seed: 3,
    delayMs: 1,
    conf: { replication: "ordered", ...conf },
    ...options,
  });
  await cluster.ready(10_000);
  return cluster;
}
/** Waits until clients of all nodes get this reply. */
async function agreeOn(cluster: SimCluster, expected: string, ...args: string[]): Promise<void> {
  const replies = () => Promise.all(cluster.nodes.map((_, node) => cluster.call(node, ...args)));
  for (let i = 0; i < 100; i++) {
    if ((await replies()).every((reply) => reply === expected)) return;
    await cluster.clock.run(50);
  }
  assertEquals(await replies(), cluster.nodes.map(() => expected), String(args));
}
/** Age of the oldest write that a datacenter lacks. */
function lagOf(cluster: SimCluster): number {
  return Math.max(...cluster.nodes.map((_, node) => reportOf(cluster, node).datacenterLagMs));
}
function reportOf(cluster: SimCluster, node: number): LogReport {
  return cluster.nodes[node]!.running.node.logs.report()!;
}
function cut(cluster: SimCluster, isCut: boolean): void {
  for (const a of dc1) for (const b of dc2) isCut ? cluster.cut(a, b) : cluster.heal(a, b);
}

Deno.test("each datacenter gets the writes of the other one once, also after a cut between them", async () => {
  await using cluster = await start();
  const write = async (round: string) => {
    for (const node of cluster.nodes.keys()) {
      await cluster.call(node, "INCR", "visits");
      await cluster.call(node, "SADD", "members", `${round}${node}`);
      await cluster.call(node, "SET", "last", `${round}${node}`);
      await cluster.call(node, "SET", `${round}${node}`, "x");
    }
  };
  await write("a");
  await agreeOn(cluster, "8", "GET", "visits");
  cut(cluster, true);
  await write("b");
  assertEquals([await cluster.call(0, "GET", "visits"), await cluster.call(6, "GET", "visits")], ["14", "10"]);
  await cluster.clock.run(5000);
  assert(lagOf(cluster) >= 5000);
  cut(cluster, false);
  await agreeOn(cluster, "16", "GET", "visits");
  await agreeOn(cluster, "16", "SCARD", "members");
  await agreeOn(cluster, "b7", "GET", "last");
  for (const node of cluster.nodes.keys()) await agreeOn(cluster, "x", "GET", `b${node}`);
  await cluster.clock.until(() => lagOf(cluster) === 0, 1000);
});

Deno.test("a datacenter gets the keys that changed during a cut that is longer than the log reaches back", async () => {
  // An eighth of it is for the log: about 150 entries.
  await using cluster = await start({}, { heapLimitBytes: 80_000, archiveBytes: 0 });
  await cluster.call(0, "SET", "deleted", "x");
  await cluster.call(6, "SET", "old", "x");
  await agreeOn(cluster, "x", "GET", "deleted");
  cut(cluster, true);
  // Then the connections between the datacenters are closed.
  await cluster.clock.run(3000);
  await cluster.call(0, "DEL", "deleted");
  await cluster.call(6, "SET", "old", "new");
  await cluster.call(0, "INCR", "first");
  await cluster.call(6, "INCR", "second");
  for (const node of cluster.nodes.keys()) await cluster.call(node, "INCR", "both");
  const client = await cluster.connect(0);
  for (let i = 0; i < 10; i++) await client.pipeline(Array.from({ length: 50 }, (_, j) => ["SET", `key${i}.${j}`, j]));
  await cluster.clock.until(() => dc1.every((node) => reportOf(cluster, node).keyNames > 100), 1000);
  cut(cluster, false);
  // Some of these are on their way while the key is copied. More would leave the log of dc2 before they are sent.
  let both = 8;
  for (; await cluster.call(6, "DBSIZE") !== "504" && both < 48; both++) {
    await cluster.call(6, "INCR", "both");
    await cluster.clock.run(50);
  }
  assert(both > 8);
  await agreeOn(cluster, "504", "DBSIZE");
  await agreeOn(cluster, `[nil new 1 1 ${both}]`, "MGET", "deleted", "old", "first", "second", "both");
  assert(dc1.some((node) => reportOf(cluster, node).keysCopied > 0));
});

Deno.test("all increments of both sides count after a cut that fills the memory of the logs many times", async () => {
  await using cluster = await start({}, { heapLimitBytes: 80_000 });
  await cluster.call(0, "INCR", "both");
  await agreeOn(cluster, "1", "GET", "both");
  cut(cluster, true);
  await cluster.clock.run(3000);
  for (const node of [0, 6]) {
    const client = await cluster.connect(node);
    for (let i = 0; i < 20; i++) {
      await client.pipeline(
        Array.from({ length: 50 }, (_, j) => j % 2 === 0 ? ["INCR", "both"] : ["SADD", "set", `${node}.${i}.${j}`]),
      );
    }
  }
  assert(dc1.some((node) => reportOf(cluster, node).keyNames > 0));
  cut(cluster, false);
  await agreeOn(cluster, "1001", "GET", "both");
  await agreeOn(cluster, "1000", "SCARD", "set");
  assert(dc1.every((node) => reportOf(cluster, node).keysCopied === 0));
});

Deno.test("an element that was popped in one datacenter is removed from the other, whatever its place is", async () => {
  await using cluster = await start();
  await cluster.call(0, "RPUSH", "jobs", "a", "b", "c");
  await agreeOn(cluster, "3", "LLEN", "jobs");
  cut(cluster, true);
  await cluster.call(6, "LPUSH", "jobs", "first");
  assertEquals(await cluster.call(0, "LPOP", "jobs"), "a");
  cut(cluster, false);
  await agreeOn(cluster, "[first b c]", "LRANGE", "jobs", "0", "-1");
});

Deno.test("floats that are added in two datacenters at the same time all count", async () => {
  await using cluster = await start();
  await cluster.call(0, "SET", "sum", "1");
  await agreeOn(cluster, "1", "GET", "sum");
  cut(cluster, true);
  for (const node of cluster.nodes.keys()) await cluster.call(node, "INCRBYFLOAT", "sum", "0.5");
  cut(cluster, false);
  await agreeOn(cluster, "5", "GET", "sum");
});

Deno.test("commands for all nodes reach all datacenters", async () => {
  await using cluster = await start();
  const hash = await cluster.call(7, "SCRIPT", "LOAD", "return 'loaded'");
  await agreeOn(cluster, "loaded", "EVALSHA", hash, "0");
  for (let i = 0; i < 20; i++) await cluster.call(i % 8, "SET", `key${i}`, String(i));
  await agreeOn(cluster, "20", "DBSIZE");
  assertEquals(await cluster.call(7, "FLUSHALL"), "OK");
  await agreeOn(cluster, "0", "DBSIZE");
  cut(cluster, true);
  await cluster.call(0, "SET", "before", "x");
  await cluster.call(7, "FLUSHALL");
  await cluster.call(0, "SET", "behind", "x");
  cut(cluster, false);
  await agreeOn(cluster, "x", "GET", "behind");
  await agreeOn(cluster, "nil", "GET", "before");
});

Deno.test("dc_each_safe_quorum waits for a majority of the racks in every datacenter", async () => {
  const level = Consistency.EachSafeQuorum;
  await using cluster = await start({ readConsistency: level, writeConsistency: level });
  for (let i = 0; i < 20; i++) {
    assertEquals(await cluster.call(i % 8, "SET", `key${i}`, "x"), "OK");
    assertEquals(await cluster.call((i + 6) % 8, "GET", `key${i}`), "x");
    // Both of two racks are a majority.
    for (const node of dc2) assertEquals(await cluster.engine(node, "GET", `key${i}`), "x");
  }
  cut(cluster, true);
  assertMatch(await cluster.call(0, "SET", "key", "x"), /needs 2 of 2 racks, 0 can serve: dc2/);
  cut(cluster, false);
  await cluster.clock.run(3000);
  assertEquals(await cluster.call(0, "SET", "key", "x"), "OK");
});
