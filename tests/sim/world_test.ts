/** The faults of `SimWorld` that the simulators share, on a `SimCluster`. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { hostOf, racks, SimCluster } from "../support/sim_cluster.ts";
import { SimMachine } from "../support/sim_machine.ts";
import { SimWorld } from "../support/sim_world.ts";

const start = () => SimCluster.start(racks(3), { delayMs: 1, hasDisks: true, splitsOnceIn: 1000 });

/** Whether node 0 has a link to each of its peers. */
function linksOf({ nodes }: SimCluster): boolean[] {
  return nodes[0]!.running.node.peers.list().map(({ up }) => up);
}

Deno.test("SimWorld.partition() outlasts a restart", async () => {
  await using cluster = await start();
  cluster.partition((a, b) => a.host === hostOf(0) && b.host === hostOf(2));
  cluster.machines[0]!.kill();
  await cluster.restart(0);
  await cluster.clock.run(2_000);
  assertEquals(linksOf(cluster), [true, false]);
  cluster.partition(() => false);
  await cluster.clock.until(() => linksOf(cluster).every(Boolean));
});

Deno.test("dropped packets hide that a process has ended", async () => {
  await using cluster = await start();
  await cluster.ready();
  cluster.network.packets.rules.push(({ from, to }) => [from, to].includes(hostOf(2)) ? Infinity : 0);
  for (const index of [1, 2]) cluster.machines[index]!.kill();
  await cluster.clock.run(20);
  assertEquals(linksOf(cluster), [false, true]);
});

Deno.test("a blocked process answers when it runs again", async () => {
  await using cluster = await start();
  const before = cluster.clock.now();
  cluster.machines[0]!.process!.block(300);
  assertEquals(await cluster.call(0, "PING"), "PONG");
  assert(cluster.clock.now() - before >= 300);
});

Deno.test("a timer that throws is a crash of its process", async () => {
  const world = new SimWorld({ seed: 1 });
  const machine = world.machines[0] = new SimMachine("10.0.0.1", world);
  machine.startProcess({}, {}).after(5, () => assert(false, "broken"));
  await assertRejects(() => world.check(world.sleep(10), 100), Error, "broken");
  assertEquals(world.violations.map(({ kind, atMs }) => [kind, atMs]), [["crash", 5]]);
});
