/** The machines of a datacenter that was removed as lost start again, with their files and their old commands. */
import { assert, assertEquals } from "@std/assert";
import type { Machine } from "./machine.ts";
import { World } from "./world.ts";

const KEYS = Array.from({ length: 20 }, (_, i) => `key${i}`);

async function call(machine: Machine, ...words: string[]): Promise<unknown> {
  using client = await machine.connect();
  return await client!.call(...words);
}
async function untilHealthy(world: World): Promise<void> {
  let problems: string[] = [];
  for (let i = 0; i < 120; i++) {
    await world.sleep(1000);
    const findings = (await Promise.all(world.machines.map((machine) => machine.status()))).flat();
    problems = findings.filter(({ level }) => level !== "healthy").map(({ text }) => text)
      .filter((text) => !text.startsWith("eu has 1 of"));
    if (problems.length === 0 && world.owners.length === world.machines.length) return;
  }
  assertEquals([...problems, ...world.machines.flatMap(({ process }) => process?.error ?? [])], ["no problem"]);
}

async function loseAndReturn(world: World, order: readonly number[], pauseMs: number): Promise<void> {
  const { secret, layout: { copies } } = world;
  const eu = world.addMachine();
  const us = order.map(() => world.addMachine());
  eu.start({ secret, datacenter: "eu", copies: String(copies) });
  assert(await world.until(() => eu.node !== undefined, 60_000));
  world.cluster = eu.node!.map.cluster;
  for (const machine of us) {
    machine.start(machine.flags = { secret, join: eu.host, datacenter: "us" });
    assert(await world.until(() => world.owners.includes(machine), 60_000));
  }
  for (const key of KEYS) assertEquals(await call(eu, "SET", key, "old"), "OK");
  await world.sleep(3000);
  for (const machine of us) machine.kill();
  await world.sleep(6000);
  assertEquals(await eu.run("ring plan remove --datacenter us --apply --lose-keys", 60_000), undefined);
  await call(eu, "DEL", KEYS[0]!);
  for (const key of KEYS.slice(1)) await call(eu, "SET", key, "new");

  for (const index of order) {
    us[index]!.start();
    await world.sleep(pauseMs);
  }
  await untilHealthy(world);
  for (const machine of world.machines) {
    const values = await Promise.all(KEYS.map((key) => call(machine, "GET", key)));
    assertEquals(values, KEYS.map((_, i) => i === 0 ? null : "new"));
  }
}

const cases = [
  ["the last rack first", "file", 3, [2, 1, 0], 15_000],
  ["all at once", "file", 3, [0, 1, 2], 0],
  ["in front of servers", "redis", 3, [1, 2, 0], 0],
  ["with two shards", "file", 1, [1, 0], 15_000],
] as const;
for (const [name, store, copies, order, pauseMs] of cases) {
  Deno.test(`a removed datacenter rejoins, and gets the cluster's keys: ${name}`, async () => {
    const world = new World({ copies, nodes: order.length + 1, store, commands: "same" }, 1);
    await world.check(loseAndReturn(world, order, pauseMs), 600_000);
  });
}
