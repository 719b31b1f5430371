/** The cluster map that nodes store with their data: what a restart remembers, and which data it refuses. */
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { type NodeLocation, racks, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { SimDisk } from "../support/sim_disk.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const gossip = { enableGossip: true, gossipIntervalMs: 500 };
const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);
const stores = { files: { hasDisks: true }, Redis: { hasRedis: true } };

const nodeOf = (cluster: SimCluster, index: number) => cluster.nodes[index]!.running.node;
const ownersAt = (cluster: SimCluster, index: number) =>
  nodeOf(cluster, index).topology.owners.map(({ host }) => Number(host.split(".")[3]) - 1).sort();

/** A cluster whose keys have this value, and whose nodes know its id. */
async function filled(locations: NodeLocation[], options: SimClusterOptions, value = "v"): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, { ...options, conf: { ...quorum, ...options.conf } });
  await cluster.clock.until(() => cluster.nodes.every((_, i) => ownersAt(cluster, i).length === locations.length));
  await cluster.ready();
  assertEquals(await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, value])), "OK");
  await cluster.clock.until(() => cluster.nodes.every((_, i) => nodeOf(cluster, i).map.cluster));
  await cluster.clock.run(500);
  return cluster;
}
async function valuesAt(cluster: SimCluster, index: number): Promise<string> {
  return [...new Set((await cluster.call(index, "MGET", ...keys)).slice(1, -1).split(" "))].join();
}
async function stopAll(cluster: SimCluster): Promise<void> {
  for (const index of cluster.nodes.keys()) await cluster.stop(index);
}
async function restartAll(cluster: SimCluster): Promise<void> {
  await stopAll(cluster);
  for (const index of cluster.nodes.keys()) await cluster.restart(index);
  await cluster.ready();
}
/** The disk of this node in another cluster with the same layout. */
async function foreignDisk(locations: NodeLocation[], index: number): Promise<SimDisk> {
  await using other = await filled(locations, { seed: 77, hasDisks: true }, "foreign");
  await stopAll(other);
  return other.disks[index]!;
}
function adoption(message: string): Partial<Conf> {
  return { adoptData: [/"adopt_data: (\w+)"/.exec(message)![1]!] };
}

for (const [name, store] of Object.entries(stores)) {
  Deno.test(`a cluster gets one id when it has keys, and keeps it through restarts (${name})`, async () => {
    await using cluster = await SimCluster.start(racks(3), { ...store, conf: quorum });
    const ids = () => [...new Set(cluster.nodes.map((_, i) => nodeOf(cluster, i).map.cluster))];
    await cluster.ready();
    await cluster.clock.run(2000);
    assertEquals(ids(), [""]);
    await cluster.call(1, "SET", "key", "value");
    await cluster.clock.run(1000);
    const first = ids();
    assertMatch(first.join(), /^[0-9a-f]{16}$/);
    for (const index of cluster.nodes.keys()) await cluster.crash(index);
    await cluster.restart(2);
    assertEquals([nodeOf(cluster, 2).map.cluster], first);
  });

  for (const [layout, locations] of [["three racks", racks(3)], ["one rack", racks(1, 3)]] as const) {
    Deno.test(`the seed node remembers the others when it starts first, with ${layout} (${name})`, async () => {
      await using cluster = await filled(locations, { ...store, conf: gossip, seedsOf: (i) => i === 0 ? [] : [0] });
      await stopAll(cluster);
      await cluster.restart(0);
      assertEquals(ownersAt(cluster, 0), [0, 1, 2]);
      assert(nodeOf(cluster, 0).insight.whyNotReady() !== undefined);
      assertMatch(await cluster.call(0, "MGET", ...keys), /^-/);
      for (const index of [1, 2]) await cluster.restart(index);
      await cluster.ready();
      assertEquals(await valuesAt(cluster, 0), "v");
    });
  }

  Deno.test(`a removed node stays removed although the seeds list it, until it joins again (${name})`, async () => {
    await using cluster = await filled(racks(3), { ...store, conf: gossip });
    nodeOf(cluster, 2).states.set("LEAVING");
    await cluster.clock.until(() => ownersAt(cluster, 0).length === 2 && ownersAt(cluster, 1).length === 2);
    await stopAll(cluster);
    for (const index of [0, 1]) await cluster.restart(index);
    await cluster.clock.run(5000);
    assertEquals([ownersAt(cluster, 0), await valuesAt(cluster, 0)], [[0, 1], "v"]);
    assertStringIncludes(cluster.logger.lines.join("\n"), "seeds not added to the ring: 10.0.0.3:8101; the stored");
    // It can also join without announcing itself.
    await cluster.reconfigure(2, { enableGossip: name === "files" });
    await cluster.clock.until(() => ownersAt(cluster, 0).length === 3);
    await cluster.ready();
    assertEquals(await valuesAt(cluster, 2), "v");
  });

  Deno.test(`a member that hasn't run since all nodes were restarted can be removed (${name})`, async () => {
    await using cluster = await filled(racks(3), { ...store, conf: gossip, seedsOf: (i) => i === 0 ? [] : [0] });
    await stopAll(cluster);
    for (const index of [0, 1]) await cluster.restart(index);
    await cluster.clock.run(3000);
    assertEquals(ownersAt(cluster, 1), [0, 1, 2]);
    assertEquals(nodeOf(cluster, 0).ringChanges.remove("10.0.0.3:8101"), undefined);
    await cluster.clock.until(() => ownersAt(cluster, 0).length === 2 && ownersAt(cluster, 1).length === 2, 60_000);
    // Gossip forgets a node that has left.
    await cluster.clock.run(60_000);
    assertEquals([ownersAt(cluster, 0), ownersAt(cluster, 1), await valuesAt(cluster, 1)], [[0, 1], [0, 1], "v"]);
  });

  Deno.test(`data is refused with another place or hash, and works again with its own (${name})`, async () => {
    await using cluster = await filled(racks(1, 3), store);
    const own = cluster.nodes[1]!.conf;
    const changes: [Partial<Conf>, string][] = [
      [{ rack: "rack9" }, `belongs to the node dc1/rack1 with the token ${own.tokens[0]}, not to dc1/rack9`],
      [{ tokens: [5, 6] }, "not to dc1/rack1 with the tokens 5,6"],
      [{ hash: "crc32a" }, 'not by "hash: crc32a'],
      [{ hashTag: "{}" }, "hash_tag: {}"],
      [{ hashTagPrefixes: ["a:"] }, "hash_tag_prefixes: a:"],
    ];
    await stopAll(cluster);
    for (const [change, text] of changes) await assertRejects(() => cluster.reconfigure(1, change), Error, text);
    await restartAll(cluster);
    assertEquals(await valuesAt(cluster, 1), "v");
  });

  Deno.test(`the hash can change where it places no keys, and a node without keys fits anywhere (${name})`, async () => {
    await using cluster = await filled(racks(2), store);
    await stopAll(cluster);
    for (const index of [0, 1]) await cluster.reconfigure(index, { hashTag: "{}" });
    await cluster.ready();
    assertEquals(await valuesAt(cluster, 1), "v");
    assertEquals(await cluster.call(0, "FLUSHDB"), "OK");
    await cluster.clock.run(500);
    await stopAll(cluster);
    await cluster.reconfigure(1, { rack: "rack9" });
    assertEquals(nodeOf(cluster, 1).map.cluster, "");
  });

  Deno.test(`settings and users are kept when all nodes restart, and a new node gets them (${name})`, async () => {
    await using cluster = await filled(racks(3), { ...store, conf: gossip });
    await cluster.stop(2);
    assertEquals(await cluster.call(0, "CONFIG", "SET", "read_consistency", "dc_one", "maxclients", "77"), "OK");
    assertEquals(await cluster.call(1, "ACL", "SETUSER", "ann", "on", ">secret", "+@all"), "OK");
    assertEquals([nodeOf(cluster, 1).levels.read, nodeOf(cluster, 1).clients.max === 77], [Consistency.One, true]);
    await cluster.clock.run(100);
    await restartAll(cluster);
    await cluster.add({ datacenter: "dc1", rack: "rack4", tokens: [0] }, [0]);
    await cluster.clock.run(3000);
    for (const index of cluster.nodes.keys()) {
      assertEquals(await cluster.call(index, "CONFIG", "GET", "read_consistency"), "[read_consistency dc_one]");
      assertEquals(await cluster.call(index, "AUTH", "ann", "secret"), "OK");
    }
  });
}

for (const [layout, locations] of [["three racks", racks(3)], ["one rack", racks(1, 3)]] as const) {
  Deno.test(`a seed node that starts before its server acknowledges no write alone, with ${layout}`, async () => {
    await using cluster = await filled(locations, { hasRedis: true, conf: gossip, seedsOf: (i) => i === 0 ? [] : [0] });
    const key = keys.find((key) => layout === "three racks" || cluster.ownerOf(key) !== 0)!;
    await stopAll(cluster);
    cluster.servers[0]!.stop();
    await cluster.restart(0);
    cluster.servers[0]!.start();
    for (const end = cluster.clock.now() + 15_000; cluster.clock.now() < end; await cluster.clock.run(20)) {
      assertMatch(await cluster.call(0, "SET", key, "alone"), /^-/);
    }
    assertEquals(ownersAt(cluster, 0), [0, 1, 2]);
    for (const index of [1, 2]) await cluster.restart(index);
    await cluster.ready();
    assertEquals(await valuesAt(cluster, 1), "v");
  });
}

Deno.test("a node doesn't start with the file of another rack", async () => {
  await using cluster = await filled(racks(3), { hasDisks: true, conf: gossip });
  await cluster.stop(1);
  await cluster.stop(2);
  const [, second, third] = cluster.disks;
  cluster.disks[2] = second!;
  await assertRejects(() => cluster.restart(2), Error, "belongs to the node dc1/rack2 with the token");
  cluster.disks[2] = third!;
  await cluster.restart(1);
  await cluster.restart(2);
  await cluster.ready();
  assertEquals(await valuesAt(cluster, 2), "v");
});

Deno.test("a node doesn't start with the file of another cluster, until adopt_data gives up its keys", async () => {
  const disk = await foreignDisk(racks(3), 2);
  await using cluster = await filled(racks(3), { hasDisks: true });
  await cluster.stop(2);
  cluster.disks[2] = disk;
  const { message } = await assertRejects(() => cluster.restart(2), Error, "belongs to the cluster");
  assertEquals(await valuesAt(cluster, 0), "v");
  await cluster.reconfigure(2, adoption(message));
  await cluster.ready();
  assertEquals(await cluster.engines("GET", keys[0]!), ["v", "v", "v"]);
  // The option has no effect the second time.
  const { node } = nodeOf(cluster, 2).map.map!;
  await cluster.reconfigure(2, {});
  assertEquals(nodeOf(cluster, 2).map.map!.node, node);
});

for (const conf of [{}, gossip]) {
  const name = conf === gossip ? "with gossip" : "with seeds";
  Deno.test(`a node that started first with a foreign file stops, and the file keeps its keys (${name})`, async () => {
    const disk = await foreignDisk(racks(3), 2);
    await using cluster = await filled(racks(3), { hasDisks: true, conf });
    await stopAll(cluster);
    cluster.disks[2] = disk;
    for (const index of [2, 0, 1]) await cluster.restart(index);
    await cluster.clock.run(70_000);
    assertMatch(cluster.nodes[2]!.running.whyStopped()!, /but the data of 10.0.0.[12]:8101, 10.0.0.[12]:8101 doesn't/);
    assertEquals([await valuesAt(cluster, 0), await valuesAt(cluster, 1)], ["v", "v"]);
    await cluster.reconfigure(2, { dynSeeds: [], enableGossip: false, dynListen: undefined });
    assertEquals(await valuesAt(cluster, 2), "foreign");
  });
}

Deno.test("a node without seeds stops when the members connect and its file is of another cluster", async () => {
  const disk = await foreignDisk(racks(3), 0);
  // The node of the first rack has another address than in that cluster, so it doesn't use the stored members.
  const locations = racks(3).toReversed();
  await using cluster = await filled(locations, { hasDisks: true, conf: gossip, seedsOf: (i) => i === 2 ? [] : [2] });
  await cluster.stop(2);
  cluster.disks[2] = disk;
  await cluster.restart(2);
  await cluster.clock.until(() => cluster.nodes[2]!.running.whyStopped() !== undefined, 15_000);
  assertEquals(await valuesAt(cluster, 0), "v");
});

Deno.test("in a single rack, no request reaches a node with the file of another cluster", async () => {
  const disk = await foreignDisk(racks(1, 3), 2);
  await using cluster = await filled(racks(1, 3), { hasDisks: true });
  const key = keys.find((key) => cluster.ownerOf(key) === 2)!;
  await stopAll(cluster);
  cluster.disks[2] = disk;
  for (const index of [2, 0]) await cluster.restart(index);
  await cluster.clock.run(10_000);
  assertMatch(await cluster.call(0, "GET", key), /^-.*belongs to another cluster/);
  await cluster.restart(1);
  await cluster.clock.until(() => cluster.nodes[2]!.running.whyStopped() !== undefined);
});

Deno.test("an empty node joins one of two clusters that it reaches, and mixes nothing", async () => {
  const disk = await foreignDisk(racks(3), 2);
  await using cluster = await filled(racks(3), { hasDisks: true });
  await stopAll(cluster);
  cluster.disks[1] = new SimDisk(new SeededRandom(9));
  cluster.disks[2] = disk;
  for (const index of [0, 1]) await cluster.restart(index);
  await assertRejects(() => cluster.restart(2), Error, "belongs to the cluster");
  await cluster.clock.run(5000);
  assertEquals(nodeOf(cluster, 1).map.cluster, nodeOf(cluster, 0).map.cluster);
  // Its own disk and the third node may be the only ones with a write.
  assertEquals(nodeOf(cluster, 1).logs.members.isCandidate, true);
  assertEquals([await cluster.engine(0, "GET", keys[0]!), await cluster.engine(1, "GET", keys[0]!)], ["v", "nil"]);
});

Deno.test("a copy of a file at another address doesn't contact the members that it has stored", async () => {
  await using cluster = await filled(racks(3), { hasDisks: true, conf: gossip });
  await cluster.stop(2);
  const copy = cluster.disks[2]!.afterPowerFailure(1);
  await cluster.restart(2);
  await cluster.add({ datacenter: "dc1", rack: "rack3", tokens: cluster.nodes[2]!.conf.tokens }, []);
  await cluster.stop(3);
  cluster.disks[3] = copy;
  await cluster.restart(3);
  await cluster.clock.run(10_000);
  assertEquals(ownersAt(cluster, 0), [0, 1, 2]);
  assertMatch(await cluster.call(3, "GET", keys[0]!), /^-LOADING .*whether the data belongs to this cluster/);
  await cluster.reconfigure(3, { adoptData: [nodeOf(cluster, 3).map.map!.node.id] });
  assertEquals([await valuesAt(cluster, 3), ownersAt(cluster, 3)], ["v", [3]]);
});

Deno.test("a change of a setting holds on a node until its file changes the option", async () => {
  await using cluster = await filled(racks(3), { hasDisks: true });
  const limits = () =>
    Promise.all([0, 1, 2].map((i) => nodeOf(cluster, i).dataStore.cacheFigures!().limitBytes / 2 ** 20));
  assertEquals(await cluster.call(0, "CONFIG", "SET", "maxmemory", "100mb"), "OK");
  await cluster.reconfigure(1, {});
  await cluster.reconfigure(2, { maxMemoryBytes: 200 * 2 ** 20 });
  await cluster.clock.run(6000);
  assertEquals(await limits(), [100, 100, 200]);
  const { running } = cluster.nodes[0]!;
  await running.reload({ ...running.conf, maxMemoryBytes: 300 * 2 ** 20 });
  await cluster.clock.run(100);
  assertEquals(await limits(), [300, 100, 200]);
  await restartAll(cluster);
  assertEquals(await limits(), [100, 100, 200]);
});

for (const hasDisks of [true, false]) {
  Deno.test(`a revoked password stays revoked (${hasDisks ? "files" : "memory"})`, async () => {
    await using cluster = await SimCluster.start(racks(3), { hasDisks, conf: { requirepass: "first" } });
    await cluster.ready();
    const accepted = async (index: number) => {
      const words = ["first", "second", "third", "fourth"];
      const replies = [];
      for (const word of words) replies.push(await cluster.call(index, "AUTH", word));
      return replies.flatMap((reply, i) => reply === "OK" ? words[i]! : []).join();
    };
    const restart = async (index: number, requirepass: string) => {
      await cluster.reconfigure(index, { requirepass });
      await cluster.ready();
      return await accepted(index);
    };
    const admin = await cluster.connect(0);
    await admin.pipeline([["AUTH", "first"], ["ACL", "SETUSER", "default", ">second"]]);
    assertEquals(await restart(1, "first"), "first,second");
    // The file changes while the node is stopped.
    assertEquals(await restart(1, "second"), "second");
    // It changes by a reload at another node, and this one still has the old file.
    const { running } = cluster.nodes[0]!;
    await running.reload({ ...running.conf, requirepass: "third" });
    await cluster.clock.run(100);
    assertEquals(await restart(2, "first"), "third");
    await admin.call("CONFIG", "SET", "requirepass", "fourth");
    assertEquals([await accepted(2), await restart(2, "third")], ["fourth", "fourth"]);
    admin.close();
  });
}

Deno.test("a setting that wouldn't fit into the reports between nodes is refused", async () => {
  await using cluster = await filled(racks(2), { hasDisks: true });
  const reply = await cluster.call(0, "CONFIG", "SET", "notify-keyspace-events", "K".repeat(100_000));
  assertStringIncludes(reply, "argument must have at most 256 characters");
  assertEquals([nodeOf(cluster, 0).map.map!.settings, await valuesAt(cluster, 1)], [[], "v"]);
});

Deno.test("a changed password revokes those of all files, also if they differ", async () => {
  await using cluster = await SimCluster.start(racks(3), { hasDisks: true, conf: { requirepass: "first" } });
  await cluster.reconfigure(0, { requirepass: "second" });
  await cluster.ready();
  const admin = await cluster.connect(0);
  await admin.pipeline([["AUTH", "second"], ["CONFIG", "SET", "requirepass", "third"]]);
  admin.close();
  await cluster.clock.run(100);
  await restartAll(cluster);
  for (const index of [0, 1, 2]) assertEquals(await cluster.call(index, "AUTH", "third"), "OK");
});
