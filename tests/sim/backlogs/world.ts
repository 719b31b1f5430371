/** Regions with small disks and small logs, and clients that note what each key must be. */
import { SeededRandom } from "../../../core/system/random.ts";
import { type Command, describeReply, isFailure } from "../../support/concurrent_client.ts";
import { SimDisk } from "../../support/sim_disk.ts";
import { paste } from "../homes/operator.ts";
import { Regions, textOf } from "../homes/regions.ts";
import { Machine } from "../operator/machine.ts";
import type { Volume } from "../operator/world.ts";
import type { Plan, ViolationKind } from "./plan.ts";

export const DISK_BYTES = 400_000;
const UNIT_BYTES = 1024;
/** An eighth of it is for the log. */
const HEAP_BYTES = 160_000;

class MachineWithFiles extends Machine {
  override nodeParts(seed?: number) {
    return { ...super.nodeParts(seed), archive: undefined! };
  }
}

export class OutageWorld extends Regions<ViolationKind> {
  /** The reply of each read, with the elements of a collection sorted. */
  readonly expected = new Map<string, string | readonly string[] | null>();

  constructor(readonly plan: Plan, seed: number, print?: (line: string) => void) {
    super({ store: plan.store, fsyncMs: 1 }, seed, print);
    this.heapLimitBytes = HEAP_BYTES;
    // Streams that begin without a rule never learn of packets.
    this.network.packets.rules.push(() => 0);
  }
  async build(): Promise<void> {
    const { nodes, bytesPerSecond } = this.plan;
    const hostsIn = (region: string) => this.in(region).map(({ host }) => host);
    const regions = Object.keys(nodes);
    for (const [i, region] of regions.entries()) {
      for (let count = nodes[region]!; count > 0; count--) await this.add(region);
      for (const other of regions.slice(0, i)) {
        this.network.packets.limitBetween(hostsIn(region), hostsIn(other), bytesPerSecond);
      }
    }
    await this.settle();
  }
  override addMachine(host = `10.0.0.${this.machines.length + 1}`): Machine {
    this.machines.push(new MachineWithFiles(host, this));
    return this.machines.at(-1)!;
  }
  override createVolume(): Volume {
    const volume = super.createVolume();
    const disk = new SimDisk(new SeededRandom(this.random.below(2 ** 32)), UNIT_BYTES);
    disk.capacity = DISK_BYTES;
    Object.assign(volume.store, { disk });
    if (this.plan.faults.includes("blackout") && volume.store.redis !== undefined) {
      volume.store.redis.aof.settings.set("appendonly", "yes");
      Object.assign(volume.store, { flushMs: { file: 20, folder: 20 } });
    }
    return volume;
  }

  /** Returns false if the write was refused because the backlog is full. */
  async write(region: string, ...command: Command): Promise<boolean> {
    const machine = this.pick(this.in(region).filter(({ node }) => node !== undefined));
    using client = (await machine.connect())!;
    let reply = await client.call(...command);
    // A home whose nodes have all restarted during the cut needs the command that its error names.
    const mayHaveRestarted = this.in(region).length === 1 || this.plan.faults.includes("blackout");
    if (mayHaveRestarted && /confirmed that it is still the home/.test(describeReply(reply))) {
      await paste(machine, describeReply(reply));
      reply = await client.call(...command);
    }
    if (!isFailure(reply)) return true;
    if (/backlog .* is full; the request was not executed/.test(describeReply(reply))) return false;
    this.report("needless-refusal", `${region}> ${command.join(" ").slice(0, 40)}: ${describeReply(reply)}`);
    return false;
  }
  async must(region: string, ...command: Command): Promise<void> {
    if (!await this.write(region, ...command)) this.report("needless-refusal", `${region}> ${command.slice(0, 2)}`);
  }

  async set(region: string, key: string, value: string | null): Promise<void> {
    await this.must(region, ...value === null ? ["DEL", key] : ["SET", key, value]);
    this.expected.set(`GET ${key}`, value);
    // The next write is later in every region.
    await this.sleep(2);
  }
  noteIncrement(read: string): void {
    this.expected.set(read, String(Number(this.expected.get(read) ?? 0) + 1));
  }
  noteElement(read: string, element: string): void {
    this.expected.set(read, [...this.expected.get(read) ?? [], element]);
  }

  async verify(region: string, when: string): Promise<void> {
    using client = (await this.pick(this.in(region)).connect())!;
    const sorted = (value: unknown) => textOf(Array.isArray(value) ? value.toSorted() : value);
    for (const [read, value] of this.expected) {
      const reply = await client.call(...read.split(" "));
      const [found, right] = [isFailure(reply) ? describeReply(reply) : sorted(reply), sorted(value)];
      const short = (text: string) => text.replaceAll(/\.{9,}/g, "").slice(0, 300);
      if (found !== right) {
        this.report("wrong-value", `${when}, ${region}> ${short(read)}: ${short(found)}, not ${short(right)}`);
      }
    }
  }
  backlogBytesOf({ volume: { store: { disk } } }: Machine): number {
    const sizes = [...disk!.copyFiles()].map(([path, { length }]) => /backlog\/[\d.]+$/.test(path) ? length : 0);
    return sizes.reduce((sum, size) => sum + size, 0);
  }
}
