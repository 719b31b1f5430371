/** Regions whose links have a bandwidth, and their clients. */
import { sumOfBacklogs } from "../../../core/reports/datacenter_status.ts";
import { type Client, type Command, describeReply, isFailure } from "../../support/concurrent_client.ts";
import { Regions, ROUND_TRIP_MS } from "../homes/regions.ts";
import type { Plan, ViolationKind } from "./plan.ts";

/** The share of a link that the steady writes of one region use. */
export const STEADY_SHARE = 0.1;
const STEADY_MS = 200;
const VALUE_BYTES = 10_000;
/** A large value has this long for its reply. */
const REPLY_MS = 60_000;

export class LinksWorld extends Regions<ViolationKind> {
  readonly regions: readonly string[];
  /** By pair of regions, such as `eu us`: the bytes that its link has carried. */
  readonly carried = new Map<string, () => number>();
  /** False while the home of the locks may be unreachable. */
  isHomeLinked = true;
  increments = 0;
  #isOver = false;
  #keys = 0;

  constructor(readonly plan: Plan, seed: number, print?: (line: string) => void) {
    super({ store: plan.store, fsyncMs: 1 }, seed, print);
    this.regions = Object.keys(plan.nodes);
    // Streams that begin without a rule never learn of packets.
    this.network.packets.rules.push(() => 0);
  }

  async build(): Promise<void> {
    for (const [region, count] of Object.entries(this.plan.nodes)) {
      for (let i = 0; i < count; i++) await this.add(region);
      if (this.machines.length === count) await this.mergeAll();
    }
    await this.settle();
    await this.mustHome(this.machines[0]!, "prefix home:", "eu");
    const hostsIn = (region: string) => this.in(region).map(({ host }) => host);
    for (const [i, one] of this.regions.entries()) {
      for (const other of this.regions.slice(i + 1)) {
        const carried = this.network.packets.limitBetween(hostsIn(one), hostsIn(other), this.plan.bytesPerSecond);
        this.carried.set(`${one} ${other}`, carried);
      }
    }
  }
  async connect(region: string): Promise<Client> {
    return (await this.pick(this.in(region)).connect())!;
  }
  /** Runs a command that must succeed, and returns its reply. */
  async must(client: Client, ...command: Command): Promise<string> {
    await client.send([command]);
    const [reply] = await client.receive(1, REPLY_MS);
    if (isFailure(reply)) throw new Error(`${command.slice(0, 2).join(" ")}: ${describeReply(reply)}`);
    return String(reply);
  }
  /** Text that compression shrinks by only a quarter. */
  noise(bytes: number): string {
    return Uint8Array.from({ length: Math.floor(0.75 * bytes) }, () => this.random.below(256)).toBase64();
  }
  async write(region: string, bytes: number): Promise<void> {
    using client = await this.connect(region);
    for (let left = bytes; left > 0; left -= VALUE_BYTES) {
      await this.must(client, "SET", `key:${this.#keys++}`, this.noise(VALUE_BYTES));
    }
  }
  /** Returns the ms until `to` has what `from` has acknowledged so far; Infinity after `limitMs`. */
  async timeArrival(from: string, to: string, limitMs: number): Promise<number> {
    using writer = await this.connect(from);
    using reader = await this.connect(to);
    const [key, since] = [`mark:${this.#keys++}`, this.clock.now()];
    await this.must(writer, "SET", key, "1");
    const hasArrived = async () => await this.must(reader, "EXISTS", key) === "1";
    return await this.until(hasArrived, limitMs, 50) ? this.clock.now() - since : Infinity;
  }
  /** What the nodes of one region report as missing in another. */
  backlog(region: string, other: string) {
    return sumOfBacklogs(this.in(region).flatMap(({ node }) => node!.logs.status.backlogOf(other, 0) ?? []));
  }

  /** Starts the steady writers, and a distant client of the home. Returns a function that stops them. */
  startClients(): () => Promise<unknown> {
    const tasks = [...this.regions.map((region) => this.#writeSteadily(region)), this.#takeLocks()];
    tasks.forEach((task) => this.spawn(task));
    return () => (this.#isOver = true, Promise.all(tasks));
  }
  async #writeSteadily(region: string): Promise<void> {
    using client = await this.connect(region);
    const bytes = STEADY_SHARE * this.plan.bytesPerSecond * STEADY_MS / 1000;
    for (; !this.#isOver; await this.sleep(STEADY_MS)) {
      await this.must(client, "SET", `page:${region}`, this.noise(bytes));
      await this.must(client, "INCR", "counter");
      this.increments++;
    }
  }
  async #takeLocks(): Promise<void> {
    using client = await this.connect("us");
    for (; !this.#isOver; await this.sleep(STEADY_MS)) {
      if (!this.isHomeLinked) continue;
      const since = this.clock.now();
      const reply = await client.call("SET", `home:${this.#keys++}`, "1", "NX");
      const ms = this.clock.now() - since;
      if (this.isHomeLinked && (isFailure(reply) || ms > ROUND_TRIP_MS + 100)) {
        this.report("slow-request", `${describeReply(reply)} after ${Math.round(ms)} ms`);
      }
    }
  }
}
