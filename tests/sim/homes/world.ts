/** The regions of a plan, and their faults. */
import { memcachedWire } from "../../../conf/cli/transfer/memcached/wire.ts";
import type { Settings } from "../../../conf/options/settings.ts";
import { DRAIN_MS } from "../../../core/node/homes/homes.ts";
import { Client } from "../../support/concurrent_client.ts";
import type { Machine } from "../operator/machine.ts";
import { type Fault, isCalm, type Plan, REGIONS, type ViolationKind } from "./plan.ts";
import { Regions, ROUND_TRIP_MS } from "./regions.ts";

const SKEW_MS = 400;
/** A datacenter counts as healthy this long after its last fault. */
const RECOVERY_MS = 4_000;

export class HomesWorld extends Regions<ViolationKind> {
  readonly regions: readonly string[];
  /** The nodes that have joined. Only they have clients and faults. */
  readonly members: Machine[] = [];
  readonly counts: Record<string, number> = {};
  /** The node of each client that waits for a reply. */
  readonly waiting = new Map<object, Machine>();
  readonly #cuts = new Set<(a: Machine, b: Machine) => boolean>();
  /** Each gives what it adds to the delay from one machine to another in a different region. */
  readonly #lags = new Set<(from: Machine, to: Machine) => number>();
  /** By region: until when its own faults may disturb it. */
  readonly #sickUntil = new Map<string, number>();
  readonly #busy = new Set<Machine>();
  #growths = 0;
  #isGrowing = false;

  constructor(readonly plan: Plan, seed: number, print?: (line: string) => void) {
    const flags: Settings = {
      ...plan.store === "memcached" && { data_store: "memcached" },
      ...plan.usesLeases && { read_lease: "true" },
    };
    // Without faults, a bystander may wait for less time than a slow disk takes.
    const fsyncMs = isCalm(plan) ? 1 : undefined;
    super({ store: plan.store === "redis" ? "redis" : "file", flags, fsyncMs }, seed, print);
    this.regions = REGIONS.filter((_, i) => plan.nodes[i]! > 0);
    this.network.delayBetween = (from, to) => {
      const [a, b] = [from, to].map((host) => this.machines.find((machine) => machine.host === host));
      if (a === undefined || b === undefined || this.regionOf(a) === this.regionOf(b)) return undefined;
      // The round trips take 40, 60 and 80 ms.
      const steps = this.regions.indexOf(this.regionOf(a)) + this.regions.indexOf(this.regionOf(b)) - 2;
      return ROUND_TRIP_MS / 2 + 10 * steps;
    };
    if (!plan.faults.includes("lag") && !plan.faults.includes("stall")) return;
    this.network.packets.rules.push(({ from, to }) => {
      if (this.#lags.size === 0) return 0;
      const [a, b] = [this.find(from), this.find(to)];
      if (a === undefined || b === undefined || this.regionOf(a) === this.regionOf(b)) return 0;
      return this.#lags.values().reduce((sum, lag) => sum + lag(a, b), 0);
    });
  }

  regionOf({ flags }: Machine): string {
    return (flags.rack ?? flags.datacenter)!;
  }
  override in(region: string): Machine[] {
    return this.members.filter((machine) => this.regionOf(machine) === region);
  }
  get primaries(): Machine[] {
    return this.members.filter(({ node }) => node?.logs.status.replicas.some(({ isPrimary }) => isPrimary));
  }
  async build(): Promise<void> {
    for (const [i, region] of REGIONS.entries()) {
      for (let count = this.plan.nodes[i]!; count > 0; count--) await this.#join(region);
      if (region === this.regions[0] && this.plan.mode !== "stretched" && !this.plan.hasDefault) await this.mergeAll();
    }
    await this.settle();
  }
  async #join(region: string): Promise<void> {
    this.members.push(await (this.plan.mode === "stretched" ? this.add("world", { rack: region }) : this.add(region)));
  }
  open({ host, clientPort: port }: Machine): Promise<Client | undefined> {
    const wire = this.plan.store === "memcached" ? memcachedWire : undefined;
    return Client.open(this.network, this.clock, { kind: "tcp", host, port }, wire);
  }
  count(name: string): void {
    this.counts[name] = 1 + (this.counts[name] ?? 0);
  }
  /** True if the region has had no fault of its own since this time. Cuts between regions don't count. */
  isHealthy(region: string, since: number): boolean {
    return !this.#isGrowing && (this.#sickUntil.get(region) ?? 0) < since &&
      !this.in(region).some((machine) => this.#busy.has(machine));
  }

  /** Resolves when the fault is over. It strikes `target` or its region. */
  async strike(fault: Fault, target: Machine, ms: number): Promise<void> {
    const region = this.regionOf(target);
    const other = this.pick(this.regions.filter((name) => name !== region));
    const isIn = (machine: Machine, name: string) => this.regionOf(machine) === name;
    this.trace(`FAULT ${fault} of ${target} in ${region} for ${ms} ms`);
    this.count("faults");
    if (fault === "cut") await this.#cutFor(ms, (a, b) => isIn(a, region) && !isIn(b, region));
    else if (fault === "partial-cut") {
      const [isAlone, peer] = [this.chance(0.6), this.chance(0.4) ? this.pick(this.in(other)) : undefined];
      this.trace(`  between ${isAlone ? target : region} and ${peer ?? other}`);
      await this.#cutFor(
        ms,
        (a, b) => (isAlone ? a === target : isIn(a, region)) && (peer ? b === peer : isIn(b, other)),
      );
    } else if (fault === "lag") {
      const lagMs = 50 + this.random.below(250);
      await this.#lagFor(ms, (from, to) => from === target || to === target ? lagMs : 0);
    } else if (fault === "stall") {
      // Its requests arrive after a move has stopped waiting for them.
      const lagMs = DRAIN_MS + this.random.below(2000);
      await this.#lagFor(300, (from) => from === target ? lagMs : 0);
    } else if (fault === "skew") {
      this.clockOffsets[this.machines.indexOf(target)] = this.random.below(2 * SKEW_MS) - SKEW_MS;
    } else if (fault === "growth") await this.#grow(region);
    else if (fault === "kill") await this.#sicken([target], () => this.#restart([target], ms));
    else if (fault === "freeze") {
      const frozen = ["stretched", "failover"].includes(this.plan.mode) ? this.in(region) : [target];
      await this.#sicken(frozen, () => (frozen.forEach(({ process }) => process!.block(ms)), this.sleep(ms)));
    } else {
      // The region comes back alone, with nothing but its files.
      const downMs = 100 + this.random.below(ms);
      const cut = this.sleep(downMs).then(() => this.#cutFor(3000, (a, b) => isIn(a, region) && !isIn(b, region)));
      await this.#sicken(this.in(region), () => this.#restart(this.in(region), downMs));
      await cut;
    }
  }
  async #lagFor(ms: number, lag: (from: Machine, to: Machine) => number): Promise<void> {
    this.#lags.add(lag);
    await this.sleep(ms);
    this.#lags.delete(lag);
  }
  async #cutFor(ms: number, separates: (a: Machine, b: Machine) => boolean): Promise<void> {
    const apply = () => this.partition((a, b) => this.#cuts.values().some((cut) => cut(a, b)));
    this.#cuts.add(separates);
    apply();
    await this.sleep(ms);
    this.#cuts.delete(separates);
    apply();
    this.trace("a cut ends");
  }
  async #sicken(machines: readonly Machine[], fault: () => Promise<void>): Promise<void> {
    if (machines.some((machine) => this.#busy.has(machine))) return;
    for (const machine of machines) this.#busy.add(machine);
    await fault();
    for (const machine of machines) this.#busy.delete(machine);
    this.#sickUntil.set(this.regionOf(machines[0]!), this.clock.now() + RECOVERY_MS);
  }
  async #restart(machines: readonly Machine[], downMs: number): Promise<void> {
    for (const machine of machines) machine.kill();
    await this.sleep(downMs);
    await Promise.all(machines.map((machine) => this.start(machine)));
  }
  async #grow(region: string): Promise<void> {
    if (this.#growths++ > 0) return;
    this.#isGrowing = true;
    if (this.plan.mode !== "failover") await this.#join(region);
    else this.members.push(await this.add(region, { join: this.in(region)[0]!.host }));
    const isSettled = ({ node }: Machine) =>
      node?.topology.owners.length === this.members.length && node.logs.status.hasAllKeys &&
      node.topology.replicaSets.replicaSets.every(({ learners = [] }) => learners.length === 0);
    if (!await this.until(() => this.members.every(isSettled), 120_000)) this.report("stuck", "the ring still changes");
    this.#isGrowing = false;
    for (const name of this.regions) this.#sickUntil.set(name, this.clock.now() + RECOVERY_MS);
  }
}
