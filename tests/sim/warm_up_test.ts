/**
 * The warm-up of a node with an empty engine while clients write: STANDBY, WRITES_ONLY, copying the data, RESUMING,
 * NORMAL. In the end no acknowledged write may be missing or applied twice, and the writes of each client must be in
 * order. With a log, the node gets its copy by itself.
 */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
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

/** Copies the strings from one engine to another, as an operator's tool does. */
async function copyRegisters(cluster: SimCluster, from: number, to: number, writers: readonly Writer[]): Promise<void> {
  for (const { register } of writers) {
    await cluster.engine(to, "SET", register, await cluster.engine(from, "GET", register));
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

    Deno.test(`warm-up under load loses no acknowledged write and keeps the order: leaderless, seed ${seed}, level ${level}`, async () => {
      await using cluster = await startGossiping(racks(3), conf, seed);
      const writers: Writer[] = [];
      for (const [i, node] of [0, 0, 1, 2].entries()) {
        writers.push(new Writer(await cluster.connect(node), `w${i}`, seed + i));
      }
      const missed = () =>
        [0, 1, 2].reduce((sum, index) => sum + nodeOf(cluster, index).metrics.stats.missed_writes, 0);
      await write(cluster, writers, 50);
      await enter(cluster, 1, "STANDBY");
      await write(cluster, writers, 50);
      // The node has lost its data.
      assertEquals(await cluster.engine(1, "FLUSHALL"), "OK");
      assert(missed() > 0, "a node in STANDBY misses what is written");
      await enter(cluster, 1, "WRITES_ONLY");
      await write(cluster, writers, 50);
      // From now on all nodes know the state, and no older request is in flight.
      const before = missed();
      await write(cluster, writers, 50);
      await copyRegisters(cluster, 0, 1, writers);
      // Deferred writes must not time out.
      await write(cluster, writers, 7_000, 250);
      assert(nodeOf(cluster, 1).localStore.deferred.count > 300, "no writes were deferred");
      nodeOf(cluster, 1).states.set("RESUMING");
      await write(cluster, writers, 100);
      nodeOf(cluster, 1).states.set("NORMAL");
      await write(cluster, writers, 100);
      await cluster.clock.until(() => writers.every(({ idle }) => idle) && nodeOf(cluster, 1).states.own === "NORMAL");
      await cluster.clock.run(100);
      for (const writer of writers) writer.close();
      assertEquals([missed(), nodeOf(cluster, 1).localStore.deferred], [before, { count: 0, bytes: 0 }]);
      for (const { register, list, last, errors } of writers) {
        assertEquals(errors, []);
        assertEquals(await cluster.engines("GET", register), [0, 1, 2].map(() => String(last)));
        // The list was not copied: it has the writes since WRITES_ONLY, each once and in order.
        const values = (await cluster.engine(1, "LRANGE", list, "0", "-1")).slice(1, -1).split(" ").map(Number);
        assertEquals(values, Array.from({ length: values.length }, (_, i) => last - values.length + 1 + i));
        assert(values.length > 50 && values.length < last, `the list has ${values.length} of ${last} values`);
        for (const index of [0, 2]) assertEquals(await cluster.engine(index, "LLEN", list), String(last));
      }
      // The node serves reads again.
      assertEquals(await cluster.call(1, "GET", writers[0]!.register), String(writers[0]!.last));
    });
  }
}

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
  assertEquals(await call(second, "get a b c\r\n"), ["VALUE a 0 2", "71", "VALUE c 0 1", "1", "END"]);
  await enter(cluster, 1, "STANDBY");
  const refused = "needs 1 of 2 racks, 0 answered: rack2 (embedded) refused it, rack1 (10.0.0.1:8101) is STANDBY";
  const [read, write] = await call(second, "get a\r\nset a 0 0 1\r\n1\r\n");
  assertEquals([read, write], [`SERVER_ERROR Dynomite: read ${refused}`, `SERVER_ERROR Dynomite: write ${refused}`]);
  for (const client of [first, second]) client.connection.close();
});
