/** Nothing reads or changes a key outside its home: not scripts, expiry, eviction or repairs. */
import { assert, assertEquals, assertLess, assertMatch } from "@std/assert";
import type { Address } from "../../../core/system/transport.ts";
import { Client } from "../../support/concurrent_client.ts";
import type { Machine } from "../operator/machine.ts";
import { call, callAll, type Regions, testInRegions } from "./regions.ts";

const ONE = "DYNO_CONFIG:CONN_CONSISTENCY dc_one";
const range = (count: number) => Array.from({ length: count }, (_, i) => i);
const evalOf = (code: string, ...keys: string[]) => ["EVAL", code, String(keys.length), ...keys];

async function assertOn(world: Regions, machines: readonly Machine[], command: string, expected: string) {
  const read = () => Promise.all(machines.map((machine) => call(machine, ONE, command)));
  await world.until(async () => (await read()).every((reply) => reply === expected), 30_000);
  assertEquals(await read(), machines.map(() => expected), command);
}
/** Sends commands to a node's server, behind the node's back. */
async function onServer(world: Regions, { volume }: Machine, ...words: string[]): Promise<unknown> {
  using client = await Client.open(world.network, world.clock, volume.store.server as Address);
  return await client!.call(...words);
}

for (const store of ["file", "redis"] as const) {
  for (const size of [3, 4]) {
    const nodes = { eu: size, us: size };
    testInRegions(
      `a script follows an undeclared key to its home (${store}, ${size})`,
      { store, nodes },
      async (world) => {
        const [eu, us] = [world.in("eu")[1]!, world.in("us")[1]!];
        await world.mustHome(eu, "prefix bull:", "eu");
        await world.mustHome(eu, "prefix bull:us:", "us");
        const builds = "redis.call('INCR', KEYS[1]) return redis.call('INCR', 'bull:' .. 1)";
        const library = `#!lua name=l\nredis.register_function('f', function(KEYS) ${builds} end)`;
        assertEquals(await call(eu, ["FUNCTION", "LOAD", library]), "l");
        assertEquals(await callAll(us, "FCALL f 1 own", evalOf(builds, "own"), "GET own"), ["1", "2", "2"]);
        assertEquals(await call(us, "MULTI", "INCR own", evalOf(builds, "own"), "EXEC"), "[3,3]");
        assertEquals(await call(us, ["EVAL_RO", "return redis.call('GET', 'bull:' .. 1)", "0"]), "3");

        const caught = "redis.call('INCR', KEYS[1]) pcall(redis.call, 'INCR', 'bull:' .. 1) return 1";
        assertMatch(await call(eu, evalOf(caught, "bull:us:n")), /CROSSSLOT .*keys of two homes/);
        assertMatch(await call(us, evalOf("return redis.call('FLUSHALL')", "own")), /CROSSSLOT .*keys of two homes/);
        const sorted = await call(us, "RPUSH ids 1", "SORT ids BY nosort GET bull:* STORE own");
        assertMatch(sorted, /CROSSSLOT .*runs in us, but uses the undeclared key .*bull:1.*, whose home is eu/);
        assertEquals(await callAll(us, "GET own", "GET bull:1", "GET bull:us:n", "LLEN ids"), ["4", "3", "null", "1"]);

        // The neighbors in a pipeline keep their places.
        const harmless = evalOf("return redis.call('INCR', KEYS[1] .. '')", "own");
        assertEquals(await callAll(us, harmless, evalOf(builds, "own"), harmless, "DEL bull:1"), ["5", "4", "7", "1"]);

        // As BullMQ does, with and without a tag.
        const add = "local id = redis.call('INCR', KEYS[1]) redis.call('HSET', KEYS[1] .. id, 'a', 1) return id";
        for (const key of ["bull:{q}:", "bull:q:"]) {
          assertEquals(await callAll(us, ...range(8).map(() => evalOf(add, key))), range(8).map((i) => String(i + 1)));
          await assertOn(world, world.machines, `HGET ${key}8 a`, "1");
        }
        assertLess((await world.timed(() => call(us, evalOf(add, "bull:{q}:"))))[1], 1.3);
        assertEquals(await call(us, "FCALL f 1 bull:n", "GET bull:1"), "1");
        const reads = ["EVAL_RO", "return redis.call('GET', KEYS[1] .. '')", "1", "bull:1"];
        for (const machine of world.in("us")) assertEquals(await call(machine, ONE, reads), "1");
      },
    );
  }
}

testInRegions("only the home expires its keys, and the others' keys don't wait for it", {}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  await world.mustHome(eu, "prefix lock:", "eu");
  const count = 2000;
  await callAll(eu, ...range(count).map((i) => `SET lock:${i} 1 PX 3000`));
  await callAll(eu, ...range(300).map((i) => `HSETEX lock:h${i} PX 3000 FIELDS 1 f 1`));
  await callAll(us, ...range(20).flatMap((i) => [`SET own${i} 1 PX 4000`, `HSETEX h${i} PX 4000 FIELDS 1 f 1`]));
  await world.sleep(500);
  world.cut("eu");
  await world.sleep(5000);
  const stored = async (machine: Machine) => Number(/keys=(\d+)/.exec(await call(machine, "INFO keyspace"))?.[1] ?? 0);
  for (const machine of world.in("us")) {
    assertEquals(await callAll(machine, ONE, "GET lock:1", "HGET lock:h1 f").then((all) => all.slice(1)), [
      "null",
      "null",
    ]);
    assertEquals(await stored(machine), count + 300);
  }
  world.cut();
  assert(await world.until(async () => await stored(us) === 0, 30_000));

  for (const home of ["us", null]) {
    await call(eu, "SET lock:a 1 PX 2000");
    await world.mustHome(eu, "prefix lock:", home);
    world.cut("eu");
    await world.sleep(3000);
    assertEquals(await stored(us), 0);
    world.cut();
    await world.sleep(5000);
  }
});

for (const size of [3, 4]) {
  const options = { nodes: { eu: 3, us: size }, flags: { hold_upgrade: "true" }, isExact: true };
  testInRegions(`before the version 0.8, only the home evicts its keys (${size})`, options, async (world) => {
    const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
    await world.mustHome(eu, "prefix lock:", "eu");
    await world.mustHome(eu, "all", null);
    const locks = range(100).map((i) => `lock:${i}`);
    await callAll(eu, ...locks.map((key) => `SET ${key} 1`));
    await world.sleep(2000);
    const used = Number(/used_memory:(\d+)/.exec(await call(us, "INFO memory"))![1]);
    assertEquals(await call(us, `CONFIG SET maxmemory-policy allkeys-lru maxmemory ${used + 200_000}`), "OK");
    world.cut("eu");
    for (const i of range(60)) await callAll(us, ...range(10).map((j) => `SET own${i}.${j} ${"x".repeat(4000)}`));
    await world.sleep(2000);
    assertLess(Number(await call(us, ["EXISTS", ...range(60).map((i) => `own${i}.0`)])), 40);
    assertEquals(await call(us, ONE, ["EXISTS", ...locks]), "100");
    assert(!world.machines.some(({ node }) => node!.settings.state!.hasEvicted("us")));
  });
}

testInRegions("a repair gives all datacenters the home's value", { store: "redis" }, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  await world.mustHome(eu, "prefix lock:", "us");
  const repairs = [() => eu.node!.autoRepair.request("a test"), () => eu.node!.verifier.repair("majority")];
  for (const repair of repairs) {
    await callAll(us, "SET lock:a right", "SET lock:b right", "DEL lock:c");
    await world.sleep(1000);
    for (const machine of world.in("eu")) {
      await onServer(world, machine, "MSET", "lock:a", "wrong", "lock:c", "wrong");
      await onServer(world, machine, "DEL", "lock:b");
    }
    await repair();
    await assertOn(world, world.machines, "MGET lock:a lock:b lock:c", '["right","right",null]');
  }
});

testInRegions("a conflict is settled with the home's value", { store: "redis" }, async (world) => {
  await world.mustHome(world.machines[0]!, "prefix lock:", "us");
  for (const doubter of ["us", "eu"]) {
    await call(world.machines[0]!, "SET lock:a right");
    await world.sleep(1000);
    for (const machine of world.in("eu")) await onServer(world, machine, "SET", "lock:a", "wrong");
    const replicas = world.in(doubter).flatMap(({ node }) => node!.logs.status.replicas);
    replicas.find(({ isPrimary }) => isPrimary)!.datacenters.settle(["0:lock:a"]);
    await assertOn(world, world.machines, "GET lock:a", "right");
  }
});

testInRegions("what a server evicts outside the home stays there", { store: "redis" }, async (world) => {
  await world.mustHome(world.machines[0]!, "prefix lock:", "eu");
  for (const machine of world.machines) {
    await call(machine, "SET lock:a 1");
    await assertOn(world, world.machines, "GET lock:a", "1");
    machine.volume.store.redis!.evict("lock:a");
    const isHome = world.in("eu").includes(machine);
    await assertOn(world, isHome ? world.machines : world.in("us"), "GET lock:a", "null");
    await world.sleep(1000);
    if (!isHome) await assertOn(world, world.in("eu"), "GET lock:a", "1");
  }
});

testInRegions("an element that is put back follows its home", {}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  await world.mustHome(eu, "prefix q", "eu");
  const client = (await us.connect())!;
  const popped = client.call("BLPOP", "q", "0");
  await world.sleep(500);
  // The popped element is still on its way when the old home closes the keys.
  world.partition((a, b) => [a, b].includes(us) && world.in("eu").some((machine) => [a, b].includes(machine)));
  await call(eu, "RPUSH q job");
  client.close();
  const moved = world.mustHome(world.in("us")[1]!, "prefix q", "us");
  await world.sleep(300);
  world.cut();
  await moved;
  assertEquals(await popped, undefined);
  await assertOn(world, world.machines, "LRANGE q 0 -1", '["job"]');
});
