/** What a careless operator does to a cluster, and what happens to its machines. */
import type { Settings } from "../../../conf/options/settings.ts";
import { dataOf } from "../../../core/replication/cluster/roster.ts";
import type { Machine } from "./machine.ts";
import type { Volume, World } from "./world.ts";

/** The time from a healthy cluster to the next one. */
export interface Episode {
  readonly world: World;
  /** The members at its start. */
  readonly members: readonly Machine[];
  readonly memberIds: readonly (string | undefined)[];
  /** Copies of volumes from earlier times, and the volumes of an earlier trial with the same machines. */
  readonly backups: ReadonlyMap<Machine, Volume>;
  readonly trial: ReadonlyMap<Machine, Volume>;
  /** Commands that are still running. */
  readonly commands: Promise<unknown>[];
  /** How many copies were destroyed, or may have lost their vote. */
  damage: number;
  /** A volume was set back in time. If that happens to all copies of a write, no node can know of it. */
  hasRolledBack: boolean;
  /** The machine whose disk loses data (disk_faults.ts). */
  victim?: Machine | undefined;
}

export function joinFlags(world: World<string>, contacts: readonly Machine[]): Settings {
  return { join: contacts.join(), secret: world.secret };
}

export async function halt({ world }: Episode, machine: Machine): Promise<void> {
  if (world.chance(0.5)) machine.kill();
  else await machine.stop();
}
/** Restarts the node with another volume. */
async function mount(episode: Episode, machine: Machine, volume: Volume): Promise<void> {
  await halt(episode, machine);
  machine.volume = volume;
  machine.start();
}
/** The first member of the episode keeps its volumes, so that the cluster survives. */
function destroy(episode: Episode, machine: Machine): void {
  if (machine === episode.members[0]) return;
  machine.kill();
  episode.damage++;
  episode.world.volumes.delete(machine.volume);
  machine.volume = episode.world.createVolume();
}
export function mayRollBack(episode: Episode): boolean {
  const { store, copies } = episode.world.layout;
  if (store !== "file" || copies < 3 || episode.hasRolledBack) return false;
  episode.damage++;
  return episode.hasRolledBack = true;
}
function addNode({ world, members }: Episode, flags: Settings = {}, volume?: Volume): Machine {
  const machine = world.addMachine();
  machine.flags = { ...joinFlags(world, [world.pick(members)]), ...flags };
  machine.volume = volume ?? machine.volume;
  machine.start();
  return machine;
}
/** The command may be interrupted, and may be given twice. */
function command({ world, members, commands }: Episode, line: string): void {
  do commands.push(world.pick(members).run(line, world.pick([100, 1_000, 4_000, 15_000]))); while (world.chance(0.2));
}

export type Slip = (episode: Episode, machine: Machine) => unknown;

export const slips = {
  "stop": halt,
  async "restart"(episode, machine) {
    await halt(episode, machine);
    machine.start(episode.world.chance(0.5) ? {} : machine.flags);
  },
  async "restart-all"(episode) {
    const running = episode.world.machines.filter(({ isUp }) => isUp);
    await Promise.all(running.map((machine) => halt(episode, machine)));
    for (const machine of running) if (episode.world.chance(0.8)) machine.start();
  },
  "power-failure"(episode, machine) {
    if (!mayRollBack(episode)) return;
    machine.kill();
    machine.volume.store.disk!.losePower();
    machine.start();
  },
  "cut": ({ world }, machine) => world.isolate([machine, ...world.machines.filter(() => world.chance(0.2))]),
  "heal": ({ world }) => world.isolate([]),
  "lost-machine": destroy,
  "lost-disk"(episode, machine) {
    destroy(episode, machine);
    machine.start();
  },
  "wrong-folder": (episode, machine) => mount(episode, machine, episode.world.createVolume()),
  async "forgotten-flags"(episode, machine) {
    await halt(episode, machine);
    machine.volume = episode.world.createVolume();
    machine.start(episode.world.chance(0.5) ? {} : { secret: episode.world.secret });
  },
  async "missing-data-file"(episode, machine) {
    const { world } = episode;
    if (world.layout.store !== "file") return;
    await mount(episode, machine, Object.assign(world.createVolume(), { nodeFile: machine.volume.nodeFile }));
  },
  async "missing-node-file"(episode, machine) {
    await halt(episode, machine);
    machine.volume.nodeFile = undefined;
    machine.start();
  },
  async "old-files"(episode, machine) {
    const [{ world }, backup, { volume }] = [episode, episode.backups.get(machine), machine];
    if (backup === undefined || machine === episode.members[0] || !mayRollBack(episode)) return;
    world.volumes.delete(volume);
    const nodeFile = world.chance(0.5) ? backup.nodeFile : volume.nodeFile;
    await mount(episode, machine, Object.assign(world.copy(backup), { nodeFile, use: backup.use }));
  },
  /** Nothing tells the node that it isn't alone any more, unless a member calls it. */
  async "files-of-the-first-day"(episode) {
    const { world, members } = episode;
    const machine = world.machines[0]!;
    const areCalling = members.every((other) => world.owners.includes(other) && world.areLinked(machine, other));
    if (!world.firstCopy || !members.includes(machine) || !areCalling || episode.commands.length > 0) return;
    if (!mayRollBack(episode)) return;
    const { volume } = machine;
    await mount(episode, machine, world.copy(world.firstCopy));
    world.volumes.delete(volume);
    await world.sleep(4_000);
  },
  async "files-of-a-trial"(episode, machine) {
    const volume = episode.trial.get(machine);
    if (volume === undefined) return;
    if (episode.world.chance(0.3)) volume.nodeFile = undefined;
    await mount(episode, machine, volume);
  },
  async "files-of-another-member"(episode, machine) {
    const other = episode.world.pick(episode.members);
    if (other !== machine && mayRollBack(episode)) await mount(episode, machine, episode.world.copy(other.volume));
  },
  async "new-name"(episode, machine) {
    if (!mayRollBack(episode)) return;
    if (episode.world.chance(0.8)) await halt(episode, machine);
    addNode(episode, {}, episode.world.copy(machine.volume));
  },
  async "clone"(episode, machine) {
    const [{ world }, id] = [episode, machine.volume.nodeFile?.memberId];
    if (world.layout.store !== "file" || id === undefined) return;
    if (world.chance(0.7)) await halt(episode, machine);
    const clone = world.addMachine();
    world.volumes.delete(clone.volume = world.copy(machine.volume));
    clone.start(world.chance(0.7) ? { adopt_data: dataOf(id) } : {});
    await world.until(() => !clone.isUp || clone.node !== undefined, 4_000);
    using client = clone.node && await clone.connect();
    await client?.call("FLUSHALL");
    clone.kill();
    clone.process = undefined;
  },
  "old-node-returns"({ world }) {
    const stopped = [...world.volumes].filter(({ use }) => use?.cluster === world.cluster && !use?.machine.isUp);
    if (stopped.length === 0) return;
    const volume = world.pick(stopped);
    Object.assign(volume.use!.machine, { volume }).start();
  },
  "join": (episode) => addNode(episode),
  async "abandoned-join"(episode) {
    const machine = addNode(episode);
    await episode.world.sleep(episode.world.random.below(400));
    if (episode.world.chance(0.5)) destroy(episode, machine);
    machine.kill();
  },
  "spare": (episode) => addNode(episode, { spare: "true", replace_after: episode.world.pick(["1s", "4s"]) }),
  "replace"(episode, machine) {
    if (episode.world.chance(0.8)) addNode(episode, { spare: "true" });
    command(episode, `replace ${machine}`);
  },
  "remove": (episode, machine) => command(episode, `remove ${machine}`),
} satisfies Record<string, Slip>;
