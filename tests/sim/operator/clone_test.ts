/** The steps of docs/operate/disasters.md for a clone of all nodes. */
import { assert, assertEquals, assertNotEquals } from "@std/assert";
import type { Machine } from "./machine.ts";
import { found } from "./simulate.ts";
import { World } from "./world.ts";

const keys = Array.from({ length: 50 }, (_, i) => `key${i}`);

async function call(machine: Machine, ...command: string[]): Promise<string> {
  using client = await machine.connect();
  return String(await client!.call(...command));
}

async function cloneAll(world: World): Promise<void> {
  const originals = Array.from({ length: world.layout.nodes }, () => world.addMachine());
  await found(world, originals);
  assertEquals(await call(originals[0]!, "MSET", ...keys.flatMap((key) => [key, key])), "OK");
  await world.sleep(3_000);
  const clones = originals.map(({ volume }) => Object.assign(world.addMachine(), { volume: world.copy(volume) }));
  for (const clone of clones) {
    clone.start({ adopt_data: clone.volume.nodeFile!.memberId!, join: clones[0]!.host });
    await world.sleep(4_000);
  }
  const areHealthy = async () => (await Promise.all(clones.map((clone) => clone.status()))).flat().length === 0;
  assert(await world.until(areHealthy, 60_000), JSON.stringify(await clones[0]!.status()));
  await world.sleep(3_000);
  assertEquals(await call(clones[1]!, "EXISTS", ...keys), `${keys.length}`);
  assertNotEquals(clones[1]!.node!.map.cluster || world.cluster, world.cluster);
  assertEquals(await call(clones[1]!, "FLUSHALL"), "OK");
  assertEquals(await call(originals[1]!, "EXISTS", ...keys), `${keys.length}`);
}

for (const nodes of [3, 6]) {
  Deno.test(`the copies of all ${nodes} nodes become a new cluster with all keys`, async () => {
    const world = new World({ copies: 3, nodes, store: "file", commands: "same" }, 1);
    await world.check(cloneAll(world), 300_000);
  });
}
