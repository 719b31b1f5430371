/** A cluster with `--host` whose nodes have unequal memory limits, and its one client. */
import { assert } from "@std/assert";
import type { EmbeddedDataStore, Engine } from "../../../core/storage/embedded/mod.ts";
import type { EvictionPolicy } from "../../../core/storage/embedded/settings.ts";
import { type Command, describeReply } from "../../support/concurrent_client.ts";
import type { Machine } from "../operator/machine.ts";
import { World } from "../operator/world.ts";

export const KB = 1024;

export function engineOf({ node }: Machine): Engine {
  return (node!.dataStore as EmbeddedDataStore).engine;
}

export class Cluster {
  readonly limits = new Map<Machine, number>();

  private constructor(readonly world: World, readonly policy: EvictionPolicy) {}

  /** Founds a cluster with one node for each limit, and runs `use`. */
  static async run<T>(
    { limits, policy, seed }: { limits: readonly number[]; policy: EvictionPolicy; seed: number },
    use: (cluster: Cluster) => Promise<T>,
  ): Promise<T> {
    const world = new World({ copies: 3, nodes: limits.length, store: "file", commands: "same" }, seed);
    const cluster = new Cluster(world, policy);
    return await world.check(cluster.add(limits).then(() => use(cluster)), Infinity);
  }

  async add(limits: readonly number[]): Promise<void> {
    for (const limit of limits) this.start(this.world.addMachine(), limit);
    await this.ready();
    this.world.cluster = this.world.machines[0]!.node!.map.cluster;
  }
  start(machine: Machine, limit = this.limits.get(machine)!): void {
    this.limits.set(machine, limit);
    machine.start({
      secret: this.world.secret,
      join: "10.0.0.1,10.0.0.2,10.0.0.3",
      data_store_maxmemory: `${limit}`,
      data_store_maxmemory_policy: this.policy,
    });
  }
  async ready(): Promise<void> {
    const { machines } = this.world;
    const isReady = ({ node }: Machine) =>
      node?.topology.owners.length === machines.length && node.insight.whyNotReady() === undefined;
    assert(await this.world.until(() => machines.every(isReady), 120_000), "the nodes aren't ready");
  }
  /** Changes one node's limit, as a reload does. */
  setLimit(machine: Machine, bytes: number): void {
    this.limits.set(machine, engineOf(machine).settings.values.maxmemory = Math.floor(bytes));
  }

  /** The memory of a node's keys, as a fraction of its limit. */
  useOf(machine: Machine): number {
    return engineOf(machine).arena.usedBytes / this.limits.get(machine)!;
  }
  get fullest(): Machine {
    return this.world.serving.reduce((a, b) => this.useOf(b) > this.useOf(a) ? b : a);
  }
  checkLimits(useMax: number, when: string): void {
    const use = this.useOf(this.fullest);
    assert(use <= useMax, `${when}, ${this.fullest} uses ${use.toFixed(2)} times its limit`);
  }
  /** The epochs that the running nodes have begun. */
  async countEpochs(): Promise<number> {
    const pages = await Promise.all(this.world.serving.map((machine) => machine.adminClient().get("/metrics")));
    return pages.reduce((sum, { body }) => sum + Number(/^dynomite_epochs_total (\d+)/m.exec(body)![1]), 0);
  }

  async send(commands: readonly Command[]): Promise<string[]> {
    using client = await this.world.pick(this.world.serving).connect();
    const replies = await client!.pipeline(commands);
    return commands.map((_, i) => describeReply(replies[i]));
  }
}
