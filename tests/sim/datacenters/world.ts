/** The datacenters of a plan, with a client and the faults for each. */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { datacenterOf } from "../../../core/replication/cluster/epochs.ts";
import type { SeededRandom } from "../../../core/system/random.ts";
import type { RespReply } from "../../support/resp_value.ts";
import { racks, SimCluster } from "../../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../../support/sim_memcached.ts";
import type { Plan } from "./plan.ts";
import type { TimedCommand, Words } from "./reference.ts";

export type { Words };
export type Time = Pick<TimedCommand, "timestamp" | "epoch">;

const SKEW_MS = 400;
/** An eighth of it is for the log: about 150 entries. */
const SMALL_HEAP_BYTES = 80_000;
const SMALL_BACKLOG_BYTES = 2_000;
/** It has room for all writes that a run doesn't overwrite. */
const COMPACTED_BACKLOG_BYTES = 130_000;

export class Datacenters implements AsyncDisposable {
  readonly testsAgain = true;
  /** The links that are cut, as pairs of datacenters. */
  #cuts: (readonly [number, number])[] = [];
  /** By datacenter, the time of the last entry that `timeOfLastWrite` has found. */
  readonly #lastWrites: number[] = [];

  private constructor(readonly cluster: SimCluster, readonly plan: Plan) {}

  static async start(plan: Plan, seed: number, random: SeededRandom): Promise<Datacenters> {
    const names = ["asia", "eu", "us"].slice(0, plan.datacenters);
    if (plan.isMirrored) names.reverse();
    const overflows = plan.faults.includes("overflow");
    const cluster = await SimCluster.start(names.flatMap((name) => racks(plan.racks, 1, name)), {
      seed,
      delayMs: 1,
      remoteDelayMs: 30,
      splitsOnceIn: 8,
      hasDisks: plan.store === "file",
      hasRedis: plan.store === "redis",
      hasMemcached: plan.store === "memcached-server",
      // Only the files of a cache lose entries.
      hasBacklogFiles: plan.store === "file" || plan.store === "memcached-server" ||
        (plan.store === "redis" && !overflows),
      ...plan.faults.includes("spill") && { heapLimitBytes: SMALL_HEAP_BYTES },
      ...overflows && { heapLimitBytes: SMALL_HEAP_BYTES, archiveBytes: seed % 2 * SMALL_BACKLOG_BYTES },
      conf: {
        replication: "ordered",
        ...overflows && plan.store === "file" && { maxMemoryBytes: 2 ** 30, maxMemoryPolicy: "allkeys-lru" },
        ...plan.faults.includes("spill") && { backlogBytes: COMPACTED_BACKLOG_BYTES },
        holdUpgrade: plan.isHeld === true,
        readConsistency: Consistency.Quorum,
        writeConsistency: Consistency.Quorum,
        dataStore: plan.store.startsWith("memcached") ? "memcached" : "redis",
      },
    });
    const world = new Datacenters(cluster, plan);
    for (const datacenter of plan.faults.includes("skew") ? world.numbers : []) {
      const offset = random.below(2 * SKEW_MS) - SKEW_MS;
      for (const node of world.nodesOf(datacenter)) cluster.clockOffsets[node] = offset;
    }
    await cluster.ready();
    await cluster.clock.run(2000);
    return world;
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }

  get numbers(): number[] {
    return [0, 1, 2].slice(0, this.plan.datacenters);
  }
  nodesOf(datacenter: number): number[] {
    return Array.from({ length: this.plan.racks }, (_, rack) => datacenter * this.plan.racks + rack);
  }
  #replicaAt(node: number) {
    return this.cluster.nodes[node]!.running.node.logs.status.replicas[0];
  }
  #primaryOf(datacenter: number): number | undefined {
    return this.nodesOf(datacenter).find((node) => this.#replicaAt(node)?.isPrimary);
  }

  // ---- Clients
  call(datacenter: number, words: Words): Promise<RespReply> {
    return this.callAll(datacenter, [words]);
  }
  /** Returns the last reply. */
  async callAll(datacenter: number, commands: readonly Words[]): Promise<RespReply> {
    const client = await this.cluster.connect(this.nodesOf(datacenter).at(-1)!);
    const reply = (await client.pipeline(commands)).at(-1);
    client.close();
    return reply!;
  }
  async callMemcached(datacenter: number, request: string): Promise<string[]> {
    const client = await connectMemcached(this.cluster, this.nodesOf(datacenter).at(-1)!);
    const lines = await callMemcached(this.cluster, client, `${request}\r\n`);
    client.connection.close();
    return lines;
  }
  /** The timestamp of the write that has just been answered, whether or not it has changed something. */
  timeOfLastWrite(datacenter: number, key: string): Time {
    const { log, node, replicaSet } = this.#replicaAt(this.#primaryOf(datacenter)!)!;
    const { epoch } = log.epoch;
    for (let position = log.end; position > log.oldest; position--) {
      const { id, timestamp, request, effects } = log.at(position);
      if (datacenterOf(id.epoch) !== replicaSet.datacenter || request === undefined) continue;
      if (timestamp <= (this.#lastWrites[datacenter] ?? 0)) break;
      if (!effects.some(({ keys }) => keys.includes(key))) continue;
      return { timestamp: this.#lastWrites[datacenter] = timestamp, epoch: id.epoch };
    }
    return { timestamp: node.timestamps.next(), epoch };
  }
  /** True if no node tells its operator that the datacenters are out of sync. */
  get claimsToBeInSync(): boolean {
    return this.cluster.nodes.every(({ running }) => running.node.datacenters.statuses.length === 0);
  }

  // ---- Faults
  cut(a: number, b: number): void {
    this.#cuts.push([a, b]);
    this.#applyCuts();
  }
  isolate(datacenter: number): void {
    for (const other of this.numbers) if (other !== datacenter) this.cut(datacenter, other);
  }
  #applyCuts(): void {
    for (const link of this.#cuts) this.#forLinks(link, (a, b) => this.cluster.cut(a, b));
  }
  heal(): void {
    for (const link of this.#cuts.splice(0)) this.#forLinks(link, (a, b) => this.cluster.heal(a, b));
  }
  #forLinks([one, other]: readonly [number, number], visit: (a: number, b: number) => void): void {
    for (const a of this.nodesOf(one)) for (const b of this.nodesOf(other)) visit(a, b);
  }
  /** Kills the primary, and starts it again once it has a successor. */
  async failOver(datacenter: number): Promise<void> {
    const node = this.#primaryOf(datacenter)!;
    await this.cluster.crash(node);
    await this.cluster.clock.run(1500);
    await this.#startAgain(node, datacenter);
  }
  /** Restarts the nodes of a datacenter cleanly, one at a time. */
  async restart(datacenter: number): Promise<void> {
    for (const node of this.nodesOf(datacenter)) {
      await this.cluster.stop(node);
      await this.#startAgain(node, datacenter);
    }
  }
  async #startAgain(node: number, datacenter: number): Promise<void> {
    const { cluster } = this;
    await cluster.restart(node);
    this.#applyCuts();
    const isComplete = () => this.#replicaAt(node)?.log.canVote === true && this.#primaryOf(datacenter) !== undefined;
    await cluster.clock.until(isComplete);
    await cluster.clock.run(500);
  }
}
