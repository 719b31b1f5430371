/** A large collection is settled in parts, whatever happens meanwhile. */
import { assert, assertEquals, assertLess } from "@std/assert";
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
    for (let start = 0; start < FIELDS; start += 100) {
      await cluster.call(
        there,
        "HSET",
        "scores",
        ...Array.from({ length: 100 }, (_, i) => [`f${start + i}`, 1]).flat(),
      );
    }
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

Deno.test("a resync leaves a large hash to a snapshot in parts, which has the changes of both sides", async () => {
  const small = { heapLimitBytes: 800_000, archiveBytes: 0, splitsOnceIn: 1000 };
  const options = { delayMs: 1, hasDisks: true, ...small, conf: { replication: "ordered" } } as const;
  await using cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], options);
  await cluster.ready();
  await cluster.call(1, "HSET", "scores", ...Array.from({ length: 300 }, (_, i) => [`f${i}`, 1]).flat());
  await cluster.clock.run(1000);
  cluster.cut(0, 1);
  for (const node of [0, 1]) await cluster.call(node, "HINCRBY", "scores", "f0", 1);
  for (let i = 0; i < 40; i++) await cluster.call(1, "SET", "filler", "x".repeat(5000));
  cluster.heal(0, 1);
  await cluster.clock.run(8000);
  assertEquals(await cluster.engines("HMGET", "scores", "f0", "f299"), ["[3 1]", "[3 1]"]);
  assert(partsAt(cluster, 0) > 3);
});
