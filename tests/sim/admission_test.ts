/** Nodes with configuration files and data files: which node may take the place of a member. */
import { assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { type NodeLocation, racks, SimCluster } from "../support/sim_cluster.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const gossip = { enableGossip: true, gossipIntervalMs: 500 };
const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);

const nodeOf = (cluster: SimCluster, index: number) => cluster.nodes[index]!.running.node;
const write = (cluster: SimCluster, index: number, value: string) =>
  cluster.call(index, "MSET", ...keys.flatMap((key) => [key, value]));
async function valuesAt(cluster: SimCluster, index: number): Promise<string> {
  return [...new Set((await cluster.call(index, "MGET", ...keys)).replace(/^\[|\]$/g, "").split(" "))].sort().join();
}
async function filled(locations: NodeLocation[], conf: Partial<Conf> = gossip): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, { hasDisks: true, delayMs: 1, conf: { ...quorum, ...conf } });
  await cluster.ready();
  assertEquals(await write(cluster, 0, "old"), "OK");
  await cluster.clock.run(2_000);
  return cluster;
}
/** Restarts a stopped node with another disk, and returns the former one. */
async function mount(
  cluster: SimCluster,
  index: number,
  disk = new SimDisk(new SeededRandom(index)),
): Promise<SimDisk> {
  const former = cluster.disks[index]!;
  cluster.disks[index] = disk;
  await cluster.restart(index);
  return former;
}

for (const [name, conf] of Object.entries({ seeds: {}, gossip })) {
  Deno.test(`empty nodes complete no majority, so the only disks with a write can still return (${name})`, async () => {
    await using cluster = await filled(racks(3), conf);
    await cluster.call(0, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)");
    await cluster.stop(2);
    assertEquals(await write(cluster, 0, "new"), "OK");
    for (const index of [0, 1]) await cluster.stop(index);
    await cluster.restart(2);
    const disks = [await mount(cluster, 0), await mount(cluster, 1)];
    await cluster.clock.run(30_000);
    for (const index of [0, 2]) assertMatch(await cluster.call(index, "GET", keys[0]!), /^-/);
    assertStringIncludes(nodeOf(cluster, 2).ringChanges.admit("10.0.0.1:8101", false)!, "--lose-keys");

    await cluster.stop(0);
    await mount(cluster, 0, disks[0]);
    await cluster.ready();
    assertEquals([await valuesAt(cluster, 1), await cluster.engine(1, "GET", keys[0]!)], ["new", "new"]);
    assertStringIncludes(await cluster.engine(1, "FUNCTION", "LIST"), "lib");

    await cluster.stop(1);
    await assertRejects(() => mount(cluster, 1, disks[1]), Error, "has replaced this node");
  });

  Deno.test(`an empty node of a single rack reports no key as missing before a consent (${name})`, async () => {
    await using cluster = await filled(racks(1, 2), conf);
    const key = keys.find((key) => cluster.ownerOf(key) === 1)!;
    await cluster.stop(1);
    await mount(cluster, 1);
    await cluster.clock.run(10_000);
    for (const index of [0, 1]) assertMatch(await cluster.call(index, "GET", key), /^-/);
    await cluster.reconfigure(1, { loseKeys: true });
    await cluster.ready();
    assertEquals(await valuesAt(cluster, 0), "nil,old");
  });
}

Deno.test("a node with the tokens of a running member doesn't start", async () => {
  await using cluster = await filled(racks(1, 2));
  await assertRejects(() => cluster.add(racks(1, 2)[1]!, [0]), Error, "the member 10.0.0.2:8101 is running");
  await cluster.clock.run(5_000);
  assertEquals(await valuesAt(cluster, 0), "old");
});

Deno.test("the successor of a stopped member doesn't wait for gossip to find that one down", async () => {
  await using cluster = await filled(racks(3), { ...gossip, gossipIntervalMs: 5_000 });
  await cluster.stop(1);
  await cluster.add(racks(3)[1]!, [0, 2]);
  await cluster.clock.until(() => nodeOf(cluster, 3).insight.whyNotReady() === undefined, 15_000);
  assertEquals(await cluster.engine(3, "GET", keys[0]!), "old");
});

Deno.test("a member that was replaced while it was cut off stops when it is back", async () => {
  await using cluster = await filled(racks(3));
  cluster.nodes[1]!.host.freeze();
  await cluster.clock.run(15_000);
  await cluster.add(racks(3)[1]!, [0]);
  await cluster.clock.until(() => nodeOf(cluster, 3).insight.whyNotReady() === undefined);
  cluster.nodes[1]!.host.thaw();
  await cluster.clock.until(() => cluster.nodes[1]!.running.whyStopped() !== undefined);
  assertStringIncludes(cluster.nodes[1]!.running.whyStopped()!, "has replaced this node");
  await cluster.stop(0);
  assertEquals(await valuesAt(cluster, 3), "old");
});

Deno.test("a node doesn't start while its moved copy runs, also before the members have recorded the move", async () => {
  await using cluster = await filled(racks(3));
  for (const index of [1, 2]) await cluster.stop(index);
  await cluster.add(racks(3)[1]!, [0]);
  await cluster.stop(3);
  cluster.disks[3]!.restoreFiles(cluster.disks[1]!.copyFiles());
  await cluster.restart(3);
  await cluster.clock.run(3_000);
  await assertRejects(() => cluster.restart(1), Error, "the member 10.0.0.4:8101 is running");
});

Deno.test("a node keeps the keys that it had before it met the cluster, unless it has lose_keys", async () => {
  await using other = await SimCluster.start(racks(1), { hasDisks: true });
  await other.call(0, "MSET", "own1", "a", "own2", "b");
  await other.stop(0);
  await using cluster = await filled(racks(3));
  await cluster.stop(2);
  await assertRejects(() => mount(cluster, 2, other.disks[0]), Error, "it has 2 keys, which the cluster would replace");
  await cluster.reconfigure(2, { loseKeys: true });
  await cluster.ready();
  assertStringIncludes(cluster.logger.lines.join("\n"), "dropping 2 keys");
  assertEquals(await cluster.engine(2, "MGET", "own1", keys[0]!), "[nil old]");
});

Deno.test("a node that waits with keys at a single rack keeps them when that rack starts logs", async () => {
  await using cluster = await filled(racks(1, 2));
  await cluster.add({ ...racks(1)[0]!, tokens: [2 ** 30] }, [], { enableGossip: false });
  await cluster.call(2, "SET", "own", "key");
  await cluster.reconfigure(2, { ...gossip, dynSeeds: cluster.nodes[0]!.conf.dynSeeds });
  await cluster.clock.run(5_000);
  assertStringIncludes(nodeOf(cluster, 0).logs.router.blockedReason!, "has keys of its own");
  await cluster.stop(1);
  await cluster.clock.run(2_000);
  // The removal starts logs, and transactions keep them running.
  nodeOf(cluster, 0).logs.router.noteSpanning();
  assertEquals(nodeOf(cluster, 0).ringChanges.remove("10.0.0.2:8101", true), undefined);
  await cluster.clock.until(() => cluster.nodes[2]!.running.whyStopped() !== undefined);
  assertStringIncludes(cluster.nodes[2]!.running.whyStopped()!, "it has 1 key, which the cluster would replace");
});

for (const store of ["Redis", "Memcached"]) {
  Deno.test(`a new node whose ${store} server has keys is refused`, async () => {
    const hasRedis = store === "Redis";
    const conf = { ...quorum, ...gossip, replication: "ordered", dataStore: hasRedis ? "redis" : "memcached" } as const;
    await using cluster = await SimCluster.start(racks(3), { hasRedis, hasMemcached: !hasRedis, delayMs: 1, conf });
    await cluster.ready();
    await cluster.add(racks(4)[3]!, [], { enableGossip: false });
    if (hasRedis) await cluster.call(3, "SET", "own", "key");
    else await callMemcached(cluster, await connectMemcached(cluster, 3), "set own 0 0 3\r\nkey\r\n");
    const refusal = await cluster.reconfigure(3, { ...gossip, dynSeeds: cluster.nodes[0]!.conf.dynSeeds })
      .then(() => cluster.clock.run(20_000)).then(() => cluster.nodes[3]!.running.whyStopped(), String);
    assertStringIncludes(refusal ?? "it has joined", "which the cluster would replace");
    if (!hasRedis) assertEquals(cluster.memcached[3]!.get("own"), "key");
    await cluster.reconfigure(3, { ...gossip, dynSeeds: cluster.nodes[0]!.conf.dynSeeds, loseKeys: true });
    await cluster.ready();
  });
}

Deno.test("a running node with keys in memory stays outside a cluster that finds it", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1, conf: { ...quorum, ...gossip } });
  await cluster.ready();
  await cluster.add(racks(4)[3]!, []);
  assertEquals(await cluster.call(3, "SET", "own", "key"), "OK");
  const seed = { ...racks(4)[3]!, name: "10.0.0.4", host: "10.0.0.4", port: 8101 };
  const { conf, running } = cluster.nodes[0]!;
  await running.reload({ ...conf, dynSeeds: [...conf.dynSeeds, seed] });
  await cluster.clock.run(30_000);
  assertEquals([await cluster.engine(3, "GET", "own"), await cluster.call(3, "GET", "own")], ["key", "key"]);
  assertStringIncludes(cluster.logger.lines.join("\n"), "not joining: the cluster would replace this node's 1 key");
  assertEquals(await write(cluster, 0, "new"), "OK");
});

// ---- Volatile data
/** Nodes in memory, or in front of servers. */
async function volatile(locations: NodeLocation[], conf: Partial<Conf>, hasRedis = false): Promise<SimCluster> {
  const options = { hasRedis, delayMs: 1, splitsOnceIn: 0, conf: { ...quorum, ...conf } };
  const cluster = await SimCluster.start(locations, options);
  await cluster.ready();
  assertEquals(await write(cluster, 0, "old"), "OK");
  await cluster.clock.run(2_000);
  return cluster;
}
/** Makes the seeds of a node list `host` in the place of 10.0.0.2. */
function listInstead(cluster: SimCluster, index: number, host: string): Promise<unknown> {
  const { conf, running } = cluster.nodes[index]!;
  const dynSeeds = conf.dynSeeds.map((seed) => seed.host === "10.0.0.2" ? { ...seed, host, name: host } : seed);
  return running.reload({ ...conf, dynSeeds });
}
const isReady = (cluster: SimCluster, index: number) => () =>
  nodeOf(cluster, index).insight.whyNotReady() === undefined;

for (const [name, conf] of Object.entries({ seeds: {}, gossip })) {
  for (const hasRedis of [false, true]) {
    const store = hasRedis ? "in front of Redis" : "in memory";
    Deno.test(`an empty node doesn't displace a running member ${store} (${name})`, async () => {
      await using cluster = await volatile(racks(1, 2), conf, hasRedis);
      await assertRejects(() => cluster.add(racks(1, 2)[1]!, [0]), Error, "the member 10.0.0.2:8101 is running");
      await cluster.clock.run(5_000);
      assertEquals([await valuesAt(cluster, 0), await valuesAt(cluster, 1)], ["old", "old"]);
    });
  }

  Deno.test(`a node in memory restarts without a majority, and is protected again once it has one (${name})`, async () => {
    await using cluster = await volatile(racks(1, 3), conf);
    const key = keys.find((key) => cluster.ownerOf(key) === 1)!;
    for (const index of [1, 2]) await cluster.crash(index);
    await cluster.restart(1);
    await cluster.clock.run(5_000);
    assertEquals(await cluster.call(0, "SET", key, "new"), "OK");
    await cluster.restart(2);
    await cluster.ready();
    await cluster.clock.run(5_000);
    await assertRejects(() => cluster.add(racks(1, 3)[1]!, [0]), Error, "the member 10.0.0.2:8101 is running");
    assertEquals(await cluster.call(0, "GET", key), "new");
  });

  for (const [layout, locations] of [["one rack", racks(1, 3)], ["three racks", racks(3)]] as const) {
    Deno.test(`a node in memory returns at a new address without an operator, in ${layout} (${name})`, async () => {
      await using cluster = await volatile(locations, conf);
      await cluster.crash(1);
      if (name === "seeds") { for (const index of [0, 2]) await listInstead(cluster, index, "10.0.0.4"); }
      await cluster.add(locations[1]!, [0, 2]);
      await cluster.clock.until(isReady(cluster, 3), 15_000);
      await cluster.clock.run(2_000);
      assertEquals(await valuesAt(cluster, 0), layout === "one rack" ? "nil,old" : "old");
      assertEquals([await write(cluster, 0, "new"), await valuesAt(cluster, 3)], ["OK", "new"]);
    });
  }
}

Deno.test("a member in memory isn't displaced by seeds that list another node in its place", async () => {
  await using cluster = await volatile(racks(1, 2), {});
  await listInstead(cluster, 0, "10.0.0.3");
  await assertRejects(() => cluster.add(racks(1, 2)[1]!, [0]), Error, "the member 10.0.0.2:8101 is running");
  await listInstead(cluster, 0, "10.0.0.2");
  await cluster.ready();
  assertEquals(await valuesAt(cluster, 0), "old");
});

Deno.test("a member in memory that was replaced while it was cut off stops when it is back", async () => {
  await using cluster = await volatile(racks(3), gossip);
  cluster.nodes[1]!.host.freeze();
  await cluster.clock.run(15_000);
  await cluster.add(racks(3)[1]!, [0]);
  await cluster.clock.until(isReady(cluster, 3));
  assertEquals(await write(cluster, 0, "new"), "OK");
  await cluster.clock.run(2_000);
  cluster.nodes[1]!.host.thaw();
  await cluster.clock.until(() => cluster.nodes[1]!.running.whyStopped() !== undefined);
  assertStringIncludes(cluster.nodes[1]!.running.whyStopped()!, "has replaced this node");
  await cluster.stop(0);
  assertEquals(await valuesAt(cluster, 3), "new");
});

Deno.test("a node in memory keeps its own keys when a cluster offers it a member's place", async () => {
  await using cluster = await volatile(racks(3), gossip);
  await cluster.stop(2);
  await cluster.add(racks(3)[2]!, []);
  assertEquals(await cluster.call(3, "SET", "own", "key"), "OK");
  const { conf, running } = cluster.nodes[0]!;
  const seed = { ...racks(3)[2]!, name: "10.0.0.4", host: "10.0.0.4", port: 8101 };
  await running.reload({ ...conf, dynSeeds: [...conf.dynSeeds.slice(0, 2), seed] });
  await cluster.clock.run(15_000);
  assertEquals(await cluster.engine(3, "GET", "own"), "key");
  assertStringIncludes(cluster.logger.lines.join("\n"), "not joining: the cluster would replace this node's 1 key");
  assertEquals(await write(cluster, 0, "new"), "OK");
});

for (const store of ["Redis", "Memcached"]) {
  Deno.test(`a node whose ${store} server has keys is refused in a member's place`, async () => {
    const hasRedis = store === "Redis";
    const conf = { ...quorum, ...gossip, replication: "ordered", dataStore: hasRedis ? "redis" : "memcached" } as const;
    const options = { hasRedis, hasMemcached: !hasRedis, delayMs: 1, splitsOnceIn: 0, conf };
    await using cluster = await SimCluster.start(racks(3), options);
    await cluster.ready();
    await cluster.clock.run(2_000);
    await cluster.stop(2);
    await cluster.add(racks(3)[2]!, [], { enableGossip: false });
    if (hasRedis) await cluster.call(3, "SET", "own", "key");
    else await callMemcached(cluster, await connectMemcached(cluster, 3), "set own 0 0 3\r\nkey\r\n");
    const joining = { ...gossip, dynSeeds: cluster.nodes[0]!.conf.dynSeeds.slice(0, 2) };
    const refusal = await cluster.reconfigure(3, joining)
      .then(() => cluster.clock.run(10_000)).then(() => cluster.nodes[3]!.running.whyStopped(), String);
    assertStringIncludes(refusal ?? "it has joined", "which the cluster would replace");
    await cluster.reconfigure(3, { ...joining, loseKeys: true });
    await cluster.clock.until(isReady(cluster, 3));
  });
}
