/** Keys with a home behave as in one Redis, wherever their clients are. */
import { assert, assertEquals, assertLess, assertMatch } from "@std/assert";
import { MERGED } from "../../../core/contracts/homes.ts";
import type { Machine } from "../operator/machine.ts";
import { call, callAll, type Regions, ROUND_TRIP_MS, testInRegions, textOf } from "./regions.ts";

const ONE = "DYNO_CONFIG:CONN_CONSISTENCY dc_one";
const layouts = { "three nodes": { eu: 3, us: 3 }, "six nodes": { eu: 6, us: 3 } };
const range = (count: number, from = 0) => Array.from({ length: count }, (_, i) => from + i);

/** Increments a counter in pipelines at each machine until `stop` is called, which checks that every count is exact. */
function count(world: Regions, key: string, machines: readonly Machine[]) {
  const [replies, waits] = [[] as number[], [] as number[]];
  let isStopped = false;
  const loops = machines.map(async (machine) => {
    using client = await machine.connect();
    while (!isStopped) {
      const [some, roundTrips] = await world.timed(() => client!.pipeline(range(4).map(() => ["INCR", key])));
      const numbers = some.map((reply) => Number(textOf(reply)));
      assert(numbers.every((number, i) => number > (numbers[i - 1] ?? 0)), JSON.stringify(some));
      replies.push(...numbers);
      waits.push(roundTrips);
      await world.sleep(world.random.below(20));
    }
  });
  for (const loop of loops) world.spawn(loop);
  return async () => {
    isStopped = true;
    await Promise.all(loops);
    assertEquals(replies.sort((a, b) => a - b), range(replies.length, 1));
    return { count: replies.length, roundTripsMax: Math.max(...waits) };
  };
}
async function assertEverywhere(world: Regions, command: string, expected: string): Promise<void> {
  const read = () => Promise.all(world.machines.map((machine) => call(machine, ONE, command)));
  await world.until(async () => (await read()).every((reply) => reply === expected), 10_000);
  assertEquals(await read(), world.machines.map(() => expected), command);
}

for (const [layout, nodes] of Object.entries(layouts)) {
  testInRegions(`requests go to the home, for one round trip (${layout})`, { nodes }, async (world) => {
    const [eu, us] = [world.in("eu")[1]!, world.in("us")[1]!];
    await world.mustHome(us, "prefix lock:", "eu");
    const locks = await Promise.all(world.machines.map((machine) => call(machine, `SET lock:a ${machine.host} NX`)));
    assertEquals(locks.filter((reply) => reply === "OK").length, 1);
    const [replies, roundTrips] = await world.timed(() => callAll(us, ...range(500).map(() => "INCR lock:n")));
    assertEquals(replies, range(500, 1).map(String));
    assertLess(roundTrips, 1.3);
    assertEquals(await call(eu, "GET lock:n"), "500");
    assertEquals([await call(eu, "INCR lock:n"), await call(us, "GET lock:n")], ["501", "501"]);
    for (const commands of [["SET other 1"], [ONE, "GET lock:n"], ["READONLY", "GET lock:n"]]) {
      assertLess((await world.timed(() => call(us, ...commands)))[1], 0.2, commands.join());
    }
    const script = ["EVAL", "return redis.call('INCR', KEYS[1])", "1", "lock:n"];
    assertEquals([await call(us, script), await call(us, "MULTI", "INCR lock:n", "EXEC")], ["502", "[503]"]);
    assertEquals(await call(us, "SET lock:w 1", "WAIT 2 0"), "2");
    const keys = range(8).map((i) => `lock:${i}`);
    assertEquals(await call(us, ["MSET", ...keys.flatMap((key) => [key, key])]), "OK");
    for (const machine of [eu, us]) assertEquals(await call(machine, ["MGET", ...keys]), JSON.stringify(keys));
  });

  testInRegions(`a dc_one read sees its node's last write (${layout})`, { nodes }, async (world) => {
    await world.mustHome(world.machines[0]!, "all", "us");
    for (const machine of world.in("eu")) {
      using client = await machine.connect();
      await client!.pipeline([ONE.split(" ")]);
      for (const i of range(5)) {
        await client!.pipeline([["SET", `key${i}`, machine.host]]);
        const [replies, roundTrips] = await world.timed(() => client!.pipeline([["GET", `key${i}`]]));
        assertEquals(replies, [machine.host]);
        assertLess(roundTrips, 0.5);
      }
    }
  });

  testInRegions(
    `planned moves lose nothing, and fail no request (${layout})`,
    { nodes, fsyncMs: 0.5 },
    async (world) => {
      const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
      await world.mustHome(eu, "prefix n", "eu");
      const [stop, stopOthers] = [count(world, "n", world.machines), count(world, "other", world.in("us"))];
      for (const [machine, home] of [[eu, "us"], [eu, "eu"], [us, "us"], [us, "eu"]] as const) {
        await world.sleep(500);
        await world.mustHome(machine, "prefix n", home);
      }
      const [moved, others] = [await stop(), await stopOthers()];
      // The request itself takes one more.
      assertLess(moved.roundTripsMax, 3.6);
      assertLess(others.roundTripsMax, 0.2);
      await assertEverywhere(world, "GET n", String(moved.count));
    },
  );

  testInRegions(`keys lose no write when they begin or cease to be merged (${layout})`, { nodes }, async (world) => {
    const eu = world.in("eu")[0]!;
    await world.mustHome(eu, "all", "eu");
    const stop = count(world, "n", world.in("us"));
    for (const home of [MERGED, null, MERGED, "eu", MERGED]) {
      await world.sleep(500);
      await world.mustHome(eu, "prefix n", home);
    }
    await assertEverywhere(world, "GET n", String((await stop()).count));
  });

  testInRegions(`blocked clients follow a move, and watches abort (${layout})`, { nodes }, async (world) => {
    const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
    await world.mustHome(eu, "prefix q", "eu");
    const keys = range(6).map((i) => `q${i}`).join(" ");
    const pops = world.machines.map((machine, i) => call(machine, `BLPOP ${i % 2 === 0 ? "q0" : keys} 0`));
    using watcher = await us.connect();
    const exec = async (...before: string[]) =>
      (await watcher!.pipeline([...before, "MULTI", "INCR qw", "EXEC"].map((text) => text.split(" "))))!.at(-1);
    assertEquals(await exec("WATCH qw"), [1]);
    await watcher!.pipeline([["WATCH", "qw"]]);
    await call(eu, "INCR qw");
    assertEquals(await exec(), null);
    await watcher!.pipeline([["WATCH", "qw"]]);
    await world.mustHome(eu, "prefix q", "us");
    assertEquals([await exec(), await exec("WATCH qw")], [null, [3]]);
    const jobs = range(pops.length).map(String);
    await call(eu, ["RPUSH", "q0", ...jobs]);
    assertEquals((await Promise.all(pops)).map((reply) => JSON.parse(reply)[1]).sort(), jobs);
    await assertEverywhere(world, "LLEN q0", "0");
  });
}

testInRegions("the most specific rule wins, and two homes are refused", {}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  const homeOf = async (...commands: string[]) =>
    (await world.timed(() => call(us, ...commands)))[1] > 0.5 ? "eu" : "us";
  for (const [rule, home] of [["all", "eu"], ["db 1", "us"], ["prefix a", "us"], ["prefix ab", "eu"]] as const) {
    await world.mustHome(eu, rule, home);
  }
  const found = [await homeOf("INCR x"), await homeOf("SELECT 1", "INCR x"), await homeOf("INCR ax")];
  assertEquals([...found, await homeOf("SELECT 1", "INCR abx")], ["eu", "us", "us", "eu"]);
  const mixed = [["MSET ax 9 abx 9"], ["MULTI", "INCR x", "SELECT 1", "INCR x", "EXEC"], ["MOVE x 1"], ["SWAPDB 0 1"]];
  for (const commands of mixed) assertMatch(await call(us, ...commands), /keys of two homes, and was not executed/);
  assertEquals(await callAll(eu, "GET x", "GET ax", "SELECT 1", "GET x"), ["1", "1", "OK", "1"]);
  for (const rule of ["all", "db 1", "prefix a"]) await world.mustHome(us, rule, null);
  assertEquals([await homeOf("INCR x"), await homeOf("MSET ax 1 abx 1")], ["us", "eu"]);
  assertMatch(await call(us, "WATCH x", "MULTI", "INCR abx", "EXEC"), /watch a key of that home first/);
  assertEquals([await call(us, "FLUSHALL"), await call(eu, "DBSIZE")], ["OK", "0"]);
  await world.mustHome(us, "prefix ab", null);
  assertEquals([await homeOf("INCR abx"), us.node!.homes.table.hasHomes], ["us", false]);
  assertMatch(JSON.stringify(await world.home(us, "prefix ab", null)), /there is no rule/);
  assertMatch(JSON.stringify(await world.home(us, "all", "mars")), /datacenter with replicas \(eu, us\)/);
});

testInRegions("a first home waits until the conflicts of its keys are settled", {}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  const pushes = [eu, us].map(async (machine) => {
    for (const i of range(30)) await call(machine, `RPUSH q ${machine.host}-${i}`), await world.sleep(15);
  });
  await world.sleep(100);
  await world.mustHome(us, "prefix q", "us");
  const first = JSON.parse(await call(us, "LRANGE q 0 -1"));
  await Promise.all(pushes);
  await world.sleep(5000);
  const all = await call(eu, "LRANGE q 0 -1");
  assertEquals([JSON.parse(all).length, JSON.parse(all).slice(0, first.length)], [60, first]);
  await assertEverywhere(world, "LRANGE q 0 -1", all);
});

testInRegions("an unreachable home fails quickly, until a move is forced", {}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  await world.mustHome(us, "prefix n", "eu");
  assertEquals(await call(us, "INCR n"), "1");
  await world.sleep(500);
  world.cut("eu");
  const [lost, roundTrips] = await world.timed(() => call(us, "INCR n2"));
  assertMatch(lost, /In datacenter eu, the home of the key: .*may have been done.*--force/);
  assertLess(roundTrips * ROUND_TRIP_MS, 4000);
  const [refused, quick] = await world.timed(() => call(us, "INCR n"));
  assertMatch(
    refused,
    /eu, the home of .*is unreachable; the request was not executed.*dynomite home --from eu us --force/,
  );
  assertLess(quick, 0.2);
  assertEquals([await call(us, "INCR other"), await call(us, ONE, "GET n")], ["1", "1"]);
  assertEquals(await callAll(eu, "INCR n", "INCR n", "INCR other"), ["2", "3", "1"]);
  assertMatch(JSON.stringify(await world.home(us, "prefix n", "us")), /eu can't be reached.*nothing was changed/);
  assertEquals(await world.home(us, "prefix n", "us", true), { former: "eu", skipped: ["eu"] });
  assertEquals(await call(us, "INCR n"), "2");
  world.cut();
  await assertEverywhere(world, "GET n", "4");
  const [reply, far] = await world.timed(() => call(eu, "INCR n"));
  assertEquals([reply, far > 0.9], ["5", true]);
  await world.sleep(2000);
  const lateCount = 2 + Number(await call(us, "EXISTS n2"));
  const events = eu.node!.eventLog.events.map(({ text }) => text).join("\n");
  assertMatch(events, new RegExp(`merged ${lateCount} writes to .*that eu had accepted`));
});

testInRegions("other nodes finish a move whose node dies, and a restart keeps the rules", {}, async (world) => {
  const [eu, [us, other]] = [world.in("eu")[0]!, world.in("us") as [Machine, Machine]];
  await world.mustHome(eu, "prefix n", "eu");
  assertEquals(await call(eu, "INCR n"), "1");
  void world.home(us, "prefix n", "us");
  assert(await world.until(() => other.node!.homes.ruleNamed("prefix n")!.isMoving, 1000, 1));
  us.kill();
  assertEquals([await call(other, "INCR n"), await call(eu, "INCR n")], ["2", "3"]);
  for (const machine of world.machines) machine.kill();
  await Promise.all(world.in("eu").map((machine) => machine.start()));
  assert(await world.until(() => eu.node !== undefined, 60_000));
  await world.sleep(5000);
  assertMatch(await call(eu, "INCR n"), /us, the home of .* is unreachable/);
  await Promise.all(world.in("us").map((machine) => world.start(machine)));
  await world.sleep(2000);
  assertEquals(await call(eu, "INCR n"), "4");
});

testInRegions("a move waits while a majority can't store the rule", { nodes: { eu: 3, us: 1 } }, async (world) => {
  const [us] = world.in("us") as [Machine];
  await world.mustHome(us, "prefix n", "eu");
  const breakFile = ({ volume }: Machine) => {
    const { nodeFile: value } = volume;
    const set = () => {
      throw new Error("Read-only file system");
    };
    Object.defineProperty(volume, "nodeFile", { get: () => value, set });
    return () => void Object.defineProperty(volume, "nodeFile", { value, writable: true });
  };
  const [repair] = world.in("eu").slice(1).map(breakFile);
  assertMatch(JSON.stringify(await world.home(us, "prefix n", "us")), /still waits for eu/);
  repair!();
  await world.sleep(3000);
  assertEquals(await call(us, "INCR n"), "1");
});

for (const store of ["file", "redis"] as const) {
  const options = { nodes: { ap: 1, eu: 3, us: 3 }, store };
  testInRegions(`counts stay exact through failovers, growth and moves (${store})`, options, async (world) => {
    const [ap, [first, second]] = [world.in("ap")[0]!, world.in("eu") as [Machine, Machine]];
    await world.mustHome(ap, "all", "eu");
    const stop = count(world, "n", [ap, ...world.in("us")]);
    for (const machine of [first, second]) {
      await world.sleep(1000);
      machine.kill();
      await world.sleep(4000);
      await world.start(machine);
    }
    await world.mustHome(ap, "all", "us");
    await world.mustHome(first, "all", "eu");
    await world.add("eu");
    await world.settle();
    await world.mustHome(first, "all", "ap");
    await assertEverywhere(world, "GET n", String((await stop()).count));
  });
}

testInRegions("a pop that no primary has tried doesn't time out when its home moves", {}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")];
  await world.mustHome(eu, "prefix q", "eu");
  await call(eu, "RPUSH q job");
  const slow = us.find(({ node }) => !node!.logs.status.replicas[0]!.isPrimary)!;
  const isFar = (host: string) => world.find(host)?.flags.datacenter === "eu";
  world.network.packets.rules.push(({ from, to }) => from === slow.host && isFar(to) ? 500 : 0);
  const pop = call(slow, "BLPOP q 0.3");
  await world.mustHome(us.find((other) => other !== slow)!, "prefix q", "us");
  assertEquals(await pop, '["q","job"]');
});
