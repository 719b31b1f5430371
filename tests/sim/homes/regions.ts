/** Clusters with `--host` in several distant datacenters, for the scenarios of homes. */
import { assert } from "@std/assert";
import type { Settings } from "../../../conf/options/settings.ts";
import { type HomeOutcome, keysOfRule, MERGED } from "../../../core/contracts/homes.ts";
import type { Machine } from "../operator/machine.ts";
import { captureConsole } from "../operator/simulate.ts";
import { type Layout, type ViolationKind, type Volume, World } from "../operator/world.ts";

/** Between datacenters. */
export const ROUND_TRIP_MS = 60;

export interface RegionOptions {
  /** The number of nodes in each datacenter. */
  readonly nodes?: Readonly<Record<string, number>>;
  readonly store?: Layout["store"];
  readonly flags?: Settings;
  /** By default, the scenario begins with `dynomite merge --all`. */
  readonly isExact?: boolean;
  /** For tests of the longest wait. By default, folders are so slow that a write waits 50 ms for a new segment. */
  readonly fsyncMs?: number;
  /** Lets a test limit the bandwidth of connections that are already open. */
  readonly hasPackets?: boolean;
}

export class Regions<Kind extends string = ViolationKind> extends World<Kind> {
  readonly #flags: Settings;
  readonly #fsyncMs: number | undefined;

  constructor(
    { store = "file", flags = {}, fsyncMs, hasPackets }: RegionOptions,
    seed = 1,
    print?: (line: string) => void,
  ) {
    super({ copies: 3, nodes: 3, store, commands: "same" }, seed, print, 0.25);
    this.#flags = flags;
    this.#fsyncMs = fsyncMs;
    if (hasPackets) this.network.packets.rules.push(() => 0);
    const datacenterOf = (host: string) => this.find(host)?.flags.datacenter;
    this.network.delayBetween = (from, to) => {
      const [a, b] = [datacenterOf(from), datacenterOf(to)];
      return a === undefined || b === undefined || a === b ? undefined : ROUND_TRIP_MS / 2;
    };
  }

  override createVolume(): Volume {
    const [volume, ms] = [super.createVolume(), this.#fsyncMs];
    if (ms !== undefined) Object.assign(volume.store, { flushMs: { file: ms, folder: ms } });
    return volume;
  }

  in(datacenter: string): Machine[] {
    return this.machines.filter(({ flags }) => flags.datacenter === datacenter);
  }
  async add(datacenter: string, flags: Settings = {}): Promise<Machine> {
    const [first, machine] = [this.machines[0], this.addMachine()];
    machine.flags = { secret: this.secret, datacenter, ...first && { join: first.host }, ...this.#flags, ...flags };
    await this.start(machine);
    this.cluster ??= machine.node!.map.cluster;
    assert(await this.until(() => this.owners.includes(machine), 120_000));
    return machine;
  }
  async start(machine: Machine): Promise<void> {
    machine.start();
    const isReady = () => machine.node !== undefined && machine.node.insight.whyNotReady() === undefined;
    assert(await this.until(isReady, 120_000), machine.process!.error ?? machine.node?.insight.whyNotReady());
  }
  /** Resolves when no ring change is left to do. */
  async settle(): Promise<void> {
    const isSettled = ({ node }: Machine) =>
      node!.topology.owners.length === this.machines.length && node!.logs.status.hasAllKeys &&
      node!.topology.replicaSets.replicaSets.every(({ learners = [] }) => learners.length === 0);
    assert(await this.until(() => this.machines.every(isSettled), 300_000));
    await this.sleep(2000);
  }
  /** Cuts this datacenter off from the others. Without one, heals all links. */
  cut(datacenter?: string): void {
    this.isolate(datacenter === undefined ? [] : this.in(datacenter));
  }

  /** `rule` is a name such as `prefix bull:`, `db 1` or `all`. */
  home(
    machine: Machine,
    rule: string,
    home: string | null,
    isForced = false,
    successors?: readonly string[],
    only?: readonly string[] | null,
  ): Promise<HomeOutcome> {
    return machine.node!.homeMoves.change({ keys: keysOfRule(rule), home, isForced, successors, only }, "a test");
  }
  mergeAll(): Promise<void> {
    return this.mustHome(this.machines[0]!, "all", MERGED);
  }
  async mustHome(...args: Parameters<Regions["home"]>): Promise<void> {
    const outcome = await this.home(...args);
    assert(!("failure" in outcome), JSON.stringify(outcome));
  }
  /** Returns the result of `task`, and its duration in round trips. */
  async timed<T>(task: () => Promise<T>): Promise<[T, number]> {
    const since = this.clock.now();
    return [await task(), (this.clock.now() - since) / ROUND_TRIP_MS];
  }
}

export function testInRegions(name: string, options: RegionOptions, test: (world: Regions) => Promise<void>): void {
  Deno.test(name, async () => {
    const world = new Regions(options);
    using _output = captureConsole(() => {});
    const run = async () => {
      for (const [datacenter, count] of Object.entries(options.nodes ?? { eu: 3, us: 3 })) {
        for (let i = 0; i < count; i++) await world.add(datacenter);
        if (!options.isExact && world.machines.length === count) await world.mergeAll();
      }
      await world.settle();
      await test(world);
    };
    await world.check(run(), 3_600_000);
  });
}

/** Sends a pipeline on a new connection, and returns the replies as text. Words are separated by spaces. */
export async function callAll(machine: Machine, ...commands: (string | readonly string[])[]): Promise<string[]> {
  using client = await machine.connect();
  const replies = await client!.pipeline(commands.map((one) => typeof one === "string" ? one.split(" ") : [...one]));
  return commands.map((_, i) => i < replies.length ? textOf(replies[i]) : "no reply");
}
/** Returns the last reply of `callAll`. */
export async function call(...args: Parameters<typeof callAll>): Promise<string> {
  return (await callAll(...args)).at(-1)!;
}
export function textOf(reply: unknown): string {
  return typeof reply === "string" ? reply : JSON.stringify(reply ?? null);
}
