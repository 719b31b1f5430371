/** A large collection is settled in parts, whatever happens meanwhile. */
import { assert, assertEquals, assertLess } from "@std/assert";
import { encode } from "../../../core/lib/bytes.ts";
import { KeyWalk } from "../../../core/replication/replica/base/key_walk.ts";
import { hasAllKeys } from "../../../core/replication/replica/completeness.ts";
import type { EmbeddedDataStore } from "../../../core/storage/embedded/embedded_datastore.ts";
import { isStaged } from "../../../core/effects/effect_list.ts";
import { partIndexOf } from "../../../core/replication/log/ranks.ts";
import { racks, SimCluster } from "../../support/sim_cluster.ts";

const FIELDS = 3000;
const [there, here] = [0, [1, 2, 3]];

const replicaAt = ({ nodes }: SimCluster, node: number) => nodes[node]!.running.node.logs.status.replicas[0]!;
const primaryOf = (cluster: SimCluster) => here.find((node) => replicaAt(cluster, node).isPrimary)!;
const entriesAt = (cluster: SimCluster, node: number) => {
  const { log } = replicaAt(cluster, node);
  return log.slice(log.after);
};
const partsAt = (cluster: SimCluster, node: number) =>
  entriesAt(cluster, node).filter(({ effects: [first] }) => first && partIndexOf(first) !== undefined).length;

async function restart(cluster: SimCluster, node: number): Promise<void> {
  await cluster.crash(node);
  await cluster.clock.run(1500);
  await cluster.restart(node);
}
const faults: Record<string, (cluster: SimCluster) => Promise<unknown>> = {
  "nothing fails": async () => {},
  "a follower restarts": async (cluster) => {
    const follower = here.find((node) => node !== primaryOf(cluster))!;
    await cluster.crash(follower);
    await cluster.restart(follower);
  },
  "the receiving primary fails": (cluster) => restart(cluster, primaryOf(cluster)),
  "the sender restarts": (cluster) => restart(cluster, there),
  "the link is cut": async (cluster) => {
    for (const node of here) cluster.cut(there, node);
    await cluster.clock.run(5000);
    for (const node of here) cluster.heal(there, node);
  },
};

for (const [name, strike] of Object.entries(faults)) {
  Deno.test(`a large hash is settled in parts and loses no increment if ${name}`, async () => {
    const options = { delayMs: 1, remoteDelayMs: 20, hasDisks: true, conf: { replication: "ordered" } } as const;
    await using cluster = await SimCluster.start([...racks(1), ...racks(3, 1, "dc2")], options);
    await cluster.ready();
    await fill(cluster, there, "scores");
    await cluster.clock.run(1000);
    const filled = replicaAt(cluster, primaryOf(cluster)).log.end;
    for (const node of here) cluster.cut(there, node);
    for (const node of [there, 1]) await cluster.call(node, "HINCRBYFLOAT", "scores", "f0", "0.25");
    for (const node of here) cluster.heal(there, node);
    await cluster.clock.until(() => partsAt(cluster, 1) > 3);
    for (const node of [there, 1]) await cluster.call(node, "HINCRBY", "scores", "f1", 1);
    await strike(cluster);
    await cluster.clock.run(15_000);
    assertEquals(await cluster.engines("HMGET", "scores", "f0", "f1", "f2999"), Array(4).fill("[1.5 3 1]"));
    assertEquals(await cluster.engines("HLEN", "scores"), Array(4).fill(`${FIELDS}`));
    const { log, datacenters } = replicaAt(cluster, primaryOf(cluster));
    assert(log.changedKeys(log.after, isStaged)!.has("0:scores") || partsAt(cluster, there) > 0);
    assertEquals(datacenters.unsettledKeys, 0);
    const sizes = log.slice(Math.max(filled, log.after)).flatMap((
      { effects, operations },
    ) => [...effects, ...operations]);
    assertLess(Math.max(...sizes.map(({ bytes }) => bytes.length)), FIELDS);
  });
}

Deno.test("a datacenter that can't assemble parts gets a large hash in one piece", async () => {
  const options = { delayMs: 1, hasDisks: true, conf: { replication: "ordered" } } as const;
  await using cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], options);
  await cluster.ready();
  replicaAt(cluster, 1).datacenters.conflicts.large.mayReceive = false;
  await cluster.call(0, "HSET", "scores", ...Array.from({ length: FIELDS }, (_, i) => [`f${i}`, 1]).flat());
  await cluster.clock.run(1000);
  cluster.cut(0, 1);
  for (const node of [0, 1]) await cluster.call(node, "HINCRBYFLOAT", "scores", "f0", "0.25");
  cluster.heal(0, 1);
  await cluster.clock.run(5000);
  assertEquals([partsAt(cluster, 0), replicaAt(cluster, 1).datacenters.unsettledKeys], [0, 0]);
  assertEquals(await cluster.engines("HGET", "scores", "f0"), ["1.5", "1.5"]);
});

/** Fails if a resync reads a large value in one piece. */
function forbidWhole() {
  const { read } = KeyWalk.prototype;
  let largest = 0;
  KeyWalk.prototype.read = function (onRead, defers) {
    read.call(this, (copies, advance) => {
      largest = Math.max(largest, ...copies.map(({ bytes }) => bytes.length));
      onRead(copies, advance);
    }, defers);
  };
  return {
    [Symbol.dispose]() {
      KeyWalk.prototype.read = read;
      assertLess(largest, 2 * FIELDS);
    },
  };
}

async function fill(cluster: SimCluster, node: number, key: string): Promise<void> {
  for (let start = 0; start < FIELDS; start += 100) {
    await cluster.call(node, "HSET", key, ...Array.from({ length: 100 }, (_, i) => [`f${start + i}`, 1]).flat());
  }
}
async function pushOutOfLog(cluster: SimCluster, node: number): Promise<void> {
  for (let i = 0; i < 200; i++) await cluster.call(node, "SET", "filler", "x".repeat(1000));
}
const smallLogs = {
  delayMs: 1,
  hasDisks: true,
  heapLimitBytes: 800_000,
  archiveBytes: 0,
  splitsOnceIn: 1000,
  conf: { replication: "ordered" },
} as const;

for (const [name, strike] of Object.entries(faults)) {
  Deno.test(`a resync sends busy large hashes in parts, and has the changes of both sides if ${name}`, async () => {
    await using cluster = await SimCluster.start([...racks(1), ...racks(3, 1, "dc2")], smallLogs);
    await cluster.ready();
    for (const key of ["scores", "busy"]) await fill(cluster, there, key);
    await cluster.clock.run(1000);
    using _whole = forbidWhole();
    for (const node of here) cluster.cut(there, node);
    await cluster.clock.run(20_000);
    for (const node of [there, 1]) await cluster.call(node, "HINCRBY", "scores", "f0", 1);
    await cluster.call(there, "HINCRBY", "busy", "f0", 1);
    await pushOutOfLog(cluster, there);
    for (const node of here) cluster.heal(there, node);
    const isCopying = () => replicaAt(cluster, there)?.datacenters.shipping.copiedAt === Infinity;
    await cluster.clock.until(isCopying, 30_000);
    const client = await cluster.connect(there);
    let count = 1;
    const stop = cluster.clock.every(1, () => {
      if (isCopying()) client.send([["HINCRBY", "busy", `f${count++ % 10 * 300}`, 1]]);
    });
    await cluster.clock.until(() => count > 12);
    assert(isCopying() && entriesAt(cluster, 1).some(({ operations: [first] }) => first && partIndexOf(first)));
    if (name === "the sender restarts") {
      stop();
      await cluster.clock.until(() => client.arrived.length === count - 1);
    }
    await strike(cluster);
    await cluster.clock.run(10_000);
    assert(!isCopying(), "the resync ends although a large key keeps changing");
    stop();
    client.close();
    await cluster.clock.run(5000);
    assertEquals(await cluster.engines("HMGET", "scores", "f0", "f2999"), Array(4).fill("[3 1]"));
    assertEquals(await cluster.engines("HLEN", "busy"), Array(4).fill(`${FIELDS}`));
    for (
      const values of await cluster.engines(
        "HMGET",
        "busy",
        ...Array.from({ length: 10 }, (_, i) => `f${i * 300}`),
      )
    ) {
      assertEquals(values.slice(1, -1).split(" ").reduce((sum, value) => sum + Number(value), 0), 10 + count);
    }
  });
}

Deno.test("a datacenter that has lost its data gets a large hash in parts, and has it once it is complete", async () => {
  await using cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], { ...smallLogs, hasDisks: false });
  await cluster.ready();
  const fields = Array.from({ length: FIELDS }, (_, i) => ["HSET", "scores", `f${i}`, "x".repeat(3000)]);
  await (await cluster.connect(1)).pipeline(fields);
  await cluster.clock.run(1000);
  using _whole = forbidWhole();
  await cluster.crash(1);
  await cluster.restart(1);
  await cluster.clock.until(() => replicaAt(cluster, 1)?.isPrimary && hasAllKeys(replicaAt(cluster, 1)), 30_000);
  assertEquals(await cluster.engines("HLEN", "scores"), [`${FIELDS}`, `${FIELDS}`]);
});

Deno.test("`verify --repair` sends another datacenter a large hash in parts", async () => {
  await using cluster = await SimCluster.start([...racks(3), ...racks(1, 1, "dc2")], { delayMs: 1, hasDisks: true });
  await cluster.ready();
  await cluster.call(0, "HSET", "h", ...Array.from({ length: 300 }, (_, i) => [i, "x".repeat(4000)]).flat());
  await cluster.clock.run(1000);
  const follower = [0, 1, 2].find((node) => !replicaAt(cluster, node).isPrimary)!;
  for (const node of [follower, 3]) {
    const { keyspace, hashes } = (cluster.nodes[node]!.running.node.dataStore as EmbeddedDataStore).engine.dataset(0);
    hashes.set(keyspace.find(encode("h")), encode("7"), encode(`wrong ${node}`));
  }
  const { end } = replicaAt(cluster, 0).log;
  const { verifier } = cluster.nodes[0]!.running.node;
  verifier.start({ repairs: true, keysPerSecond: 100_000 });
  await cluster.clock.until(() => verifier.report?.state !== "running", 120_000);
  assertEquals([verifier.report!.differentKeys, verifier.report!.repairedKeys], [1, 1]);
  assertEquals(await cluster.engines("HSTRLEN", "h", "7"), Array(4).fill("4000"));
  const logged = replicaAt(cluster, 0).log.slice(end).flatMap(({ effects, operations }) => [...effects, ...operations]);
  assertLess(Math.max(...logged.map(({ bytes }) => bytes.length)), 100_000);
});
