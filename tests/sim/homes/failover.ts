/** Rules with successors, through the loss and return of any region. Half of the losses have a second fault or a move. */
import { outcomeOf } from "../../../conf/tools/torture/ledger.ts";
import { after } from "../../../core/contracts/failover.ts";
import type { HomeRule } from "../../../core/contracts/homes.ts";
import { Absences } from "../../../core/replication/membership/absences.ts";
import type { Machine } from "../operator/machine.ts";
import { Operators } from "./operators.ts";
import type { Fault } from "./plan.ts";
import { Workload } from "./workload.ts";
import type { HomesWorld } from "./world.ts";

const EPISODES = 2;
const TAKEOVER_MS = 5_000;
const HEALING_MS = 60_000;
const LOSSES: readonly Fault[] = ["cut", "freeze", "outage"];

export async function runFailover(world: HomesWorld): Promise<void> {
  const [workload, operators, { hasDefault, isContended, store, faults }] = [
    new Workload(world),
    new Operators(world),
    world.plan,
  ];
  const names = hasDefault ? ["all"] : ["prefix h:", ...store === "memcached" || isContended ? [] : ["db 1"]];
  const rulesOf = ({ node }: Machine): readonly HomeRule[] =>
    node?.homes.rules.filter(({ failover }) => failover) ?? [];
  for (const name of names) {
    const home = world.chance(0.6) ? "eu" : world.pick(world.regions);
    const successors = after(home, world.chance(0.5) ? world.regions : world.regions.toReversed());
    await world.mustHome(world.pick(world.members), name, home, false, successors);
  }
  const stop = await workload.start();
  const isRight = ({ isMoving, failover }: HomeRule) => !isMoving && failover!.stale.length === 0;
  const isHealed = (machine: Machine) =>
    machine.node?.settings.state?.nodes.every(({ isUp }) => isUp) === true && rulesOf(machine).every(isRight) &&
    machine.node.homes.freeze?.at === world.members[0]!.node?.homes.freeze?.at;
  const move = () => operators.move(world.pick(world.members), world.pick(names), world.pick(world.regions));

  /** Strikes when a node has begun a round, or a moment later. It is often that node's region, or the successor. */
  const interfere = async () => {
    const inRound = () => world.members.filter((machine) => rulesOf(machine).some(({ isMoving }) => isMoving));
    const target = world.pick(
      await world.until(() => inRound().length > 0, 4000, 5) && world.chance(0.7) ? inRound() : world.members,
    );
    await world.sleep(world.random.below(world.chance(0.7) ? 300 : 2000));
    if (world.chance(0.2)) await move();
    else await world.strike(world.pick(faults), target, 200 + world.random.below(6000));
  };
  if (faults.includes("growth")) await growWithoutRegion(world);
  for (let episode = 0; episode < EPISODES; episode++) {
    await world.sleep(500 + world.random.below(1000));
    const home = rulesOf(world.members[0]!)[0]!.home!;
    const region = world.chance(0.8) ? home : world.pick(world.regions);
    const [fault, isAlone] = [
      world.pick(world.chance(0.75) ? faults.filter((one) => LOSSES.includes(one)) : faults),
      world.chance(0.5),
    ];
    const isTimed = isAlone && LOSSES.includes(fault);
    const tasks: Promise<unknown>[] = [];
    if (!isAlone && world.chance(0.25)) {
      tasks.push(move());
      await world.sleep(world.random.below(600));
    }
    tasks.push(
      world.strike(
        fault ?? faults[0]!,
        world.pick(world.in(region)),
        (isTimed ? 4000 : 1000) + world.random.below(3000),
      ),
    );
    if (!isAlone) tasks.push(interfere());
    if (isTimed) {
      tasks.push(...world.members.filter((one) => world.regionOf(one) !== region).map((one) => timeWrites(world, one)));
    }
    await Promise.all(tasks);
    if (!await world.until(() => world.members.every(isHealed), HEALING_MS)) {
      world.report("stuck", `the rules are ${world.members.map((one) => JSON.stringify(rulesOf(one))).join("\n")}`);
    }
    if (world.chance(0.4)) await move();
    await world.sleep(1000);
  }
  await stop();
  await operators.finish();
  await workload.check();
}

/** One region grows while another is lost. That one returns during the change, or after it. */
async function growWithoutRegion(world: HomesWorld): Promise<void> {
  const lost = world.pick(world.regions);
  const grown = world.pick(world.members.filter((machine) => world.regionOf(machine) !== lost));
  const { waitMs } = Absences;
  Absences.waitMs = 1000;
  const loss = world.strike(world.pick(LOSSES), world.in(lost)[0]!, 7000 + world.random.below(8000));
  const growth = world.sleep(world.random.below(3000)).then(() => world.strike("growth", grown, 0));
  const number = grown.node!.logs.routing.ringNumber!;
  await loss;
  if (grown.node!.logs.routing.ringNumber! > number) world.count("changes without a region");
  await growth.finally(() => Absences.waitMs = waitMs);
}

/** Writes to all shards, none of which may fail. */
async function timeWrites(world: HomesWorld, machine: Machine): Promise<void> {
  const since = world.clock.now();
  const write = (key: string) => world.plan.store === "memcached" ? ["set", key, "0", "0", "1"] : ["SET", key, "1"];
  await Promise.all(Array.from({ length: 4 }, async (_, i) => {
    using client = await world.open(machine);
    const [reply] = await client!.pipeline([write(`h:probe${i}`)]);
    const ms = Math.round(world.clock.now() - since);
    if (outcomeOf(reply) !== "acknowledged" || ms > TAKEOVER_MS) {
      world.report("slow-takeover", `${machine} answered after ${ms} ms: ${JSON.stringify(reply)}`);
    }
    world.counts["longest takeover in ms"] = Math.max(ms, world.counts["longest takeover in ms"] ?? 0);
  }));
}
