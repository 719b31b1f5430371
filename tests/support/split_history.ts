/**
 * A random history of MSET, DEL, MGET, EXISTS and single-key commands over several key ranges, with `atomic_commands`
 * and the faults of faulty_run.ts. It must be linearizable, and a request that may be retried must have had no effect.
 */
import { assertEquals } from "@std/assert";
import {
  findViolation,
  type Operation,
  PRESENT,
  type ReadsAndWrites,
} from "../../conf/tools/torture/linearizability.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Faults } from "./cluster_faults.ts";
import { runWithFaults, type Workload } from "./faulty_run.ts";
import type { RespValue } from "./resp_value.ts";
import { racks, type SimClient, SimCluster } from "./sim_cluster.ts";

const CLIENTS = 8;
/** The check's time grows quickly with the length of a history, so the clients move on to other keys. */
const HISTORY_LENGTH = 24;

interface Call {
  readonly words: readonly string[];
  readonly keys: readonly string[];
  readonly writes: ReadsAndWrites["writes"];
  readonly startMs: number;
  reply?: { readonly value: RespValue; readonly at: number };
}

export async function runSplitHistory(seed: number, rackCount: 1 | 3, steps = 40, atomicCommands = true) {
  const random = new SeededRandom(seed * 41 + 3);
  const datastore = (["memory", "file", "server"] as const)[rackCount === 1 ? 1 + seed % 2 : seed % 3]!;
  const [perRack, changesRing] = [random.below(4) === 0 ? 3 : 2, random.below(4) === 0];
  await using cluster = await SimCluster.start(racks(rackCount, perRack), {
    seed,
    hasDisks: datastore === "file",
    hasRedis: datastore === "server",
    delayMs: 1,
    jitterMs: 1 + random.below(8),
    conf: {
      readConsistency: Consistency.Quorum,
      writeConsistency: Consistency.Quorum,
      atomicCommands,
      ...changesRing && { enableGossip: true, gossipIntervalMs: 500 },
    },
  });
  await cluster.ready();
  const clients = new Clients(cluster, random, rackCount * perRack);
  const restartsAll = datastore !== "memory";
  await runWithFaults(cluster, clients, random, { rackCount, perRack, steps, changesRing, restartsAll, groups: [] });
  return { acknowledged: await clients.check() };
}

class Clients implements Workload {
  readonly #histories: Call[][] = [[]];
  #clients: { readonly connection: SimClient; readonly calls: Call[] }[] = [];

  constructor(readonly cluster: SimCluster, readonly random: SeededRandom, readonly nodeCount: number) {}

  get isAnswered(): boolean {
    this.#collect();
    return this.#clients.every(({ calls }) => calls.length === 0);
  }
  async send(faults: Faults): Promise<void> {
    const { cluster, random } = this;
    this.#collect();
    for (let missing = CLIENTS - this.#clients.length; missing > 0; missing--) {
      const node = random.below(this.nodeCount);
      if (!faults.state.has(node)) this.#clients.push({ connection: await cluster.connect(node), calls: [] });
    }
    for (const { connection, calls } of this.#clients.filter(({ calls }) => calls.length === 0)) {
      do calls.push(this.#nextCall()); while (random.below(4) === 0);
      connection.send(calls.map(({ words }) => [...words]));
      await cluster.clock.run(random.next() * 4);
    }
  }
  #collect(): void {
    for (const { connection: { arrived, arrivedAt }, calls } of this.#clients) {
      while (arrived.length > 0) calls.shift()!.reply = { value: arrived.shift()!, at: arrivedAt.shift()! };
    }
    this.#clients = this.#clients.filter(({ connection }) => !connection.ended);
  }
  #nextCall(): Call {
    const { random } = this;
    if (this.#histories.at(-1)!.length === HISTORY_LENGTH) this.#histories.push([]);
    const history = this.#histories.at(-1)!;
    const names = ["MSET", "MSET", "MSET", "MGET", "MGET", "MGET", "MGET", "DEL", "EXISTS", "SET", "GET"];
    const name = names[random.below(names.length)]!;
    const all = keysOf(this.#histories.length - 1);
    const keys = name === "SET" || name === "GET" ? [all[random.below(4)]!] : all.toSpliced(random.below(6), 1);
    const value = name.endsWith("SET") ? `v${history.length}` : name === "DEL" ? null : undefined;
    const words = [name, ...keys.flatMap((key) => value ? [key, value] : key)];
    const writes = value === undefined ? {} : Object.fromEntries(keys.map((key) => [key, value]));
    history.push({ words, keys, writes, startMs: this.cluster.clock.now() });
    return history.at(-1)!;
  }

  /** Returns the number of acknowledged requests. */
  async check(): Promise<number> {
    const { clock } = this.cluster;
    const reader = await this.cluster.connect(0);
    let acknowledged = 0;
    for (const [i, history] of this.#histories.entries()) {
      const [keys, startMs] = [keysOf(i), clock.now()];
      const value = (await reader.pipeline([["MGET", ...keys]]))[0]!;
      assertEquals(value.items?.length, keys.length, value.text);
      const last = { words: ["MGET"], keys, writes: {}, startMs, reply: { value, at: clock.now() } };
      const operations = [...history, last].flatMap(operationsOf);
      assertEquals(findViolation(operations), undefined, "the history isn't linearizable");
      acknowledged += operations.filter(({ endMs }) => endMs < Infinity).length - 1;
    }
    return acknowledged;
  }
}

function keysOf(history: number): string[] {
  return [0, 1, 2, 3].map((i) => `${(4 * history + i) * 7919}:key`);
}

function operationsOf({ words: [name], keys, writes, startMs, reply }: Call): Operation[] {
  if (reply === undefined || reply.value.type === "-") {
    return reply?.value.text.startsWith("LOADING ") ? [] : [{ reads: {}, writes, startMs, endMs: Infinity }];
  }
  const { value, at: endMs } = reply;
  const count = value.type === ":" ? Number(value.text) : undefined;
  const values = name!.endsWith("GET")
    ? (value.items ?? [value]).map(({ type, text }) => type === "$" ? text : null)
    : count === 0 || count === keys.length
    ? keys.map(() => count === 0 ? null : PRESENT)
    : [];
  return [{ reads: Object.fromEntries(values.map((value, i) => [keys[i], value])), writes, startMs, endMs }];
}
