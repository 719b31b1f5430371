/**
 * Whole nodes in three regions, whose clients use the same keys (docs/internals/testing.md).
 *
 *     clients, moves and faults --> the faults end --> all moves end --> all homes are removed --> checks
 */
import { outcomeOf } from "../../../conf/tools/torture/ledger.ts";
import { forgotten } from "../../../core/replication/requests/request_failures.ts";
import { describeReply } from "../../support/concurrent_client.ts";
import type { Violation } from "../../support/sim_world.ts";
import type { Machine } from "../operator/machine.ts";
import { captureConsole } from "../operator/simulate.ts";
import { runFailover } from "./failover.ts";
import { runForced } from "./forced.ts";
import { Operators } from "./operators.ts";
import type { Plan, ViolationKind } from "./plan.ts";
import { Workload } from "./workload.ts";
import { HomesWorld } from "./world.ts";

const RUN_MS = 8_000;
const LOSSES = 2;
const FAILOVER_MS = 2_000;

export interface Result {
  readonly violations: readonly Violation<ViolationKind>[];
  readonly counts: Record<string, number>;
}

export async function simulate(plan: Plan, seed: number, print?: (line: string) => void): Promise<Result> {
  const world = new HomesWorld(plan, seed, print);
  using _output = captureConsole(() => {});
  const runs = { planned: runPlanned, forced: runForced, failover: runFailover, stretched: runStretched };
  const run = runs[plan.mode === "confined" ? "planned" : plan.mode];
  const main = world.build().then(() => run(world));
  await world.run(main, 3_600_000, () => world.has("crash") || world.has("stuck"));
  return world;
}

async function runPlanned(world: HomesWorld): Promise<void> {
  const [workload, operators, { hasDefault, isContended, store }] = [
    new Workload(world),
    new Operators(world),
    world.plan,
  ];
  const databases = store === "memcached" || isContended ? [] : ["db 1"];
  // These rules are never removed, so the keys of the clients always have a home.
  const lasting = hasDefault ? ["all"] : ["prefix h:", ...databases];
  const rules = isContended ? lasting : [...new Set([...lasting, ...databases, "prefix h:a:", "prefix h:a:x:"])];
  for (const rule of lasting) await world.mustHome(world.pick(world.members), rule, world.pick(world.regions));
  const stop = await workload.start();
  const end = world.clock.now() + (world.plan.mode === "confined" ? 2 : 1) * RUN_MS;
  const isOver = () => world.clock.now() > end;
  const move = async (rule: string) => {
    const machine = world.pick(world.members);
    const current = machine.node?.homes.ruleNamed(rule)?.home;
    const isRemoved = typeof current === "string" && !lasting.includes(rule) && world.chance(0.6);
    const home = isRemoved ? null : world.pick(world.regions.filter((name) => name !== current));
    const isConfined = world.plan.mode === "confined" && !isRemoved;
    const only = isConfined ? world.pick([undefined, null, [], [], [world.pick(world.regions)]]) : undefined;
    await operators.move(machine, rule, home, false, only);
  };
  const operate = async () => {
    const moves: Promise<void>[] = [];
    for (let rule = rules[0]!; !isOver(); await world.sleep(world.random.below(400))) {
      if (world.chance(0.6)) rule = world.pick(rules);
      moves.push(move(rule));
      // The other moves are concurrent, often for one rule.
      if (world.chance(0.7)) await Promise.race([moves.at(-1), world.sleep(1500)]);
    }
    await Promise.all(moves);
  };
  await Promise.all([operate(), operators.injectFaults(isOver)]);
  await stop();
  await operators.finish();
  await workload.check();
}

async function runStretched(world: HomesWorld): Promise<void> {
  const workload = new Workload(world);
  const stop = await workload.start();
  for (let count = 0; count < LOSSES; count++) {
    await world.sleep(1000 + world.random.below(1000));
    const region = world.regionOf(world.pick(world.primaries));
    const loss = world.strike(world.pick(world.plan.faults), world.in(region)[0]!, 2500 + world.random.below(2000));
    const others = world.members.filter((machine) => world.regionOf(machine) !== region);
    const ms = Math.max(...await Promise.all(others.map((machine) => timeWrites(world, machine))));
    if (ms > FAILOVER_MS) world.report("slow-failover", `writes took ${ms} ms after the loss of ${region}`);
    world.count("lost regions");
    world.counts["ms of failovers"] = ms + (world.counts["ms of failovers"] ?? 0);
    await loss;
    const isWhole = ({ node }: Machine) =>
      node!.settings.state!.nodes.every(({ isUp }) => isUp) && node!.insight.whyNotReady() === undefined;
    if (!await world.until(() => world.members.every(isWhole), 30_000)) world.report("stuck", `${region} stays down`);
    await world.sleep(1000);
  }
  await stop();
  await workload.check();
}
/** How long the first writes to all shards take. Infinity if one fails. */
async function timeWrites(world: HomesWorld, machine: Machine): Promise<number> {
  const since = world.clock.now();
  using client = await world.open(machine);
  const write = (key: string) => world.plan.store === "memcached" ? ["set", key, "0", "0", "1"] : ["SET", key, "1"];
  const writes = Array.from({ length: 8 }, (_, i) => write(`probe${i}`));
  let replies = await client!.pipeline(writes);
  // The new primary has restarted in front of Redis a moment ago, so it can't tell whether they ran before the loss.
  const isForgotten = replies.some((reply) => describeReply(reply).includes(forgotten.text));
  if (isForgotten && world.plan.store === "redis") replies = await client!.pipeline(writes);
  world.trace(`${machine} after the loss: ${replies.map(describeReply).join(", ")}`);
  return writes.every((_, i) => outcomeOf(replies[i]) === "acknowledged") ? world.clock.now() - since : Infinity;
}
