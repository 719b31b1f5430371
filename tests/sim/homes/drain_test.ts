/** Datacenters that are drained, switched off and brought back, and the checks that load balancers and scripts use. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { MERGED } from "../../../core/contracts/homes.ts";
import type { Machine } from "../operator/machine.ts";
import { paste } from "./operator.ts";
import { call, callAll, testInRegions } from "./regions.ts";
import { check, countAt, fill, slowDown } from "./slow_link.ts";

async function problemsAt(machine: Machine): Promise<string[]> {
  return (await machine.status()).filter(({ level }) => level !== "healthy").map(({ text }) => text)
    .filter((text) => !/ of 3 copies$/.test(text));
}
function homesAt({ node }: Machine): string[] {
  return node!.homes.rules.map(({ home }) => home!);
}
testInRegions("a drained datacenter can be switched off, and returns with its homes", {
  nodes: { eu: 3, us: 3 },
  hasPackets: true,
}, async (world) => {
  const [eu, us] = [world.in("eu"), world.in("us")];
  await world.mustHome(eu[0]!, "prefix job:", "eu");
  assertEquals(await call(eu[0]!, "SET job:1 queued"), "OK");
  slowDown(world, "eu", "us");
  const sent = await fill(world, eu[0]!, "a", 200);
  assertEquals((await paste(us[0]!, "dynomite drain eu")).split("\n").filter((line) => !line.startsWith("waiting")), [
    'moved the home of the keys that begin with "job:" to us',
    "eu is resting: /readyz fails on its nodes",
    "us has every write of eu: it is safe to switch eu off",
  ]);
  for (const machine of eu) {
    assertEquals(await check(machine, "/readyz"), "eu is resting. To bring it back: dynomite drain eu --undo");
  }
  eu[0]!.kill();
  await world.sleep(3000);
  // Although the majority needs this node.
  assertEquals(await check(eu[1]!, "/safe_to_stop"), "OK");
  for (const machine of eu) machine.kill();
  assertEquals([await countAt(us[0]!, sent), await call(us[0]!, "GET job:1")], [200, "queued"]);
  await world.sleep(6000);
  assertEquals(await problemsAt(us[1]!), []);
  assertEquals(await check(us[1]!, "/readyz?max_lag=2s"), "OK");

  // Two of six members admit the replacement of a third.
  us[2]!.kill();
  await world.sleep(6000);
  const successor = world.addMachine();
  successor.start(successor.flags = { secret: world.secret, datacenter: "us", join: us[0]!.host });
  assertEquals(await us[0]!.run(`replace ${us[2]!.host}`, 60_000), undefined);
  assertEquals(await check(successor, "/readyz"), "OK");
  slowDown(world, "eu", "us");

  const missed = await fill(world, us[0]!, "b", 400);
  assertEquals(await call(us[0]!, "SET job:1 done"), "OK");
  const undo = paste(us[0]!, "dynomite drain eu --undo");
  await world.sleep(2000);
  for (const machine of eu) machine.start();
  assert(await world.until(() => eu.every(({ node }) => node !== undefined), 60_000));
  assert(await world.until(() => eu.some(({ node }) => node!.insight.whyBypassed() === undefined), 120_000, 10));
  assertEquals(await countAt(eu[0]!, missed), 400);
  assertMatch(
    await undo,
    /eu has caught up: .*\nmoved the home of the keys that begin with "job:" to eu\neu is in service$/,
  );
  assertEquals([homesAt(eu[0]!), await call(eu[0]!, "GET job:1")], [["", "eu"], "done"]);
  for (const machine of eu) assertEquals(await check(machine, "/readyz"), "OK");
  assert(await world.until(() => world.serving.every(({ node }) => node!.logs.ring.resting.length === 0), 10_000));
});

testInRegions("drain waits for clients, refuses what is unsafe, and can be forced", {
  nodes: { eu: 1, us: 1, ap: 1 },
  flags: { copies: "1" },
  isExact: true,
}, async (world) => {
  const [eu, us, ap] = world.machines as [Machine, Machine, Machine];
  assertStringIncludes(await paste(eu, "dynomite drain mars"), '(ap, eu, us), got "mars"');
  assertStringIncludes(await paste(eu, "dynomite drain eu --undo --to us"), "--to can't be used with --undo");
  assertEquals(await paste(eu, "dynomite drain eu --undo"), "eu is in service");
  await world.mustHome(eu, "prefix a:", "eu");

  let [count, isWriting, isDrained] = [0, true, false];
  const writer = (async () => {
    for (; isWriting; await world.sleep(500)) assertEquals(await call(eu, "INCR n"), String(++count));
  })();
  const drain = paste(eu, "dynomite drain eu --to us").finally(() => isDrained = true);
  await world.sleep(20_000);
  assertEquals([isDrained, homesAt(ap)], [false, ["us", "us"]]);
  isWriting = false;
  await writer;
  assertMatch(await drain, /clients still write at 10.0.0.1:8101.*\nap and us have every write of eu: it is safe/s);
  assertEquals(await call(ap, "GET n"), String(count));

  // A resting datacenter that runs takes part in ring changes.
  const added = await world.add("us");
  await world.settle();
  assertEquals([added.node!.resting.all, await call(added, "GET n")], [["eu"], String(count)]);
  await world.mustHome(eu, "prefix a:", "ap");
  assertMatch(
    await paste(ap, "dynomite drain eu --undo"),
    /all keys to eu\nkept the rule for .*"a:".*\neu is in service$/,
  );
  assertEquals(homesAt(ap), ["eu", "ap"]);

  world.cut("eu");
  await world.sleep(6000);
  assertEquals(await check(us, "/readyz?max_lag=2s"), "OK");
  assertMatch(
    await check(eu, "/readyz?max_lag=2s"),
    /^this datacenter hasn't reached \w+ for [\d.]+ s; max_lag is 2.0 s$/,
  );
  assertEquals([await check(eu, "/readyz?max_lag=1m"), await check(eu, "/readyz")], ["OK", "OK"]);
  assertStringIncludes(await paste(eu, "dynomite drain eu --force"), "so no datacenter can take over from eu");
  assertStringIncludes(await paste(us, "dynomite drain eu"), "error: eu can't be reached, or has no majority. --force");
  assertEquals([us.node!.resting.all, homesAt(us)], [[], ["eu", "ap"]]);
  assertMatch(
    await paste(us, "dynomite drain eu --force"),
    /all keys to us, without eu\n.*\neu can't be reached: the wr/,
  );
  assertEquals(await call(us, "INCR n"), String(count + 1));
  world.cut();
  assert(await world.until(() => eu.node!.insight.whyBypassed()?.startsWith("eu is resting") === true, 30_000));
});

testInRegions(
  "with merged keys, the others grow without a drained datacenter once it is removed, and one always stays in service",
  {
    nodes: { eu: 1, us: 1 },
    flags: { copies: "1" },
    isExact: true,
  },
  async (world) => {
    const [eu, us] = world.machines as [Machine, Machine];
    await world.mustHome(eu, "prefix merged:", MERGED);
    await call(eu, "SET a old", "SET b old");
    assertMatch(await paste(eu, "dynomite drain eu"), /safe to switch eu off$/);
    await eu.stop();
    const added = world.addMachine();
    added.start(added.flags = { ...us.flags, join: us.host });
    await world.sleep(8000);
    const { text } = (await us.status()).find(({ text }) => text.includes("waits to join"))!;
    assertStringIncludes(await paste(us, text), "10.0.0.1:8101 has left the ring");
    assert(await world.until(() => world.owners.includes(added), 60_000));
    await call(added, "SET a new", "DEL b");

    await world.start(eu);
    await world.settle();
    assertStringIncludes(await check(eu, "/readyz"), "eu is resting");
    assertMatch(await paste(us, "dynomite drain eu --undo"), /all keys to eu\neu is in service$/);
    assertEquals(await callAll(eu, "GET a", "GET b"), ["new", "null"]);

    // The datacenter that has taken over is lost, and is built again.
    assertMatch(await paste(eu, "dynomite drain us"), /safe to switch us off$/);
    eu.kill();
    await world.sleep(6000);
    assertStringIncludes(await paste(us, "dynomite drain us --undo"), "eu can't be reached");
    assertStringIncludes(await paste(us, "dynomite ring plan remove --datacenter eu --apply --lose-keys"), "has left");
    await world.mustHome(us, "all", "us");
    await world.add("ap", { join: us.host });
    assertEquals([us.node!.resting.all, await call(us, "GET a")], [[], "new"]);
  },
);
