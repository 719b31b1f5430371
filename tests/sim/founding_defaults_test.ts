/** The defaults of a new cluster: eviction for Memcached, and no read lease. */
import { assert, assertEquals } from "@std/assert";
import type { Machine } from "./operator/machine.ts";
import { World } from "./operator/world.ts";
import { engineOf } from "./eviction/cluster.ts";

const policiesOf = ({ machines }: World) => machines.map((machine) => engineOf(machine).settings.policy);

async function startAll(world: World, flags: Machine["flags"]): Promise<void> {
  const { machines, secret } = world;
  for (const machine of machines) machine.start({ secret, join: "10.0.0.1,10.0.0.2,10.0.0.3", ...flags });
  const isReady = ({ node }: Machine) => node?.topology.owners.length === 3 && node.insight.whyNotReady() === undefined;
  assert(await world.until(() => machines.every(isReady), 120_000), "the nodes aren't ready");
  world.cluster = machines[0]!.node!.map.cluster;
}
function withCluster(flags: Machine["flags"], use: (world: World) => Promise<void> | void): Promise<void> {
  const world = new World({ copies: 3, nodes: 3, store: "file", commands: "same" }, 1);
  for (let i = 0; i < 3; i++) world.addMachine();
  return world.check(startAll(world, flags).then(() => use(world)), Infinity);
}

const memcached = { data_store: "memcached", data_store_maxmemory: "16mb" };

Deno.test("a new Memcached cluster evicts, and an existing one keeps noeviction", () =>
  withCluster(memcached, async (world) => {
    const restart = async (change: (machine: Machine) => void) => {
      for (const machine of world.machines) await machine.stop();
      world.machines.forEach(change);
      await startAll(world, memcached);
    };
    assertEquals(policiesOf(world), Array(3).fill("allkeys-lru"));
    await restart(() => {});
    assertEquals(policiesOf(world), Array(3).fill("allkeys-lru"));

    // Earlier releases stored no policy.
    await restart(({ volume }) => {
      const { data_store_maxmemory_policy: _, ...inherited } = volume.nodeFile!.inherited;
      volume.nodeFile = { ...volume.nodeFile!, inherited };
    });
    assertEquals(policiesOf(world), Array(3).fill("noeviction"));
  }));

Deno.test("a new Redis cluster doesn't evict", () =>
  withCluster({}, (world) => assertEquals(policiesOf(world), Array(3).fill("noeviction"))));

const leasesOf = ({ machines }: World) => machines.map(({ node }) => node!.logs.usesLeases);

Deno.test("a new cluster uses no read leases", () =>
  withCluster({}, (world) => assertEquals(leasesOf(world), [false, false, false])));

Deno.test("a founder passes read_lease on, and the members keep it", () => {
  const world = new World({ copies: 3, nodes: 3, store: "file", commands: "same" }, 1);
  const run = async () => {
    const starts: Machine["flags"][] = [{ read_lease: "true" }, { join: "10.0.0.1" }, { join: "10.0.0.2" }];
    for (const flags of starts) {
      const machine = world.addMachine();
      machine.start({ secret: world.secret, ...flags });
      assert(await world.until(() => machine.node !== undefined, 120_000), "the node doesn't serve");
    }
    assertEquals(leasesOf(world), [true, true, true]);
    for (const machine of world.machines) await machine.stop();
    await startAll(world, {});
    assertEquals(leasesOf(world), [true, true, true]);
  };
  return world.check(run(), Infinity);
});
