/** A region is cut off while both sides write more than their disks hold. */
import { MERGED } from "../../../core/contracts/homes.ts";
import type { Violation } from "../../support/sim_world.ts";
import type { Machine } from "../operator/machine.ts";
import { captureConsole } from "../operator/simulate.ts";
import type { Fault, Load, Plan, ViolationKind } from "./plan.ts";
import { DISK_BYTES, OutageWorld } from "./world.ts";

const VALUE_BYTES = 900;
const ROUNDS = Math.ceil(1.2 * DISK_BYTES / VALUE_BYTES);
/** So a heartbeat, which may begin a compaction, follows every few rounds. */
const ROUND_MS = 15;
const RECOVERY_MS = 180_000;

export async function simulate(
  plan: Plan,
  seed: number,
  print?: (line: string) => void,
): Promise<readonly Violation<ViolationKind>[]> {
  const world = new OutageWorld(plan, seed, print);
  using _output = captureConsole(() => {});
  await world.run(run(world), 3_600_000, () => world.violations.length > 0);
  return world.violations;
}

async function run(world: OutageWorld): Promise<void> {
  const { plan, random } = world;
  world.trace(JSON.stringify(plan));
  const regions = Object.keys(plan.nodes);
  if (world.isTraced) world.spawn(traceDisks(world));
  await world.build();
  await world.mustHome(world.machines[0]!, "prefix m:", MERGED);
  for (let i = 0; i < 10; i++) await world.set("eu", `old${i}`, "before");
  await world.sleep(1000);
  world.cut("us");
  await world.sleep(1000);

  // Only the backlogs know which of these writes is later.
  for (const order of plan.faults.includes("blackout") ? [regions, regions.toReversed()] : []) {
    for (const region of order) await world.set(region, `m:first-in-${order[0]}`, region);
  }
  const absent = plan.faults.includes("absence") ? world.in("eu").at(-1) : undefined;
  await absent?.stop();
  const dueAt = new Map(plan.faults.map((fault) => [fault, fault === "absence" ? ROUNDS - 20 : random.below(ROUNDS)]));
  const refused = new Set<string>();
  // What can't be replaced must stay below a quarter of the limit, beyond which `HSET` is refused.
  const partsEvery = plan.load === "sessions" ? 100 : 20;
  for (let round = 0; round < ROUNDS; round++) {
    for (const [fault, at] of dueAt) if (at === round) await strike(world, fault);
    for (const region of regions) {
      if (round % partsEvery === 0 && !await changeParts(world, region, round)) refused.add(region);
      if (!await loaders[plan.load](world, region, round)) refused.add(region);
    }
    await world.sleep(ROUND_MS);
  }
  await checkLimit(world, refused);

  world.trace("the link is back");
  world.cut();
  if (plan.faults.includes("kill")) {
    await world.sleep(random.below(2000));
    await restart(world, world.pick(world.machines), "restart");
  }
  // In front of Redis, the files always have the entries that are in memory.
  const isFreed = (machine: Machine) =>
    plan.store === "redis"
      ? machine.node!.logs.status.replicas.every(({ log }) => !log.hasBacklog)
      : world.backlogBytesOf(machine) === 0;
  const isDone = (machine: Machine) => machine.node!.datacenters.statuses.length === 0 && isFreed(machine);
  // A move must wait until the copies are right.
  const isMovedEarly = world.chance(0.5);
  if (isMovedEarly) await moveHome(world);
  if (!await world.until(() => world.machines.every(isDone), RECOVERY_MS, 1000)) {
    const states = world.machines.map((one) => [one.node!.datacenters.statuses[0]?.text, world.backlogBytesOf(one)]);
    return world.report("no-recovery", JSON.stringify(states));
  }
  if (!isMovedEarly) await moveHome(world);
  for (const region of regions) if (!await changeParts(world, region, ROUNDS)) world.report("no-recovery", region);
  await world.sleep(3000);
  for (const region of regions) await world.verify(region, "in the end");
}

async function traceDisks(world: OutageWorld): Promise<void> {
  for (let last = "";; await world.sleep(100)) {
    const sizes = world.machines.map((one) =>
      `${world.backlogBytesOf(one) >> 10}/${one.volume.store.disk!.usedBytes >> 10}`
    );
    if (last !== (last = sizes.join(" "))) world.trace(`KB of backlog/disk: ${last}`);
  }
}

async function moveHome(world: OutageWorld): Promise<void> {
  const isMoved = async () => !("failure" in await world.home(world.machines[0]!, "all", "us"));
  if (!await world.until(isMoved, RECOVERY_MS, 1000)) world.report("no-recovery", "the home can't be moved");
}

/** Makes the changes that only entries can merge. Returns false if one is refused. */
async function changeParts(world: OutageWorld, region: string, round: number): Promise<boolean> {
  const [n, name] = [world.random.below(3), `${region}${round}`];
  if (!await world.write(region, "INCR", `m:counter${n}`)) return false;
  world.noteIncrement(`GET m:counter${n}`);
  if (!await world.write(region, "HSET", `m:hash${n}`, name, "1")) return false;
  world.noteElement(`HKEYS m:hash${n}`, name);
  if (!await world.write(region, "RPUSH", `m:list${n}`, name)) return false;
  world.noteElement(`LRANGE m:list${n} 0 -1`, name);
  return true;
}

const valueOf = (region: string, round: number) => `${region}${round}`.padEnd(VALUE_BYTES, ".");

/** Each returns false if a write is refused that may be. */
const loaders: Readonly<Record<Load, (world: OutageWorld, region: string, round: number) => Promise<boolean>>> = {
  async overwrites(world, region, round) {
    // A backlog may have the last value of each key from each datacenter.
    const pages = Object.keys(world.plan.nodes).length > 2 ? 5 : 8;
    await world.set(region, `m:page${world.random.below(pages)}`, world.chance(0.1) ? null : valueOf(region, round));
    return true;
  },
  async homes(world, region, round) {
    if (region !== "eu") return true;
    if (round % 50 === 0) await world.set(region, `old${round / 50}`, null);
    await world.must(region, "HSET", `job${round}`, "data", valueOf(region, round));
    world.expected.set(`HKEYS job${round}`, ["data"]);
    await world.must(region, "INCR", "ticket");
    world.noteIncrement("GET ticket");
    if (round % 40 === 0) return true;
    await world.must(region, "HDEL", `job${round}`, "data");
    if (round % 10 === 0) world.expected.set(`HKEYS job${round}`, []);
    else world.expected.delete(`HKEYS job${round}`);
    return true;
  },
  async sessions(world, region, round) {
    const [key, field] = [`m:session${world.random.below(2)}`, world.pick([region, "shared"])];
    const value = valueOf(region, round).slice(0, VALUE_BYTES / 2);
    await world.must(region, "HSET", key, field, value);
    world.expected.set(`HGET ${key} ${field}`, value);
    const time = String(Math.floor(world.clock.wall()) + 3_600_000);
    await world.must(region, "PEXPIREAT", key, time);
    world.expected.set(`PEXPIRETIME ${key}`, time);
    await world.sleep(2);
    return true;
  },
  async increments(world, region, round) {
    if (region === "ap") return true;
    // The entries that arrive while the link is back can take the room for overwrites.
    if (round % 10 === 0 && !world.plan.faults.includes("flap")) await world.set(region, "m:page", `${region}${round}`);
    if (round % 10 === 0 && region === "eu") await world.set(region, "lock", String(round));
    const [key, field] = [`m:totals${round % 4}`, valueOf("field", 0)];
    if (!await world.write(region, "HINCRBY", key, field, "1")) return false;
    world.noteIncrement(`HGET ${key} ${field}`);
    return true;
  },
};

async function checkLimit(world: OutageWorld, refused: ReadonlySet<string>): Promise<void> {
  const { load, faults } = world.plan;
  if (load !== "increments" && refused.size > 0) world.report("needless-refusal", `${[...refused]} refused a write`);
  await world.sleep(4000);
  for (const machine of world.machines) {
    const bytes = world.backlogBytesOf(machine);
    if (bytes > 0.55 * DISK_BYTES) world.report("unbounded", `${machine} has a backlog of ${bytes} bytes`);
  }
  if (load !== "increments" || faults.includes("flap")) return;
  const text = world.in("us")[0]!.node!.datacenters.statuses[0]?.text ?? "";
  if (!refused.has("us") || !text.includes("fills the backlog")) world.report("unbounded", `status says: ${text}`);
}

async function strike(world: OutageWorld, fault: Fault): Promise<void> {
  world.trace(`fault ${fault}`);
  if (fault === "flap") {
    world.cut();
    await world.sleep(200 + world.random.below(1500));
    return world.cut("us");
  }
  if (fault === "blackout") return await blackOut(world, world.in(world.pick(Object.keys(world.plan.nodes))));
  if (fault !== "absence") {
    const region = world.in(world.pick(Object.keys(world.plan.nodes)));
    if (region.every(({ isUp }) => isUp)) await restart(world, world.pick(region), fault);
    return;
  }
  const others = world.in("eu").filter(({ isUp }) => isUp);
  await start(world, world.in("eu").at(-1)!);
  for (const machine of others) await restart(world, machine, "restart");
}
async function blackOut(world: OutageWorld, region: readonly Machine[]): Promise<void> {
  if (!region.every(({ isUp }) => isUp)) return;
  for (const machine of region) machine.kill();
  for (const { volume: { store: { disk, redis } } } of region) {
    disk!.losePower();
    redis?.losePower((unsynced) => world.random.below(unsynced.length + 1));
    redis?.start();
  }
  await Promise.all(region.map((machine) => start(world, machine)));
}
async function restart(world: OutageWorld, machine: Machine, how: Fault): Promise<void> {
  if (how === "restart") await machine.stop();
  else machine.kill();
  if (how === "power") machine.volume.store.disk!.losePower();
  await start(world, machine);
}
async function start(world: OutageWorld, machine: Machine): Promise<void> {
  await world.start(machine);
  const isComplete = () => machine.node!.logs.status.replicas.every(({ log }) => log.canVote && log.isConsistent);
  if (!await world.until(isComplete, 60_000)) world.report("no-recovery", `${machine} doesn't catch up`);
  await world.sleep(1500);
}
