/** The names of keys whose entries have left the log are kept only while a replica may lack these entries. */
import { assert, assertEquals } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";

Deno.test("a replica that was cut off gets only the changed keys, whose names no log keeps before or after", async () => {
  // An eighth of it is for the log: about 100 entries.
  const options = { seed: 3, delayMs: 1, conf: { replication: "ordered" }, heapLimitBytes: 80_000 } as const;
  await using cluster = await SimCluster.start(racks(3, 1), options);
  const logs = cluster.nodes.map(({ running }) => running.node.logs);
  await cluster.ready(10_000);
  const primary = logs.findIndex((node) => node.status.leads(node.routing.ids[0]!));
  const [follower, absent] = [(primary + 1) % 3, (primary + 2) % 3];
  const client = await cluster.connect(primary);
  const write = async (prefix: string, keyCount: number) => {
    for (let i = 0; i < 500; i += 10) {
      await client.pipeline(Array.from({ length: 10 }, (_, j) => ["INCR", `${prefix}${(i + j) % keyCount}`]));
      await cluster.clock.run(20);
    }
  };
  const names = () => [primary, follower].map((node) => logs[node]!.report()!.keyNames);
  await write("before", 500);
  assertEquals(names(), [0, 0]);

  // The writes begin before anyone knows of the cut.
  for (const node of [primary, follower]) cluster.cut(node, absent);
  await cluster.call(primary, "DEL", "before0");
  for (let i = 0; i < 4; i++) await write("during", 20);
  assert(names().every((count) => count >= 20), String(names()));
  for (const node of [primary, follower]) cluster.heal(node, absent);
  await cluster.clock.run(5000);
  assertEquals(await cluster.call(absent, "MGET", "before0", "before1", "during7"), "[nil 1 100]");
  assertEquals(logs[primary]!.report()!.keysCopied, 21);

  await write("after", 500);
  assertEquals(names(), [0, 0]);
});

Deno.test("the primary finds many changed keys in slices, while clients write and the log drops entries", async () => {
  const options = { seed: 3, delayMs: 1, conf: { replication: "ordered" }, heapLimitBytes: 400_000 } as const;
  await using cluster = await SimCluster.start(racks(3, 1), options);
  const logs = cluster.nodes.map(({ running }) => running.node.logs);
  await cluster.ready(10_000);
  const primary = logs.findIndex((node) => node.status.leads(node.routing.ids[0]!));
  const [follower, absent] = [(primary + 1) % 3, (primary + 2) % 3];
  // The simulated clock stands still within a slice. Here each has one step, and takes 1 ms.
  const node = logs[primary]!.status.replicas[0]!.node;
  const { after } = node;
  let slices = 0;
  node.runSlice = (step) => ++slices > 0 && step();
  node.after = (ms, task) => after(Math.max(1, ms), task);
  const client = await cluster.connect(primary);
  const keys = Array.from({ length: 7000 }, (_, i) => `key${i}`);

  for (const node of [primary, follower]) cluster.cut(node, absent);
  for (let i = 0; i < keys.length; i += 50) await client.pipeline(keys.slice(i, i + 50).map((key) => ["INCR", key]));
  await cluster.clock.run(3000);
  for (const node of [primary, follower]) cluster.heal(node, absent);
  await cluster.clock.until(() => slices > 0, 10_000);
  for (let i = 0; i < 100; i++) await client.pipeline([["INCR", keys[i]!], ["RENAME", keys[i]!, keys.at(-1 - i)!]]);
  await cluster.clock.run(5000);
  assert(slices > 20, `${slices} slices`);
  for (let i = 0; i < keys.length; i += 500) {
    assertEquals(new Set(await cluster.engines("MGET", ...keys.slice(i, i + 500))).size, 1);
  }
});
