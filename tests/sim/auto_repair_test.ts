/** Replicas that differ become equal without an operator. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { renderMetrics } from "../../core/admin/metrics.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const nodeOf = (cluster: SimCluster, index: number) => cluster.nodes[index]!.running.node;

async function startWithRedis(): Promise<SimCluster> {
  const cluster = await SimCluster.start(racks(3), { seed: 5, delayMs: 1, hasRedis: true });
  await cluster.clock.run(3000);
  await cluster.call(0, "MSET", "a", 1, "b", 2);
  await cluster.clock.run(100);
  return cluster;
}
async function repaired(cluster: SimCluster): Promise<void> {
  await cluster.clock.run(5000);
  await cluster.clock.until(() => cluster.nodes.every(({ running }) => !running.node.autoRepair.isPending), 200_000);
}

/** The primary of the first three nodes, and a follower. */
function rolesOf(cluster: SimCluster): readonly [number, number] {
  const primary = [0, 1, 2].find((node) => nodeOf(cluster, node).logs.status.replicas[0]!.isPrimary)!;
  return [primary, (primary + 1) % 3];
}

Deno.test("replicas are repaired after keyspace events were lost", async () => {
  await using cluster = await startWithRedis();
  const [primary, follower] = rolesOf(cluster);
  assertMatch(renderMetrics(nodeOf(cluster, primary)), /^dynomite_repair_pending 0$/m);
  await cluster.engine(follower, "MSET", "a", "stale", "c", "stale");
  await cluster.engine(follower, "DEL", "b");
  cluster.servers[follower]!.dropSubscribers();
  await cluster.clock.run(5000);
  assertMatch(renderMetrics(nodeOf(cluster, primary)), /^dynomite_repair_pending 1$/m);
  await repaired(cluster);
  assertEquals(await cluster.engines("MGET", "a", "b", "c"), Array(3).fill("[1 2 nil]"));
  assertMatch(renderMetrics(nodeOf(cluster, primary)), /^dynomite_repair_keys_total 3$/m);
  assertMatch(cluster.logger.lines.join("\n"), /repair finished: 3 keys compared, 3 repaired/);
  const { runs } = nodeOf(cluster, primary).autoRepair;
  await cluster.clock.run(60_000);
  assertMatch(renderMetrics(nodeOf(cluster, primary)), new RegExp(`^dynomite_repair_runs_total ${runs}$`, "m"));
});

Deno.test("a repair survives the primary that asked for it, and waits for that node", async () => {
  await using cluster = await startWithRedis();
  const [primary, follower] = rolesOf(cluster);
  await cluster.engine(primary, "SET", "a", "other");
  cluster.servers[primary]!.dropSubscribers();
  await cluster.clock.run(5000);
  await cluster.crash(primary);
  await cluster.clock.run(90_000);
  const { isPending, runs } = nodeOf(cluster, follower).autoRepair;
  assertEquals([isPending, runs], [true, 1]);
  await cluster.restart(primary);
  await repaired(cluster);
  assertEquals(new Set(await cluster.engines("GET", "a")).size, 1);
});

Deno.test("a repair survives a restart of all nodes, and then isn't repeated", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1, hasDisks: true });
  await cluster.ready();
  await cluster.call(0, "SET", "a", 1);
  const restartAll = async () => {
    await Promise.all([0, 1, 2].map((node) => cluster.stop(node)));
    await Promise.all([0, 1, 2].map((node) => cluster.restart(node)));
  };
  await cluster.clock.run(30_000);
  const [, follower] = rolesOf(cluster);
  await cluster.engine(follower, "SET", "a", "stale");
  nodeOf(cluster, follower).autoRepair.request("a test");
  await cluster.clock.run(1000);
  await restartAll();
  await repaired(cluster);
  assertEquals(new Set(await cluster.engines("GET", "a")).size, 1);
  assertMatch(cluster.logger.lines.join("\n"), /a repair hadn't finished/);
  await restartAll();
  await cluster.clock.run(5000);
  assertEquals([0, 1, 2].map((node) => nodeOf(cluster, node).autoRepair.isPending), [false, false, false]);
});

testOrdered("a repair doesn't spread what the datastore of the primary has lost", async (start) => {
  await using cluster = await start();
  await cluster.call(0, "SET", "a", 1);
  await cluster.clock.run(100);
  const [primary] = rolesOf(cluster);
  await cluster.engine(primary, "DEL", "a");
  nodeOf(cluster, 0).autoRepair.request("a test");
  await cluster.clock.run(60_000);
  assertEquals(await cluster.engines("GET", "a"), ["1", "1", "1"].with(primary, "nil"));
  assert(nodeOf(cluster, 0).autoRepair.isPending);
  assertMatch(cluster.logger.lines.join("\n"), /warn: repair incomplete: 1 keys still differ/);
});

Deno.test("a repair doesn't delete a key whose type the first datacenter may lack", async () => {
  await using cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], { delayMs: 1 });
  await cluster.clock.run(3000);
  await cluster.engine(1, "ARINSERT", "array", "a");
  nodeOf(cluster, 0).autoRepair.request("a test");
  await cluster.clock.run(30_000);
  assertEquals(await cluster.engines("EXISTS", "array"), ["0", "1"]);
});

testOrdered("a repair loses no write of either datacenter", async (start) => {
  await using cluster = await start([...racks(3), ...racks(2, 1, "dc2")], {}, 20);
  const clients = [await cluster.connect(1), await cluster.connect(3)];
  for (const node of [rolesOf(cluster)[1], 4]) await cluster.engine(node, "SET", "n", "1000000");
  nodeOf(cluster, 2).autoRepair.request("a test");
  await cluster.clock.run(8000);
  for (let i = 0; i < 1000; i++) {
    for (const client of clients) client.send([["INCR", "n"]]);
    await cluster.clock.run(20);
  }
  await repaired(cluster);
  assertEquals(await cluster.engines("GET", "n"), Array(5).fill("2000"));
});

for (const fails of [false, true]) {
  Deno.test(`each datacenter keeps the many sessions that the other has renewed${fails ? ", also through a failover" : ""}`, async () => {
    // With this heap, a primary settles about 200 keys at a time.
    const options = { delayMs: 1, remoteDelayMs: 40, hasDisks: true, heapLimitBytes: 800_000, splitsOnceIn: 1000 };
    await using cluster = await SimCluster.start([...racks(3), ...racks(1, 1, "dc2")], options);
    await cluster.ready();
    const keys = Array.from({ length: 3000 }, (_, i) => `session${i}`);
    const clients = [await cluster.connect(0), await cluster.connect(3)];
    await clients[0]!.pipeline(keys.flatMap((key) => [["HSET", key, "user", 1], ["EXPIRE", key, 20]]));
    await cluster.clock.run(2000);
    for (const node of [0, 1, 2]) cluster.cut(node, 3);
    for (const [side, client] of clients.entries()) {
      const own = keys.filter((_, i) => i % 2 === side);
      await client.pipeline(own.flatMap((key) => [["HSET", key, "seen", 2], ["EXPIRE", key, 3600]]));
    }
    await cluster.clock.run(25_000);
    for (const node of [0, 1, 2]) cluster.heal(node, 3);
    const [primary] = rolesOf(cluster);
    const datacentersOf = (node: number) => nodeOf(cluster, node).logs.status.replicas[0]!.datacenters;
    await cluster.clock.until(() => datacentersOf(primary).unsettledKeys > 1000, 30_000);
    if (fails) {
      await cluster.clock.run(1500);
      assert(datacentersOf(primary).unsettledKeys > 500);
      await cluster.crash(primary);
      await cluster.clock.run(3000);
      await cluster.restart(primary);
    }
    await cluster.clock.run(40_000);
    for (const node of [1, 3]) {
      const sizes = await (await cluster.connect(node)).pipeline(keys.map((key) => ["HLEN", key]));
      assertEquals(keys.filter((_, i) => show(sizes[i]!) !== "2").length, 0);
      assertEquals(datacentersOf(3).unsettledKeys, 0);
      if (!fails) assertEquals(nodeOf(cluster, node).autoRepair.runs, 0);
    }
  });
}

Deno.test("a repair runs at a bounded rate", async () => {
  await using cluster = await startWithRedis();
  const [primary, follower] = rolesOf(cluster);
  const keys = Array.from({ length: 3000 }, (_, i) => `key${i}`);
  await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, 1]));
  await cluster.clock.run(100);
  await cluster.engine(follower, "MSET", ...keys.flatMap((key) => [key, "2"]));
  const { autoRepair } = nodeOf(cluster, primary);
  autoRepair.request("a test");
  await cluster.clock.until(() => autoRepair.runs > 0, 30_000);
  const begunAt = cluster.clock.now();
  await cluster.clock.until(() => autoRepair.repairedKeys === keys.length, 60_000);
  assert(cluster.clock.now() - begunAt > 2 * keys.length);
  assertEquals(await cluster.engines("GET", keys.at(-1)!), ["1", "1", "1"]);
});

testOrdered("concurrent SWAPDBs are followed by a repair", async (start) => {
  await using cluster = await start([...racks(1), ...racks(1, 1, "dc2")]);
  await cluster.call(0, "SET", "a", 1);
  cluster.cut(0, 1);
  for (const node of [0, 1]) await cluster.call(node, "SWAPDB", node, node + 1);
  cluster.heal(0, 1);
  await repaired(cluster);
  assert(nodeOf(cluster, 0).autoRepair.runs > 0);
});

testOrdered("two datacenters settle their conflicts while the first one is down", async (start) => {
  await using cluster = await start([...racks(1), ...racks(1, 1, "dc2"), ...racks(1, 1, "dc3")]);
  for (const [a, b] of [[0, 1], [0, 2], [1, 2]] as const) cluster.cut(a, b);
  for (const node of [0, 1, 2]) await cluster.call(node, "RPUSH", "list", node);
  cluster.heal(1, 2);
  await cluster.clock.run(45_000);
  assertEquals(await cluster.engines("LRANGE", "list", "0", "-1"), ["[0]", "[1 2]", "[1 2]"]);
  for (const node of [1, 2]) cluster.heal(0, node);
  await repaired(cluster);
  assertEquals(new Set(await cluster.engines("LRANGE", "list", "0", "-1")).size, 1);
  assertEquals(await cluster.engines("LLEN", "list"), ["3", "3", "3"]);
});
