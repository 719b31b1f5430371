/** Carries out the steps of a plan, with what an operator has: files, signals, the stats port and a client. */
import { assert } from "../../../core/lib/assert.ts";
import { checkReplicas, checkSettings, findUnsettled } from "./checks.ts";
import { type Command, describeReply } from "../../support/concurrent_client.ts";
import { Machine, pendingOf, type Process, ringOf } from "./machine.ts";
import { hasGossip, type Place, placesOf, type Step, type WrongData } from "./plan.ts";
import type { Store } from "../../support/sim_stores.ts";
import { foreignWrites, ownWrites, type Workload } from "./workload.ts";
import type { World } from "./world.ts";

/** After the last fault, a change must end within this time. */
const SETTLE_MS_MAX = 90_000;
/** Nodes report once a second which replicas lack keys, so a cluster is at rest when it has looked so for longer. */
const STABLE_MS = 2_500;
/** How long the operator waits for a node to accept clients before the next step. */
const START_MS_MAX = 10_000;
/** A node with wrong data that isn't ready after this time has refused it. */
const REFUSAL_MS = 10_000;
/** A new node is added to the lists when its ports are open. */
const LISTEN_MS = 100;
const FROZEN_MS_MAX = 5_000;
const REPEAT_MS = 2_000;
/** Time for a write or a setting to reach all nodes. */
const SPREAD_MS = 2_000;
/** The nodes of the other cluster have numbers from here on. */
const FOREIGN_NODES = 200;

export class Operator {
  /** The cluster has failed to settle. Further steps could lose data legitimately. */
  isStuck = false;
  readonly #world: World;
  readonly #workload: Workload;

  constructor(world: World, workload: Workload) {
    this.#world = world;
    this.#workload = workload;
  }

  /** Starts the first nodes, writes the resting keys, and starts the clients. */
  async found(): Promise<void> {
    const world = this.#world;
    const machines = placesOf(world.layout).map((place, i) => world.add(i + 1, place));
    for (const machine of machines) machine.seeds = this.#seeds;
    await this.#start(machines);
    if (!await this.#awaitRest()) return;
    await fill(machines[0]!, ownWrites);
    // The other datacenters get them later.
    if (world.layout.datacenters.length > 1) await world.sleep(SPREAD_MS);
    for (const machine of machines) this.#workload.addClient(machine);
    this.#workload.resume();
  }

  async perform(step: Step): Promise<unknown> {
    const world = this.#world;
    const machinesOf = (nodes: readonly number[]) => nodes.map((node) => world.machine(node));
    switch (step.do) {
      case "join":
        return await this.#join(step.node, step.at);
      case "remove":
        return await this.#remove([world.machine(step.node)]);
      case "removeDatacenter":
        return await this.#removeDatacenter(step.datacenter);
      case "rejoin":
        return await this.#admit(world.machine(step.node));
      case "replace":
        return await this.#replace(world.machine(step.node), step.by);
      case "stop":
        return await Promise.all(machinesOf(step.nodes).map((machine) => machine.stop()));
      case "kill":
        return machinesOf(step.nodes).forEach((machine) => machine.kill());
      case "start":
        return await this.#start(machinesOf(step.nodes), step.gapMs);
      case "wipe":
        for (const machine of machinesOf(step.nodes)) {
          stopped(machine).store = world.createStore();
          machine.options = { ...machine.options, loseKeys: step.nodes.length > 1 };
        }
        return;
      case "startWith":
        return await this.#startWith(machinesOf(step.nodes).map(stopped), step.data);
      case "setSeeds":
        return stopped(world.machine(step.node)).seeds = machinesOf(step.seeds);
      case "updateFiles":
        return world.listed.forEach((machine) => machine.seeds = world.listed);
      case "cut":
        return world.cut(step);
      case "heal":
        return world.heal();
      case "rotatePassword":
        return await this.#rotatePassword();
      case "enableEvents":
        return await this.#enableEvents();
      case "pauseClients":
        await this.#workload.pause();
        return await world.sleep(SPREAD_MS);
      case "resumeClients":
        return this.#workload.resume();
      case "wait":
        return await world.sleep(step.ms);
      case "awaitRing":
        return await this.#awaitRing();
      case "awaitFrozen":
        return await this.#awaitFrozen(step.count, step.messages);
      case "settle":
        return await this.settle();
    }
  }

  async settle(): Promise<void> {
    const world = this.#world;
    world.heal();
    for (const machine of world.machines) if (machine.role === "removed") machine.kill();
    await this.#publishSeeds();
    await this.#start(world.listed);
    if (!await this.#awaitRest()) return;
    await checkReplicas(world);
    await checkSettings(world);
  }
  async #awaitRest(): Promise<boolean> {
    const world = this.#world;
    let problem: string | undefined;
    const isAtRest = stableFor(world, async () => {
      await this.#setCopyRate(undefined);
      const current = await findUnsettled(world);
      problem = current ?? problem;
      return current === undefined;
    });
    this.isStuck = !await world.until(isAtRest, SETTLE_MS_MAX, 500);
    if (this.isStuck) world.report("unfinished-change", `${SETTLE_MS_MAX / 1000} s after the last fault, ${problem}`);
    else await this.#setCopyRate(world.layout.copyRate);
    return !this.isStuck;
  }
  async #setCopyRate(rate: number | undefined): Promise<void> {
    const world = this.#world;
    if (world.layout.copyRate === undefined) return;
    world.copyRate = rate;
    for (const machine of world.listed) await machine.reload("copyRate");
  }
  async #awaitRing(): Promise<void> {
    const { members } = this.#world;
    await this.#world.until(async () => {
      const topology = await members[0]!.topology();
      return topology !== undefined && pendingOf(topology) === undefined && ringOf(topology).length === members.length;
    }, SETTLE_MS_MAX);
  }

  /** A decision takes a few messages, so faults at random times would rarely hit one. */
  async #awaitFrozen(count: number, messages: number): Promise<void> {
    const world = this.#world;
    const delayMs = world.layout.delayMs ?? 1;
    const isFrozen = () => world.machines.some(({ isFrozen }) => isFrozen);
    for (let i = 0; i < count; i++) {
      await world.until(() => !isFrozen(), FROZEN_MS_MAX, delayMs);
      await world.until(isFrozen, FROZEN_MS_MAX, delayMs);
    }
    await world.sleep(messages * delayMs);
  }

  /** The seeds that a configuration file gets now. */
  get #seeds(): Machine[] {
    const { layout, listed, members } = this.#world;
    return layout.discovery === "gossip-one-seed" ? members.slice(0, 1) : listed;
  }
  /** Without gossip, gives all nodes the current list. A node that has started without seeds needs a restart. */
  async #publishSeeds(): Promise<void> {
    const world = this.#world;
    if (hasGossip(world.layout)) return;
    for (const machine of world.listed) {
      const seeds = this.#seeds;
      if (seeds.join() === machine.seeds.join()) continue;
      machine.seeds = seeds;
      world.noteFaultEnded();
      await world.until(() => machine.isServing || !machine.isUp, START_MS_MAX, 50);
      if (await machine.reload("dynSeeds")) continue;
      await machine.stop();
      await this.#start([machine]);
    }
  }

  /** Skips those that are up, and those that were removed. */
  async #start(machines: readonly Machine[], gapMs = 0): Promise<void> {
    await Promise.all(machines.map(async (machine, i) => {
      await this.#world.sleep(i * gapMs);
      if (machine.isUp || machine.role === "removed") return;
      // Without seeds and without a map, it would be a new cluster.
      if (machine.mayLackMap && machine.seeds.every((seed) => seed === machine)) machine.seeds = this.#world.listed;
      const { failure } = await this.#launch(machine);
      if (failure === undefined) return;
      this.#world.report("failed-start", `${machine} refuses its own data: ${failure}`);
    }));
  }
  async #launch(machine: Machine): Promise<Process> {
    const process = machine.start();
    await this.#world.until(() => process.hasEnded || process.running !== undefined, START_MS_MAX, 20);
    return process;
  }

  async #join(number: number, place: Place): Promise<void> {
    const machine = this.#world.add(number, place);
    this.#workload.addClient(machine);
    await this.#admit(machine);
  }
  async #admit(machine: Machine): Promise<void> {
    await machine.stop();
    const others = this.#world.members.filter((other) => other !== machine);
    machine.role = "member";
    machine.seeds = this.#world.layout.discovery === "gossip-one-seed" ? others.slice(0, 1) : this.#seeds;
    this.#world.spawn(this.#start([machine]));
    await this.#world.sleep(LISTEN_MS);
    await this.#publishSeeds();
  }
  async #replace(machine: Machine, by: number): Promise<void> {
    await machine.stop();
    machine.role = "lost";
    await this.#join(by, machine.place);
    this.#world.spawn(this.#retire([machine], () => Promise.resolve()));
  }
  async #removeDatacenter(name: string): Promise<void> {
    const machines = this.#world.members.filter(({ datacenter }) => datacenter === name);
    if (!machines.every(({ isUp }) => isUp)) this.#workload.forget(name);
    await this.#remove(machines, "?lose_keys=true");
  }
  /** As `dynomite ring plan remove` says. The request is repeated, because a node that restarts may forget it. */
  async #remove(machines: readonly Machine[], flags = ""): Promise<void> {
    const world = this.#world;
    for (const machine of machines) machine.role = machine.isUp ? "leaving" : "lost";
    const request = async () => {
      const queried = world.members.find(({ isServing }) => isServing);
      for (const { role, address } of machines) {
        await queried?.get(`/ring/remove/${address}${role === "lost" ? flags : ""}`);
      }
    };
    await this.#publishSeeds();
    world.spawn(this.#retire(machines, request));
  }
  /** Calls `request` until all members have a ring without these nodes. Then takes them from the lists, and stops them. */
  async #retire(machines: readonly Machine[], request: () => Promise<void>): Promise<void> {
    const world = this.#world;
    const areOut = stableFor(world, async () => {
      for (const member of world.members) {
        const topology = await member.topology();
        if (topology === undefined || pendingOf(topology) !== undefined) return false;
        if (machines.some(({ address }) => ringOf(topology).includes(address))) return false;
      }
      return true;
    });
    do await request(); while (!await world.until(areOut, REPEAT_MS, 500));
    world.trace(`removed: ${machines.join(", ")}`);
    for (const machine of machines) machine.role = "removed";
    world.noteFaultEnded();
    await this.#publishSeeds();
    await Promise.all(machines.map((machine) => machine.stop()));
  }

  /** If a node accepts the data, it keeps it: the operator has no reason to suspect a mistake. */
  async #startWith(machines: readonly Machine[], data: WrongData): Promise<void> {
    const world = this.#world;
    const own = machines.map(({ store }) => store);
    for (const [i, machine] of machines.entries()) {
      if (data === "swapped") machine.store = own[(i + 1) % own.length]!;
      else if (data === "other-cluster") machine.store = await this.#createForeignStore(machine);
      else machine.options = data === "other-hash" ? { hash: "fnv1a_32" } : { hashTag: "r:" };
      machine.hasForeignStore = data === "other-cluster";
    }
    const dump = async () => (await Promise.all(machines.map(({ store }) => store.dump()))).join();
    const before = await dump();
    await Promise.all(machines.map((machine) => this.#launch(machine)));
    await this.#start(world.listed.filter((other) => !machines.includes(other)));
    const findReady = async () => {
      for (const machine of machines) if (await machine.isReady()) return machine;
    };
    await world.until(async () => !machines.some(({ isUp }) => isUp) || await findReady() !== undefined, REFUSAL_MS);
    const ready = await findReady();
    if (ready !== undefined) return world.report("wrong-data-accepted", `${ready} is ready with wrong data: ${data}`);
    await Promise.all(machines.map((machine) => machine.stop()));
    if (await dump() !== before) {
      world.report(
        "refused-data-changed",
        `${machines.join(" or ")} isn't ready with wrong data, but has changed it: ${data}`,
      );
    }
    for (const [i, machine] of machines.entries()) {
      machine.store = own[i]!;
      machine.options = {};
      machine.hasForeignStore = false;
    }
    await this.#start(machines);
  }
  /** Runs a younger cluster with the same places on other machines. Returns the store of the node in this one's place. */
  async #createForeignStore(like: Machine): Promise<Store> {
    const world = this.#world;
    const { members } = world;
    const machines = members.map(({ number, place }) => new Machine(FOREIGN_NODES + number, place, world));
    for (const machine of machines) machine.seeds = machines;
    for (const machine of machines) machine.start();
    const areReady = async () => (await Promise.all(machines.map((machine) => machine.isReady()))).every(Boolean);
    assert(await world.until(stableFor(world, areReady), SETTLE_MS_MAX), "the other cluster becomes ready");
    await fill(machines[0]!, foreignWrites);
    await world.sleep(SPREAD_MS);
    await Promise.all(machines.map((machine) => machine.stop()));
    return machines[members.indexOf(like)]!.store;
  }

  async #rotatePassword(): Promise<void> {
    const world = this.#world;
    const next = `password${world.revokedPasswords.length + 1}`;
    if (!await this.#configure("ACL", "SETUSER", "default", `>${next}`)) return;
    world.revokedPasswords.push(world.password);
    world.password = next;
    for (const machine of world.listed) await machine.reload("requirepass");
  }
  async #enableEvents(): Promise<void> {
    // In the order in which CONFIG GET has the flags.
    const flags = "xE";
    if (await this.#configure("CONFIG", "SET", "notify-keyspace-events", flags)) this.#world.keyspaceEvents = flags;
  }
  /** Returns false if the command has failed. No fault may be active. */
  async #configure(...command: Command): Promise<boolean> {
    const world = this.#world;
    const machine = world.members[0]!;
    using client = await machine.connect();
    const reply = await client?.call(...command);
    if (reply !== "OK") world.report("ready-but-failing", `${machine}: ${command.join(" ")}: ${describeReply(reply)}`);
    await world.sleep(SPREAD_MS);
    return reply === "OK";
  }
}

function stopped(machine: Machine): Machine {
  if (machine.isUp) throw new Error(`${machine} is up; expected a stopped node`);
  return machine;
}

async function fill(machine: Machine, writes: readonly Command[]): Promise<void> {
  using client = await machine.connect();
  const replies = await client?.pipeline(writes) ?? [];
  const failed = writes.findIndex((_, i) => replies[i] !== "OK");
  if (failed >= 0) throw new Error(`${machine} of a new cluster is ready, and: ${describeReply(replies[failed])}`);
}

/** Returns a condition that holds when `condition` has held at every call for `STABLE_MS`. */
function stableFor({ clock }: World, condition: () => Promise<boolean>): () => Promise<boolean> {
  let since = Infinity;
  return async () => {
    since = await condition() ? Math.min(since, clock.now()) : Infinity;
    return clock.now() - since >= STABLE_MS;
  };
}
