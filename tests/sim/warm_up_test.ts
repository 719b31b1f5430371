/**
 * The warm-up of a node with an empty engine while clients write: STANDBY, WRITES_ONLY, copying the data, RESUMING,
 * NORMAL. In the end no acknowledged write may be missing or applied twice, and the writes of each client must be in
 * order. With a log, the node gets its copy by itself.
 */
import { assertEquals, assertMatch } from "@std/assert";
import { encode } from "../../core/lib/bytes.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { CountedWrites } from "../support/counted_writes.ts";
import type { LineClient } from "../support/line_client.ts";
import { racks, show, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";
import { simSeeds } from "../support/sim_seeds.ts";
import { enter, nodeOf, startGossiping } from "../support/state_cluster.ts";

const seeds = simSeeds(2);

/** A client that writes numbered values to its own string and list. */
class Writer {
  readonly #client: SimClient;
  readonly #name: string;
  readonly #random: SeededRandom;
  #next = 1;
  #sent = 0;
  /** Unexpected replies. */
  readonly errors: string[] = [];

  constructor(client: SimClient, name: string, seed: number) {
    this.#client = client;
    this.#name = name;
    this.#random = new SeededRandom(seed);
  }

  get last(): number {
    return this.#next - 1;
  }
  get register(): string {
    return `register:${this.#name}`;
  }
  get list(): string {
    return `list:${this.#name}`;
  }
  get idle(): boolean {
    return this.#sent === this.#client.arrived.length;
  }
  /** Sends some writes, unless too many are in flight. */
  step(): void {
    if (this.#sent - this.#client.arrived.length > 40) return;
    const count = 1 + this.#random.below(8);
    const commands: string[][] = [];
    for (let i = 0; i < count; i++, this.#next++) {
      const value = String(this.#next);
      commands.push(["SET", this.register, value], ["RPUSH", this.list, value]);
    }
    this.#sent += commands.length;
    this.#client.send(commands);
  }
  close(): void {
    const replies = this.#client.arrived.map(show);
    this.errors.push(...replies.filter((reply) => reply !== "OK" && !/^\d+$/.test(reply)));
    this.#client.close();
  }
}

/** Lets all writers write every `pauseMs`, for `ms` in total. */
async function write(cluster: SimCluster, writers: readonly Writer[], ms: number, pauseMs = 5): Promise<void> {
  for (const end = cluster.clock.now() + ms; cluster.clock.now() < end;) {
    for (const writer of writers) writer.step();
    await cluster.clock.run(pauseMs);
  }
}

for (const seed of seeds) {
  for (const level of [Consistency.One, Consistency.Quorum]) {
    const conf = { readConsistency: level, writeConsistency: level };
    Deno.test(`warm-up under load loses no acknowledged write and keeps the order: ordered, seed ${seed}, level ${level}`, async () => {
      await using cluster = await startGossiping(racks(3), { ...conf, replication: "ordered" }, seed);
      await cluster.clock.until(() => cluster.nodes.every(({ running }) => running.node.logs.hasLogs));
      const writers: Writer[] = [];
      for (const [i, node] of [0, 0, 2].entries()) {
        writers.push(new Writer(await cluster.connect(node), `w${i}`, seed + i));
      }
      await write(cluster, writers, 50);
      await enter(cluster, 1, "STANDBY");
      await write(cluster, writers, 50);
      await cluster.reconfigure(1, { startState: "standby" });
      for (const state of ["WRITES_ONLY", "RESUMING", "NORMAL"] as const) {
        await write(cluster, writers, 100);
        nodeOf(cluster, 1).states.set(state);
      }
      await write(cluster, writers, 100);
      await cluster.clock.until(() => writers.every(({ idle }) => idle) && nodeOf(cluster, 1).states.own === "NORMAL");
      await cluster.clock.run(2_000);
      for (const writer of writers) writer.close();
      for (const { register, list, last, errors } of writers) {
        const values = `[${Array.from({ length: last }, (_, i) => i + 1).join(" ")}]`;
        assertEquals(errors, []);
        assertEquals(await cluster.engines("GET", register), [0, 1, 2].map(() => String(last)));
        assertEquals(await cluster.engines("LRANGE", list, "0", "-1"), [values, values, values]);
      }
    });
  }
}

// ---- Leaderless replication
const layouts = [
  ["three racks at dc_quorum", racks(3), Consistency.Quorum, 3],
  ["two racks at dc_one", racks(2, 2), Consistency.One, 2],
  ["two datacenters", [...racks(2), ...racks(2, 1, "dc2")], Consistency.One, 4],
] as const;
for (const seed of simSeeds(1)) {
  for (const [name, locations, level, copies] of layouts) {
    Deno.test(`a leaderless node that is filled under load has each write once: ${name}, seed ${seed}`, async () => {
      const conf = { readConsistency: level, writeConsistency: level };
      const options = { seed, conf, delayMs: 1, jitterMs: 5, remoteDelayMs: 30, splitsOnceIn: 0 };
      await using cluster = await SimCluster.leaderless(locations, options);
      const writes = new CountedWrites(cluster);
      const others = [...cluster.nodes.keys()].filter((index) => index !== 1);
      await cluster.stop(1);
      await cluster.clock.run(100);
      await writes.start(others);
      await cluster.clock.run(300);
      await cluster.reconfigure(1, { startState: "writes_only" });
      await writes.start([1]);
      await cluster.clock.run(1_000);
      // An operator's copy, which includes deferred writes, and a key that has been deleted since.
      const own = (key: string) => nodeOf(cluster, 1).dataStore.ownsKey!(encode(key), 0);
      for (const key of Array.from({ length: 8 }, (_, i) => `counter${i}`).filter(own)) {
        await cluster.engine(1, "SET", key, await cluster.call(0, "GET", key));
      }
      await cluster.engine(1, "SET", [..."abcdefgh"].find(own)!, "deleted");
      await writes.start(others.flatMap((index) => Array(5).fill(index)), 3);
      await cluster.clock.run(50);
      nodeOf(cluster, 1).states.set("NORMAL");
      await cluster.clock.until(() => nodeOf(cluster, 1).states.own === "NORMAL");
      await cluster.clock.run(50);
      await writes.stop();
      await writes.check(copies);
      assertEquals(await cluster.engine(1, "EXISTS", ..."abcdefgh"), "0");
    });
  }
}

Deno.test("a leaderless node without a source serves no read, and says how to go on", async () => {
  await using cluster = await SimCluster.leaderless(racks(2), { splitsOnceIn: 0 });
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
  await cluster.reconfigure(1, { startState: "writes_only" });
  const { states, insight } = nodeOf(cluster, 1);
  nodeOf(cluster, 0).states.set("STANDBY");
  states.set("NORMAL");
  await cluster.clock.run(10_000);
  assertEquals(states.own, "RESUMING");
  assertMatch(insight.whyNotReady()!, /can't be filled: 10.0.0.1:8101 can't be read.*\/state\/standby/);
  nodeOf(cluster, 0).states.set("NORMAL");
  await cluster.clock.until(() => states.own === "NORMAL", 60_000);
  assertEquals(await cluster.engine(1, "GET", "k"), "v");
});

Deno.test("a leaderless node in front of Memcached is filled, too", async () => {
  const conf = { dataStore: "memcached" } as const;
  await using cluster = await SimCluster.leaderless(racks(2), { conf, hasMemcached: true, splitsOnceIn: 0 });
  const client = await connectMemcached(cluster, 0);
  await callMemcached(cluster, client, "set n 0 0 1\r\n1\r\nset gone 0 0 1\r\nx\r\n");
  await cluster.stop(1);
  await callMemcached(cluster, client, "incr n 1\r\ndelete gone\r\nset new 0 0 1\r\ny\r\n");
  await cluster.reconfigure(1, { startState: "writes_only" });
  nodeOf(cluster, 1).states.set("NORMAL");
  await cluster.clock.until(() => nodeOf(cluster, 1).states.own === "NORMAL");
  assertEquals(["n", "gone", "new"].map((key) => cluster.memcached[1]!.get(key)), ["2", undefined, "y"]);
  client.connection.close();
});

Deno.test("Memcached: node states refuse and defer requests, also those with noreply", async () => {
  await using cluster = await startGossiping(racks(2), { dataStore: "memcached" });
  const call = (client: LineClient, requests: string) => callMemcached(cluster, client, requests);
  const [first, second] = [await connectMemcached(cluster, 0), await connectMemcached(cluster, 1)];
  await enter(cluster, 1, "STANDBY");
  assertEquals(await call(first, "set a 0 0 1\r\n1\r\nset b 0 0 1 noreply\r\n1\r\nget a b\r\n"), [
    ...["STORED", "VALUE a 0 1", "1", "VALUE b 0 1", "1", "END"],
  ]);
  assertEquals(await call(second, "get a\r\n"), ["VALUE a 0 1", "1", "END"]);
  await cluster.clock.run(50);
  assertEquals(nodeOf(cluster, 0).metrics.stats.missed_writes, 2);
  await enter(cluster, 1, "WRITES_ONLY");
  assertEquals(await call(first, "set a 0 0 1\r\n2\r\nincr a 5\r\nset c 0 0 1 noreply\r\n1\r\n"), ["STORED", "7"]);
  assertEquals(await call(second, "append a 0 0 1\r\n1\r\nget a\r\n"), ["STORED", "VALUE a 0 2", "71", "END"]);
  await cluster.clock.run(50);
  assertEquals(nodeOf(cluster, 1).localStore.deferred.count, 4);
  await enter(cluster, 1, "NORMAL");
  // Node 1 must now reply from its own engine.
  await enter(cluster, 0, "STANDBY");
  assertEquals(await call(second, "get a b c\r\n"), [
    "VALUE a 0 2",
    "71",
    "VALUE b 0 1",
    "1",
    "VALUE c 0 1",
    "1",
    "END",
  ]);
  await enter(cluster, 1, "STANDBY");
  const refused = "needs 1 of 2 racks, 0 answered: rack2 (embedded) refused it, rack1 (10.0.0.1:8101) is STANDBY";
  const [read, write] = await call(second, "get a\r\nset a 0 0 1\r\n1\r\n");
  assertEquals([read, write], [`SERVER_ERROR Dynomite: read ${refused}`, `SERVER_ERROR Dynomite: write ${refused}`]);
  for (const client of [first, second]) client.connection.close();
});
