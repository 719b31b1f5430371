/** Where requests run when no command has said so, and the option `merge`. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { paste } from "./operator.ts";
import { call, callAll, type Regions, testInRegions } from "./regions.ts";

const lone = { nodes: { eu: 1 }, flags: { copies: "1" }, isExact: true };
const small = { ...lone, nodes: { eu: 1, us: 1 } };

const rulesIn = (world: Regions, datacenter: string) => paste(world.in(datacenter).at(-1)!, "dynomite home --list");
const isLocal = async (world: Regions, command: string) =>
  (await world.timed(() => call(world.in("us")[0]!, command)))[1] < 0.9;

testInRegions("a cluster that gets a second datacenter stays one Redis throughout", {
  nodes: { eu: 3 },
  isExact: true,
}, async (world) => {
  assertEquals(await rulesIn(world, "eu"), "no keys have a home");
  const numbers: string[] = [];
  let isJoining = true;
  const count = async () => {
    for (; isJoining; await world.sleep(5)) {
      const serving = world.machines.filter(({ node }) => node?.ports.serving);
      numbers.push(...await Promise.all(serving.map((machine) => call(machine, "INCR n"))));
    }
  };
  const counting = count();
  for (let i = 0; i < 3; i++) await world.add("us");
  await world.settle();
  isJoining = false;
  await counting;
  const given = numbers.filter((text) => /^\d+$/.test(text));
  assertEquals([new Set(given).size, await call(world.in("us")[0]!, "GET n")], [given.length, `${given.length}`]);
  assertEquals(await rulesIn(world, "us"), "eu is the home of all keys");
  for (const datacenter of ["eu", "us"]) {
    assertMatch(await paste(world.in(datacenter)[0]!, "dynomite status"), /round trip 6\d ms\n[^]*\nall keys +eu /);
  }
});

testInRegions("nodes that found two datacenters together get a home", { ...lone, nodes: {} }, async (world) => {
  const machines = ["eu", "us", "us", "eu"].map((datacenter) => [world.addMachine(), datacenter] as const);
  const join = machines.map(([{ host }]) => host).join();
  for (const [machine, datacenter] of machines) machine.flags = { secret: world.secret, datacenter, join, copies: "2" };
  await Promise.all(machines.map(([machine]) => world.start(machine)));
  await world.settle();
  assertMatch(await rulesIn(world, "us"), /^(eu|us) is the home of all keys$/);
  const locks = await Promise.all(machines.map(([machine]) => call(machine, "SET lock 1 NX")));
  assertEquals(locks.sort(), ["OK", "null", "null", "null"]);
});

testInRegions("a cluster that has several datacenters and no rule keeps merging", small, async (world) => {
  for (const machine of world.machines) machine.kill();
  for (const { volume, volume: { nodeFile } } of world.machines) {
    volume.nodeFile = { ...nodeFile!, state: { ...nodeFile!.state!, definitions: [] } };
  }
  await Promise.all(world.machines.map((machine) => world.start(machine)));
  await world.settle();
  await world.add("ap");
  await world.settle();
  assertEquals([await rulesIn(world, "ap"), await isLocal(world, "INCR n")], ["all datacenters merge all keys", true]);
  assertMatch(await paste(world.machines[0]!, "dynomite merge --all --undo"), /^error: .* dynomite home --all eu$/);
});

testInRegions("the option merge adds rules before the second datacenter, and after it", {
  ...small,
  flags: { copies: "1", merge: "session:, --db 1" },
}, async (world) => {
  const us = world.in("us")[0]!;
  assertMatch(await rulesIn(world, "us"), /^all .* "session:"\nall .* database 1\neu is the home of all keys$/);
  assertEquals([await isLocal(world, "INCR session:1"), await isLocal(world, "INCR page:1")], [true, false]);
  assertMatch(await paste(us, "dynomite merge session: --undo"), /^error: the option merge names the keys/);

  await paste(us, "dynomite home session: eu");
  us.kill();
  us.flags = { ...us.flags, merge: "session:,page:" };
  await world.start(us);
  await world.sleep(15_000);
  assertEquals([await isLocal(world, "INCR session:1"), await isLocal(world, "INCR page:1")], [false, true]);
  assertEquals([await call(us, "GET session:1"), await call(us, "GET page:1")], ["2", "2"]);
  assert((await us.status()).some(({ remedy }) => remedy === "To merge them: dynomite merge session:"));
});

testInRegions(
  "the option merge can name all keys",
  { ...small, flags: { copies: "1", merge: "--all" } },
  async (world) => {
    assertEquals([await rulesIn(world, "us"), await isLocal(world, "INCR n")], [
      "all datacenters merge all keys",
      true,
    ]);
  },
);

testInRegions("status advises merging what distant clients only use as a cache", small, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  for (let i = 0; i < 30; i++) {
    const prefixes = ["session", "page", "user", "cart"];
    await callAll(us, ...prefixes.flatMap((name) => [`SET ${name}:${i} x EX 60`, `GET ${name}:${i}`]), `INCR id:${i}`);
    await callAll(eu, `SET local:${i} x`);
  }
  await callAll(eu, "SET page:lock:7 x NX", "MULTI", "DEL user:1", "EXEC");
  await call(us, "MGET cart:1 id:1");
  await world.sleep(6000);
  const advice = async () => (await eu.status()).filter(({ text }) => text.includes("look safe to merge"));
  const [first, ...others] = await advice();
  assertMatch(first!.text, /^the keys that begin with "session:" have distant clients in us/);
  await paste(eu, first!.remedy!);
  assertEquals([others, await advice(), await isLocal(world, "GET session:1")], [[], [], true]);
});
