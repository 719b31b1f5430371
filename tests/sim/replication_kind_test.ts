/** Only the operator changes the kind of replication, and the change loses no acknowledged write. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { describeTopology, ringOf } from "../../core/admin/cluster.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { CountedWrites } from "../support/counted_writes.ts";
import { FakePeer } from "../support/fake_peer.ts";
import { racks, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";
import { simSeeds } from "../support/sim_seeds.ts";
import { nodeOf } from "../support/state_cluster.ts";

const QUORUM = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const OPTIONS: SimClusterOptions = { delayMs: 1, jitterMs: 3, splitsOnceIn: 0, hasDisks: true, conf: QUORUM };

const haveLogs = ({ nodes }: SimCluster) => [...new Set(nodes.map(({ running }) => running.node.logs.hasLogs))];
const othersOf = ({ nodes }: SimCluster, index: number) => [...nodes.keys()].filter((other) => other !== index);
function noticesAt(cluster: SimCluster, index: number): string {
  const { notices } = describeTopology(ringOf(nodeOf(cluster, index)), "murmur", undefined);
  return notices.map(({ text, remedy }) => `${text}. ${remedy}`).join("\n");
}
async function askForOrder(cluster: SimCluster, indexes: Iterable<number> = cluster.nodes.keys()): Promise<void> {
  for (const index of indexes) {
    const { running } = cluster.nodes[index]!;
    assertEquals((await running.reload({ ...running.conf, replication: "ordered" })).applied, ["replication"]);
  }
}
async function awaitLogs(cluster: SimCluster, hasLogs: boolean, thenMs = 1_000): Promise<void> {
  await cluster.clock.until(() => haveLogs(cluster).join() === String(hasLogs), 60_000);
  await cluster.clock.run(thenMs);
}
async function repair(cluster: SimCluster, index: number): Promise<void> {
  const { verifier } = nodeOf(cluster, index);
  await cluster.clock.until(() => verifier.start({ repairs: true, keysPerSecond: 10_000 }) === undefined);
  await cluster.clock.until(() => verifier.report!.state !== "running");
  const { state, problem, differentKeys, repairedKeys } = verifier.report!;
  assertEquals([state, problem, differentKeys], ["finished", undefined, repairedKeys]);
}
/** Restarts a node while the clients of all others write. */
async function restart(cluster: SimCluster, writes: CountedWrites, index: number, conf: Partial<Conf> = {}) {
  await writes.start(othersOf(cluster, index));
  await cluster.stop(index);
  await cluster.clock.run(300 + 100 * index);
  await cluster.reconfigure(index, conf);
  await cluster.ready();
  await cluster.clock.run(300);
  await writes.stop();
}

const layouts = [
  ["three racks", racks(3), 3],
  ["two shards", racks(3, 2), 3],
  ["two datacenters", [...racks(3), ...racks(3, 1, "dc2")], 6],
] as const;
for (const seed of simSeeds(1)) {
  for (const [name, locations, copies] of layouts) {
    Deno.test(`a switch to ordered under load keeps the writes that a replica has missed: ${name}, seed ${seed}`, async () => {
      await using cluster = await SimCluster.leaderless(locations, { ...OPTIONS, seed, remoteDelayMs: 20 });
      const writes = new CountedWrites(cluster);
      await restart(cluster, writes, seed % locations.length);
      await writes.start([...cluster.nodes.keys()]);
      await askForOrder(cluster, othersOf(cluster, 1));
      await cluster.clock.run(1_500);
      assertEquals(haveLogs(cluster), [false], "one node hasn't been asked");
      await writes.start([0, 1, 2].flatMap((index) => Array(4).fill(index)), 3);
      await askForOrder(cluster, [1]);
      await awaitLogs(cluster, true, 100);
      await writes.stop();
      await writes.check(copies);
      for (const index of [0, 1]) await restart(cluster, writes, index, { replication: "ordered" });
      assertEquals(haveLogs(cluster), [true]);
      await writes.check(copies);
    });

    Deno.test(`a switch to leaderless under load loses no write: ${name}, seed ${seed}`, async () => {
      await using cluster = await SimCluster.start(locations, { ...OPTIONS, seed, remoteDelayMs: 20 });
      await cluster.ready();
      const writes = new CountedWrites(cluster);
      for (const index of cluster.nodes.keys()) {
        assertEquals(haveLogs(cluster), [true]);
        await restart(cluster, writes, index, { replication: "leaderless" });
      }
      await writes.start([...cluster.nodes.keys()]);
      await awaitLogs(cluster, false);
      await writes.stop();
      await writes.check(copies);
    });
  }
}

Deno.test("a node that has restarted as leaderless accepts no write that bypasses the logs", async () => {
  await using cluster = await SimCluster.start(racks(3), { ...OPTIONS, delayMs: 20, conf: {} });
  await cluster.ready();
  const writes = new CountedWrites(cluster);
  for (const index of cluster.nodes.keys()) {
    await cluster.reconfigure(index, { replication: "leaderless" });
    await writes.start([index]);
    await cluster.ready();
    await cluster.clock.run(2_000);
    await writes.stop();
  }
  await awaitLogs(cluster, false);
  await writes.check(3);
});

Deno.test("a rolling restart with a repair after each node switches to ordered without a loss", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), OPTIONS);
  const writes = new CountedWrites(cluster);
  for (const index of cluster.nodes.keys()) {
    await restart(cluster, writes, index, { replication: "ordered" });
    await writes.start([...cluster.nodes.keys()]);
    await (index < 2 ? repair(cluster, index) : awaitLogs(cluster, true));
    await cluster.clock.run(200);
    await writes.stop();
    await writes.check(3);
  }
});

for (
  const [what, values, reason, repaired] of [
    ["three values", ["a", "b", "c"], "no value is on a majority", "a"],
    ["a key that most replicas lack", ["a", "nil", "nil"], "most replicas don't have it", "nil"],
  ] as const
) {
  Deno.test(`the switch is refused over ${what}, until the operator has repaired it`, async () => {
    await using cluster = await SimCluster.leaderless(racks(3), OPTIONS);
    for (const [index, value] of values.entries()) if (value !== "nil") await cluster.engine(index, "SET", "k", value);
    await askForOrder(cluster);
    await cluster.clock.run(12_000);
    assertEquals([haveLogs(cluster), await cluster.engines("GET", "k")], [[false], [...values]]);
    assertMatch(noticesAt(cluster, 2), new RegExp(`could lose writes: .* 1 key, .*${reason}.* verify --repair`));
    await cluster.ready();
    await repair(cluster, 0);
    await awaitLogs(cluster, true);
    assertEquals(await cluster.engines("GET", "k"), [repaired, repaired, repaired]);
    await cluster.clock.run(6_000);
    assert(!noticesAt(cluster, 2).includes("leaderless"));
  });
}

Deno.test("a repair doesn't count for the switch once a replica has missed a write", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), OPTIONS);
  assertEquals(await cluster.call(0, "SET", "k", "old"), "OK");
  await repair(cluster, 0);
  nodeOf(cluster, 1).states.setPeer("10.0.0.1:8101", "down");
  assertEquals(await cluster.call(1, "SET", "k", "new"), "OK");
  nodeOf(cluster, 1).states.setPeer("10.0.0.1:8101", "up");
  await askForOrder(cluster);
  await awaitLogs(cluster, true);
  assertEquals(await cluster.engines("GET", "k"), ["new", "new", "new"]);
});

Deno.test("nodes that lose the leader at the moment of the switch accept no write that its logs would replace", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), { ...OPTIONS, delayMs: 10, jitterMs: 0 });
  assertEquals(await cluster.call(0, "SET", "n", "1"), "OK");
  await askForOrder(cluster);
  await cluster.clock.until(() => nodeOf(cluster, 0).logs.hasLogs);
  for (const other of [1, 2]) cluster.cut(0, other);
  await cluster.clock.run(20_000);
  assertEquals(nodeOf(cluster, 1).logs.hasLogs, false);
  assertStringIncludes(noticesAt(cluster, 1), "requests wait for 10.0.0.1:8101");
  const client = await cluster.connect(1);
  client.send([["INCR", "n"]]);
  await cluster.clock.run(1_000);
  for (const other of [1, 2]) cluster.heal(0, other);
  await awaitLogs(cluster, true);
  await cluster.clock.run(5_000);
  assertEquals([client.arrived.map(({ text }) => text), await cluster.engines("GET", "n")], [["2"], ["2", "2", "2"]]);
  client.close();
});

// ---- Nothing but the operator
Deno.test("an ordered cluster refuses a C node, and keeps its levels", async () => {
  const conf = { ...QUORUM, sources: {} };
  await using cluster = await SimCluster.start(racks(3), { ...OPTIONS, conf });
  await cluster.ready();
  await cluster.crash(2);
  using legacy = new FakePeer(cluster.network, "10.0.0.3");
  await cluster.clock.run(20_000);
  assertEquals([0, 1].map((index) => nodeOf(cluster, index).logs.hasLogs), [true, true]);
  assertEquals(nodeOf(cluster, 0).levels, { read: Consistency.Quorum, write: Consistency.Quorum });
  legacy.requests.length = 0;
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
  await cluster.clock.run(1_000);
  assertEquals(legacy.requests, []);
  assertMatch(noticesAt(cluster, 0), /10.0.0.3:8101 runs C Dynomite, which .* refuses.* replication: leaderless/);
});

Deno.test("a cluster stays leaderless after its last C node, and status says how to switch", async () => {
  await using cluster = await SimCluster.start(racks(3), { splitsOnceIn: 0 });
  for (const index of cluster.nodes.keys()) await cluster.crash(index);
  {
    using _legacy = new FakePeer(cluster.network, "10.0.0.3");
    for (const index of [0, 1]) await cluster.restart(index);
    await cluster.clock.run(5_000);
  }
  // Each new process learns the kind from its peers.
  await cluster.restart(2);
  for (const index of cluster.nodes.keys()) {
    await cluster.clock.run(15_000);
    await cluster.reconfigure(index, {});
  }
  await cluster.clock.run(15_000);
  await cluster.ready();
  assertEquals(haveLogs(cluster), [false]);
  assertMatch(noticesAt(cluster, 0), /replication=leaderless is unsafe.* Set replication: ordered/);
  await askForOrder(cluster);
  await awaitLogs(cluster, true);
});

Deno.test("racks that have keys stay leaderless after a restart of all nodes", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), OPTIONS);
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
  for (const index of cluster.nodes.keys()) await cluster.stop(index);
  for (const index of cluster.nodes.keys()) await cluster.reconfigure(index, { replication: "auto" });
  await cluster.clock.run(20_000);
  await cluster.ready();
  assertEquals([haveLogs(cluster), await cluster.call(1, "GET", "k")], [[false], "v"]);
});

// ---- Memcached
for (const hasMemcached of [true, false]) {
  Deno.test(`Memcached ${hasMemcached ? "servers" : "engines"} switch with the latest items`, async () => {
    const conf = { ...QUORUM, dataStore: "memcached" } as const;
    await using cluster = await SimCluster.leaderless(racks(3, 2), { conf, hasMemcached, splitsOnceIn: 0 });
    const keys = [..."abcdefgh"];
    const send = async (index: number, requests: string) => {
      const client = await connectMemcached(cluster, index);
      const lines = await callMemcached(cluster, client, requests);
      client.connection.close();
      return lines;
    };
    const setAll = (value: string) => send(2, keys.map((key) => `set ${key} 7 900 3\r\n${value}\r\n`).join(""));
    await setAll("old");
    await send(2, "set gone 0 0 1\r\nx\r\n");
    for (const index of [0, 1]) nodeOf(cluster, index).states.set("STANDBY");
    await setAll("new");
    await send(2, "delete gone\r\n");
    await cluster.clock.run(100);
    for (const index of [0, 1]) nodeOf(cluster, index).states.set("NORMAL");
    await askForOrder(cluster);
    await cluster.clock.run(10_000);
    assertStringIncludes(noticesAt(cluster, 3), "most replicas don't have it");
    await repair(cluster, 3);
    await awaitLogs(cluster, true);
    // The racks that were up to date are gone, and the stale one answers.
    for (const index of [0, 1]) nodeOf(cluster, index).levels.read = Consistency.One;
    for (const index of [2, 3, 4, 5]) await cluster.crash(index);
    await cluster.clock.run(5_000);
    const items = keys.flatMap((key) => [`VALUE ${key} 7 3`, "new"]);
    assertEquals(await send(0, `get ${keys.join(" ")} gone\r\n`), [...items, "END"]);
    assertMatch((await send(0, "mg a t\r\n"))[0]!, /^HD t8\d\d$/);
  });
}
