/** Gossip between whole nodes over a simulated network: joining, failure detection, replacement. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { defaultConf } from "../../conf/options/mod.ts";
import { startNode } from "../../mod.ts";
import { MemoryNetwork } from "../support/memory_transport.ts";
import { evenTokens, type NodeLocation, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";

const INTERVAL_MS = 1000;
const conf = { enableGossip: true, gossipIntervalMs: INTERVAL_MS };

function seedOf(step: number): number {
  const seed = 20_000 + step;
  console.log(`seed ${seed}`);
  return seed;
}

/** Hosts in the ring of node `index`. */
function ring(cluster: SimCluster, index: number): string[] {
  return cluster.nodes[index]!.running.node.topology.nodes.map(({ host }) => host).sort();
}
function hosts(...indexes: number[]): string[] {
  return indexes.map((index) => `10.0.0.${index + 1}`);
}
/** True if node `index` is up for node `by`. */
function sees(cluster: SimCluster, by: number, index: number): boolean {
  return cluster.nodes[by]!.running.node.peers.find(`10.0.0.${index + 1}:8101`)?.up ?? false;
}

/** Every node has one seed, node 0. */
function start(places: readonly NodeLocation[], options: SimClusterOptions): Promise<SimCluster> {
  return SimCluster.leaderless(places, { conf, delayMs: 1, seedsOf: (index) => index === 0 ? [] : [0], ...options });
}
const threeRacks: NodeLocation[] = ["rack1", "rack2", "rack3"].map((rack) => ({
  datacenter: "dc1",
  rack,
  tokens: [0],
}));

Deno.test("nodes with one seed each form a cluster before they accept clients", async () => {
  const seed = seedOf(1);
  await using cluster = await start(threeRacks, { seed });
  await cluster.clock.until(() => [0, 1, 2].every((i) => ring(cluster, i).length === 3), 5 * INTERVAL_MS);
  for (const i of [0, 1, 2]) assertEquals(ring(cluster, i), hosts(0, 1, 2));
  await cluster.clock.until(() => [0, 1, 2].every((a) => [0, 1, 2].every((b) => a === b || sees(cluster, a, b))));
  assertEquals(await cluster.call(1, "SET", "city", "Lisbon"), "OK");
  await cluster.clock.run(50);
  assertEquals(await cluster.engines("GET", "city"), ["Lisbon", "Lisbon", "Lisbon"]);
});

Deno.test("a node that joins through one seed reaches all nodes within a few rounds", async () => {
  const seed = seedOf(2);
  await using cluster = await start(threeRacks, { seed });
  await cluster.clock.until(() => [0, 1, 2].every((i) => ring(cluster, i).length === 3), 5 * INTERVAL_MS);
  const [, half] = evenTokens(2);
  await cluster.add({ datacenter: "dc1", rack: "rack2", tokens: [half!] }, [1]);
  assertEquals(ring(cluster, 3), hosts(0, 1, 2, 3), "it accepted clients before it knew the ring");
  await cluster.clock.until(() => [0, 1, 2].every((i) => ring(cluster, i).length === 4), 4 * INTERVAL_MS);
  await cluster.clock.until(() => [0, 1, 2].every((i) => sees(cluster, i, 3)), 2 * INTERVAL_MS);
  const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
  const client = await cluster.connect(0);
  await client.pipeline(keys.map((key) => ["SET", key, "v"]));
  client.close();
  await cluster.clock.run(50);
  const counts = (await cluster.engines("DBSIZE")).map(Number);
  assertEquals([counts[0], counts[1]! + counts[3]!, counts[2]], [40, 40, 40]);
  assert(counts[3]! > 0, "the new node got no keys");
  const lines = cluster.logger.lines.filter((line) => line.includes("dc1/rack2 has key ranges with a new owner"));
  assertEquals(lines.length, 3, "each other node logs which rack misses data");
});

/** Reads keys one by one through node 0. Returns how many exist and the slowest read. */
async function read(cluster: SimCluster): Promise<{ readonly found: number; readonly slowestMs: number }> {
  const client = await cluster.connect(0);
  let slowestMs = 0;
  let found = 0;
  for (let i = 0; i < 20; i++) {
    const before = cluster.clock.now();
    if (await client.call("GET", `k${i}`) === "v") found++;
    slowestMs = Math.max(slowestMs, cluster.clock.now() - before);
  }
  client.close();
  return { found, slowestMs };
}

Deno.test("no request waits for a frozen node once gossip marks it as down; it is up again within a round of resuming", async () => {
  const seed = seedOf(3);
  // Node 0 owns half of the keys of its rack, node 1 the other half.
  const places = ["rack1", "rack2"].flatMap((rack) =>
    evenTokens(2).map((token) => ({ datacenter: "dc1", rack, tokens: [token] }))
  );
  await using cluster = await start(places, { seed, conf: { ...conf, autoEjectHosts: false } });
  const all = [0, 1, 2, 3];
  await cluster.clock.until(() => all.every((a) => all.every((b) => a === b || sees(cluster, a, b))));
  const client = await cluster.connect(0);
  await client.pipeline(Array.from({ length: 20 }, (_, i) => ["SET", `k${i}`, "v"]));
  client.close();
  await cluster.clock.run(10 * INTERVAL_MS);
  cluster.nodes[1]!.host.freeze();
  const frozenAt = cluster.clock.now();
  const others = [0, 2, 3];
  await cluster.clock.until(() => others.every((i) => !sees(cluster, i, 1)), 60 * INTERVAL_MS);
  const silentMs = cluster.clock.now() - frozenAt;
  assert(silentMs > 8 * INTERVAL_MS, `down after ${silentMs} ms`);
  const known = await read(cluster);
  assert(known.found === 20 && known.slowestMs < 50, `a request waited: ${JSON.stringify(known)}`);
  cluster.nodes[1]!.host.thaw();
  await cluster.clock.until(() => others.every((i) => sees(cluster, i, 1)), 2 * INTERVAL_MS);
  for (const i of all) assertEquals(ring(cluster, i), hosts(0, 1, 2, 3));
  // Gossip about the node can arrive before its own replies, which end the suspicion of its links.
  await cluster.clock.until(() => !cluster.nodes[0]!.running.node.peers.find("10.0.0.2:8101")!.avoid, INTERVAL_MS);
  // Before gossip detects it, the same reads wait for their timeout.
  cluster.nodes[1]!.host.freeze();
  const { slowestMs } = await read(cluster);
  assert(slowestMs > 1000, `the slowest took ${slowestMs} ms`);
  cluster.nodes[1]!.host.thaw();
});

Deno.test("a crashed node is up again within two rounds of its restart", async () => {
  const seed = seedOf(4);
  await using cluster = await start(threeRacks, { seed });
  await cluster.clock.until(() => [0, 1, 2].every((a) => [0, 1, 2].every((b) => a === b || sees(cluster, a, b))));
  await cluster.crash(1);
  const isDown = (line: string) => /warn: node 10\.0\.0\.2:8101 \(dc1\/rack2\) is down/.test(line);
  await cluster.clock.until(() => cluster.logger.lines.filter(isDown).length === 2, 60 * INTERVAL_MS);
  await cluster.restart(1);
  const startedAt = cluster.clock.now();
  await cluster.clock.until(() => sees(cluster, 0, 1) && sees(cluster, 2, 1), 3 * INTERVAL_MS);
  assert(cluster.clock.now() - startedAt <= 2 * INTERVAL_MS, `${cluster.clock.now() - startedAt} ms`);
  assert(cluster.logger.lines.some((line) => /node 10\.0\.0\.2:8101 .*restarted/.test(line)));
});

Deno.test("both sides of a partition serve, and find each other when it heals", async () => {
  const seed = seedOf(5);
  const places = ["rack1", "rack2"].flatMap((rack) =>
    evenTokens(2).map((token) => ({ datacenter: "dc1", rack, tokens: [token] }))
  );
  await using cluster = await start(places, { seed });
  const all = [0, 1, 2, 3];
  const whole = () => all.every((a) => all.every((b) => a === b || sees(cluster, a, b)));
  await cluster.clock.until(whole);
  const across = [[0, 2], [0, 3], [1, 2], [1, 3]] as const;
  for (const [a, b] of across) cluster.cut(a, b);
  await cluster.clock.until(
    () => across.every(([a, b]) => !sees(cluster, a, b) && !sees(cluster, b, a)),
    90 * INTERVAL_MS,
  );
  assert(sees(cluster, 0, 1) && sees(cluster, 2, 3), "nodes on the same side are up");
  for (const i of all) assertEquals(ring(cluster, i).length, 4, "a node that is down stays in the ring");
  assertEquals(await cluster.call(0, "SET", "left", "1"), "OK");
  assertEquals(await cluster.call(3, "SET", "right", "1"), "OK");
  for (const [a, b] of across) cluster.heal(a, b);
  await cluster.clock.until(whole, 30 * INTERVAL_MS);
});

Deno.test("a new node with the tokens of a dead one replaces it", async () => {
  const seed = seedOf(6);
  await using cluster = await start(threeRacks, { seed });
  await cluster.clock.until(() => [0, 1, 2].every((i) => ring(cluster, i).length === 3), 5 * INTERVAL_MS);
  await cluster.crash(2);
  await cluster.add(threeRacks[2]!, [0]);
  const alive = [0, 1, 3];
  await cluster.clock.until(
    () => alive.every((i) => ring(cluster, i).join() === hosts(0, 1, 3).join()),
    5 * INTERVAL_MS,
  );
  await cluster.clock.until(() => sees(cluster, 0, 3) && sees(cluster, 1, 3), 2 * INTERVAL_MS);
  assertEquals(await cluster.call(1, "SET", "k", "v"), "OK");
  await cluster.clock.run(50);
  assertEquals(await cluster.engine(3, "GET", "k"), "v");
  assert(cluster.logger.lines.some((line) => /replaced: 10\.0\.0\.3:8101 by 10\.0\.0\.4:8101/.test(line)));
});

Deno.test("a node that leaves is out of the ring at once, one that stays down after gos_forget_after", async () => {
  const seed = seedOf(7);
  const places = evenTokens(4).map((token) => ({ datacenter: "dc1", rack: "rack1", tokens: [token] }));
  await using cluster = await start(places, { seed, conf: { ...conf, forgetAfterMs: 60_000 } });
  await cluster.clock.until(() => [0, 1, 2, 3].every((i) => ring(cluster, i).length === 4), 5 * INTERVAL_MS);
  let left = false;
  cluster.nodes[3]!.running.leave().then(() => left = true);
  await cluster.clock.until(() => [0, 1, 2].every((i) => ring(cluster, i).length === 3), 3 * INTERVAL_MS);
  await cluster.clock.until(() => left);
  await cluster.crash(2);
  await cluster.clock.run(40 * INTERVAL_MS);
  assertEquals([ring(cluster, 0).length, sees(cluster, 0, 2)], [3, false]);
  await cluster.clock.until(
    () => [0, 1].every((i) => ring(cluster, i).join() === hosts(0, 1).join()),
    90 * INTERVAL_MS,
  );
  // Gossip doesn't bring them back.
  await cluster.clock.run(100 * INTERVAL_MS);
  assertEquals([ring(cluster, 0), ring(cluster, 1)], [hosts(0, 1), hosts(0, 1)]);
});

Deno.test("a node with gossip doesn't start without an address that others can reach", async () => {
  const dynListen = { kind: "tcp", host: "0.0.0.0", port: 8101 } as const;
  const everywhere = { ...defaultConf(), ...conf, dynListen };
  const error = await assertRejects(() => startNode(everywhere, { transport: new MemoryNetwork() }));
  assertEquals(
    /^dyn_listen: expected an address .*, got 0\.0\.0\.0:8101; .* EC2_PUBLIC_HOSTNAME$/.test((error as Error).message),
    true,
    String(error),
  );
});

Deno.test("a node without gossip keeps its configured peers and isn't marked as down", async () => {
  const seed = seedOf(8);
  await using cluster = await SimCluster.leaderless([threeRacks[0]!, threeRacks[1]!], { conf, delayMs: 1, seed });
  await cluster.add(threeRacks[2]!, [0, 1], { enableGossip: false });
  await cluster.clock.run(20 * INTERVAL_MS);
  // It knows them through dyn_seeds; they don't know it.
  assertEquals([ring(cluster, 0), ring(cluster, 2)], [hosts(0, 1), hosts(0, 1, 2)]);
  const { node } = cluster.nodes[0]!.running;
  assertEquals(node.peers.find("10.0.0.3:8101"), undefined);
  // A node that lists it in dyn_seeds has it in its ring.
  await cluster.add({ datacenter: "dc1", rack: "rack4", tokens: [0] }, [0, 1, 2]);
  await cluster.clock.run(60 * INTERVAL_MS);
  assertEquals(ring(cluster, 3), hosts(0, 1, 2, 3));
  assert(sees(cluster, 3, 2));
  assert(!cluster.logger.lines.some((line) => line.includes("is down")));
});

Deno.test("gossip about a restarted node reconnects its links before their back-off ends", async () => {
  const seed = seedOf(90);
  // With this threshold no node is marked as down, which would end the back-off too.
  await using cluster = await start(threeRacks, { seed, conf: { ...conf, phiThreshold: 1000 } });
  await cluster.clock.until(() => sees(cluster, 0, 1) && sees(cluster, 2, 1), 5 * INTERVAL_MS);
  await cluster.crash(1);
  await cluster.clock.until(() => !sees(cluster, 0, 1) && !sees(cluster, 2, 1));
  // Long enough for the longest back-off.
  await cluster.clock.run(60_000);
  await cluster.restart(1);
  await cluster.clock.until(() => sees(cluster, 0, 1) && sees(cluster, 2, 1), 3 * INTERVAL_MS);
});
