/**
 * Checks that a shard's outage stays in that shard. The same seed gives the same run.
 *
 *     found the cluster --> measure the usual latency --> two replicas of a shard fail --> they return --> check the data
 *
 * Requests that involve the lost shard keep arriving, and fail (lost_shard_clients.ts).
 */
import { SeededRandom } from "../../../core/system/random.ts";
import { type Client, isFailure } from "../../support/concurrent_client.ts";
import type { Violation } from "../../support/sim_world.ts";
import { commandLineOf, runSeeds } from "../command_line.ts";
import type { Machine } from "../operator/machine.ts";
import { found } from "../operator/simulate.ts";
import { World } from "../operator/world.ts";
import { Clients, type Keys, type Sample } from "./lost_shard_clients.ts";
import { keysOf, type Shard, shardsAt } from "./observer.ts";

const requirements = {
  "requests": "requests for other shards succeed within 3 s, and have their usual latency from 4 s after the fault",
  "deliveries": "the same holds for the delivery of messages that don't come from the lost shard",
  "subscribers": "subscribers stay connected, and get each acknowledged message once and in order",
  "recovery": "afterwards, no request is half done and no key is locked",
  "crash": "no node throws an uncaught error",
} as const;
export type ViolationKind = keyof typeof requirements;

/** After the founding, the role goes to the preferred primaries. */
const REST_MS = 2_000;
const BASELINE_MS = 1_000;
/** By then, all nodes have noticed the fault. */
const NOTICED_MS = 1_500;
/** By then, the requests that had taken locks before have failed. */
const SETTLE_MS = 4_000;
const WAIT_MS_MAX = 3_000;
/** The usual latency is up to twice the highest before the fault, plus this. */
const SLACK_MS = 20;
const RECOVERY_MS_MAX = 20_000;
const RUN_MS_MAX = 200_000;
const DELAY_MS = 0.5;

export interface Plan {
  /** With six, no node has a replica of both shards. */
  readonly nodes: number;
  readonly store: "file" | "redis";
  readonly fault: "frozen" | "killed" | "cut off";
  readonly sparesPrimary: boolean;
  readonly outageMs: number;
}

export function generate(seed: number): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(...items: T[]) => items[random.below(items.length)]!;
  return {
    nodes: pick(5, 6, 6, 7),
    store: pick("file", "file", "redis"),
    fault: pick("frozen", "killed", "cut off"),
    sparesPrimary: pick(true, false),
    // The longer one outlasts the usual life of a log's messages.
    outageMs: pick(7_000, 7_000, 7_000, 35_000),
  };
}

/** Only one run at a time is possible. Returns the first violation of each kind. */
export async function simulate(
  plan: Plan,
  seed: number,
  print?: (line: string) => void,
): Promise<readonly Violation<ViolationKind>[]> {
  const layout = { copies: 3, nodes: plan.nodes, store: plan.store, commands: "same" } as const;
  const world = new World<ViolationKind>(layout, seed, print, DELAY_MS);
  await world.run(perform(world, plan), RUN_MS_MAX, () => world.has("crash")).catch((error) =>
    world.reportCrash(error)
  );
  return world.violations;
}

async function perform(world: World<ViolationKind>, plan: Plan): Promise<void> {
  await found(world, Array.from({ length: plan.nodes }, () => world.addMachine()));
  await world.sleep(REST_MS);
  const shards = await shardsAt(world.machines[0]!);
  const lost = world.pick(shards);
  const victims = chooseVictims(world, lost, shards, plan);
  const survivors = world.machines.filter((machine) => !victims.includes(machine));
  const keysIn = async (shard: Shard): Promise<Keys> => {
    const keys = await keysOf(survivors[0]!, shard, "key", Clients.KEY_COUNT);
    return () => keys.pop()!;
  };
  const healthy = world.pick(shards.filter((shard) => keepsMajority(shard, victims)));
  const clients = new Clients(world, survivors, await keysIn(healthy), await keysIn(lost));
  await clients.start();
  await world.sleep(BASELINE_MS);

  // The fault strikes at any step of these requests.
  clients.sendLastRequests();
  await world.sleep(world.random.next() * 8 * DELAY_MS);
  const faultAt = world.clock.now();
  world.trace(`FAULT: ${victims.join(" and ")} are ${plan.fault}; the primary is ${lost.primary}`);
  const repair = strike(world, victims, plan);
  await world.sleep(NOTICED_MS);
  clients.startContending();
  await world.sleep(plan.outageMs - NOTICED_MS);
  await clients.stopContending();
  const repairAt = world.clock.now();
  world.trace("REPAIR");
  repair();

  using reader = (await survivors[0]!.connect())!;
  const hasRecovered = await world.until(() => isUnlocked(reader, clients.pairs.flat()), RECOVERY_MS_MAX);
  await clients.stop();
  const problem = hasRecovered ? await clients.findHalfDone(reader) : "keys are still locked or unavailable";
  if (problem !== undefined) world.report("recovery", problem);
  const gap = await clients.findGap();
  if (gap !== undefined) world.report("subscribers", gap);
  for (const kind of ["requests", "deliveries"] as const) {
    const slow = findSlow(clients[kind].filter(({ sentAt }) => sentAt < repairAt - SLACK_MS), faultAt);
    if (slow !== undefined) world.report(kind, slow);
  }
}

function keepsMajority({ replicas }: Shard, victims: readonly Machine[]): boolean {
  return !victims.every(({ address }) => replicas.includes(address));
}
/** Two replicas of the shard that leave another shard its majority. The plan's choice of roles is a preference. */
function chooseVictims(world: World<string>, lost: Shard, shards: readonly Shard[], plan: Plan): Machine[] {
  const possible = lost.replicas
    .map((spared) => lost.replicas.filter((other) => other !== spared).map((address) => world.find(address)!))
    .filter((victims) => shards.some((shard) => keepsMajority(shard, victims)));
  const preferred = possible.filter((victims) => victims.includes(world.find(lost.primary!)!) !== plan.sparesPrimary);
  return world.pick(preferred.length > 0 ? preferred : possible);
}
/** Returns a function that ends the fault. */
function strike(world: World<string>, victims: readonly Machine[], { fault, outageMs }: Plan): () => void {
  if (fault === "cut off") {
    world.partition((machine) => victims.includes(machine));
    return () => world.partition(() => false);
  }
  if (fault === "killed") {
    for (const victim of victims) victim.kill();
    return () => victims.forEach((victim) => victim.start());
  }
  for (const { process } of victims) process!.block(outageMs + WAIT_MS_MAX);
  return () => {};
}

async function isUnlocked(reader: Client, keys: readonly string[]): Promise<boolean> {
  const replies = await reader.pipeline(keys.map((key) => ["GET", key]));
  return replies.length === keys.length && !replies.some(isFailure);
}

function findSlow(samples: readonly Sample[], faultAt: number): string | undefined {
  const before = samples.filter(({ sentAt, ms }) => sentAt + ms < faultAt);
  const usualMs = 2 * Math.max(...before.map(({ ms }) => ms)) + SLACK_MS;
  if (before.length === 0 || samples.every(({ sentAt }) => sentAt < faultAt + SETTLE_MS)) return "none was measured";
  const slow = samples.filter(({ sentAt, ms, error }) =>
    error !== undefined || ms > (sentAt < faultAt + SETTLE_MS ? WAIT_MS_MAX : usualMs)
  );
  const describe = ({ name, sentAt, ms, error }: Sample) =>
    `${name}, sent at ${Math.round(sentAt - faultAt)} ms, took ${Math.round(ms)} ms${error ? `: ${error}` : ""}`;
  const examples = Map.groupBy(slow, ({ name }) => name).values().map(([first]) => describe(first!));
  return slow.length === 0 ? undefined : [`${slow.length} of ${samples.length}`, ...examples].join("\n      ");
}

export const lostShard = commandLineOf({
  help: `
  --trace          print the logs of the nodes, and failed requests

Checks:
${Object.entries(requirements).map(([kind, text]) => `  ${kind.padEnd(17)}${text}`).join("\n")}`,
  flags: ["trace"],
  options: [],
  single: ["trace"],
  main: ({ trace }, seeds) =>
    runSeeds(seeds, async (seed, record) => {
      const plan = generate(seed);
      const violations = await simulate(plan, seed, trace ? console.log : undefined);
      if (violations.length > 0) console.log(`seed ${seed}: ${JSON.stringify(plan)}`);
      for (const { kind, text } of violations) console.log(`    ${kind}: ${text}`);
      record({}, violations);
    }),
});
