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
