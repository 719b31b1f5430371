/** The ring changes while a datacenter rests or is cut off, and a datacenter loses the keys that its log began with. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { MERGED } from "../../../core/contracts/homes.ts";
import { Absences } from "../../../core/replication/membership/absences.ts";
import { racks, SimCluster } from "../../support/sim_cluster.ts";
import type { Machine } from "../operator/machine.ts";
import { paste } from "./operator.ts";
import { call, callAll, type Regions, testInRegions, textOf } from "./regions.ts";

const ABSENCE_MS = Absences.waitMs;
const keys = Array.from({ length: 60 }, (_, i) => `key${i}`);
const expected = keys.map((_, i) => ["old", "new", "null"][i % 3]!);

/** Of all keys, a third stays, a third is overwritten, and a third is deleted. */
async function change(machine: Machine): Promise<void> {
  await callAll(machine, ...keys.map((key, i) => [`GET ${key}`, `SET ${key} new`, `DEL ${key}`][i % 3]!));
}
async function fill(world: Regions): Promise<void> {
  await callAll(world.machines[0]!, ...keys.map((key) => `SET ${key} old`));
  await world.sleep(1000);
}
function startNode(world: Regions, datacenter: string): Machine {
  const [first, added] = [world.in(datacenter)[0]!, world.addMachine()];
  added.start(added.flags = { ...first.flags, join: first.host });
  return added;
}
const hasJoined = (added: Machine) => () =>
  added.node?.topology.voters.includes(added.node.topology.local) === true && added.node.logs.status.hasAllKeys;
const readAll = (machine: Machine) => callAll(machine, ...keys.map((key) => `GET ${key}`));

for (const store of ["file", "redis"] as const) {
  testInRegions(`a datacenter grows while a drained one is off, which then gets all changes (${store})`, {
    nodes: { eu: 3, us: 3 },
    isExact: true,
    store,
  }, async (world) => {
    const [eu, us] = [world.in("eu"), world.in("us")];
    await fill(world);
    assertMatch(await paste(us[0]!, "dynomite drain eu"), /safe to switch eu off$/);
    await Promise.all(eu.map((machine) => machine.stop()));
    await change(us[0]!);
    const added = startNode(world, "us");
    assert(await world.until(hasJoined(added), ABSENCE_MS));
    assertEquals(await readAll(added), expected);

    await Promise.all(eu.map((machine) => world.start(machine)));
    assertMatch(await paste(us[0]!, "dynomite drain eu --undo"), /all keys to eu\neu is in service$/);
    assertEquals(await readAll(eu[1]!), expected);
    assertEquals([await call(eu[0]!, "DBSIZE"), eu[0]!.node!.autoRepair.runs], ["40", 0]);
  });
}

testInRegions("the successors of a home that is cut off grow, and it can take over again afterwards", {
  nodes: { eu: 1, us: 1, ap: 1 },
  flags: { copies: "1" },
  isExact: true,
}, async (world) => {
  const [eu, us, ap] = world.machines as [Machine, Machine, Machine];
  await world.mustHome(eu, "all", "eu", false, ["us", "ap"]);
  await fill(world);
  const cut = () => world.partition((a, b) => (a === eu) !== (b === eu));
  cut();
  void call(eu, "SET unacknowledged 1");
  await world.sleep(6000);
  await change(us);
  const added = startNode(world, "us");
  cut();
  await world.sleep(ABSENCE_MS / 2);
  assert(!hasJoined(added)(), "a short absence only delays the change");
  assert(await world.until(hasJoined(added), 2 * ABSENCE_MS));

  world.cut();
  await world.settle();
  assert(await world.until(() => us.node!.homes.rules[0]!.failover!.stale.length === 0, 60_000));
  await world.mustHome(us, "all", "us", false, ["eu", "ap"]);
  for (const machine of [us, added]) machine.kill();
  await world.sleep(6000);
  assertEquals(await readAll(ap), expected);
  assertEquals([ap.node!.homes.rules[0]!.home, await call(eu, "DBSIZE")], ["eu", "40"]);
});

testInRegions("a datacenter replaces a node that is down and one that runs while another is cut off", {
  nodes: { eu: 3, us: 1, ap: 1 },
  isExact: true,
}, async (world) => {
  const [eu, [ap]] = [world.in("eu"), world.in("ap")];
  await fill(world);
  world.cut("ap");
  eu[2]!.kill();
  await world.sleep(6000);
  for (const replaced of [eu[2]!, eu[1]!]) {
    const added = world.addMachine();
    added.start(added.flags = { ...eu[0]!.flags, join: eu[0]!.host, spare: "true" });
    assertEquals(await eu[0]!.run(`replace ${replaced.host}`, 3 * ABSENCE_MS), undefined);
  }
  await change(eu[0]!);
  world.cut();
  assert(await world.until(() => ap!.node!.topology.voters.length === 5 && ap!.node!.logs.status.hasAllKeys, 60_000));
  await world.sleep(10_000);
  await world.mustHome(eu[0]!, "all", "ap");
  assertEquals(await readAll(ap!), expected);
});

testInRegions("the successors take over if a home with most of the nodes dies in the middle of a ring change", {
  nodes: { eu: 3, us: 1, ap: 1 },
  isExact: true,
}, async (world) => {
  const [eu, [us], [ap]] = [world.in("eu"), world.in("us"), world.in("ap")];
  await world.mustHome(us!, "all", "eu", false, ["us", "ap"]);
  await fill(world);
  startNode(world, "us");
  assert(await world.until(() => ap!.node!.logs.ring.isFrozen, 30_000, 1));
  for (const machine of eu) machine.kill();
  await world.sleep(6000);
  assertEquals(await callAll(ap!, "SET after 1", "GET key0"), ["OK", "old"]);
});

testInRegions("growth waits for a datacenter that may have writes of its own, and names the way out", {
  nodes: { eu: 3, us: 1 },
  isExact: true,
}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  await world.mustHome(eu, "prefix m:", MERGED);
  world.cut("us");
  assertEquals(await call(us, "SET m:1 unsent"), "OK");
  const added = startNode(world, "eu");
  world.cut("us");
  await world.sleep(2 * ABSENCE_MS);
  assert(!hasJoined(added)());
  assertStringIncludes((await eu.status()).map(({ text }) => text).join("\n"), "ring plan remove --datacenter us");
  world.cut();
  await world.settle();
  assertEquals(await call(added, "GET m:1"), "unsent");
});

for (const store of ["file", "redis"] as const) {
  testInRegions(`subscribers of both datacenters stay connected through a ring change (${store})`, {
    nodes: { eu: 1, us: 1 },
    isExact: true,
    store,
  }, async (world) => {
    const subscribers = await Promise.all(world.machines.map(async (machine) => (await machine.connect())!));
    for (const one of subscribers) await one.call("SUBSCRIBE", "news");
    await world.sleep(1000);
    await call(world.machines[0]!, "PUBLISH news before");
    await world.add("eu");
    await world.settle();
    await call(world.machines[0]!, "PUBLISH news after");
    for (const one of subscribers) {
      const heard = await one.receive(2, 5000);
      assertEquals(heard.map((message) => JSON.parse(textOf(message))[2]), ["before", "after"]);
    }
  });
}

Deno.test("a datacenter that loses its data gets the keys from before the last ring change", async () => {
  await using cluster = await SimCluster.start([...racks(2), ...racks(1, 1, "dc2")], { delayMs: 1 });
  await cluster.ready();
  await cluster.call(0, "SET", "a", 1);
  await cluster.add(racks(3)[2]!, [0, 1, 2]);
  const { conf } = cluster.nodes[3]!;
  const dynSeeds = [...conf.dynSeeds, { ...conf.dynSeeds[0]!, host: "10.0.0.4", name: "10.0.0.4", rack: "rack3" }];
  for (const node of [0, 1, 2]) await cluster.reconfigure(node, { dynSeeds });
  await cluster.clock.run(10_000);
  assertEquals(await cluster.engines("GET", "a"), ["1", "1", "1", "1"]);
  await cluster.crash(2);
  cluster.nodes[2] = { ...cluster.nodes[2]!, conf: { ...cluster.nodes[2]!.conf, dynSeeds } };
  await cluster.restart(2);
  await cluster.clock.run(5000);
  assertEquals(await cluster.engines("GET", "a"), ["1", "1", "1", "1"]);
});
