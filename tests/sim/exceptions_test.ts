/**
 * An exception at a step of executing, logging or applying a request. Afterwards, all replicas must have all of the
 * request or none of it, and all of it if the client got no error. A run without an exception lists the steps, and each
 * test draws some of them. `DYNOMITE_SIM_SEEDS=10000` takes them all.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { EffectList } from "../../core/effects/effect_list.ts";
import { decodeLatin1, encodeLatin1 } from "../../core/lib/bytes.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { EntryStore } from "../../core/replication/log/entry_store.ts";
import { StoredLog } from "../../core/replication/log/stored_log.ts";
import { LogSource } from "../../core/replication/pubsub/log_source.ts";
import { Datacenters } from "../../core/replication/replica/datacenters/datacenters.ts";
import { RecentChanges } from "../../core/replication/replica/datacenters/recent_changes.ts";
import { Follower } from "../../core/replication/replica/follower/follower.ts";
import { Primary } from "../../core/replication/replica/primary/primary.ts";
import { PrimaryReplies } from "../../core/replication/replica/primary/primary_replies.ts";
import { Participant } from "../../core/replication/replica/transactions/participant.ts";
import { Hashes } from "../../core/storage/embedded/data_types/hashes.ts";
import { Items } from "../../core/storage/embedded/data_types/items.ts";
import { Lists } from "../../core/storage/embedded/data_types/lists.ts";
import { PackedList } from "../../core/storage/embedded/data_types/packed_list.ts";
import { Strings } from "../../core/storage/embedded/data_types/strings.ts";
import { StoredLogs } from "../../core/storage/embedded/file/stored_logs.ts";
import type { EmbeddedDataStore } from "../../core/storage/embedded/mod.ts";
import { RequestReader } from "../../protocols/memcached/log/commands.ts";
import { LoggedEffects } from "../../protocols/redis/effects/logged_effects.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { Journal } from "../../protocols/redis/server/journal.ts";
import { RedisReplicaCodec } from "../../protocols/redis/server/replica_codec.ts";
import { RedisScriptRecorder } from "../../protocols/redis/server/script_recorder.ts";
import { catchUncaught } from "../support/catch_uncaught.ts";
import { InjectedError, InjectedErrors, type Target } from "../support/injected_errors.ts";
import type { Args } from "../support/resp_client.ts";
import { type NodeLocation, racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import type { SimMachine } from "../support/sim_machine.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const SAMPLES = Number(Deno.env.get("DYNOMITE_SIM_SEEDS")?.split("-").at(-1) ?? 8);
/** Later calls of a method add little. */
const OCCURRENCES_MAX = 6;
const RECOVERY_MS = 60_000;
const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

const logging: readonly Target[] = [
  [EffectList, "add", "added", "copyTo", "addFrom"],
  [Primary, "executed", "append"],
  [PrimaryReplies, "add"],
  [StoredLog, "append", "appendWrite", "appendRange"],
  [EntryStore, "next", "added"],
  [LogSource, "appended"],
  [Follower, "applied"],
];
const deriving: Target = [LoggedEffects, "needsOf", "queryFor", "isOwnEffect", "writeOwnEffect", "addEffects"];
const engine: readonly Target[] = [
  deriving,
  [RedisExecutor, "execute"],
  [Strings, "set", "update"],
  [Lists, "push", "drop"],
  [Hashes, "set"],
  [StoredLogs, "saveEntry"],
];
const server: readonly Target[] = [
  deriving,
  [RedisReplicaCodec, "toServer", "toClientReply", "writeEffects"],
  [Journal, "willChange", "willApply"],
];

/** A request, and what it does to two fresh keys. */
interface Case {
  readonly name: string;
  /** Gives the keys their first values. */
  prepare(a: string, b: string): Promise<void>;
  /** Returns true if the client is told that it has succeeded. */
  send(node: number, a: string, b: string): Promise<boolean>;
  /** The value of the first or the second key in a node's own datastore. */
  read(node: number, key: string, index: number): Promise<string>;
  readonly before: readonly [string, string];
  readonly after: readonly [string, string];
}

const SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('RPUSH', KEYS[2], redis.call('LPOP', KEYS[2]))";
/** `a` is 1, and `b` is the list `x y`. */
const redisRequests: readonly (readonly [string, (a: string, b: string) => Args[], string, string])[] = [
  ["MULTI", (a, b) => [["MULTI"], ["INCR", a], ["LPOP", b], ["RPUSH", b, "z"], ["EXEC"]], "2", "[y z]"],
  ["EVAL", (a, b) => [["EVAL", SCRIPT, 2, a, b]], "2", "[y x]"],
  ["INCR", (a) => [["INCR", a]], "2", "[x y]"],
  ["SET", (a) => [["SET", a, "2", "EX", 1000]], "2", "[x y]"],
  ["RPUSH", (_, b) => [["RPUSH", b, 1, 2, 3]], "1", "[x y 1 2 3]"],
];
function redisCases(cluster: SimCluster, count = Infinity): Case[] {
  return redisRequests.slice(0, count).map(([name, commandsOf, ...after]) => ({
    name,
    async prepare(a, b) {
      assertEquals([await cluster.call(0, "SET", a, 1), await cluster.call(0, "RPUSH", b, "x", "y")], ["OK", "2"]);
    },
    async send(node, a, b) {
      const client = await cluster.connect(node);
      const replies = await client.pipeline(commandsOf(a, b)).catch((error) => {
        if (!client.ended) throw error;
      });
      client.close();
      return replies !== undefined && !show(replies.at(-1)!).includes("-");
    },
    read: (node, key, index) =>
      index === 0 ? cluster.engine(node, "GET", key) : cluster.engine(node, "LRANGE", key, "0", "-1"),
    before: ["1", "[x y]"],
    after,
  }));
}

function memcachedCases(cluster: SimCluster): Case[] {
  const call = async (node: number, requests: string) => {
    const client = await connectMemcached(cluster, node);
    const lines = await callMemcached(cluster, client, requests);
    client.connection.close();
    return lines.join();
  };
  const requests = [["incr", "1", "2"], ["append", "0 0 1\r\n2", "12"], ["set", "0 1000 1\r\n3", "3"]] as const;
  return requests.map(([name, args, value]) => ({
    name,
    prepare: async (a, b) =>
      assertEquals(await call(0, `set ${a} 0 0 1\r\n1\r\nset ${b} 0 0 1\r\n1\r\n`), "STORED,STORED"),
    send: async (node, a) => /^(STORED|2)$/.test(await call(node, `${name} ${a} ${args}\r\n`)),
    read(node, key) {
      const { items } = (cluster.nodes[node]!.running.node.dataStore as EmbeddedDataStore).engine;
      return Promise.resolve(items.load(encodeLatin1(key)) === 0 ? "nil" : decodeLatin1(items.value));
    },
    before: ["1", "1"],
    after: [value, "1"],
  }));
}

/** A cluster whose nodes exit at an uncaught error, as real ones do, and are restarted. */
class Trials implements AsyncDisposable {
  readonly errors: InjectedErrors;
  exitCount = 0;
  #keyCount = 0;
  /** The machine that has read its clock last, which each event of a node does. */
  #running: SimMachine | undefined;
  readonly #unexpected: unknown[] = [];
  readonly #listener = catchUncaught((error) => this.#exit(this.#running!, error));

  constructor(readonly cluster: SimCluster, targets: readonly Target[]) {
    this.errors = new InjectedErrors(targets);
    cluster.onTimerError = (machine, error) => this.#exit(machine, error);
    for (const machine of cluster.machines) this.#watch(machine);
  }
  static async start(locations: readonly NodeLocation[], options: SimClusterOptions, targets: readonly Target[]) {
    const conf = { ...quorum, ...options.conf };
    const cluster = await SimCluster.start(locations, { delayMs: 1, splitsOnceIn: 1000, ...options, conf });
    await cluster.ready();
    return new Trials(cluster, targets);
  }
  #watch(machine: SimMachine): void {
    const process = machine.process!;
    const now = process.now.bind(process);
    process.now = () => (process === machine.process && (this.#running = machine), now());
  }
  #exit(machine: SimMachine, error: unknown): void {
    if (!machine.isUp) return;
    if (!(error instanceof InjectedError)) this.#unexpected.push(error);
    this.exitCount++;
    machine.kill();
  }
  async #restartAll(): Promise<void> {
    for (const [node, machine] of this.cluster.machines.entries()) {
      if (machine.isUp) continue;
      await this.cluster.restart(node);
      this.#watch(machine);
    }
  }

  /** Two fresh keys. They are in different shards if there are several. */
  #nextKeys(): [string, string] {
    const next = () => `${++this.#keyCount * 7919}:key`;
    const isSharded =
      this.cluster.nodes.filter(({ conf }) => conf.rack === "rack1" && conf.datacenter === "dc1").length > 1;
    for (const a = next();;) {
      const b = next();
      if (!isSharded || this.cluster.ownerOf(a) !== this.cluster.ownerOf(b)) return [a, b];
    }
  }
  /** The distinct values of each key in the nodes that have it. */
  async #valuesOf({ read }: Case, keys: readonly string[]): Promise<string[]> {
    const { nodes } = this.cluster;
    const result = [];
    for (const [index, key] of keys.entries()) {
      const owner = nodes[this.cluster.ownerOf(key) === 0 ? 0 : 1]!.conf;
      const values = new Set<string>();
      for (const [node, { conf }] of nodes.entries()) {
        if (conf.tokens[0] === owner.tokens[0]) values.add(await read(node, key, index));
      }
      result.push([...values].join(" or "));
    }
    return result;
  }
  get #isSettled(): boolean {
    return this.cluster.nodes.every(({ running: { node } }) =>
      node.insight.whyNotReady() === undefined && node.logs.report()!.openTransactions === 0 &&
      node.logs.status.replicas.every(({ log, role }) => log.canVote && role.joinedEpoch >= 0)
    );
  }
  async #settle(one: Case, keys: readonly string[], allowed: readonly (readonly string[])[], what: string) {
    const { clock } = this.cluster;
    for (const end = clock.now() + RECOVERY_MS;; await clock.run(100)) {
      await this.#restartAll();
      if (this.#unexpected.length > 0) throw new Error(what, { cause: this.#unexpected[0] });
      if (!this.#isSettled && clock.now() < end) continue;
      const values = await this.#valuesOf(one, keys);
      if (this.#isSettled && allowed.some((other) => other.join() === values.join())) return;
      assert(
        clock.now() < end,
        `${what}: got ${values}, expected ${allowed.join(" or ")}; settled: ${this.#isSettled}`,
      );
    }
  }

  /** Sends the request to fresh keys, after `arm`. Returns its steps. */
  async run(one: Case, node: number, arm: () => void, what: string): Promise<readonly string[]> {
    const keys = this.#nextKeys();
    await one.prepare(...keys);
    await this.#settle(one, keys, [one.before], `before ${what}`);
    arm();
    const hasSucceeded = await one.send(node, ...keys);
    // Other datacenters, and followers that the quorum didn't need, come later.
    await this.cluster.clock.run(250);
    const steps = this.errors.stop();
    const allowed = hasSucceeded ? [one.after] : [one.before, one.after];
    await this.#settle(one, keys, allowed, what);
    this.#past.push([one, keys, allowed, what]);
    return steps;
  }
  readonly #past: [Case, readonly string[], readonly (readonly string[])[], string][] = [];

  async runSamples(cases: readonly Case[]): Promise<void> {
    const { errors, cluster: { random, nodes } } = this;
    let thrownCount = 0;
    for (const one of cases) {
      const steps = await this.run(one, 1, () => errors.record(), one.name);
      const all = [...Map.groupBy(steps, (step) => step)].flatMap(([step, { length }]) =>
        Array.from({ length: Math.min(length, OCCURRENCES_MAX) }, (_, i) => [step, i] as const)
      );
      for (let left = Math.min(SAMPLES, all.length); left > 0; left--) {
        const [step, occurrence] = all.splice(random.below(all.length), 1)[0]!;
        const what = `${one.name} with an exception at ${step} (${occurrence})`;
        await this.run(one, random.below(nodes.length), () => errors.throwAt(step, occurrence), what);
        if (errors.thrown !== undefined) thrownCount++;
      }
    }
    assert(thrownCount > 0, "no exception was thrown");
    await this.checkFiles();
  }
  /** Kills all nodes, and checks all earlier requests again, because a data file can differ from the memory. */
  async checkFiles(): Promise<void> {
    if (this.cluster.disks.length > 0) { for (const machine of this.cluster.machines) machine.kill(); }
    for (const [one, keys, allowed, what] of this.#past) await this.#settle(one, keys, allowed, `long after ${what}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.errors[Symbol.dispose]();
    await this.cluster[Symbol.asyncDispose]();
    this.#listener[Symbol.dispose]();
  }
}

const spanning: Target = [Participant, "commandFor", "mustRepeat", "executed", "withExactRecords"];
const merging: readonly Target[] = [[Datacenters, "receive"], [RecentChanges, "merge"]];
const twoDatacenters = [...racks(3), ...racks(3, 1, "dc2")];
const layouts: readonly (readonly [string, readonly NodeLocation[], SimClusterOptions, readonly Target[], number?])[] =
  [
    ["the embedded engine", racks(3), { hasDisks: true }, engine],
    ["Redis servers", racks(3), { hasRedis: true }, [...server, [RedisScriptRecorder, "recordedForm"]]],
    ["two datacenters", twoDatacenters, { hasDisks: true }, [...engine, ...merging], 3],
    ["two shards", racks(3, 2), { hasDisks: true }, [...engine, spanning], 2],
    ["two shards of Redis servers", racks(3, 2), { hasRedis: true }, [...server, spanning], 1],
  ];
for (const [name, locations, options, targets, count] of layouts) {
  Deno.test(`an exception leaves all of a request or none, with ${name}`, async () => {
    await using trials = await Trials.start(locations, options, [...logging, ...targets]);
    await trials.runSamples(redisCases(trials.cluster, count));
  });
}

Deno.test("an exception leaves all of a request or none, with Memcached", async () => {
  const options = { hasDisks: true, conf: { dataStore: "memcached", replication: "ordered" } } as const;
  const items: Target[] = [[Items], [RequestReader, "ofCommand"], [StoredLogs, "saveEntry"]];
  await using trials = await Trials.start(racks(3), options, [...logging, ...items]);
  await trials.runSamples(memcachedCases(trials.cluster));
});

Deno.test("a list keeps its elements if the primary runs out of memory in the middle of a push", async () => {
  await using trials = await Trials.start(racks(3), { hasDisks: true }, [[PackedList, "push"]]);
  for (const one of redisCases(trials.cluster).filter(({ name }) => /MULTI|EVAL|RPUSH/.test(name))) {
    await trials.run(one, 1, () => trials.errors.throwAt("PackedList.push", 0), one.name);
    assertEquals([trials.errors.thrown, trials.exitCount], ["PackedList.push", 0]);
  }
  await trials.checkFiles();
});

// ---- A bug that a request triggers on every node
const bugs: readonly (readonly [where: string, SimClusterOptions, Target, step: string])[] = [
  ["executing it", { hasDisks: true }, [Lists, "push"], "Lists.push"],
  ["deriving its effects", { hasDisks: true }, deriving, "LoggedEffects.addEffects"],
  ["deriving its effects from a server's reply", { hasRedis: true }, deriving, "LoggedEffects.addEffects"],
  ["sending its effects to a server", { hasRedis: true }, [RedisReplicaCodec], "RedisReplicaCodec.writeEffects"],
];
for (const [where, options, target, step] of bugs) {
  Deno.test(`a request stops no node if each one throws while ${where}`, async () => {
    await using trials = await Trials.start(racks(3), options, [target]);
    const [one] = redisCases(trials.cluster) as [Case];
    await trials.run(one, 1, () => trials.errors.record((other) => other === step), step);
    assertEquals([trials.errors.thrown, trials.exitCount], [step, 0]);
    assertMatch(trials.cluster.logger.lines.join("\n"), new RegExp(`^error: .*${step}`, "m"));
  });
}
