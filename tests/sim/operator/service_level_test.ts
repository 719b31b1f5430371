/** Which nodes of a cluster with `--host` pass `/readyz` during a fault. */
import { assert, assertEquals } from "@std/assert";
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

testOn("a node isn't ready when only its disk is full", 3, [500, 4000, 4000], async (world) => {
  await fill(world, 1);
  assertEquals(readiness(world), [false, true, true]);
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
