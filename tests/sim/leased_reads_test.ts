/** Reads that a primary with a lease answers straight from its engine. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { engineOf } from "./eviction/cluster.ts";
import { call, callAll, type Regions, testInRegions } from "./homes/regions.ts";
import type { Machine } from "./operator/machine.ts";

const options = { nodes: { eu: 3 }, flags: { read_lease: "true" } };

/** Returns the primary, once it has a lease. */
async function leaseHolder(world: Regions): Promise<Machine> {
  const primary = world.machines.find(({ node }) => node!.logs.report()!.replicaSetsLed === 1)!;
  for (let i = 0; i < 10; i++) await call(primary, "GET other");
  return primary;
}

testInRegions(
  "a read under a lease deletes an expired key on all replicas, and counts once",
  options,
  async (world) => {
    for (const machine of world.machines) engineOf(machine).expiry.isSweeping = false;
    await callAll(world.machines[0]!, "SET short 1 PX 500", "SET long 2");
    await world.sleep(600);
    const primary = await leaseHolder(world);
    const { usage, expiry } = engineOf(primary);
    const [hits, misses] = [usage.hits, usage.misses];
    assertEquals(await callAll(primary, "GET long", "GET short"), ["2", "null"]);
    assertEquals(expiry.hidden, 1, "the first attempt went straight to the engine");
    assertEquals([usage.hits - hits, usage.misses - misses, expiry.expired], [1, 1, 1]);
    await world.sleep(100);
    for (const machine of world.machines) assertEquals(engineOf(machine).keyCount, 1);
  },
);

testInRegions("a read under a lease sees the earlier writes of its pipeline", options, async (world) => {
  const primary = await leaseHolder(world);
  const replies = await callAll(primary, "GET n", "INCR n", "GET n", "INCR n", "GET n");
  assertEquals(replies, ["null", "1", "1", "2", "2"]);
});

testInRegions("a primary that is cut off answers reads only until its lease ends", options, async (world) => {
  await call(world.machines[0]!, "SET n 1");
  const primary = await leaseHolder(world);
  world.isolate([primary]);
  assertEquals(await call(primary, "GET n"), "1");
  assertEquals(await call(world.machines.find((other) => other !== primary)!, "INCR n"), "2");
  const reply = await call(primary, "GET n");
  assert(reply !== "1");
  assertMatch(reply, /Dynomite|LOADING/);
});
