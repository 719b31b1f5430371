/** Comparing and repairing the copies of simulated clusters, while clients write. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { VerifyReport } from "../../core/reports/verify_report.ts";
import { type NodeLocation, racks, SimCluster } from "../support/sim_cluster.ts";

const KEYS = 30;

async function start(
  replication: "ordered" | "leaderless",
  locations: NodeLocation[],
  delayMs = 1,
): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, { seed: 5, delayMs, conf: { replication } });
  const client = await cluster.connect(0);
  const keys = Array.from({ length: KEYS }, (_, i) => i);
  await client.pipeline(keys.flatMap((i) => [
    ["SET", `string${i}`, i],
    ["RPUSH", `list${i}`, 1, i],
    ["SADD", `set${i}`, ...Array.from({ length: 9 }, (_, member) => `${(member * 7 + i) % 9}`)],
    ["HSET", `hash${i}`, "a", i, "b", 2],
    ["ZADD", `zset${i}`, 0.1, "a", i, "b"],
    ["SET", `temporary${i}`, i, "PX", 1_000_000],
  ]));
  client.close();
  await cluster.clock.run(500);
  return cluster;
}
async function verify(cluster: SimCluster, node: number, repairs = false): Promise<VerifyReport> {
  const { verifier } = cluster.nodes[node]!.running.node;
  assertEquals(verifier.start({ repairs, keysPerSecond: 100_000 }), undefined);
  await cluster.clock.until(() => verifier.report!.state !== "running", 60_000);
  return verifier.report!;
}

for (const replication of ["ordered", "leaderless"] as const) {
  Deno.test(`verify finds keys that differ or are missing, and repairs them, with ${replication} replication`, async () => {
    await using cluster = await start(replication, racks(3, 2));
    const clean = await verify(cluster, 4);
    assertEquals([clean.state, clean.comparedKeys, clean.differentKeys], ["finished", 6 * KEYS, 0]);
    assertEquals([clean.totalKeys, clean.scannedKeys, clean.missingNodes.size], [18 * KEYS, 18 * KEYS, 0]);
    // Behind the back of the cluster. Each key is on three of the six nodes.
    const owners = async (key: string) =>
      (await cluster.engines("EXISTS", key)).flatMap((reply, i) => reply === "1" ? [i] : []);
    const damage = [
      [0, "string1", "SET", "string1", "other"],
      [1, "set2", "SADD", "set2", "more"],
      [2, "hash3", "DEL", "hash3"],
      [1, "temporary4", "PERSIST", "temporary4"],
      [0, "zset5", "ZADD", "zset5", "0.2", "a"],
      [2, "list6", "LPUSH", "list6", "0"],
    ] as const;
    for (const [copy, key, ...command] of damage) await cluster.engine((await owners(key))[copy]!, ...command);
    const found = await verify(cluster, 1);
    const keys = damage.map(([, key]) => key).sort();
    assertEquals([found.differentKeys, found.repairedKeys], [keys.length, 0]);
    assertEquals(found.examples.map(({ key }) => key).sort(), keys);
    const missing = found.examples.find(({ key }) => key === "hash3")!.copies.map(({ group }) => group);
    assertEquals(missing.filter((group) => group === undefined).length, 1);
    const repaired = await verify(cluster, 3, true);
    assertEquals([repaired.differentKeys, repaired.repairedKeys], [keys.length, keys.length]);
    assertEquals((await verify(cluster, 1)).differentKeys, 0);
    if (replication === "leaderless") assertEquals(await cluster.call(0, "HGETALL", "hash3"), "[a 3 b 2]");
  });
}

const repairs = {
  "verify --repair": (cluster: SimCluster) => verify(cluster, 0, true),
  async "the automatic repair"({ nodes, clock }: SimCluster) {
    const { autoRepair } = nodes[0]!.running.node;
    autoRepair.request("a test");
    await clock.until(() => !autoRepair.isPending, 60_000);
  },
};
for (
  const [name, hasRedis] of [["verify --repair", false], ["verify --repair", true], [
    "the automatic repair",
    false,
  ]] as const
) {
  Deno.test(`${name} keeps the concurrent writes of another datacenter (${hasRedis ? "Redis" : "embedded"})`, async () => {
    const options = { delayMs: 1, remoteDelayMs: 50, splitsOnceIn: 0, hasRedis };
    await using cluster = await SimCluster.start([...racks(2), ...racks(2, 1, "dc2")], options);
    await cluster.ready();
    // No write hides this difference, so the key is repaired while it changes.
    for (const node of [0, 1, 2, 3]) await cluster.engine(node, "HSET", "hash", "stale", `${node}`);
    const client = await cluster.connect(2);
    let count = 0;
    const stop = cluster.clock.every(45, () => client.send([["HSET", "hash", `field${count++}`, 1]]));
    await repairs[name](cluster);
    stop();
    await cluster.clock.run(1000);
    assertEquals(await cluster.engines("HLEN", "hash"), Array(4).fill(`${1 + count}`));
    assertEquals((await verify(cluster, 0)).differentKeys, 0);
  });
}

Deno.test("a repair works while the cluster has the previous version", async () => {
  await using cluster = await SimCluster.start(racks(2), { delayMs: 1, conf: { holdUpgrade: true } });
  await cluster.ready();
  for (const node of [0, 1]) await cluster.engine(node, "SET", "key", `${node}`);
  assertEquals((await verify(cluster, 0, true)).repairedKeys, 1);
});

Deno.test("verify compares many keys in each round trip", async () => {
  const delayMs = 50;
  await using cluster = await start("leaderless", racks(2), delayMs);
  const client = await cluster.connect(0);
  const count = 4000;
  await client.pipeline(Array.from({ length: count }, (_, i) => ["SET", `more${i}`, i]));
  client.close();
  const begin = cluster.clock.now();
  assertEquals((await verify(cluster, 0)).comparedKeys, count + 6 * KEYS);
  const roundTrips = (cluster.clock.now() - begin) / (2 * delayMs);
  assert(roundTrips < 50, `${roundTrips} round trips`);
});

Deno.test("verify takes no writes on their way for differences, and finds keys that only one copy has", async () => {
  await using cluster = await start("leaderless", [...racks(2), ...racks(1, 1, "dc2")]);
  for (const node of [0, 1, 2]) await cluster.engine(node, "SET", `only${node}`, "x");
  const client = await cluster.connect(1);
  let count = 0;
  const stop = cluster.clock.every(
    3,
    () => client.send([["INCR", "counter"], ["SET", `string${count++ % KEYS}`, count]]),
  );
  const { differentKeys, examples } = await verify(cluster, 0);
  stop();
  assert(count > 10);
  assertEquals([differentKeys, examples.map(({ key }) => key).sort()], [3, ["only0", "only1", "only2"]]);
  client.close();
});

Deno.test("verify says which nodes it couldn't compare, and stops when it is told to", async () => {
  await using cluster = await start("leaderless", racks(3));
  await cluster.crash(2);
  const report = await verify(cluster, 0);
  assertEquals([report.state, report.comparedKeys, report.differentKeys], ["finished", 6 * KEYS, 0]);
  assertEquals([...report.missingNodes.keys()].length, 1);
  const { verifier } = cluster.nodes[0]!.running.node;
  assertEquals(verifier.start({ repairs: false, keysPerSecond: 2 }), undefined);
  assertEquals(verifier.start({ repairs: false, keysPerSecond: 2 }), "a verification is already running");
  await cluster.clock.run(20_000);
  assert(verifier.report!.comparedKeys < 100, "it keeps to the rate");
  let problem: string | undefined;
  verifier.repair("quorum").then((result) => problem = result);
  await cluster.clock.until(() => problem !== undefined, 30_000);
  assert(verifier.report!.repairs, "a repair doesn't wait for a comparison");
  assertMatch(problem!, /^10.0.0.3:8101 can't be read/);
  verifier.start({ repairs: false, keysPerSecond: 10 });
  verifier.stop();
  assertEquals(verifier.report!.state, "stopped");
  await cluster.clock.run(5000);
});

Deno.test("verify reports the keys at a node that doesn't own them, and a repair leaves them there", async () => {
  await using cluster = await start("ordered", racks(2, 2));
  assertEquals((await verify(cluster, 0)).orphans.size, 0);
  const keys = Array.from({ length: 40 }, (_, i) => `stray${i}`).filter((key) => cluster.ownerOf(key) !== 0);
  for (const key of keys) await cluster.engine(0, "SET", key, "x");
  const { orphans, differentKeys } = await verify(cluster, 0, true);
  assertEquals([[...orphans.keys()], orphans.get(0)!.count, differentKeys], [[0], keys.length, 0]);
  assertEquals(orphans.get(0)!.examples.filter(({ key }) => keys.includes(key)).length, 3);
  assertEquals(await cluster.engine(0, "EXISTS", ...keys), String(keys.length));
});
