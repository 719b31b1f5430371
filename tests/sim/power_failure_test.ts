/**
 * Whole nodes at `dc_quorum`, with their files on disks that lose, tear and reorder what wasn't flushed. While clients
 * append to lists, one machine loses power or all do, and others are killed or stopped. The nodes come back in any
 * order. Then the cluster must go on by itself, with equal replicas that have each element once, and:
 *
 * - every acknowledged element, if one machine has lost power, or with `data_store_sync: full`;
 * - otherwise each one that any disk has kept, and with `normal` those that are older than two seconds.
 *
 * `DYNOMITE_SIM_SEEDS=2000` runs 2,000 seeds. The name of a test contains its seed.
 */
import { assertEquals, assertMatch } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import type { ReplicaSetReport } from "../../core/frontend/node_view.ts";
import { type EmbeddedDataStore, Engine } from "../../core/storage/embedded/mod.ts";
import { readValue } from "../../core/storage/embedded/values.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { DATA_FILE, type NodeLocation, racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { simSeeds } from "../support/sim_seeds.ts";

const KEYS = ["a", "b", "c", "d"];
/** With `normal`, a write is on the disk after this time. */
const FLUSHED_MS = 2000;

async function start(locations: readonly NodeLocation[], seed: number, conf: Partial<Conf> = {}): Promise<SimCluster> {
  const levels = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  const options = { seed, hasDisks: true, delayMs: 1, conf: { replication: "ordered", ...levels, ...conf } } as const;
  const cluster = await SimCluster.start(locations, options);
  await untilComplete(cluster);
  return cluster;
}

/** Waits until each replica set has a primary that a majority has elected, and all replicas have its log. */
function untilComplete(cluster: SimCluster): Promise<void> {
  const isComplete = ({ primary, isDegraded, replicas }: ReplicaSetReport) =>
    primary !== undefined && !isDegraded && replicas.every(({ lag }) => lag === undefined);
  return cluster.clock.until(
    () =>
      cluster.nodes.every(({ running: { node: { logs } } }) =>
        logs.status.hasCaughtUp && logs.report()?.replicaSets.every(isComplete)
      ),
    30_000,
  );
}

function listsOf(engine: Engine): Map<string, string[]> {
  const dataset = engine.dataset(0);
  const lists = new Map<string, string[]>();
  for (const key of KEYS) {
    if (dataset.keyspace.peek(encode(key)) !== 0) {
      lists.set(
        key,
        readValue(dataset).elements.map((bytes) => decode(bytes)),
      );
    }
  }
  return lists;
}

class Run {
  readonly #cluster: SimCluster;
  readonly #random: SeededRandom;
  readonly #level: Conf["dataStoreSync"];
  readonly #down = new Set<number>();
  /** Writes without a reply. Each has a client of its own. */
  #pending: { readonly client: SimClient; readonly element: string }[] = [];
  /** The elements that must be kept, with the time of their acknowledgement. */
  readonly #acknowledged = new Map<string, number>();
  #count = 0;

  constructor(cluster: SimCluster, seed: number, level: Conf["dataStoreSync"]) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed * 13 + 5);
    this.#level = level;
  }

  async round(): Promise<void> {
    const random = this.#random;
    await this.#write(this.#pick(20, 20, 200, 2500));
    const [first, ...others] = this.#shuffled([...this.#cluster.nodes.keys()]) as [number, ...number[]];
    // This node keeps its vote, and lacks the writes that follow.
    if (random.below(2) === 0) {
      await this.#end(others.pop()!, "stop");
      await this.#write(this.#pick(20, 200, 1200));
    }
    const isEverywhere = random.below(2) === 0;
    const failedAt = this.#cluster.clock.now();
    await this.#end(first, "power");
    for (const index of others) {
      const how = isEverywhere ? "power" : this.#pick("stop", "kill", undefined);
      if (!isEverywhere) await this.#write(this.#pick(0, 20, 300));
      if (how !== undefined) await this.#end(index, how);
    }
    this.#collectReplies();
    if (isEverywhere && this.#level !== "full") this.#forgetUnflushed(failedAt);
    for (const index of this.#shuffled([...this.#down])) {
      await this.#cluster.crash(index);
      await this.#cluster.restart(index);
      this.#down.delete(index);
      await this.#write(this.#pick(0, 100, 300, 1500));
    }
    await this.#check();
  }
  #pick<const T>(...values: readonly T[]): T {
    return values[this.#random.below(values.length)]!;
  }
  #shuffled(values: number[]): number[] {
    return values.map((value) => [this.#random.next(), value] as const).sort(([a], [b]) => a - b).map(([, value]) =>
      value
    );
  }

  async #end(index: number, how: "stop" | "kill" | "power"): Promise<void> {
    const cluster = this.#cluster;
    if (how === "power") return await this.#losePower(index);
    this.#down.add(index);
    await (how === "stop" ? cluster.stop(index) : cluster.crash(index));
  }
  /** The power fails within one of the next operations of the disk. Other nodes get an error, or hear nothing. */
  async #losePower(index: number): Promise<void> {
    const disk = this.#cluster.disks[index]!;
    const { host } = this.#cluster.nodes[index]!;
    const fail = () => {
      disk.onStep = undefined;
      disk.losePower();
      if (this.#random.below(2) === 0) host.crash();
      else host.freeze();
      this.#down.add(index);
    };
    let stepsLeft = this.#random.below(8);
    disk.onStep = () => void (stepsLeft-- === 0 && fail());
    await this.#write(10);
    if (!this.#down.has(index)) fail();
  }

  /** Lets time pass, while clients write through the nodes that are up. */
  async #write(ms: number): Promise<void> {
    const cluster = this.#cluster;
    const writes = ms === 0 ? 0 : 5;
    for (let i = 0; i < writes; i++) {
      const up = [...cluster.nodes.keys()].filter((index) => !this.#down.has(index));
      if (up.length > 0) {
        const client = await cluster.connect(this.#pick(...up));
        const element = `${++this.#count}`.padEnd(this.#pick(4, 60, 300), ".");
        client.send([["RPUSH", this.#pick(...KEYS), element]]);
        this.#pending.push({ client, element });
      }
      await cluster.clock.run(ms / writes);
      this.#collectReplies();
    }
  }
  #collectReplies(): void {
    this.#pending = this.#pending.filter(({ client, element }) => {
      if (client.arrived[0]?.type === ":") this.#acknowledged.set(element, client.arrivedAt[0]!);
      if (client.arrived.length === 0 && !client.ended) return true;
      client.close();
      return false;
    });
  }
  /** All machines have lost power, and with it the last writes that no disk has kept. */
  #forgetUnflushed(failedAt: number): void {
    const { clock, disks } = this.#cluster;
    const kept = new Set(disks.flatMap((disk) => {
      const { files } = disk.afterPowerFailure(1);
      return [...listsOf(new Engine({ files, path: DATA_FILE, clock, random: this.#random })).values()].flat();
    }));
    for (const { client } of this.#pending.splice(0)) client.close();
    for (const [element, acknowledgedAt] of this.#acknowledged) {
      const isFlushed = this.#level === "normal" && acknowledgedAt < failedAt - FLUSHED_MS;
      if (!isFlushed && !kept.has(element)) this.#acknowledged.delete(element);
    }
  }

  async #check(): Promise<void> {
    const cluster = this.#cluster;
    await untilComplete(cluster);
    await cluster.clock.until(() => (this.#collectReplies(), this.#pending.length === 0));
    for (const key of KEYS) {
      const element = `${++this.#count}`;
      assertMatch(await cluster.call(this.#random.below(cluster.nodes.length), "RPUSH", key, element), /^\d+$/);
      this.#acknowledged.set(element, cluster.clock.now());
    }
    await cluster.clock.run(20);
    const lists = new Map<string, string[]>();
    const copies = new Map<string, number>();
    for (const { running } of cluster.nodes) {
      for (const [key, list] of listsOf((running.node.parts.dataStore as EmbeddedDataStore).engine)) {
        assertEquals(list, lists.get(key) ?? list, `the replicas of ${key} are equal`);
        lists.set(key, list);
        copies.set(key, (copies.get(key) ?? 0) + 1);
      }
    }
    const rackCount = new Set(cluster.nodes.map(({ conf }) => conf.rack)).size;
    assertEquals(KEYS.map((key) => copies.get(key)), KEYS.map(() => rackCount), "each rack has each key");
    const elements = [...lists.values()].flat();
    assertEquals(new Set(elements).size, elements.length, "no write was done twice");
    const lost = [...this.#acknowledged.keys()].filter((element) => !elements.includes(element));
    assertEquals(lost.map((element) => parseInt(element)), [], "no acknowledged write was lost");
  }
}

for (const seed of simSeeds(12)) {
  const level = (["full", "off", "normal", "full", "full"] as const)[seed % 5]!;
  const [rackCount, nodes] = seed % 24 === 12 ? [3, 2] : seed % 24 === 6 ? [5, 1] : seed % 6 === 1 ? [2, 1] : [3, 1];
  Deno.test(`power failures lose no acknowledged write (${rackCount} racks of ${nodes}, ${level}, seed ${seed})`, async () => {
    await using cluster = await start(racks(rackCount, nodes), seed, { dataStoreSync: level });
    const run = new Run(cluster, seed, level);
    for (let round = 0; round < (seed % 7 === 0 ? 3 : 1); round++) await run.round();
  });
}

Deno.test("a rack that has lost power and one that was down don't go on without the one that has the writes", async () => {
  await using cluster = await start(racks(3), 1, { dataStoreSync: "off" });
  await cluster.stop(2);
  assertEquals(await cluster.call(0, "INCR", "count"), "1");
  await losePower(cluster, 1);
  await cluster.stop(0);
  for (const index of [1, 2]) await cluster.restart(index);
  await cluster.clock.run(8000);
  assertMatch(await cluster.call(1, "INCR", "count"), /^-.*rack1/);
  await cluster.restart(0);
  await untilComplete(cluster);
  assertEquals(await cluster.engines("GET", "count"), ["1", "1", "1"]);
});

/** Ends all three nodes with `end`, and starts two of them. Returns the reply to a quorum write. */
async function writeWithTwoOfThree(cluster: SimCluster, end: (index: number) => Promise<void>): Promise<string> {
  assertEquals(await cluster.call(0, "INCR", "count"), "1");
  await cluster.clock.run(FLUSHED_MS);
  await Promise.all([0, 1, 2].map(end));
  for (const index of [0, 1]) await cluster.restart(index);
  await cluster.clock.run(8000);
  return await cluster.call(0, "INCR", "count");
}
function losePower(cluster: SimCluster, index: number): Promise<void> {
  cluster.disks[index]!.losePower(0);
  return cluster.crash(index);
}

Deno.test("a majority goes on after an orderly stop of all nodes", async () => {
  await using cluster = await start(racks(3), 1);
  assertEquals(await writeWithTwoOfThree(cluster, (index) => cluster.stop(index)), "2");
});

Deno.test("a majority goes on after a power failure of all machines", async () => {
  await using cluster = await start(racks(3), 1);
  assertEquals(await writeWithTwoOfThree(cluster, (index) => losePower(cluster, index)), "2");
});

for (const state of ["running", "stopped"]) {
  Deno.test(`a snapshot of a ${state} node's volume completes no majority`, async () => {
    await using cluster = await start(racks(3), 1);
    assertEquals(await cluster.call(0, "INCR", "count"), "1");
    if (state === "stopped") await cluster.stop(1);
    const snapshot = cluster.disks[1]!.afterPowerFailure(1);
    if (state === "stopped") await cluster.restart(1);
    assertEquals(await cluster.call(0, "INCR", "count"), "2");
    await cluster.clock.run(3000);
    await cluster.stop(2);
    assertEquals(await cluster.call(0, "INCR", "count"), "3");
    await Promise.all([cluster.crash(0), cluster.crash(1)]);
    cluster.disks[1] = snapshot;
    for (const index of [1, 2]) await cluster.restart(index);
    await cluster.clock.run(8000);
    assertMatch(await cluster.call(2, "GET", "count"), /^-.*rack1/);
    assertMatch(cluster.logger.lines.join("\n"), /has gone back in time.*: rack3 \(.*\) has seen newer writes/);
    await cluster.restart(0);
    await untilComplete(cluster);
    assertEquals(await cluster.engines("GET", "count"), ["3", "3", "3"]);
  });
}

Deno.test("after a power failure of all machines, the log names the missing node, which an empty one replaces by consent", async () => {
  await using cluster = await start(racks(3), 1, { dataStoreSync: "normal" });
  assertMatch(await writeWithTwoOfThree(cluster, (index) => losePower(cluster, index)), /^-.*rack3/);
  const lines = cluster.logger.lines.filter((line) => line.includes("too few replicas can vote"));
  assertMatch(lines.at(-1)!, /^warn: waiting for rack3 \(.*because rack[12] \(.*\), this node may have lost/);
  const client = await cluster.connect(1);
  await client.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_one");
  assertEquals(await client.call("INCR", "count"), "2");
  client.close();
  cluster.disks[2] = new SimDisk(new SeededRandom(1));
  await cluster.restart(2);
  await cluster.clock.run(10_000);
  assertMatch(await cluster.call(0, "GET", "count"), /^-/);
  assertEquals(cluster.nodes[0]!.running.node.ringChanges.admit("10.0.0.3:8101", true), undefined);
  await untilComplete(cluster);
  assertEquals(await cluster.call(2, "INCR", "count"), "3");
});

Deno.test("a rack that went on alone at dc_one and was then killed keeps its writes", async () => {
  const levels = { readConsistency: Consistency.One, writeConsistency: Consistency.One };
  await using cluster = await start(racks(2), 1, levels);
  await cluster.stop(0);
  await cluster.clock.run(2000);
  for (const count of ["1", "2", "3"]) assertEquals(await cluster.call(1, "INCR", "count"), count);
  await cluster.crash(1);
  await cluster.restart(1);
  await cluster.clock.run(8000);
  assertEquals(await cluster.call(1, "INCR", "count"), "4");
  await cluster.crash(1);
  for (const index of [0, 1]) await cluster.restart(index);
  await untilComplete(cluster);
  assertEquals(await cluster.engines("GET", "count"), ["4", "4"]);
});
