/**
 * Runs a cluster with `--host` under a careless operator. The same seed gives the same run.
 *
 *     found the cluster --> a few slips (slips.ts) --> follow the advice of status (recovery.ts) --> read all keys
 *                                  ^------------------------------------------------------------------------'
 */
import { dataOf } from "../../../core/replication/cluster/roster.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { Violation } from "../../support/sim_world.ts";
import { Checks } from "./checks.ts";
import { checkForeignFiles, diskFaults } from "./disk_faults.ts";
import type { Machine } from "./machine.ts";
import { Recovery } from "./recovery.ts";
import { type Episode, joinFlags, slips } from "./slips.ts";
import { type Layout, type ViolationKind, type Volume, World } from "./world.ts";
import { SettingChanges } from "./settings.ts";

const RUN_MS_MAX = 3_600_000;
const START_MS_MAX = 60_000;

const faults = { ...slips, ...diskFaults };
type SlipName = keyof typeof faults;

/** A slip, the index of the member that it hits, and the pause after it in ms. */
export type Step = readonly [slip: SlipName, member: number, pauseMs: number];
export interface Plan {
  readonly layout: Layout;
  readonly episodes: readonly (readonly Step[])[];
  /** The operator also changes settings, between and during the slips. */
  readonly changesSettings?: boolean;
}
export interface Result {
  /** The first one, which ends the run. */
  readonly violation: Violation<ViolationKind> | undefined;
  readonly acknowledged: number;
  /** The episodes after which the operator had to accept a loss. */
  readonly consents: number;
}

export function generate(seed: number): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(...items: T[]) => items[random.below(items.length)]!;
  const [copies, nodes] = pick([3, 3], [3, 3], [3, 3], [3, 3], [3, 4], [3, 6], [2, 2], [1, 2]) as [number, number];
  const store = pick<Layout["store"]>("file", "file", "file", "file", "redis");
  const names = [...Object.keys(slips), "stop", "cut", "old-node-returns"] as SlipName[];
  const step = (): Step => [pick(...names), random.below(12), pick(0, 50, 300, 1_000, 3_000, 6_000)];
  const episodes = Array.from({ length: 2 }, () => Array.from({ length: 2 + random.below(5) }, step));
  return {
    layout: { copies, nodes, store, commands: pick("same", "first"), hasRemote: nodes === 6 && pick(true, false) },
    episodes,
    changesSettings: true,
  };
}

/** Disk faults, among restarts, partitions and joins. */
export function generateWithDisks(seed: number): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(...items: T[]) => items[random.below(items.length)]!;
  const onDisk = Object.keys(diskFaults) as SlipName[];
  const names: SlipName[] = [
    ...onDisk,
    ...onDisk,
    "stop",
    "restart",
    "restart",
    "restart-all",
    "power-failure",
    "cut",
    "heal",
    "join",
  ];
  const step = (): Step => [pick(...names), random.below(12), pick(0, 50, 300, 1_000, 3_000, 6_000)];
  return {
    layout: {
      copies: 3,
      nodes: pick(3, 3, 3, 3, 4, 6),
      store: "file",
      commands: "same",
      values: pick("in-memory", "cold"),
    },
    episodes: [Array.from({ length: 3 + random.below(6) }, step)],
  };
}

/** Only one run at a time is possible. `print` gets the steps and the logs of the nodes. */
export async function simulate(plan: Plan, seed: number, print?: (line: string) => void): Promise<Result> {
  const world = new World(plan.layout, seed, print);
  const checks = new Checks(world);
  using _output = captureConsole((line) => world.trace(`    ${line}`));
  await world.run(operate(world, checks, plan), RUN_MS_MAX, () => world.violations.length > 0)
    .catch((error) => world.reportCrash(error));
  return { violation: world.violations[0], acknowledged: checks.acknowledged, consents: checks.consents };
}

async function operate(world: World, checks: Checks, { layout, episodes, changesSettings }: Plan): Promise<void> {
  const machines = Array.from({ length: layout.nodes }, () => world.addMachine());
  const hasTrial = episodes.flat().some(([name]) => name === "files-of-a-trial");
  const trial = hasTrial ? await tryOut(world, machines.slice(0, 3)) : new Map<Machine, Volume>();
  await found(world, machines);
  if (layout.values !== undefined) await checks.fill();
  checks.start();
  const backups = new Map<Machine, Volume>();
  const settings = changesSettings ? new SettingChanges(world) : undefined;
  for (const steps of episodes) {
    await world.sleep(1_000);
    await settings?.beforeEpisode();
    const { owners } = world;
    const first = world.random.below(owners.length);
    const members = [...owners.slice(first), ...owners.slice(0, first)];
    for (const machine of members) {
      if (layout.store !== "file" || backups.has(machine)) continue;
      backups.set(machine, Object.assign(world.copy(machine.volume), { use: machine.volume.use }));
      world.volumes.delete(backups.get(machine)!);
    }
    const memberIds = members.map(({ node }) => node!.map.memberId);
    const episode: Episode = {
      world,
      members,
      memberIds,
      backups,
      trial,
      commands: [],
      damage: 0,
      hasRolledBack: false,
    };
    for (const [name, member, pauseMs] of steps) {
      const machine = members[member % members.length]!;
      world.trace(`SLIP ${name} ${machine}`);
      await faults[name](episode, machine);
      if (settings !== undefined) episode.commands.push(settings.duringEpisode());
      await world.sleep(pauseMs);
    }
    await Promise.all(episode.commands);
    world.trace("RECOVERY");
    world.isolate([]);
    for (const { store: { disk } } of world.volumes) if (disk !== undefined) disk.capacity = Infinity;
    do await new Recovery(episode, checks).run(); while (layout.values !== undefined && !await checks.auditReplicas());
    await settings?.check();
    checkForeignFiles(world);
    deleteOldCopies(world);
  }
  for (const [machine, volume] of trial) await checkTrial(world, machine, volume);
}

/** To start one of them later would be a further rollback. Those that the cluster has shut out stay. */
function deleteOldCopies({ volumes, owners }: World): void {
  for (const copy of volumes) {
    const isOriginal = ({ volume, node }: Machine) =>
      volume !== copy && node!.logs.members.standingOf(node!.topology.local, copy.use?.memberId) === "member";
    if (owners.some(isOriginal)) volumes.delete(copy);
  }
}

/** With the commands of the README. */
export async function found(world: World<string>, machines: readonly Machine[]): Promise<void> {
  const [{ commands, copies }, first] = [world.layout, machines[0]!];
  if (commands === "first") {
    first.start(first.flags = { copies: `${copies}` });
    await world.until(() => first.node !== undefined, START_MS_MAX);
    world.secret = first.process!.port!.secrets[0]!;
    if (world.layout.store === "file") world.volumes.delete(world.firstCopy = world.copy(first.volume));
  }
  const flags = { ...joinFlags(world, machines.slice(0, commands === "first" ? 1 : 3)), copies: `${copies}` };
  for (const [i, machine] of machines.entries()) {
    if (!machine.isUp) {
      machine.start(machine.flags = { ...flags, ...world.layout.hasRemote && i >= 3 && { datacenter: "dc2" } });
    }
  }
  const isReady = ({ node }: Machine) =>
    node?.topology.owners.length === machines.length && node.insight.whyNotReady() === undefined;
  if (!await world.until(() => machines.every(isReady), START_MS_MAX)) throw new Error("the cluster wasn't founded");
  world.cluster = first.node!.map.cluster;
}

const TRIAL_KEYS = Array.from({ length: 20 }, (_, i) => `trial${i}`);

/** Runs another cluster on these machines, and returns its volumes. */
async function tryOut(world: World, machines: readonly Machine[]): Promise<Map<Machine, Volume>> {
  await found(world, machines);
  using client = await machines[0]!.connect();
  await client!.pipeline(TRIAL_KEYS.map((key) => ["SET", key, key]));
  await world.sleep(1_000);
  await Promise.all(machines.map((machine) => machine.stop()));
  const volumes = new Map(machines.map((machine) => [machine, machine.volume]));
  for (const machine of machines) machine.volume = world.createVolume();
  return volumes;
}
/** Opens the volume as a cluster of its own. */
async function checkTrial(world: World, machine: Machine, volume: Volume): Promise<void> {
  for (const other of world.machines) other.kill();
  machine.volume = Object.assign(volume, { nodeFile: undefined });
  machine.start({ adopt_data: dataOf(volume.use!.memberId), new_cluster: "true" });
  await world.until(() => machine.node !== undefined, START_MS_MAX);
  using client = await machine.connect();
  const count = Number(await client!.call("EXISTS", ...TRIAL_KEYS));
  const isWhole = world.layout.copies > 1 ? count === TRIAL_KEYS.length : count > 0;
  if (!isWhole) world.report("dropped-keys", `the trial's volume of ${machine} has ${count} keys`);
}

/** Commands print their progress. */
export function captureConsole(print: (line: string) => void): Disposable {
  const { log, error } = console;
  console.log = console.error = print;
  return { [Symbol.dispose]: () => void Object.assign(console, { log, error }) };
}
