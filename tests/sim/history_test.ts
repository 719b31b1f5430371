/**
 * Random histories of simulated clusters: 2 to 9 nodes with random tokens in racks of different sizes, a network with
 * delays, and clients that send pipelines to several nodes. Properties:
 *
 * - Without faults, every reply equals that of a single engine, and every rack ends with the same data.
 * - At DC_QUORUM, while a minority of racks crashes, freezes and is partitioned, clients of the other nodes get no
 *   error and no acknowledged write is lost.
 *   With a log, that includes the writes of clients of failing nodes, and all racks end with the same data.
 * - At DC_ONE, clients get no error while one replica of each key is running.
 * - Every request gets one reply, in order and in time. After the end no timer or buffer memory is left.
 *
 * `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. The name of a test contains its seed.
 */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { type Random, SeededRandom } from "../../core/system/random.ts";
import { CommandSource } from "../support/cluster_commands.ts";
import { Faults } from "../support/cluster_faults.ts";
import { Ledger, NODE_ERROR, WriteOrderCheck } from "../support/cluster_ledger.ts";
import { Worker } from "../support/cluster_worker.ts";
import { contentsOf, sortedContents } from "../support/contents.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { type NodeLocation, SimCluster } from "../support/sim_cluster.ts";
import { simRuns } from "../support/sim_seeds.ts";

const runs = simRuns(5);
const levels = [Consistency.One, Consistency.Quorum, Consistency.SafeQuorum, Consistency.EachSafeQuorum];
/** With a log, a request may have to wait for a failover, so it has the default timeout. */
const timeoutsMs = { ordered: 5_000, leaderless: 1_000 };
/** How much longer than the timeout a reply may take: the round trip to a peer, and the interval of timeout checks. */
const ALLOWANCE_MS = 400;

/** A large cluster takes seconds to simulate. So most seeds have a small one, and thousands can be run. */
const isLarge = (seed: number) => seed <= 3 || seed % 50 === 0;

/** A datacenter whose racks have `nodes` nodes each, with random tokens. */
function datacenter(name: string, nodes: readonly number[], random: Random): NodeLocation[] {
  return nodes.flatMap((count, rack) =>
    Array.from({ length: count }, () => ({
      datacenter: name,
      rack: `r${rack}`,
      tokens: Array.from({ length: 1 + random.below(4) }, () => random.below(2 ** 32)),
    }))
  );
}

/** 2 to 9 nodes in one or two datacenters. */
function randomLocations(random: Random): NodeLocation[] {
  // The number of nodes in each rack.
  const dc1 = Array.from({ length: 1 + random.below(5) }, () => 1);
  const dc2 = Array.from({ length: random.below(2) * (1 + random.below(2)) }, () => 1);
  for (let left = random.below(10 - dc1.length - dc2.length); left > 0; left--) {
    const rack = random.below(dc1.length + dc2.length);
    if (rack < dc1.length) dc1[rack]!++;
    else dc2[rack - dc1.length]!++;
  }
  if (dc1.length + dc2.length === 1 && dc1[0] === 1) dc1[0] = 2;
  return [...datacenter("dc1", dc1, random), ...datacenter("dc2", dc2, random)];
}

/** The keys and values of each rack. */
async function contentsOfRacks(cluster: SimCluster) {
  const racks = new Map<string, Map<string, string>>();
  for (const [node, { conf: { datacenter, rack } }] of cluster.nodes.entries()) {
    const name = `${datacenter}/${rack}`;
    const contents = racks.get(name) ?? new Map<string, string>();
    racks.set(name, contents);
    for (const [key, value] of await contentsOf((...args) => cluster.engine(node, ...args))) {
      assert(!contents.has(key), `${key} is on two nodes of ${name}`);
      contents.set(key, value);
    }
  }
  return [...racks].map(([name, contents]) => [name, sortedContents(contents)] as const);
}

/** Waits until each node has caught up, and checks that all racks have the same data. */
async function assertEqualRacks(cluster: SimCluster): Promise<void> {
  await cluster.ready();
  // Other datacenters get the writes later.
  await cluster.clock.run(2_000);
  const [first, ...others] = await contentsOfRacks(cluster);
  for (const [rack, contents] of others) assertEquals(contents, first![1], rack);
}

/** Stops the cluster and checks that nothing is left. */
async function stopAll(cluster: SimCluster): Promise<void> {
  await cluster[Symbol.asyncDispose]();
  // Messages that are still in flight arrive.
  await cluster.clock.run(100);
  for (const { node } of cluster.started) {
    assertEquals(node.parts.backpressure.usedBytes, 0, "buffer memory was not released");
    assertEquals(node.parts.backpressure.isCongested("client"), false);
    assertEquals(node.metrics.stats.client_connections, 0);
  }
  assertEquals(cluster.clock.timerCount, 0, "a timer is left");
}

for (const { seed, replication, name } of runs) {
  Deno.test(`without faults a cluster replies like a single engine, and all racks have the same data: ${name}`, async () => {
    const random = new SeededRandom(seed);
    const locations = randomLocations(random);
    const level = levels[random.below(levels.length)]!;
    const conf = {
      replication,
      readConsistency: level,
      writeConsistency: level,
      hashTag: "{}",
      localPeerConnections: 1 + random.below(3),
    };
    const cluster = await SimCluster.start(locations, {
      seed,
      conf,
      delayMs: random.below(4),
      jitterMs: random.below(20),
    });
    // Keys that are written before all nodes are in the ring have to move, and KEYS can then list them twice.
    await cluster.clock.run(3_000);
    using model = new EmbeddedRedis();
    const workers: Worker[] = [];
    const sources: CommandSource[] = [];
    for (let i = 0; i < 4; i++) {
      const node = random.below(locations.length);
      workers.push(new Worker(node, await cluster.connect(node), cluster.clock));
      sources.push(new CommandSource(`c${i}`, random, model));
    }
    if (random.below(2) === 0) await workers[0]!.client.pipeline([["HELLO", "3"]]);
    for (let step = 0; step < 40; step++) {
      const index = random.below(workers.length);
      workers[index]!.send(Array.from({ length: 1 + random.below(20) }, () => sources[index]!.next()));
      await cluster.clock.run(random.below(30));
      for (const worker of workers) worker.checkReplies();
    }
    await cluster.clock.until(() => {
      for (const worker of workers) worker.checkReplies();
      return workers.every(({ inFlight }) => inFlight.length === 0);
    }, timeoutsMs[replication]);
    await cluster.clock.run(500);
    const expected = await contentsOf((...args) => Promise.resolve(model.args(...args)));
    for (const [rack, contents] of await contentsOfRacks(cluster)) {
      assertEquals(contents, sortedContents(expected), rack);
    }
    for (const { client } of workers) client.close();
    await stopAll(cluster);
  });
}

for (const { seed, replication, name } of runs) {
  Deno.test(`at DC_QUORUM a cluster loses no acknowledged write while a minority of racks fails: ${name}`, async () => {
    const random = new SeededRandom(seed * 7919);
    const rackCount = random.below(2) === 0 || !isLarge(seed) ? 3 : 5;
    const nodes = Array.from({ length: rackCount }, () => 1 + random.below(rackCount === 3 && isLarge(seed) ? 2 : 1));
    const locations = [
      ...datacenter("dc1", nodes, random),
      ...datacenter("dc2", random.below(2) === 0 || !isLarge(seed) ? [] : [1, 1], random),
    ];
    const conf = {
      replication,
      readConsistency: Consistency.Quorum,
      writeConsistency: Consistency.Quorum,
      timeoutMs: timeoutsMs[replication],
      localPeerConnections: 1 + random.below(3),
      autoEjectHosts: random.below(3) > 0,
    };
    const cluster = await SimCluster.start(locations, {
      seed,
      conf,
      delayMs: random.below(3),
      jitterMs: random.below(10),
    });
    // A minority of the racks of dc1 may fail, and all of dc2.
    const failing = [...locations.keys()].filter((node) => {
      const { datacenter, rack } = locations[node]!;
      return datacenter === "dc2" || Number(rack.slice(1)) >= (rackCount + 1) / 2;
    });
    const healthy = [...locations.keys()].filter((node) => !failing.includes(node));
    const faults = new Faults(cluster, failing, random);
    const writeOrder = new WriteOrderCheck(cluster);
    const workers: { worker: Worker; ledger: Ledger }[] = [];
    const addWorker = async (node: number, name: string) => {
      const worker = new Worker(node, await cluster.connect(node), cluster.clock);
      workers.push({ worker, ledger: new Ledger(name, failing.includes(node) ? NODE_ERROR : undefined) });
    };
    for (let i = 0; i < 3; i++) await addWorker(healthy[random.below(healthy.length)]!, `c${i}`);
    for (let i = 0; i < 2; i++) await addWorker(failing[random.below(failing.length)]!, `f${i}`);
    // The clients of healthy nodes, which must not get errors.
    const strict = workers.filter(({ ledger }) => ledger.errors === undefined);
    for (let step = 0; step < (isLarge(seed) ? 60 : 25); step++) {
      for (const { worker, ledger } of workers) {
        if (random.below(2) === 0 || worker.inFlight.length > 200) continue;
        worker.send(Array.from({ length: 1 + random.below(12) }, () => ledger.next(random)));
      }
      await cluster.clock.run(random.below(random.below(4) === 0 ? 3_000 : 150));
      for (const { worker } of workers) worker.checkReplies();
      if (random.below(3) === 0) await faults.inject();
      const node = healthy[random.below(healthy.length)]!;
      // With a log, a failover may undo writes that weren't acknowledged.
      if (replication === "leaderless") {
        await writeOrder.check(node, strict.flatMap(({ ledger }) => [...ledger.sent.keys()]));
      }
    }
    await faults.repairAll();
    await cluster.clock.until(() => {
      for (const { worker } of workers) worker.checkReplies();
      return strict.every(({ worker }) => worker.inFlight.length === 0);
    });
    for (const { worker } of strict) {
      assert(worker.slowestMs <= timeoutsMs[replication] + ALLOWANCE_MS, `a reply took ${worker.slowestMs} ms`);
    }
    // All nodes reconnect on their own.
    await cluster.clock.until(
      () => cluster.nodes.every(({ running }) => running.node.peers.list().every((peer) => peer.up)),
      20_000,
    );
    if (replication === "ordered") await assertEqualRacks(cluster);
    else await cluster.clock.run(timeoutsMs[replication]);
    const isExact = ({ worker }: { worker: Worker }) =>
      replication === "ordered" ? locations[worker.node]!.datacenter === "dc1" : healthy.includes(worker.node);
    for (const { ledger } of workers.filter(isExact)) {
      for (const [register, acknowledged] of ledger.acknowledged) {
        const value = await cluster.call(healthy[random.below(healthy.length)]!, "GET", register);
        const isCurrent = ledger.isCurrent(register, value, acknowledged);
        assert(isCurrent, `${register} is ${value}, but ${acknowledged} was acknowledged`);
      }
    }
    for (const { ledger } of workers) {
      for (const [counter, count] of ledger.increments) {
        const values = (await cluster.engines("GET", counter)).filter((value) => value !== "nil").map(Number);
        assert(values.every((value) => value <= count), `${counter} is ${values}, but INCR was sent ${count} times`);
        if (ledger.errors !== undefined) continue;
        const correct = values.filter((value) => value === count).length;
        assert(correct >= (rackCount + 1) / 2, `${counter} is ${values}, but INCR was acknowledged ${count} times`);
      }
    }
    for (const { worker } of workers) worker.client.close();
    await stopAll(cluster);
  });
}

/** Accepts no error, but old values: replicas may have missed writes. Matches nothing. */
const NO_ERROR = /^(?!)/;

for (const { seed, replication, name } of runs) {
  Deno.test(`at DC_ONE clients get no error while a replica of each key is running: ${name}`, async () => {
    const random = new SeededRandom(seed * 104729);
    // Clients use the first node of each rack. The second nodes of two racks fail.
    const locations = datacenter("dc1", [2, 2, 2], random);
    const conf = {
      replication,
      timeoutMs: timeoutsMs[replication],
      localPeerConnections: 1 + random.below(2),
      autoEjectHosts: random.below(3) > 0,
    };
    const cluster = await SimCluster.start(locations, {
      seed,
      conf,
      delayMs: random.below(3),
      jitterMs: random.below(10),
    });
    const faults = new Faults(cluster, [1, 3], random);
    const workers: { worker: Worker; ledger: Ledger }[] = [];
    for (const node of [0, 2, 4]) {
      workers.push({
        worker: new Worker(node, await cluster.connect(node), cluster.clock),
        ledger: new Ledger(`c${node}`, NO_ERROR),
      });
    }
    for (let step = 0; step < 60; step++) {
      for (const { worker, ledger } of workers) {
        if (worker.inFlight.length > 200) continue;
        worker.send(Array.from({ length: 1 + random.below(12) }, () => ledger.next(random)));
      }
      await cluster.clock.run(random.below(random.below(4) === 0 ? 3_000 : 150));
      for (const { worker } of workers) worker.checkReplies();
      if (random.below(3) === 0) await faults.inject();
    }
    await faults.repairAll();
    await cluster.clock.until(() => {
      for (const { worker } of workers) worker.checkReplies();
      return workers.every(({ worker }) => worker.inFlight.length === 0);
    });
    for (const { worker } of workers) {
      assert(worker.slowestMs <= timeoutsMs[replication] + ALLOWANCE_MS, `a reply took ${worker.slowestMs} ms`);
    }
    if (replication === "ordered") await assertEqualRacks(cluster);
    for (const { ledger } of workers) {
      for (const [counter, count] of ledger.increments) {
        const values = (await cluster.engines("GET", counter)).filter((value) => value !== "nil").map(Number);
        assert(values.every((value) => value <= count), `${counter} is ${values}, but INCR was sent ${count} times`);
      }
    }
    for (const { worker } of workers) worker.client.close();
    await stopAll(cluster);
  });
}
