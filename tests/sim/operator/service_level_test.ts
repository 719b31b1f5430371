/** Which nodes of a cluster with `--host` pass `/readyz` during a fault. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { describeTopology, ringOf } from "../../../core/admin/cluster.ts";
import { renderMetrics } from "../../../core/admin/metrics.ts";
import { findCapacity } from "../../../core/admin/ring.ts";
import { judge } from "../../../core/admin/verdict.ts";
import { describeReply } from "../../support/concurrent_client.ts";
import type { Machine } from "./machine.ts";
import { found } from "./simulate.ts";
import { World } from "./world.ts";

const KB = 1024;
const KEYS = Array.from({ length: 60 }, (_, i) => `key${i}`);

/** `disks`: their sizes in KB, one for each node. */
function testOn(name: string, copies: number, disks: readonly number[], run: (world: World) => Promise<void>): void {
  Deno.test(name, async () => {
    const world = new World({ copies, nodes: disks.length, store: "file", commands: "same" }, 1);
    for (const size of disks) world.addMachine().volume.store.disk!.capacity = size * KB;
    await world.check(found(world, world.machines).then(() => world.sleep(6_000)).then(() => run(world)), 300_000);
  });
}
function readiness({ machines }: World): boolean[] {
  return machines.map(({ node }) => node !== undefined && node.insight.whyBypassed() === undefined);
}
async function call(machine: Machine, ...command: string[]): Promise<string> {
  using client = await machine.connect();
  return describeReply(await client!.call(...command));
}
/** Writes until the disks of `count` nodes stay full. */
async function fill(world: World, count: number): Promise<void> {
  const hasRoom = () => world.machines.filter(({ node }) => node!.dataStore.diskIsFull).length < count;
  let key = 0;
  do {
    while (hasRoom()) await call(world.machines[2]!, "SET", `key${key++}`, "x".repeat(2_000));
    await world.sleep(2_000);
  } while (hasRoom());
}

testOn("nodes stay ready when all disks are full, also after a restart", 3, [800, 800, 800], async (world) => {
  await fill(world, 2);
  // Two full disks stop the writes, so the third may still have a little room, as may any after a restart.
  for (const { volume } of world.machines) volume.store.disk!.capacity -= 32 * KB;
  await world.sleep(2_000);
  assert(world.machines.every(({ node }) => node!.insight.whyNotReady() !== undefined));
  assertEquals(readiness(world), [true, true, true]);
  await Promise.all(world.machines.map((machine) => machine.stop()));
  for (const machine of world.machines) machine.start();
  assert(await world.until(() => readiness(world).every(Boolean), 30_000));
  assertEquals(await call(world.machines[0]!, "DEL", "key0"), "1");
});

/** What `status`, the metric and INFO say about a node's writes: true if they fail. */
async function verdicts(machine: Machine): Promise<boolean[]> {
  const node = machine.node!;
  const { status } = judge(describeTopology(ringOf(node), "murmur", undefined), await findCapacity(node));
  return [
    status === "failing",
    renderMetrics(node).includes('dynomite_requests_failing{class="write"} 1'),
    (await call(machine, "INFO", "dynomite")).includes("failing_requests:writes"),
  ];
}

testOn("a node isn't ready when only its disk is full", 3, [500, 4000, 4000], async (world) => {
  await fill(world, 1);
  assertEquals(readiness(world), [false, true, true]);
  for (const machine of world.machines) {
    assertEquals(await call(machine, "SET", "key0", "x".repeat(2_000)), "OK");
    assertEquals(await verdicts(machine), [false, false, false]);
  }
});

testOn("a node with room reports that two full disks make its writes fail", 3, [500, 500, 4000], async (world) => {
  const third = world.machines[2]!;
  await fill(world, 2);
  assertMatch(await call(third, "SET", "more", "x"), /OOM/);
  for (const machine of world.machines) assertEquals(await verdicts(machine), [true, true, true]);
  assertMatch(third.node!.insight.whyNotReady()!, /^writes fail: write needs 2 of 3 racks, .* has a full disk, /);
  assertEquals(readiness(world), [true, true, true]);
  await third.stop();
  third.start();
  assert(await world.until(() => readiness(world).every(Boolean), 30_000));

  for (const { volume } of world.machines) volume.store.disk!.capacity = 4000 * KB;
  assert(await world.until(() => third.node!.insight.whyNotReady() === undefined, 30_000));
  assertEquals(await call(third, "SET", "more", "x"), "OK");
  assertEquals(await verdicts(third), [false, false, false]);
});

testOn("nodes stay ready when a shard is lost, but don't become ready", 1, [4000, 4000, 4000], async (world) => {
  const [first, second, third] = world.machines as [Machine, Machine, Machine];
  third.kill();
  await world.sleep(2_000);
  assertEquals(readiness(world), [true, true, false]);
  await second.stop();
  second.start();
  await world.sleep(15_000);
  assert(second.node !== undefined);
  assertEquals(readiness(world), [true, false, false]);
  third.start();
  assert(await world.until(() => readiness(world).every(Boolean), 30_000));
  assertEquals(await call(first, "EXISTS", ...KEYS), "0");
});

for (const copies of [1, 3]) {
  testOn(`an isolated node isn't ready (copies: ${copies})`, copies, [4000, 4000, 4000], async (world) => {
    world.isolate([world.machines[0]!]);
    assert(await world.until(() => !readiness(world)[0], 60_000));
    await world.sleep(30_000);
    assertEquals(readiness(world), [false, true, true]);
  });
}

testOn("nodes stay ready while all of them take keys from one that leaves", 1, [4000, 4000, 4000], async (world) => {
  const [first, , third] = world.machines as [Machine, Machine, Machine];
  for (const key of KEYS) await call(first, "SET", key, "x".repeat(20_000));
  let isRemoved = false;
  const removal = first.run(`remove ${third}`, 120_000).finally(() => isRemoved = true);
  await world.until(() => isRemoved || !readiness(world).some(Boolean), 120_000);
  assert(isRemoved, "no node is ready");
  assertEquals(await removal, undefined);
});
