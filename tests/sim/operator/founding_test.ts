/** What the nodes of a new cluster with `--host` acknowledge before the others have joined. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Settings } from "../../../conf/options/settings.ts";
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import type { Machine } from "./machine.ts";
import { World } from "./world.ts";

const FORMING = /^-LOADING Dynomite: No quorum yet: the cluster is forming.* waiting for 10.0.0.2:8101, 10.0.0.3:8101$/;

/** Starts three nodes that list each other, each with its own additional flags. `run` begins when the first serves. */
function testFounding(
  name: string,
  flags: readonly Settings[],
  run: (world: World, founder: Machine) => Promise<void>,
) {
  Deno.test(name, async () => {
    const world = new World({ copies: 3, nodes: 3, store: "file", commands: "same" }, 1);
    const machines = [world.addMachine(), world.addMachine(), world.addMachine()];
    for (const [i, machine] of machines.entries()) {
      machine.start(machine.flags = { secret: world.secret, join: machines.join(), ...flags[i] });
    }
    await world.clock.until(() => machines[0]!.node !== undefined);
    await world.check(run(world, machines[0]!), 300_000);
  });
}
async function write(machine: Machine): Promise<string> {
  using client = await machine.connect();
  const reply = await client!.call("SET", "key", "value");
  return reply instanceof ErrorReply ? `-${reply.text}` : String(reply);
}
const isReady = ({ node }: Machine) => node !== undefined && node.insight.whyNotReady() === undefined;
async function restart(world: World, machine: Machine, flags: Settings = {}): Promise<void> {
  machine.kill();
  machine.start(flags);
  assert(await world.until(() => machine.node !== undefined, 60_000));
}

testFounding("a founder waits for a second copy, even after a restart", [], async (world, founder) => {
  const [, second, third] = world.machines as [Machine, Machine, Machine];
  for (const machine of [second, third]) machine.kill();
  assertMatch(await write(founder), FORMING);
  await restart(world, founder);
  assertMatch(await write(founder), FORMING);
  assertEquals([isReady(founder), (await founder.status())[0]!.level], [false, "failing"]);
  second.start();
  assert(await world.until(() => isReady(founder) && isReady(second), 60_000));
  assertEquals(await write(founder), "OK");

  // An operator may shrink the cluster later.
  assertEquals(await founder.run(`remove ${second} --fewer-copies`, 60_000), undefined);
  second.kill();
  await restart(world, founder);
  assert(await world.until(() => isReady(founder), 60_000));
  assertEquals(await write(founder), "OK");
});

testFounding("--new-cluster lets a founder run without the others", [], async (world, founder) => {
  for (const machine of world.machines.slice(1)) machine.kill();
  await restart(world, founder, { new_cluster: "true" });
  assertEquals(await write(founder), "OK");
  await restart(world, founder);
  assertEquals(await write(founder), "OK");
});

const inRacks = (...racks: string[]) => racks.map((rack) => ({ rack }));

testFounding("a second node of the founder's rack waits too", inRacks("a", "a", "b"), async (world, founder) => {
  const [, second, third] = world.machines as [Machine, Machine, Machine];
  third.kill();
  await world.sleep(20_000);
  for (const machine of [founder, second]) assertMatch(await write(machine), /forming.* waiting for 10.0.0.3:8101$/);
  third.start();
  assert(await world.until(() => world.machines.every(isReady), 60_000));
  assertEquals(await write(second), "OK");
});

const spare = { spare: "true" };
for (const [name, flags] of [["one rack", inRacks("a", "a", "a")], ["spares", [{}, spare, spare]]] as const) {
  testFounding(`a founder doesn't wait for a copy that can't come: ${name}`, flags, async (world, founder) => {
    assert(await world.until(() => isReady(founder), 60_000));
    assertEquals(await write(founder), "OK");
  });
}

// ---- A founder that has lost its disk
/** Runs a cluster that began with one node, whose command has no `--join`. That node is down, and its disk is empty. */
function testLostDisk(name: string, flags: Settings, run: (world: World, founder: Machine) => Promise<void>) {
  Deno.test(name, async () => {
    const world = new World({ copies: 3, nodes: 3, store: "file", commands: "first" }, 1);
    const [founder, ...others] = [world.addMachine(), world.addMachine(), world.addMachine()] as const;
    founder.start({ secret: world.secret });
    for (const machine of others) machine.start(machine.flags = { secret: world.secret, join: `${founder}` });
    const scenario = async () => {
      assert(await world.until(() => world.machines.every(isReady), 60_000));
      assertEquals(await write(founder), "OK");
      await world.sleep(2_000);
      world.cluster = founder.node!.map.cluster;
      founder.kill();
      [founder.volume, founder.flags] = [world.createVolume(), flags];
      await run(world, founder);
    };
    await world.check(scenario(), 300_000);
  });
}
/** Waits until the node has exited or serves, and returns which. */
async function outcomeOf(world: World, machine: Machine): Promise<string> {
  while (machine.isUp && machine.node === undefined) await world.sleep(1);
  return machine.process!.error ?? (machine.node!.map.cluster === world.cluster ? "rejoined" : "a second cluster");
}
const REFUSED = /belongs to a cluster that expects a member at this address/;

for (const [name, flags] of [["without", {}], ["with", { secret: "the-secret-of-the-cluster" }]] as const) {
  testLostDisk(
    `members that start with an empty founder find it, ${name} the secret`,
    flags,
    async (world, founder) => {
      const others = world.machines.slice(1);
      for (const machine of others) machine.kill();
      // Alone, a member waits seconds for the others before it serves.
      world.partition((a, b) => a !== founder && b !== founder);
      for (const machine of others) machine.start();
      await world.sleep(100);
      founder.start();
      await world.sleep(2_400);
      world.isolate([]);
      assertMatch(await outcomeOf(world, founder), name === "with" ? /^rejoined$/ : REFUSED);
    },
  );
}

testLostDisk("a probe that arrives after the decision to found still prevents it", {}, async (world, founder) => {
  world.isolate([founder]);
  // The data file is opened after the decision.
  const { files } = founder.volume.store.disk!;
  const open = files.open;
  files.open = (...args) => {
    files.open = open;
    founder.process!.port!.handler.onMissed("10.0.0.2");
    return files.open(...args);
  };
  founder.start();
  assertMatch(await outcomeOf(world, founder), REFUSED);

  world.isolate([]);
  founder.start({ secret: world.secret, join: `${world.machines[1]}` });
  assertEquals(await outcomeOf(world, founder), "rejoined");
});
