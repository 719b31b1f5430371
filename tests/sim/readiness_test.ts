/** Restarts of nodes that have their data in memory: when a node is ready, when it can be stopped, and how it stops. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { describeRing } from "../../conf/cli/status/describe.ts";
import type { Conf } from "../../conf/options/schema.ts";
import { describeTopology, ringOf } from "../../core/admin/cluster.ts";
import { coverage } from "../../core/admin/ui/ring_geometry.js";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { type NodeLocation, racks, show, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const KEYS = Array.from({ length: 200 }, (_, i) => `k${i}`);
const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

/** A copy of its keys takes a few seconds. */
async function startFilled(locations: readonly NodeLocation[], conf: Partial<Conf> = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, { delayMs: 1, conf: { copyRate: 10_000, ...conf } });
  await cluster.ready();
  const client = await cluster.connect(0);
  await client.pipeline(KEYS.map((key) => ["SET", key, "v".repeat(100)]));
  client.close();
  await cluster.clock.run(1_000);
  return cluster;
}
async function countKeys(cluster: SimCluster, index: number): Promise<number> {
  const client = await cluster.connect(index);
  const replies = await client.pipeline(KEYS.map((key) => ["EXISTS", key]));
  client.close();
  return replies.filter((reply) => show(reply) === "1").length;
}
async function restartEmpty(cluster: SimCluster, index: number): Promise<void> {
  await cluster.crash(index);
  await cluster.restart(index);
}
const whyNotSafe = (cluster: SimCluster, index: number) => nodeOf(cluster, index).insight.whyNotSafeToStop();

const layouts: readonly [name: string, locations: NodeLocation[], conf: Partial<Conf>][] = [
  ["three racks at dc_quorum", racks(3), quorum],
  ["three racks of two nodes", racks(3, 2), {}],
  ["two racks", racks(2), {}],
  ["two datacenters of one node", [...racks(1), ...racks(1, 1, "dc2")], {}],
];
for (const [name, locations, conf] of layouts) {
  Deno.test(`a rolling restart that waits until the node is ready keeps all keys: ${name}`, async () => {
    await using cluster = await startFilled(locations, conf);
    for (const index of locations.keys()) {
      await restartEmpty(cluster, index);
      await cluster.clock.until(() => nodeOf(cluster, index).insight.whyNotReady() === undefined);
    }
    await cluster.ready();
    for (const index of locations.keys()) assertEquals(await countKeys(cluster, index), KEYS.length);
  });

  Deno.test(`a rolling restart that waits until the next node is safe to stop keeps all keys: ${name}`, async () => {
    await using cluster = await startFilled(locations, conf);
    for (const index of locations.keys()) {
      await cluster.clock.until(() => whyNotSafe(cluster, index) === undefined);
      await restartEmpty(cluster, index);
    }
    await cluster.ready();
    for (const index of locations.keys()) assertEquals(await countKeys(cluster, index), KEYS.length);
  });

  Deno.test(`a rolling restart that waits for nothing keeps all keys, because they are handed on: ${name}`, async () => {
    await using cluster = await startFilled(locations, conf);
    for (const index of locations.keys()) await cluster.reconfigure(index, {});
    await cluster.ready();
    for (const index of locations.keys()) assertEquals(await countKeys(cluster, index), KEYS.length);
    assert(cluster.logger.lines.some((line) => line.includes("has the last complete replica of its keys")));
  });

  Deno.test(`a whole cluster becomes ready in any order: ${name}`, async () => {
    await using cluster = await SimCluster.start(locations, { delayMs: 1, conf });
    for (const order of [[...locations.keys()], [...locations.keys()].reverse()]) {
      for (const index of order) await cluster.crash(index);
      for (const index of order) await cluster.restart(index);
      await cluster.ready();
    }
  });
}

Deno.test("an empty node that reaches no other one isn't ready until they answer", async () => {
  await using cluster = await startFilled(racks(2));
  await cluster.crash(1);
  const peer = { kind: "tcp", host: "10.0.0.1", port: 8101 } as const;
  cluster.network.refuse(peer, "no route to host");
  cluster.nodes[0]!.host.cut("10.0.0.2");
  await cluster.restart(1);
  const missing = "10.0.0.1:8101, which may have it, hasn't answered";
  assertStringIncludes(nodeOf(cluster, 1).insight.whyNotReady()!, missing);
  await cluster.crash(0);
  cluster.network.restore(peer);
  await cluster.clock.run(5_000);
  assertStringIncludes(nodeOf(cluster, 1).insight.whyNotReady()!, missing);
  await cluster.restart(0);
  await cluster.ready();
});

const NEEDS_PRIMARY = [
  [["MULTI"], ...KEYS.slice(0, 8).map((key) => ["INCR", key]), ["EXEC"]],
  [["BLPOP", "queue", "0.01"]],
  [["MSETNX", ...KEYS.slice(8, 24)]],
];
for (const hasRedis of [false, true]) {
  Deno.test(`a new cluster with a late node is ready exactly when transactions work (Redis: ${hasRedis})`, async () => {
    const locations = racks(3, 2);
    const dynSeeds = locations.map((one, i) => ({ ...one, name: "", host: `10.0.0.${i + 1}`, port: 8101 }));
    await using cluster = await SimCluster.start([locations[0]!], { delayMs: 3, hasRedis, seedsOf: () => [] });
    await cluster.reconfigure(0, { dynSeeds });
    for (const location of locations.slice(1, -1)) await cluster.add(location, [], { dynSeeds });
    const client = await cluster.connect(0);
    const reason = "10.0.0.6:8101, which may have it, hasn't answered";
    assertStringIncludes(nodeOf(cluster, 0).insight.whyNotReady()!, reason);
    for (const commands of NEEDS_PRIMARY) {
      assertMatch(show((await client.pipeline(commands))[0]!), /^-LOADING .* 10.0.0.6:8101.* hasn't answered/);
    }
    const adding = cluster.add(locations.at(-1)!, [], { dynSeeds });
    await cluster.clock.until(() => nodeOf(cluster, 0).insight.whyNotReady() === undefined);
    assertEquals(nodeOf(cluster, 0).logs.routing.keyspace, "whole");
    assertEquals((await client.pipeline(NEEDS_PRIMARY.flat())).map(show).filter((reply) => reply[0] === "-"), []);
    await adding;
    client.close();
  });
}

Deno.test("a node stays ready when the peer that has kept its cluster leaderless stops", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), { hasDisks: true });
  for (const index of [0, 1]) await cluster.reconfigure(index, { replication: "ordered" });
  await cluster.ready();
  await cluster.stop(2);
  await cluster.clock.run(5_000);
  assertEquals([0, 1].map((index) => nodeOf(cluster, index).insight.whyNotReady()), [undefined, undefined]);
});

for (const [name, location] of [["a rack", racks(2)[1]!], ["a datacenter", racks(1, 1, "dc2")[0]!]] as const) {
  Deno.test(`a new node is ready only when it serves its keys without their former owner: ${name}`, async () => {
    await using cluster = await startFilled(racks(1), { enableGossip: true, gossipIntervalMs: 200 });
    await cluster.add(location, [0]);
    await cluster.clock.until(() => nodeOf(cluster, 1).insight.whyNotReady() === undefined);
    assertEquals(nodeOf(cluster, 1).topology.local.tokens, location.tokens);
    await cluster.crash(0);
    await cluster.clock.run(100);
    assertEquals(await countKeys(cluster, 1), KEYS.length);
    assertEquals(await cluster.call(1, "SET", "k", "v"), "OK");
  });
}

for (const delayMs of [1, 5]) {
  Deno.test(`a new node answers no request for the keys of a single node that it meets late: ${delayMs} ms`, async () => {
    await using cluster = await SimCluster.start(racks(1), { delayMs, hasRedis: true });
    assertEquals(await cluster.call(0, "MSET", ...KEYS.flatMap((key) => [key, "v"])), "OK");
    const location = racks(1, 2)[1]!;
    const [old, added] = ["10.0.0.1", "10.0.0.2"].map((host) => ({ kind: "tcp", host, port: 8101 } as const));
    for (const address of [old!, added!]) cluster.network.refuse(address, "no route to host");
    await cluster.reconfigure(0, { dynSeeds: [{ ...location, ...added!, name: added!.host }] });
    await cluster.add(location, [0]);
    const client = await cluster.connect(0);
    for (const address of [old!, added!]) cluster.network.restore(address);
    for (let i = 0; !nodeOf(cluster, 0).logs.routing.isAgreed; i++) {
      client.send([["GET", KEYS[i % KEYS.length]!]]);
      await cluster.clock.run(1);
    }
    await cluster.ready();
    assertEquals(client.arrived.map(show).filter((reply) => reply !== "v" && !reply.startsWith("-")), []);
    assertEquals(await countKeys(cluster, 1), KEYS.length);
    client.close();
  });
}

Deno.test("a node isn't ready while some keys have no replica", async () => {
  await using cluster = await startFilled(racks(1, 2));
  await cluster.crash(1);
  await cluster.clock.run(500);
  assertMatch(nodeOf(cluster, 0).insight.whyNotReady()!, /^reads of some keys fail: /);
});

Deno.test("a node isn't safe to stop if a quorum needs it, or if it has the only copy", async () => {
  await using cluster = await startFilled(racks(3), quorum);
  assertEquals([0, 1, 2].map((index) => whyNotSafe(cluster, index)), [undefined, undefined, undefined]);
  await restartEmpty(cluster, 2);
  assertEquals(whyNotSafe(cluster, 0), "a quorum needs 2 of 3 replicas, and only 1 would be up and complete");
  assertEquals(whyNotSafe(cluster, 2), undefined);
  await cluster.crash(1);
  await cluster.clock.run(100);
  assertMatch(whyNotSafe(cluster, 0)!, /^no other node .* would be lost$/);
  await using single = await startFilled(racks(1, 2));
  assertMatch(whyNotSafe(single, 0)!, /^no other node .* would be lost$/);
  await using leaderless = await startFilled(racks(2), { replication: "leaderless" });
  assertStringIncludes(whyNotSafe(leaderless, 0)!, "nothing copies them back");
});

Deno.test("a node with the last copy says so, and stops at once if no other one is up", async () => {
  await using cluster = await startFilled(racks(2));
  await cluster.crash(1);
  await cluster.clock.run(100);
  const before = cluster.clock.now();
  await cluster.crash(0);
  assert(cluster.clock.now() - before < 1_000);
  assertEquals(
    cluster.logger.lines.filter((line) => line.includes("data loss on shutdown")).length,
    1,
  );
});

Deno.test("describe and the dashboard don't count an incomplete copy", async () => {
  await using cluster = await startFilled(racks(3));
  const topology = () => describeTopology(ringOf(nodeOf(cluster, 0)), "murmur", undefined);
  await restartEmpty(cluster, 2);
  assertStringIncludes(describeRing(topology())[0]!, "3 nodes: 2 NORMAL, 1 incomplete");
  assertEquals(coverage(topology().datacenters[0]!), { total: 3, min: 2 });
  await cluster.ready();
  await cluster.clock.run(1_500);
  assertStringIncludes(describeRing(topology())[0]!, "3 nodes: 3 NORMAL");
  assertEquals(coverage(topology().datacenters[0]!), { total: 3, min: 3 });
});

Deno.test("a datacenter that has lost its data gets back its own quorum writes", async () => {
  await using cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], { delayMs: 1, conf: quorum });
  await cluster.ready();
  assertEquals(await cluster.call(1, "INCR", "n"), "1");
  await cluster.clock.run(500);
  await restartEmpty(cluster, 1);
  await cluster.ready();
  assertEquals(await cluster.engines("GET", "n"), ["1", "1"]);
});

Deno.test("a node whose logs begin after its links have opened learns the primaries of the ranges that it lacks", async () => {
  // A server takes several round trips to open, and the statuses of the others arrive meanwhile.
  await using cluster = await SimCluster.start(racks(2, 2), { hasRedis: true });
  await cluster.ready();
  assertEquals(await cluster.call(0, "MSET", ...Array.from({ length: 40 }, (_, i) => `key${i}`)), "OK");
  for (let round = 0; round < 3; round++) {
    await cluster.clock.run(1000);
    for (const index of cluster.nodes.keys()) await cluster.stop(index);
    for (const index of cluster.nodes.keys()) await cluster.restart(index);
    await cluster.ready(10_000);
  }
});
