/** The hard cases of rules with successors, and of a home that a forced move has replaced. */
import { assert, assertEquals, assertLess, assertMatch, assertNotEquals } from "@std/assert";
import { definitionOf } from "../../../core/contracts/homes.ts";
import type { Machine } from "../operator/machine.ts";
import { paste } from "./operator.ts";
import { call, callAll, type Regions, ROUND_TRIP_MS, testInRegions, textOf } from "./regions.ts";

const ONE = "DYNO_CONFIG:CONN_CONSISTENCY dc_one";
const SMALL = { nodes: { eu: 1, us: 1, ap: 1 }, isExact: true };
const ruleAt = ({ node }: Machine) => node!.homes.ruleNamed("all")!;

async function begin(world: Regions): Promise<[eu: Machine, us: Machine, ap: Machine]> {
  const machines = ["eu", "us", "ap"].map((name) => world.in(name)[0]!) as [Machine, Machine, Machine];
  const output = await paste(machines[1], "dynomite home --all eu --then us,ap");
  assertEquals(output, "eu is the home of all keys, then us, ap");
  return machines;
}
async function untilHealed(world: Regions): Promise<void> {
  const isHealed = (machine: Machine) => !ruleAt(machine).isMoving && ruleAt(machine).failover!.stale.length === 0;
  const agree = () =>
    new Set(world.machines.map((machine) => JSON.stringify(definitionOf(ruleAt(machine))))).size === 1;
  assert(
    await world.until(() => world.machines.every(isHealed) && agree(), 90_000),
    JSON.stringify(world.machines.map(ruleAt)),
  );
}
async function assertCopies(world: Regions, command: string, expected: string): Promise<void> {
  const read = () => Promise.all(world.machines.map((machine) => call(machine, ONE, command)));
  await world.until(async () => (await read()).every((reply) => reply === expected), 5_000);
  assertEquals(await read(), world.machines.map(() => expected), command);
}
const between = (one: Machine, other: Machine) => (a: Machine, b: Machine) => a === one && b === other;

testInRegions("a successor with one node is healthy, until it is the home", SMALL, async (world) => {
  const [eu, us] = await begin(world);
  const levelAt = async (machine: Machine) =>
    (await machine.status()).find(({ text }) => text.endsWith("has 1 of 3 copies"))!.level;
  assertEquals([await levelAt(eu), await levelAt(us)], ["degraded", "healthy"]);
});

testInRegions("merged keys don't wait for other clients' requests during a round", {
  nodes: { eu: 3, us: 1, ap: 1 },
  isExact: true,
}, async (world) => {
  const [, us] = await begin(world);
  await paste(us, "dynomite home db: us --then ap,eu");
  await paste(us, "dynomite merge free:");
  world.cut("us");
  const end = world.clock.now() + 5000;
  const repeat = async (task: () => Promise<unknown>) => {
    while (world.clock.now() < end) await Promise.all([task(), world.sleep(50)]);
  };
  await Promise.all(
    world.in("eu").flatMap((machine) => [
      repeat(() => call(machine, "INCR jobs")),
      repeat(async () => {
        const [reply, roundTrips] = await world.timed(() => call(machine, "INCR free:n"));
        assertMatch(reply, /^\d+$/);
        assertLess(roundTrips * ROUND_TRIP_MS, 100);
      }),
    ]),
  );
});

testInRegions("a home that is cut off stops, and its unacknowledged writes leave no trace", SMALL, async (world) => {
  const [eu, us, ap] = await begin(world);
  const [reply, roundTrips] = await world.timed(() => call(eu, "RPUSH jobs a b c", "SET kept 1 EX 1000"));
  assertEquals([reply, Math.round(roundTrips)], ["OK", 1]);
  const blocked = call(ap, "BLPOP later 0");
  await world.sleep(200);
  world.cut("eu");
  const lost = callAll(eu, "LPOP jobs", "SET lock eu NX", "DEL kept", "INCR count", "GET kept");
  const [taken, waited] = await world.timed(() => callAll(ap, "SET lock ap NX", "LPOP jobs", "RPUSH later x"));
  assertEquals([...taken, await blocked], ["OK", "a", "1", '["later","x"]']);
  assertLess(waited * ROUND_TRIP_MS, 5000);
  for (const reply of await lost) assertMatch(reply, /reaches neither us nor ap/);
  assertMatch(
    await call(eu, "GET lock"),
    /was not executed. If both are lost: dynomite home --from eu eu --then none --force/,
  );
  assertEquals(
    await paste(ap, "dynomite home --list"),
    "us is the home of all keys, then ap, eu (once it has caught up)",
  );
  world.cut();
  await untilHealed(world);
  await assertCopies(world, "MGET lock kept count", '["ap","1",null]');
  await assertCopies(world, "LRANGE jobs 0 -1", '["b","c"]');
  assertEquals(await paste(us, "dynomite home --all eu"), "moved the home of all keys from us to eu, then us, ap");
  assertEquals(await call(us, "LPOP jobs"), "b");
});

testInRegions("a home that is cut off acknowledges no script with an undeclared key", SMALL, async (world) => {
  const [eu] = await begin(world);
  await paste(eu, "dynomite merge m:");
  const script = "EVAL return(redis.call('INCR','count')) 1 m:key";
  assertEquals(await call(eu, script), "1");
  world.cut("eu");
  assertMatch(await call(eu, script), /it may have been done/);
  await world.sleep(5000);
  world.cut();
  await untilHealed(world);
  await assertCopies(world, "GET count", "1");
});

testInRegions("an unacknowledged flush is undone", SMALL, async (world) => {
  const [eu, us] = await begin(world);
  await call(eu, "SET a 1", "SET b 2");
  world.cut("eu");
  await Promise.all([call(eu, "FLUSHALL"), call(us, "SET c 3")]);
  world.cut();
  await untilHealed(world);
  await assertCopies(world, "MGET a b c", '["1","2","3"]');
});

testInRegions("a write that only the third region has survives, and so does a second loss", SMALL, async (world) => {
  const [eu, us, ap] = await begin(world);
  world.partition(between(eu, us));
  await world.sleep(4000);
  assertEquals([await call(eu, "INCR n"), await call(ap, "INCR n"), ruleAt(ap).home], ["1", "2", "eu"]);
  world.cut("eu");
  const lost = call(eu, "INCRBY n 100");
  assertEquals([await call(us, "INCR n"), ruleAt(ap).home], ["3", "us"]);
  await lost;
  world.cut("us");
  assert(await world.until(() => ruleAt(eu).home === "ap", 15_000));
  assertEquals(await call(eu, "INCR n"), "4");
  world.cut();
  await untilHealed(world);
  await assertCopies(world, "GET n", "4");
});

testInRegions("a request whose reply is lost with the home isn't run again", SMALL, async (world) => {
  const [eu, , ap] = await begin(world);
  await call(eu, "RPUSH jobs a b");
  const popped = call(ap, "LPOP jobs");
  await world.sleep(1.25 * ROUND_TRIP_MS);
  world.cut("eu");
  assertEquals([await popped, await call(ap, "LRANGE jobs 0 -1")], ["a", '["b"]']);
});

testInRegions("with a lease, reads at the home are local, and end before the successor begins", {
  ...SMALL,
  flags: { read_lease: "true" },
}, async (world) => {
  const [eu, us] = await begin(world);
  await call(eu, "SET key old");
  using client = await eu.connect();
  const read = async () => textOf((await client!.pipeline([["GET", "key"]]))[0]);
  await read();
  for (let i = 0; i < 30; i++, await world.sleep(50)) assertLess((await world.timed(read))[1], 0.1);
  world.cut("eu");
  assertEquals(await call(us, "SET key new"), "OK");
  assertMatch(await read(), /reaches neither/);
});

testInRegions("with two regions lost, only a forced move serves the keys", SMALL, async (world) => {
  const [eu, us, ap] = await begin(world);
  await call(ap, "SET key 1");
  await world.sleep(200);
  for (const machine of [eu, us]) machine.kill();
  assertMatch(await call(ap, "GET key"), /eu/);
  assertMatch(
    await paste(ap, "dynomite home --all ap --force"),
    /If both are lost: dynomite home --all ap --then none --force$/,
  );
  assertMatch(
    await paste(ap, "dynomite home --all ap --then none --force"),
    /^moved .* to ap, without eu and us\nmay be missing/,
  );
  assertEquals(await call(ap, "INCR key"), "2");
});

testInRegions("a transaction over several shards is whole or absent, whenever the home is lost", {
  nodes: { eu: 4, us: 1, ap: 1 },
  isExact: true,
}, async (world) => {
  const machines = await begin(world);
  const keys = Array.from({ length: 8 }, (_, i) => `key${i}`);
  const found = new Set<boolean>();
  for (const [round, roundTrips] of [0.7, 1.7, 2.7].entries()) {
    const home = machines.find(({ flags }) => flags.datacenter === ruleAt(machines[0]).home)!;
    const write = call(home, "MULTI", ...keys.map((key) => `SET ${key} ${round} EX 1000`), "EXEC");
    await world.sleep(roundTrips * ROUND_TRIP_MS - ROUND_TRIP_MS);
    world.cut(home.flags.datacenter);
    const other = machines.find((machine) => machine !== home)!;
    await call(other, "SET other 1");
    const values = JSON.parse(await call(other, ["MGET", ...keys]));
    assertEquals(new Set(values).size, 1, JSON.stringify(values));
    found.add(values[0] === String(round));
    await write;
    world.cut();
    await untilHealed(world);
    await assertCopies(world, `MGET ${keys.join(" ")}`, JSON.stringify(values));
  }
  assertEquals(found.size, 2);
});

testInRegions("a home without successors moves while a third datacenter is cut off", SMALL, async (world) => {
  const [eu, us, ap] = world.machines as [Machine, Machine, Machine];
  world.cut("ap");
  await call(eu, "INCR n");
  await world.sleep(4000);
  assertEquals(await paste(us, "dynomite home --all us"), "moved the home of all keys from eu to us");
  assertEquals(await call(eu, "INCR n"), "2");
  world.cut("eu");
  await world.sleep(4000);
  assertMatch(await paste(ap, "dynomite home --all ap"), /^error: eu can't be reached.*nothing was changed/);
});

const TWO = { nodes: { eu: 1, us: 1 }, isExact: true };

testInRegions("a home that starts serves nothing until another datacenter has answered", TWO, async (world) => {
  const [eu, us] = world.machines as [Machine, Machine];
  await world.mustHome(eu, "prefix lock:", "eu");
  world.cut("eu");
  eu.kill();
  await world.sleep(3000);
  assertMatch(
    await paste(us, "dynomite home --from eu us --force"),
    /"lock:" from eu to us, without eu\n[^]*all keys from eu to us/,
  );
  assertEquals(await call(us, "SET lock:a us NX"), "OK");
  await world.start(eu);
  const refusal = await call(eu, "SET lock:a eu NX");
  assertMatch(
    refusal,
    /no other one has confirmed .* not executed. If the others are lost: dynomite home --from eu eu --force/,
  );
  world.cut();
  assert(await world.until(async () => await call(eu, "GET lock:a") === "us", 20_000));

  world.cut("eu");
  us.kill();
  await world.start(us);
  assertMatch(await call(us, "GET lock:a"), /no other one has confirmed/);
  assertMatch(await paste(us, "dynomite home --from us us --force"), /^us is the home of/);
  assertEquals(await call(us, "GET lock:a"), "us");
});

testInRegions("a request that failed before a forced move doesn't overwrite a later write", TWO, async (world) => {
  const [eu, us] = world.machines as [Machine, Machine];
  await call(us, "SET key first");
  eu.process!.block(15_000);
  assertMatch(await call(us, "SET key failed"), /may have been done/);
  await world.mustHome(us, "all", "us", true);
  assertEquals(await call(us, "SET key later"), "OK");
  assert(await world.until(() => !eu.process!.isBlocked && ruleAt(eu).home === "us", 30_000));
  await world.sleep(3000);
  await assertCopies(world, "GET key", "later");
});

testInRegions("a pop that times out during a failover is tried at the new home", SMALL, async (world) => {
  const [eu, us, ap] = await begin(world);
  assertEquals(await call(us, "RPUSH jobs a"), "1");
  world.cut("eu");
  const pops = await Promise.all([call(ap, "BLPOP jobs 0.4"), call(us, "BLPOP none 0.4")]);
  assertEquals(pops, ['["jobs","a"]', "null"]);
  world.cut();
  await untilHealed(world);
  assertEquals(await call(eu, "LLEN jobs"), "0");
});

testInRegions("a home that may have been replaced doesn't say that a queue is empty", SMALL, async (world) => {
  const [eu] = await begin(world);
  assertEquals(await call(eu, "BLPOP jobs 0.05"), "null");
  world.cut("eu");
  assertNotEquals(await call(eu, "BLPOP jobs 0.05"), "null");
});
