/** A scan of the embedded engine misses no key when nodes restart. */
import { assert, assertEquals } from "@std/assert";
import { OWN_VERSION } from "../../core/contracts/cluster_version.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const keys = Array.from({ length: 3000 }, (_, i) => `k${i}`);
const options = { conf: { replication: "ordered" }, delayMs: 5 } as const;

/** Scans a quarter of the keys at the first node, calls `change`, and continues at the node `next`. Counts the keys. */
async function scanAround(cluster: SimCluster, change: () => Promise<void>, next: number): Promise<number> {
  const hasVersion = () => cluster.nodes.every(({ running }) => running.node.logs.version.current === OWN_VERSION);
  for (let i = 0; i < 100 && !hasVersion(); i++) await cluster.clock.run(100);
  assertEquals(await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, "v"])), "OK");
  const found = new Set<string>();
  let cursor = "0";
  const scan = async (node: number, count: number) => {
    const client = await cluster.connect(node);
    let isDone = false;
    for (let calls = 0; !isDone && found.size < count; calls++) {
      assert(calls < 1000, "the scan ends");
      const { items } = (await client.pipeline([["SCAN", cursor, "COUNT", 400]]))[0]!;
      if (items === undefined) continue;
      cursor = show(items[0]!);
      assert(Number(cursor) < 2 ** 31, cursor);
      for (const key of items[1]!.items!) found.add(show(key));
      isDone = cursor === "0";
    }
  };
  await scan(0, keys.length / 4);
  await change();
  await scan(next, Infinity);
  return found.size;
}

Deno.test("SCAN continues in another rack when its node is lost", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), options);
  assertEquals(await scanAround(cluster, () => cluster.crash(0), 3), keys.length);
});

for (const next of [0, 3]) {
  Deno.test(`SCAN misses no key when its node restarts empty, and node ${next} gets the cursor`, async () => {
    await using cluster = await SimCluster.start(racks(3, 2), options);
    const restart = () => cluster.crash(0).then(() => cluster.restart(0));
    assertEquals(await scanAround(cluster, restart, next), keys.length);
  });
}

Deno.test("SCAN misses no key when a node joins, and all nodes take each other's cursors", async () => {
  const conf = { ...options.conf, enableGossip: true, gossipIntervalMs: 200 };
  await using cluster = await SimCluster.start(racks(3), { ...options, conf });
  const views = () => cluster.nodes.map(({ running }) => running.node.coordinator.cluster);
  const grow = async () => {
    const [{ ringNumber }, { datacenter, rack }] = [views()[0]!, cluster.nodes[0]!.conf];
    await cluster.add({ datacenter, rack, tokens: [2 ** 31] }, [0, 1, 2]);
    await cluster.clock.until(() => views().every((view) => view.ringNumber === ringNumber! + 2));
  };
  assertEquals(await scanAround(cluster, grow, 3), keys.length);
});
