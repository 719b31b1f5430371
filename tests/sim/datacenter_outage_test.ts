/** What operators see when another datacenter, or a part of it, can't be reached. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { racks, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";

/** Three racks of two nodes, and two racks of one. */
const locations = [...racks(3, 2), ...racks(2, 1, "dc2")];
const [dc1, dc2] = [[0, 1, 2, 3, 4, 5], [6, 7]];

async function start(options: SimClusterOptions = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, {
    seed: 3,
    delayMs: 1,
    conf: { replication: "ordered", ...options.conf },
    ...options,
  });
  await cluster.ready(10_000);
  await cluster.clock.run(2000);
  cluster.logger.lines.length = 0;
  return cluster;
}
function cut(cluster: SimCluster, isCut: boolean, nodes: readonly number[] = dc1): void {
  for (const a of nodes) for (const b of dc2) isCut ? cluster.cut(a, b) : cluster.heal(a, b);
}
/** What the nodes have logged since the last call, of the usual levels: each different line once, and how often. */
function takeLines(cluster: SimCluster, shorten = (line: string) => line): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const line of cluster.logger.lines.splice(0).map(shorten)) {
    if (!/^(info|debug):/.test(line)) counts[line] = (counts[line] ?? 0) + 1;
  }
  return counts;
}
function statusesOf(cluster: SimCluster, node: number): readonly string[] {
  return cluster.nodes[node]!.running.node.datacenters.statuses.map(({ text }) => text);
}
async function write(cluster: SimCluster, node: number, count: number): Promise<void> {
  const client = await cluster.connect(node);
  await client.pipeline(Array.from({ length: count }, (_, i) => ["SET", `${node}.${i}`, "x"]));
  client.close();
}

Deno.test("each node logs one line within 5 s when the datacenters are cut off, and one when they are back", async () => {
  await using cluster = await start();
  cut(cluster, true);
  await write(cluster, 0, 1200);
  await write(cluster, 6, 1);
  await cluster.clock.run(5000);
  assertEquals(takeLines(cluster, (line) => line.replace(/ \(4\.\d s\)$/, "")), {
    "warn: dc1 can't be reached; 1 write waits": 2,
    "warn: dc2 can't be reached; 1,200 writes wait": 6,
  });
  await cluster.clock.run(65_000 - 20);
  assertEquals(takeLines(cluster), {});
  for (const node of dc1) {
    assertMatch(statusesOf(cluster, node).join(), /^dc2 can't.*; 1,200 writes wait \(1 m \d+ s\)$/);
  }
  cut(cluster, false);
  await cluster.clock.run(20_000);
  const back = "is reachable again after 1 m 10 s; 1,201 of 1,201 writes exchanged";
  assertEquals(takeLines(cluster), {
    [`notice: dc1 ${back}`]: 2,
    [`notice: dc2 ${back}`]: 6,
    "notice: dc1 and dc2 are in sync again": 8,
  });
  assertEquals(cluster.nodes.flatMap((_, node) => statusesOf(cluster, node)), []);
});

Deno.test("a datacenter whose nodes all crash is one line, too, whatever fails on the connections", async () => {
  for (const replication of ["ordered", "leaderless"] as const) {
    await using cluster = await start({ conf: { replication, enableGossip: true } });
    for (const node of dc2) await cluster.crash(node);
    takeLines(cluster);
    for (let i = 0; i < 30; i++) {
      await write(cluster, 0, 10);
      await cluster.clock.run(1000);
    }
    const what = replication === "ordered" ? "N writes wait" : "its replicas miss all writes";
    assertEquals(takeLines(cluster, (line) => line.replace(/\d+ writes/, "N writes").replace(/ \(.*/, "")), {
      [`warn: dc2 can't be reached; ${what}`]: 6,
    });
  }
});

Deno.test("if one node of another datacenter is down, the log names the node", async () => {
  await using cluster = await start();
  await cluster.crash(7);
  takeLines(cluster);
  await cluster.clock.run(20_000);
  const lines = Object.keys(takeLines(cluster));
  assert(
    lines.some((line) => line.startsWith("warn: peer 10.0.0.8:8101 (dc2/rack2) is unreachable: ")),
    lines.join("\n"),
  );
  assertEquals(lines.filter((line) => line.includes("can't be reached")), []);
  assertEquals(statusesOf(cluster, 0), []);
});

Deno.test("if one node can't reach another datacenter, all nodes of its datacenter name it", async () => {
  await using cluster = await start();
  cut(cluster, true, [0]);
  await cluster.clock.run(6000);
  const lines = takeLines(cluster);
  assertEquals(Object.values(lines), [1]);
  const expected = /^(warn: )?dc2 can't be reached from 10\.0\.0\.1:8101; 0 writes wait \(\d\.\d s\)$/;
  assertMatch(Object.keys(lines)[0]!, expected);
  for (const node of dc1) assertMatch(statusesOf(cluster, node).join(), expected);
  for (const node of dc2) assertEquals(statusesOf(cluster, node), []);
  cut(cluster, false, [0]);
  await cluster.clock.until(() => dc1.every((node) => statusesOf(cluster, node).length === 0), 10_000);
});

Deno.test("operators learn that the writes that wait exceed the log, and how many keys were copied then", async () => {
  // An eighth of it is for the log: about 150 entries. The copy is slow enough to be seen.
  await using cluster = await start({ heapLimitBytes: 80_000, archiveBytes: 0, conf: { copyRate: 20_000 } });
  cut(cluster, true);
  await cluster.clock.run(5000);
  takeLines(cluster);
  await write(cluster, 0, 500);
  await cluster.clock.run(1000);
  const [line, ...others] = Object.keys(takeLines(cluster)).toSorted();
  assertMatch(
    line!,
    /^warn: dc2 can't be reached; \d+ writes wait, more than the replication log holds: it will need a resync/,
  );
  assert(others.every((other) => other.startsWith("warn: dc2 can't be reached; ")));
  const seen = new Set<string>();
  const stop = cluster.clock.every(1, () => {
    // Only the nodes with a primary see the progress between two reports.
    for (const text of dc1.flatMap((node) => statusesOf(cluster, node))) seen.add(text);
  });
  cut(cluster, false);
  await cluster.clock.until(() => statusesOf(cluster, 0).length === 0, 20_000);
  stop();
  assert([...seen].some((text) => /; resyncing the changed keys: \d+ done/.test(text)), [...seen].join("\n"));
  assertEquals(await cluster.call(6, "DBSIZE"), "500");
});
