/**
 * Checks that a cluster serves while a minority is unhealthy for good, like TigerBeetle's liveness mode. The same plan
 * and seed give the same run.
 *
 *     found the cluster --> measure the usual latency --> faults.ts --> watch for up to a minute --> read the counters
 */
import type { Violation } from "../../support/sim_world.ts";
import type { Machine } from "../operator/machine.ts";
import { found } from "../operator/simulate.ts";
import {
  CHANGES_MAX,
  checkRequests,
  checkStatus,
  type Diagnosis,
  type Report,
  seconds,
  type Service,
  SETTLE_MS,
  type ViolationKind,
} from "./checks.ts";
import { DOWN, faults } from "./faults.ts";
import { keysOf, type Shard, shardsAt, statusAt } from "./observer.ts";
import { Overload } from "./overload.ts";
import { layouts, type Plan } from "./plan.ts";
import { BULK_HEAP_BYTES, BULK_KEYS, LOAD_KEYS, Workload } from "./workload.ts";
import { LivenessWorld } from "./world.ts";

/** After the founding, the role goes to the preferred primaries. */
const REST_MS = 3_000;
const BASELINE_MS = 4_000;
const WATCH_MS = 60_000;
const BRIEF_WATCH_MS = 20_000;
/** A ring change begins up to this long before or after the faults. */
const RING_SPREAD_MS = 1_500;
const RUN_MS_MAX = 300_000;
const PRIMARY_POLL_MS = 450;
const STATUS_POLL_MS = 1_300;
/** One-way delays. */
const NEAR_MS = 0.5;
const FAR_MS = 15;

export interface Result {
  /** The hosts that the plan's faults have struck. */
  victims: readonly string[];
  /** Undefined after a crash. */
  service: Service | undefined;
  /** Of the shard that has had the most. */
  primaryChanges: number;
  /** The first of each kind. The times in their texts count from the fault. */
  readonly violations: readonly Violation<ViolationKind>[];
}

/** Only one run at a time is possible. `print` gets the logs of the nodes, slow requests, and what `status` says. */
export async function simulate(plan: Plan, seed: number, print?: (line: string) => void): Promise<Result> {
  const world = new LivenessWorld(layouts[plan.layout], seed, print);
  const run = new Run(world, plan);
  await world.run(run.perform(), RUN_MS_MAX, () => world.has("crash")).catch((error) => world.reportCrash(error));
  return run.result;
}

class Run {
  readonly result: Result;
  readonly #world: LivenessWorld;
  readonly #plan: Plan;
  readonly #report: Report = (kind, text) => this.#world.report(kind, text);
  readonly #overload = new Overload();
  #faultAt = 0;
  /** By host. */
  #sites = new Map<string, string>();

  constructor(world: LivenessWorld, plan: Plan) {
    this.#world = world;
    this.#plan = plan;
    this.result = { victims: [], service: undefined, primaryChanges: 0, violations: world.violations };
  }

  async perform(): Promise<void> {
    const [world, plan] = [this.#world, this.#plan];
    const hasBulkLoad = plan.faults.some(([name]) => faults[name].needsBulkLoad);
    if (hasBulkLoad) world.heapLimitBytes = BULK_HEAP_BYTES;
    await found(world, this.#addMachines());
    await world.sleep(REST_MS);
    const workload = await this.#startWorkload();
    const { replicas } = world.pick(await shardsAt(world.pick(world.machines)));
    const machines = replicas.map((address) => world.find(address)!);
    const { load = "light" } = plan;
    if (load !== "light") {
      workload.startLoad(load, machines, await keysOf(machines[0]!, { replicas }, "load", LOAD_KEYS));
    }
    await world.sleep(BASELINE_MS + world.random.below(1_000));

    const shard = (await shardsAt(machines[0]!)).find((shard) =>
      shard.replicas.every((one) => replicas.includes(one))
    )!;
    const { victims, others } = this.#chooseVictims(shard);
    const other = others[0]!;
    const spared = world.machines.filter((machine) => !victims.some(({ host }) => host === machine.host));
    const leaving = plan.ring === "remove" ? world.pick(spared.filter((one) => !others.includes(one))) : undefined;
    const healthy = spared.filter((machine) => machine !== leaving);
    if (hasBulkLoad) workload.startBulk(world.pick(others), await keysOf(other, shard, "bulk", BULK_KEYS));
    this.result.victims = victims.map(String);
    if ((plan.ring ?? "none") !== "none") {
      world.clock.after(world.random.below(2 * RING_SPREAD_MS), () => this.#changeRing(others, leaving));
      await world.sleep(RING_SPREAD_MS);
    }
    this.#faultAt = world.clock.now();
    for (const [i, [name, role]] of plan.faults.entries()) {
      world.trace(`FAULT ${name} at the ${role} ${victims[i]}; the other node is ${other}`);
      faults[name].inject({ world, victim: victims[i]!, other, victims });
    }

    // One for each datacenter. `other` may not see the primary.
    const observers = new Map([...healthy, others.at(-1)!].map((machine) => [machine.flags.datacenter, machine]));
    await Promise.all([
      ...observers.values().map((machine) => this.#watchPrimaries(machine)),
      this.#watchStatus(healthy, victims, other),
      this.#watchOverload(healthy),
    ]);
    await workload.finish(healthy);
    const samples = workload.samples.filter(({ host }) => healthy.some((machine) => machine.host === host));
    this.#checkRing(healthy);
    // The clients of a replica with more work can't keep their old share.
    const keepsLatency = !this.#isUneven;
    const report: Report = (kind, text) => void ((keepsLatency || kind !== "latency") && this.#report(kind, text));
    this.result.service = checkRequests(samples, this.#faultAt, report);
    for (const { isUp, host, process } of healthy) if (!isUp) this.#report("crash", `${host}: ${process!.error}`);
  }
  /** Adds a machine next to `others`, unless one is `leaving`. */
  #changeRing(others: readonly Machine[], leaving: Machine | undefined): void {
    const world = this.#world;
    world.trace(`RING ${this.#plan.ring} ${leaving ?? ""}`);
    if (leaving !== undefined) return world.spawn(leaving.process!.joined!.leave());
    const machine = world.addMachine();
    this.#sites.set(machine.host, this.#sites.get(others[0]!.host)!);
    machine.start(machine.flags = { ...others[0]!.flags, join: others.join() });
  }
  #checkRing(healthy: readonly Machine[]): void {
    const { ring = "none", faults } = this.#plan;
    const expected = this.#world.layout.nodes + { none: 0, join: 1, remove: -1 }[ring];
    const counts = healthy.map(({ node }) => node?.topology.owners.length);
    if (faults.length > 0 || counts.every((count) => count === expected)) return;
    this.#report("ring-change", `the nodes count ${counts.join(", ")} owners, expected ${expected}`);
  }
  /** A join leaves some saturated replicas with more work than others. */
  get #isUneven(): boolean {
    return (this.#plan.load ?? "light").startsWith("saturated") && this.#plan.ring === "join";
  }
  get #watchMs(): number {
    return (this.#plan.load ?? "light") === "light" && !this.#plan.isBrief ? WATCH_MS : BRIEF_WATCH_MS;
  }
  get #elapsedMs(): number {
    return this.#world.clock.now() - this.#faultAt;
  }

  #addMachines(): Machine[] {
    const world = this.#world;
    const { nodes, copies, hasRemote } = world.layout;
    const hosts = this.#plan.layout === "workers" ? Array.from({ length: copies }, () => world.addWorker()) : undefined;
    const machines = hosts === undefined
      ? Array.from({ length: nodes }, () => world.addMachine())
      : [...hosts, ...hosts.map((first) => world.addWorker(first))];
    const siteOf = (i: number) => i === this.#plan.distant ? "distant" : hasRemote && i >= copies ? "remote" : "local";
    this.#sites = new Map((hosts ?? machines).map(({ host }, i) => [host, siteOf(i)]));
    world.network.packets.rules.push(({ from, to }) =>
      this.#sites.get(from) === this.#sites.get(to) ? NEAR_MS : FAR_MS
    );
    return machines;
  }
  async #startWorkload(): Promise<Workload> {
    const workload = new Workload(this.#world);
    for (const [i, machine] of this.#world.machines.entries()) {
      const shards = await shardsAt(machine);
      const findKeys = async (prefix: string) =>
        (await Promise.all(shards.map((shard, k) => keysOf(machine, shard, `${prefix}${i + 1}-${k}`, 1)))).flat();
      workload.start(machine, await findKeys("counter"), await findKeys("page"));
      await workload.startMessages(machine);
    }
    return workload;
  }
  /** `others`: the remaining replicas, the primary first. */
  #chooseVictims(shard: Shard): { victims: Machine[]; others: Machine[] } {
    const world = this.#world;
    const primary = world.find(shard.primary!)!;
    const followers = shard.replicas.map((address) => world.find(address)!).filter((machine) => machine !== primary);
    const victims = this.#plan.faults.map(([, role]) =>
      role === "primary" ? primary : followers.splice(world.random.below(followers.length), 1)[0]!
    );
    return { victims, others: victims.includes(primary) ? followers : [primary, ...followers] };
  }

  async #watchPrimaries(observer: Machine): Promise<void> {
    const histories: string[][] = [];
    for (; this.#elapsedMs < this.#watchMs; await this.#world.sleep(PRIMARY_POLL_MS)) {
      for (const [i, { primary }] of (await shardsAt(observer)).entries()) {
        const history = histories[i] ??= [];
        if (primary === null || primary === history.at(-1)) continue;
        history.push(primary);
        this.#world.trace(`PRIMARY of shard ${i}, as ${observer} sees it: ${primary}`);
      }
    }
    for (const history of histories) {
      const changes = history.length - 1;
      this.result.primaryChanges = Math.max(this.result.primaryChanges, changes);
      // Both steps of a ring change begin new logs, which elect their own primaries.
      const newLogs = (this.#plan.ring ?? "none") === "none" ? 0 : 2;
      if (changes <= newLogs + (this.#plan.faults.length > 0 ? CHANGES_MAX : 0)) continue;
      this.#report("primary-changes", `${changes} changes, beginning with ${history.slice(0, 4).join(" -> ")}`);
    }
  }
  async #watchOverload(healthy: readonly Machine[]): Promise<void> {
    for (; this.#isUneven && this.#elapsedMs < this.#watchMs; await this.#world.sleep(STATUS_POLL_MS)) {
      await this.#overload.sample(healthy, this.#elapsedMs);
    }
  }
  /** Asks the healthy nodes in turn. */
  async #watchStatus(healthy: readonly Machine[], victims: readonly Machine[], other: Machine): Promise<void> {
    const world = this.#world;
    const lastOutputs = new Map<Machine, string>();
    const changesRing = (this.#plan.ring ?? "none") !== "none";
    if (victims.length > 0 || changesRing) await world.sleep(SETTLE_MS);
    for (let turn = 0; this.#elapsedMs < this.#watchMs; turn++, await world.sleep(STATUS_POLL_MS)) {
      const machine = healthy[turn % healthy.length]!;
      // A fault may block the ring change.
      const findings = (await statusAt(machine)).filter(({ text }) =>
        !changesRing || victims.length === 0 || !/^the ring is changing| is LEAVING$/.test(text)
      );
      const output = findings.map(({ level, text }) => `${level}: ${text}`).join(" | ") || "healthy";
      if (output !== lastOutputs.get(machine)) world.trace(`STATUS at ${machine}: ${output}`);
      lastOutputs.set(machine, output);
      const expected = victims.map((victim, i): Diagnosis => {
        const { phrases, isCurable = false, isMutual } = faults[this.#plan.faults[i]![0]];
        // A synchronous fsync that hangs stops the whole process.
        const isBlocked = victim.isUp && victim.process!.isStopped;
        return {
          host: victim.host,
          phrases: isBlocked ? [...new Set([...phrases, DOWN])] : phrases,
          isOptional: isCurable,
          otherEnd: isMutual && other.host,
        };
      });
      const report: Report = (kind, text) => this.#report(kind, `${machine} at ${seconds(this.#elapsedMs)}: ${text}`);
      const unexplained = findings.filter(({ text }) => !this.#overload.explains(text, this.#elapsedMs));
      checkStatus(unexplained, expected, world.machines.map(String), report);
    }
  }
}
