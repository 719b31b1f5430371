/** Keys and locks with an expiry time, while the clocks of machines or servers are wrong. */
import { assert, assertAlmostEquals, assertEquals, assertStringIncludes } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { noticesOfClocks } from "../../core/reports/clocks.ts";
import { racks, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";
import { nodeOf, withGossip } from "../support/state_cluster.ts";

const conf = {
  replication: "ordered",
  readConsistency: Consistency.Quorum,
  writeConsistency: Consistency.Quorum,
} as const;
const LOCK = ["SET", "lock", "holder", "NX", "PX", 600_000];
const DAY_MS = 86_400_000;
const CENTURY_MS = 36_500 * DAY_MS;

async function start(locations = racks(3), options: SimClusterOptions = {}): Promise<SimCluster> {
  const all = { delayMs: 1, splitsOnceIn: 0, ...options, conf: { ...conf, ...options.conf } };
  const cluster = await SimCluster.start(locations, all);
  await cluster.ready();
  await cluster.clock.run(1_000);
  return cluster;
}
function primaryOf(cluster: SimCluster): number {
  return cluster.nodes.findIndex((_, index) => nodeOf(cluster, index).logs.report()!.replicaSetsLed > 0);
}
/** How far each node's time is ahead, in whole seconds. */
function timesOf(cluster: SimCluster): number[] {
  return cluster.nodes.map(({ running }) => Math.round((running.node.clock.wall() - cluster.clock.wall()) / 1000) + 0);
}
const warnings = (cluster: SimCluster) =>
  cluster.logger.lines.filter((line) => line.includes("synchronize the clocks"));

for (const ms of [DAY_MS, -DAY_MS, CENTURY_MS]) {
  Deno.test(`a primary whose clock jumps by ${ms / DAY_MS} days keeps its locks, and stays the primary`, async () => {
    await using cluster = await start();
    const primary = primaryOf(cluster);
    assertEquals(await cluster.call(primary, ...LOCK), "OK");
    cluster.clockOffsets[primary] = ms;
    assertEquals(await cluster.call(primary, ...LOCK), "nil");
    await cluster.clock.run(6_000);
    assertEquals([await cluster.call(primary, ...LOCK), await cluster.call(primary, "INCR", "n")], ["nil", "1"]);
    assertEquals([primaryOf(cluster), timesOf(cluster), warnings(cluster).length], [primary, [0, 0, 0], 3]);
  });
}

Deno.test("the time follows a jump of most clocks, and their correction", async () => {
  await using cluster = await start();
  for (const ms of [60_000, 0]) {
    cluster.clockOffsets[0] = cluster.clockOffsets[1] = ms;
    await cluster.clock.run(2_000);
    assertEquals(timesOf(cluster), [ms / 1000, ms / 1000, ms / 1000]);
  }
});

Deno.test("two clocks that are wrong one after the other are no majority", async () => {
  await using cluster = await start();
  for (const wrong of [0, 1, 2, 0, 2, 1]) {
    cluster.clockOffsets.fill(0)[wrong] = DAY_MS;
    for (let step = 0; step < 30; step++) {
      await cluster.clock.run(100);
      assertEquals(timesOf(cluster), [0, 0, 0]);
    }
  }
});

Deno.test("the time creeps after a small change of most clocks, and never goes back", async () => {
  await using cluster = await start();
  cluster.clockOffsets.push(-400, -400, -400);
  const { clock } = nodeOf(cluster, 0);
  for (let step = 0, last = clock.wall(); step < 500; step++, last = clock.wall()) {
    await cluster.clock.run(100);
    assert(clock.wall() - last >= 85, `${clock.wall() - last} ms have passed`);
  }
  assertAlmostEquals(clock.wall() - cluster.clock.wall(), -400, 3);
});

Deno.test("in a tie the time stays, also over a restart, and the status names both sides", async () => {
  await using cluster = await start(racks(2), { hasDisks: true });
  assertEquals(await cluster.call(0, ...LOCK), "OK");
  cluster.clockOffsets[1] = DAY_MS;
  await cluster.stop(1);
  await cluster.restart(1);
  await cluster.ready();
  assertEquals([timesOf(cluster), await cluster.call(1, ...LOCK)], [[0, 0], "nil"]);
  assertStringIncludes(
    noticesOfClocks(nodeOf(cluster, 0).time.status)[0]!.text,
    "agrees with 10.0.0.1:8101, but 10.0.0.2:8101 is 23 h 59 m ahead of it",
  );
});

Deno.test("a node that starts in another century joins the gossip, and has the cluster's time", async () => {
  await using cluster = await start(racks(3), { conf: withGossip, hasDisks: true });
  await cluster.stop(2);
  cluster.clockOffsets[2] = CENTURY_MS;
  await cluster.restart(2);
  assertEquals(timesOf(cluster), [0, 0, 0]);
  await cluster.ready();
  await cluster.clock.run(20_000);
  assertEquals(nodeOf(cluster, 0).states.of("10.0.0.3:8101"), "NORMAL");
});

Deno.test("a datacenter that restarts on fast clocks while it is cut off deletes no key of another", async () => {
  await using cluster = await start([...racks(1, 1, "eu"), ...racks(1, 1, "us")], { hasDisks: true });
  assertEquals(await cluster.call(0, "SET", "session", "1", "EX", 3600), "OK");
  await cluster.clock.run(1_000);
  await cluster.stop(1);
  cluster.nodes[0]!.host.freeze();
  cluster.clockOffsets[1] = DAY_MS;
  await cluster.restart(1);
  await cluster.clock.run(3_000);
  assertEquals(await cluster.call(1, "GET", "session"), "nil");
  cluster.nodes[0]!.host.thaw();
  await cluster.clock.run(10_000);
  assertEquals([timesOf(cluster), await cluster.engines("GET", "session")], [[0, 0], ["1", "1"]]);
});

Deno.test("a lone node follows its clock, and opens its file at any date", async () => {
  await using cluster = await SimCluster.start(racks(1), { conf, hasDisks: true });
  for (const [i, ms] of [CENTURY_MS, 3 * CENTURY_MS, 0].entries()) {
    cluster.clockOffsets[0] = ms;
    assertEquals([timesOf(cluster), await cluster.call(0, "INCR", "n")], [[ms / 1000], `${i + 1}`]);
    await cluster.stop(0);
    await cluster.restart(0);
  }
});

Deno.test("a cluster whose clocks are all beyond 2059 writes, restarts and returns", async () => {
  await using cluster = await start(racks(3), { hasDisks: true });
  for (const [i, ms] of [CENTURY_MS, 0, 0].entries()) {
    for (const node of cluster.nodes.keys()) await cluster.stop(node);
    cluster.clockOffsets.splice(0, 3, ms, ms, ms);
    for (const node of cluster.nodes.keys()) await cluster.restart(node);
    await cluster.ready();
    assertEquals(await cluster.call(0, "INCR", "n"), `${i + 1}`);
  }
});

Deno.test("answers that arrive late don't look like a wrong clock", async () => {
  await using cluster = await start();
  for (let round = 0; round < 8; round++) {
    cluster.nodes[round % 3]!.host.freeze();
    await cluster.clock.run(900);
    cluster.nodes[round % 3]!.host.thaw();
    await cluster.clock.run(300);
  }
  assertEquals([warnings(cluster), timesOf(cluster)], [[], [0, 0, 0]]);
});

Deno.test("a primary that commits nothing is replaced, although its heartbeats arrive", async () => {
  await using cluster = await start();
  const primary = primaryOf(cluster);
  const { node } = nodeOf(cluster, primary).logs.status.replicas[0]!;
  const send = node.send.bind(node);
  node.send = (peer, replicaSet, message) => {
    if (message.type !== "append" && message.type !== "catchup") send(peer, replicaSet, message);
  };
  const other = (primary + 1) % 3;
  const deadline = cluster.clock.now() + 20_000;
  while (await cluster.call(other, "SET", "k", "v") !== "OK") assert(cluster.clock.now() < deadline, "no write works");
  assert(primaryOf(cluster) !== primary);
});

Deno.test("a Redis server whose clock jumps ahead deletes no key elsewhere, and gets its keys back", async () => {
  await using cluster = await start(racks(3), { hasRedis: true });
  const primary = primaryOf(cluster);
  assertEquals(await cluster.call(primary, ...LOCK), "OK");
  await cluster.clock.run(100);
  cluster.servers[primary]!.clockOffsetMs = DAY_MS;
  await cluster.engine(primary, "GET", "lock");
  await cluster.clock.run(3_000);
  assertEquals(await cluster.call(primary, ...LOCK), "nil");
  assertStringIncludes(warnings(cluster).join(), "isn't used: its clock is 1 d 0 h ahead of the cluster's time");
  cluster.servers[primary]!.clockOffsetMs = 0;
  await cluster.ready();
  await cluster.clock.run(3_000);
  assertEquals(await cluster.engines("GET", "lock"), ["holder", "holder", "holder"]);
});

const serverClocks = (["ordered", "leaderless"] as const).flatMap((replication) =>
  [3_600_000, -3_600_000, 100 * DAY_MS].map((ms) => ({ replication, ms }))
);
for (const { replication, ms } of serverClocks) {
  Deno.test(`items expire on time in a Memcached server that is ${ms / 3_600_000} h ahead: ${replication}`, async () => {
    await using cluster = await start(racks(3), { hasMemcached: true, conf: { dataStore: "memcached", replication } });
    for (const server of cluster.memcached) server.clockOffsetMs = ms;
    // A server gets its time when it starts. Without a log, the node measures it on connecting and as it writes.
    if (replication === "leaderless") {
      for (const index of cluster.nodes.keys()) await cluster.reconfigure(index, {});
    }
    await cluster.clock.run(11_000);
    const client = await connectMemcached(cluster, 0);
    const distant = Math.floor((cluster.clock.wall() + 60 * DAY_MS) / 1000);
    for (const request of ["add long 0 60 1", "ms short 1 T3", `set distant 0 ${distant} 1`]) {
      await callMemcached(cluster, client, `${request}\r\nx\r\n`);
    }
    client.connection.close();
    await cluster.clock.run(5_000);
    for (const server of cluster.memcached) {
      assertEquals(["long", "short", "distant"].map((key) => server.get(key)), ["x", undefined, "x"]);
    }
  });
}

Deno.test("a Memcached item whose expiry time is after January 2038 is stored", async () => {
  await using cluster = await SimCluster.start(racks(1), { conf: { dataStore: "memcached" } });
  const client = await connectMemcached(cluster, 0);
  for (const time of [2 ** 31, 2 ** 32 + 5_000_000, 2 ** 40]) {
    await callMemcached(cluster, client, `set k 0 ${time} 1\r\nx\r\n`);
    assertEquals(await callMemcached(cluster, client, "get k\r\n"), ["VALUE k 0 1", "x", "END"]);
  }
  client.connection.close();
});

Deno.test("MGET finds all or none of a shard's keys that expire at the same time", async () => {
  await using cluster = await start();
  const at = cluster.clock.wall() + 1_000;
  for (const key of ["a", "b"]) assertEquals(await cluster.call(0, "SET", key, "1", "PXAT", at), "OK");
  await cluster.clock.run(100);
  const { clock } = nodeOf(cluster, 0);
  for (let readings = 0; readings < 5; readings++) {
    let left = readings;
    clock.wall = () => left-- > 0 ? at - 1 : at + 1;
    const reply = await cluster.engine(0, "MGET", "a", "b");
    assert(reply === "[1 1]" || reply === "[nil nil]", reply);
  }
});
