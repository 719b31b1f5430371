/** Which clusters with `--host` have database 15. */
import { assert, assertEquals } from "@std/assert";
import { World } from "./world.ts";

/** Founds a cluster of three nodes. Returns whether each accepts `SELECT 15`. */
async function selectLast(world: World, isStandalone: boolean): Promise<boolean[]> {
  const [founder, ...others] = [world.addMachine(), world.addMachine(), world.addMachine()];
  const { secret } = world;
  founder.start({ secret, ...isStandalone && { standalone_port: "true" } });
  assert(await world.until(() => founder.node !== undefined, 60_000));
  for (const machine of others) machine.start({ secret, join: founder.host });
  assert(await world.until(() => others.every(({ node }) => node?.map.isOpen), 60_000));
  return await Promise.all(world.machines.map(async (machine) => {
    using client = await machine.connect();
    return await client!.call("SELECT", "15") === "OK";
  }));
}

for (const isStandalone of [false, true]) {
  Deno.test(`a cluster ${isStandalone ? "has database 15 with" : "lacks database 15 without"} standalone_port`, async () => {
    const world = new World({ copies: 3, nodes: 3, store: "file", commands: "same" }, 1);
    const accepted = await world.check(selectLast(world, isStandalone), 300_000);
    assertEquals(accepted, [isStandalone, isStandalone, isStandalone]);
  });
}
