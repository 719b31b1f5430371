/** Whole nodes with `replication: ordered`: requests from any node, several logs, and how logs start and end. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { buildTopology, type NodeDescription } from "../../core/ring/topology.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

/** Waits until all engines have this reply to a command. */
async function agreeOn(cluster: SimCluster, expected: string, ...args: string[]): Promise<void> {
  for (let i = 0; i < 100; i++) {
    if ((await cluster.engines(...args)).every((reply) => reply === expected)) return;
    await cluster.clock.run(50);
  }
  assertEquals(await cluster.engines(...args), cluster.nodes.map(() => expected), String(args));
}

for (const [level, conf] of [["dc_one", {}], ["dc_quorum", quorum]] as const) {
  testOrdered(`each number and each element is given once, whatever node clients use, at ${level}`, async (start) => {
    await using cluster = await start(racks(3), conf);
    const clients = await Promise.all([0, 1, 2].map((node) => cluster.connect(node)));
    await clients[0]!.call("RPUSH", "jobs", ...Array.from({ length: 300 }, (_, i) => i));
    await cluster.clock.run(100);
    const given = await Promise.all(clients.map(async (client) => {
      const replies = await client.pipeline(
        Array.from({ length: 200 }, (_, i) => i % 2 === 0 ? ["INCR", "n"] : ["LPOP", "jobs"]),
      );
      return replies.map(({ text }) => text);
    }));
    const numbers = given.flatMap((texts) => texts.filter((_, i) => i % 2 === 0));
    const jobs = given.flatMap((texts) => texts.filter((_, i) => i % 2 === 1));
    assertEquals([new Set(numbers).size, new Set(jobs).size], [300, 300]);
    await agreeOn(cluster, "300", "GET", "n");
    await agreeOn(cluster, "0", "EXISTS", "jobs");
  });
}

testOrdered("a killed primary is replaced, and comes back with all keys before it serves reads", async (start) => {
  await using cluster = await start();
  for (let i = 0; i < 20; i++) await cluster.call(i % 3, "SET", `key${i}`, i);
  for (const killed of [0, 1, 2]) {
    await cluster.crash(killed);
    assertEquals(await cluster.call((killed + 1) % 3, "INCR", "n"), String(killed + 1));
    await cluster.restart(killed);
    assertEquals(await cluster.call(killed, "GET", "n"), String(killed + 1));
    assertEquals(await cluster.call(killed, "GET", "key7"), "7");
    await agreeOn(cluster, "21", "DBSIZE");
    // If no replica remembers the latest requests, one that is sent again gets an error.
    await cluster.clock.run(15_000);
  }
});

testOrdered(
  "commands with several keys, and without one, work over the logs of several replica sets",
  async (start) => {
    await using cluster = await start(racks(3, 2));
    const client = await cluster.connect(4);
    const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);
    assertEquals(await client.call("MSET", ...keys.flatMap((key, i) => [key, i])), "OK");
    assertEquals(await client.call("MGET", ...keys), `[${keys.map((_, i) => i).join(" ")}]`);
    assertEquals(await client.call("DEL", "key0", "key1", "key2", "none"), "3");
    assertEquals(await client.call("DBSIZE"), "17");
    assertEquals(await client.call("FLUSHALL"), "OK");
    await agreeOn(cluster, "0", "DBSIZE");
  },
);

testOrdered(
  "without a majority, quorum requests soon fail at once, and the error names the replicas",
  async (start) => {
    await using cluster = await start(racks(3), quorum);
    assertEquals(await cluster.call(0, "SET", "a", "1"), "OK");
    await cluster.crash(1);
    await cluster.crash(2);
    const client = await cluster.connect(0);
    const measure = async (...args: string[]) => {
      const before = cluster.clock.now();
      const text = await client.call(...args);
      assertStringIncludes(text, "needs 2 of 3 racks, 1 can serve: rack");
      return cluster.clock.now() - before;
    };
    // They may be restarting.
    assert(await measure("SET", "a", "2") < 4000);
    for (const args of [["SET", "a", "3"], ["GET", "a"], ["DBSIZE"], ["SCAN", "0"]]) {
      assert(await measure(...args) < 100, `${args}`);
    }
    // A replica that has lost its memory can't vote yet.
    await cluster.restart(1);
    await cluster.clock.run(500);
    assert(await measure("GET", "a") < 100);
    await cluster.restart(2);
    await cluster.clock.run(500);
    assertEquals(await cluster.call(0, "GET", "a"), "1");
  },
);

Deno.test("no warning asks for a repair of keys that the start of the logs will copy", async () => {
  await using cluster = await SimCluster.start(racks(3), { seed: 3, delayMs: 1, conf: { replication: "ordered" } });
  for (const node of [0, 1, 2]) await cluster.crash(node);
  await cluster.restart(0);
  await cluster.engine(0, "SET", "a", "1");
  for (const node of [1, 2]) await cluster.restart(node);
  await agreeOn(cluster, "1", "GET", "a");
  const cures = cluster.logger.lines.flatMap((line) => /is missing all earlier keys until (.*)/.exec(line)?.[1] ?? []);
  assertEquals(new Set(cures), new Set(["all nodes are up, and then receives a full resync"]));
});

Deno.test("a node that starts before the last one doesn't let clients wait for logs", async () => {
  await using cluster = await SimCluster.start(racks(3), { seed: 3, delayMs: 1, conf: { replication: "ordered" } });
  for (const node of [0, 1, 2]) await cluster.crash(node);
  await cluster.restart(0);
  const before = cluster.clock.now();
  await cluster.restart(1);
  assert(cluster.clock.now() - before < 8000, `${cluster.clock.now() - before} ms`);
  assertStringIncludes(await cluster.call(1, "SET", "a", "1"), "10.0.0.3:8101, which may have it, hasn't answered");
  await cluster.restart(2);
  await cluster.ready(20_000);
  assertEquals(await cluster.call(1, "SET", "a", "1"), "OK");
  assertEquals(await cluster.call(2, "GET", "a"), "1");
});

testOrdered("reads without a key include all writes that were acknowledged at dc_quorum", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const clients = await Promise.all(cluster.nodes.map((_, node) => cluster.connect(node)));
  const scan = async (client: typeof clients[number]) => {
    let [cursor, count] = ["0", 0];
    do {
      const [next, keys] = (await client.pipeline([["SCAN", cursor]]))[0]!.items!;
      cursor = next!.text;
      count += keys!.items!.length;
    } while (cursor !== "0");
    return count;
  };
  for (let count = 1; count <= 30; count++) {
    const [writer, reader] = [clients[count % 6]!, clients[(count + 1 + count % 5) % 6]!];
    assertEquals(await writer.call("SET", `key${count}`, "1"), "OK");
    if (count === 1) assertEquals(await reader.call("RANDOMKEY"), "key1");
    else if (count % 3 === 0) assertEquals(await reader.call("DBSIZE"), String(count));
    else if (count % 3 === 1) assertEquals((await reader.pipeline([["KEYS", "*"]]))[0]!.items!.length, count);
    else assertEquals(await scan(reader), count);
  }
});

testOrdered(
  "a node in STANDBY takes no part in logs, its clients use other replicas, and it catches up afterwards",
  async (start) => {
    await using cluster = await start();
    await cluster.call(0, "SET", "a", "1");
    await agreeOn(cluster, "1", "GET", "a");
    for (const index of [0, 1, 2]) {
      const { node } = cluster.nodes[index]!.running;
      node.states.set("STANDBY");
      for (const by of [0, 1, 2]) {
        assertEquals(await cluster.call(by, "SET", "a", `${index}.${by}`), "OK");
        assertEquals(await cluster.call(by, "GET", "a"), `${index}.${by}`);
      }
      assert(await cluster.engine(index, "GET", "a") !== `${index}.2`, "it has got a write");
      node.states.set("NORMAL");
      await agreeOn(cluster, `${index}.2`, "GET", "a");
    }
  },
);

Deno.test("while logs start, quorum requests work, no replica loses its keys, and deleted keys stay deleted", async () => {
  const folder = await Deno.makeTempDir();
  try {
    await using cluster = await SimCluster.leaderless(racks(3), { seed: 3, delayMs: 1, conf: quorum });
    const change = (index: number, replication: "ordered" | "leaderless") =>
      cluster.reconfigure(index, {
        replication,
        server: { kind: "embedded", path: `${folder}/${index}.db`, name: "embedded" },
      });
    for (const index of cluster.nodes.keys()) await change(index, "leaderless");
    // The nodes have to find each other again.
    await cluster.clock.run(11_000);
    const keys = Array.from({ length: 3000 }, (_, i) => `key${i}`);
    for (const value of ["old", "new"]) await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, value]));
    await agreeOn(cluster, "3000", "DBSIZE");
    for (const index of cluster.nodes.keys()) await change(index, "ordered");
    const early = await cluster.connect(0);
    const counters = Array.from({ length: 200 }, (_, i) => ["INCR", `n${i}`]);
    assertEquals(new Set((await early.pipeline(counters)).map(({ text }) => text)), new Set(["1"]), "done twice");
    await early.pipeline(counters.map(([, key]) => ["DEL", key!]));
    early.close();
    let deleted = 0;
    for (; deleted < 50; deleted++) {
      const before = cluster.clock.now();
      assertEquals(await cluster.call(deleted % 3, "DEL", `key${deleted}`), "1");
      assertEquals(await cluster.call((deleted + 1) % 3, "GET", `key${deleted}`), "nil");
      assert(cluster.clock.now() - before < 1000, "a request waited for copies");
      for (const size of await cluster.engines("DBSIZE")) assert(Number(size) >= 3000 - deleted - 1, `${size} keys`);
    }
    await agreeOn(cluster, String(keys.length - deleted), "DBSIZE");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

/** A node of the cluster, as `changeTopology` takes it. */
function describe(cluster: SimCluster, index: number, tokens?: readonly number[]): NodeDescription {
  const { conf } = cluster.nodes[index]!;
  const host = `10.0.0.${index + 1}`;
  return { name: host, host, port: 8101, rack: conf.rack, datacenter: conf.datacenter, tokens: tokens ?? conf.tokens };
}
/** Tells one node after the other about a new ring. */
async function changeRing(cluster: SimCluster, ring: readonly NodeDescription[]): Promise<void> {
  for (const [index, { running: { node } }] of cluster.nodes.entries()) {
    const host = `10.0.0.${index + 1}`;
    const self = ring.find((other) => other.host === host) ?? describe(cluster, index, []);
    const others = ring.filter((other) => other.host !== host);
    node.ring.change(buildTopology(node.ring.latest.version + 1, self, others));
    await cluster.clock.run(300);
  }
}

testOrdered(
  "a blocked client waits on when its key gets copies in another rack, and when it loses them",
  async (start) => {
    await using cluster = await start(racks(1), quorum);
    const client = await cluster.connect(0);
    client.send([["BLPOP", "jobs", "0"]]);
    await cluster.clock.run(1000);
    await cluster.add({ datacenter: "dc1", rack: "rack2", tokens: [0] }, [0]);
    const both = [0, 1].map((index) => describe(cluster, index));
    for (const [ring, hasLogs] of [[both, true], [both.slice(0, 1), false]] as const) {
      await changeRing(cluster, ring);
      const { logs } = cluster.nodes[0]!.running.node;
      await cluster.clock.until(() => logs.hasLogs === hasLogs, 60_000);
      await cluster.clock.run(3000);
      assertEquals(client.arrived.map(show), []);
      assertEquals(await cluster.call(0, "RPUSH", "jobs", String(hasLogs)), "1");
      await cluster.clock.run(2000);
      assertEquals(client.arrived.splice(0).map(show), [`[jobs ${hasLogs}]`]);
      client.send([["BLPOP", "jobs", "0"]]);
      await cluster.clock.run(100);
    }
    client.close();
  },
);

testOrdered("no write and no key is lost while a node joins a rack, and while it leaves", async (start) => {
  await using cluster = await start(racks(3), quorum, 20);
  const all = [0, 1, 2].map((index) => describe(cluster, index));
  const keys = Array.from({ length: 300 }, (_, i) => `key${i}`);
  await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, "0"]));
  await cluster.add({ datacenter: "dc1", rack: "rack2", tokens: [2 ** 31] }, [0, 1, 2]);
  const joined = [...all, describe(cluster, 3)];
  const counts = [0, 0, 0];
  let isDone = false;
  const workers = [0, 1, 2].map(async (node) => {
    const client = await cluster.connect(node);
    while (!isDone) {
      for (const { type, text } of await client.pipeline(keys.slice(0, 20).map((key) => ["INCR", key]))) {
        assertEquals(type, ":", text);
        counts[node]!++;
      }
    }
    client.close();
  });
  const blocked = await cluster.connect(0);
  blocked.send([["BLPOP", "jobs", "0"]]);
  for (const ring of [joined, all, joined]) {
    await changeRing(cluster, ring);
    await cluster.clock.run(1000);
  }
  isDone = true;
  await Promise.all(workers);
  for (const node of [0, 1, 2, 3]) {
    const client = await cluster.connect(node);
    const values = await client.pipeline(keys.map((key) => ["GET", key]));
    assertEquals(values.filter(({ text }) => text === "").length, 0, `keys that node ${node} doesn't find`);
    assertEquals(values.reduce((sum, { text }) => sum + Number(text), 0), counts.reduce((a, b) => a + b));
  }
  assert(Number(await cluster.engine(3, "DBSIZE")) > 100, "the new node got the keys of its range");
  // Each node keeps only its own keys.
  await cluster.clock.run(8000);
  assertEquals((await cluster.engines("DBSIZE")).map(Number).reduce((a, b) => a + b), 900);
  // Also one that had old values of a range which it got back.
  for (const key of keys.slice(0, 40)) {
    const values = (await cluster.engines("GET", key)).filter((value) => value !== "nil");
    assertEquals([values.length, new Set(values).size], [3, 1], `${key}: ${values}`);
  }
  await cluster.call(2, "RPUSH", "jobs", "1");
  await cluster.clock.until(() => blocked.arrived.length === 1);
  assertEquals(blocked.arrived[0]!.items!.length, 2);
  blocked.close();
});

testOrdered("a node that gets another part of its rack's keys copies only those", async (start) => {
  await using cluster = await start(racks(3), quorum, 20);
  const all = [0, 1, 2].map((index) => describe(cluster, index));
  const keys = Array.from({ length: 400 }, (_, i) => `key${i}`);
  await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, "old"]));
  await cluster.add({ datacenter: "dc1", rack: "rack2", tokens: [2 ** 31] }, [0, 1, 2]);
  await changeRing(cluster, [...all, describe(cluster, 3)]);
  await cluster.clock.run(1000);
  await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, "new"]));
  const countCopied = () => cluster.nodes.reduce((sum, { running }) => sum + running.node.logs.report()!.keysCopied, 0);
  const before = countCopied();
  await changeRing(cluster, all);
  await cluster.clock.run(2000);
  const count = countCopied() - before;
  assert(count > 100 && count < 300, `${count} keys were copied`);
  for (const node of [0, 1, 2]) {
    for (const key of keys) assertEquals(await cluster.engine(node, "GET", key), "new", `${key} on node ${node}`);
  }
});

Deno.test("a node that leaves the cluster is out of the ring, and forwards the requests of its clients", async () => {
  for (const count of [2, 3]) {
    const conf = { replication: "ordered", enableGossip: true, gossipIntervalMs: 500 } as const;
    await using cluster = await SimCluster.start(racks(count), { seed: 3, delayMs: 1, conf });
    await cluster.clock.until(() => cluster.nodes.every(({ running }) => running.node.logs.hasLogs), 20_000);
    await cluster.call(1, "SET", "a", "1");
    cluster.nodes[1]!.running.node.states.set("LEAVING");
    const { node } = cluster.nodes[0]!.running;
    await cluster.clock.until(() => node.topology.nodes.length === count - 1, 10_000);
    assertEquals(await cluster.call(0, "INCR", "a"), "2");
    // Without logs, the last node of the other rack has a copy that misses writes.
    if (count === 2) continue;
    assertEquals(await cluster.call(1, "INCR", "a"), "3");
    assertEquals(await cluster.call(0, "GET", "a"), "3");
  }
});
