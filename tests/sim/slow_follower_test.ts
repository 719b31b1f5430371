/** A bulk load, while the link of one follower is slower. Rates and limits are 1/64 of the real ones. */
import { assert, assertEquals, assertGreater, assertLess } from "@std/assert";
import { shardsAt } from "./liveness/observer.ts";
import { layouts } from "./liveness/plan.ts";
import { BULK_HEAP_BYTES } from "./liveness/workload.ts";
import { LivenessWorld } from "./liveness/world.ts";
import type { Machine } from "./operator/machine.ts";
import { found } from "./operator/simulate.ts";

const VALUE = "v".repeat(8_000);
const HEALTHY_RATE = 200_000;
const SICK_RATE = 48_000;
/** The load is 400 KB/s, unless it is slowed. */
const PIPELINE = 10;
const PERIOD_MS = 200;

interface Cluster {
  readonly world: LivenessWorld;
  readonly primary: Machine;
  readonly follower: Machine;
  readonly slow: Machine;
}

function test(name: string, bytesPerSecond: number, run: (cluster: Cluster) => Promise<void>): void {
  Deno.test(name, async () => {
    const world = new LivenessWorld(layouts.readme, 1);
    world.heapLimitBytes = BULK_HEAP_BYTES;
    world.network.packets.rules.push(() => 0.5);
    const machines = Array.from({ length: 3 }, () => world.addMachine());
    const running = found(world, machines).then(async () => {
      await world.sleep(2_000);
      const primary = world.find((await shardsAt(machines[0]!))[0]!.primary!)!;
      const [follower, slow] = machines.filter((machine) => machine !== primary) as [Machine, Machine];
      world.network.packets.limit(slow.host, bytesPerSecond);
      await run({ world, primary, follower, slow });
    });
    await world.check(running, 200_000);
  });
}

/** Returns the bytes per second that were written. */
async function load(world: LivenessWorld, machine: Machine, ms: number): Promise<number> {
  using client = (await machine.connect())!;
  let count = 0;
  for (const end = world.clock.now() + ms; world.clock.now() < end;) {
    const tags = Array.from({ length: PIPELINE }, () => String(count++).padStart(6));
    const commands = tags.flatMap((tag, i) => [["SET", `page${i}`, tag + VALUE], ["GETRANGE", `page${i}`, "0", "5"]]);
    const [replies] = await Promise.all([client.pipeline(commands), world.sleep(PERIOD_MS)]);
    assertEquals(replies, tags.flatMap((tag) => ["OK", tag]));
  }
  return 1000 * count * VALUE.length / ms;
}
async function assertSmallRequestsPass(world: LivenessWorld, machine: Machine, ms: number): Promise<void> {
  using client = (await machine.connect())!;
  for (const end = world.clock.now() + ms; world.clock.now() < end; await world.sleep(130)) {
    const sentAt = world.clock.now();
    const [count, value] = await client.pipeline([["INCR", machine.host], ["GET", machine.host]]);
    assertEquals(value, String(count));
    assertLess(world.clock.now() - sentAt, 20, `a request at ${machine} took ${world.clock.now() - sentAt} ms`);
  }
}
async function loadBesideSmallRequests({ world, primary, follower }: Cluster, at: Machine, ms: number) {
  const small = [primary, follower].map((machine) => assertSmallRequestsPass(world, machine, ms));
  return (await Promise.all([load(world, at, ms), ...small]))[0];
}

function replicaOf({ node }: Machine) {
  return node!.logs.status.replicas[0]!;
}
function isLeftBehind({ primary }: Cluster): boolean {
  const { peers, primary: { followers } } = replicaOf(primary);
  return peers.some((peer) => followers.isLeftBehind(peer));
}
function hasCaughtUp(cluster: Cluster): boolean {
  return replicaOf(cluster.slow).log.canVote && !isLeftBehind(cluster);
}
/** Returns the values that `read` has had so far, without repeats. */
function watch<T>({ clock }: LivenessWorld, read: () => T): T[] {
  const values = [read()];
  clock.every(100, () => read() === values.at(-1) || values.push(read()));
  return values;
}

for (const at of ["primary", "follower"] as const) {
  test(`only a bulk load at the ${at} waits for a healthy follower`, HEALTHY_RATE, async (cluster) => {
    const states = watch(cluster.world, () => hasCaughtUp(cluster));
    const rate = await loadBesideSmallRequests(cluster, cluster[at], 12_000);
    assertGreater(rate, 0.9 * HEALTHY_RATE);
    assertLess(rate, 1.3 * HEALTHY_RATE);
    assertEquals(states, [true]);
  });
}

test("an unhealthy follower is left behind, and is resynced when the load ends", SICK_RATE, async (cluster) => {
  const { world, primary, slow } = cluster;
  const states = watch(world, () => isLeftBehind(cluster));
  const votes = watch(world, () => replicaOf(slow).log.canVote);
  await loadBesideSmallRequests(cluster, primary, 10_000);
  assertGreater(await loadBesideSmallRequests(cluster, primary, 15_000), 8 * SICK_RATE);
  assertLess(replicaOf(slow).log.end, replicaOf(primary).log.after);
  assertEquals(votes, [true]);
  assert(await world.until(() => states.length > 2, 25_000));
  assertEquals([states, votes], [[false, true, false], [true, false, true]]);
  assertEquals(replicaOf(slow).log.end, replicaOf(primary).log.end);
});

test("a follower that was left behind catches up under load once its link is repaired", SICK_RATE, async (cluster) => {
  const { world, primary, slow } = cluster;
  await load(world, primary, 12_000);
  assert(isLeftBehind(cluster));
  world.network.packets.limit(slow.host, 100 * SICK_RATE);
  await load(world, primary, 32_000);
  assert(hasCaughtUp(cluster));
});

test("a follower that was left behind completes the majority when the other one dies", SICK_RATE, async (cluster) => {
  const { world, primary, follower } = cluster;
  await load(world, primary, 12_000);
  follower.kill();
  using client = (await primary.connect())!;
  assert(await world.until(async () => await client.call("SET", "k", "v") === "OK", 15_000));
});
