/** What operators see of replicas that are behind, at any node of a cluster with `replication: ordered`. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { statsInfo } from "../../core/admin/stats_table.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { ReplicaSetReport } from "../../core/frontend/node_view.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

async function start(conf = {}, locations = racks(3)): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations, { seed: 3, delayMs: 1, conf: { replication: "ordered", ...conf } });
  return cluster;
}
/** The replica set as a node reports it, with `host` in place of node indexes. */
function reportOf(cluster: SimCluster, index: number) {
  const { logs, topology } = cluster.nodes[index]!.running.node;
  const { primary, isDegraded, replicas } = logs.report()!.replicaSets[0] as ReplicaSetReport;
  const hostOf = (node: number | undefined) => node === undefined ? undefined : topology.nodes[node]!.host;
  return {
    primary: hostOf(primary),
    isDegraded,
    behind: replicas.filter(({ lag }) => lag !== undefined).map(({ node, lag }) => ({ host: hostOf(node), ...lag! })),
  };
}

Deno.test("every node reports the entries that a replica lacks, until it has them", async () => {
  await using cluster = await start();
  await cluster.call(0, "SET", "key", "value");
  await cluster.clock.run(1500);
  for (const node of [0, 1, 2]) assertEquals(reportOf(cluster, node).behind, []);
  await cluster.crash(1);
  for (let i = 0; i < 12; i++) await cluster.call(0, "INCR", "n");
  await cluster.clock.run(3000);
  for (const node of [0, 2]) {
    const { primary, isDegraded, behind } = reportOf(cluster, node);
    assert(primary !== undefined && primary !== "10.0.0.2");
    assertEquals([isDegraded, behind.length], [false, 1]);
    const { host, entries, ms, copied } = behind[0]!;
    assertEquals([host, entries, copied], ["10.0.0.2", 12, undefined]);
    assert(ms >= 1900 && ms <= 3100, `${ms} ms`);
  }
  const lags = [0, 2].map((node) => {
    const info = statsInfo(cluster.nodes[node]!.running.node) as { dyn_o_mite: Record<string, number> };
    return [info.dyn_o_mite.placements_led, info.dyn_o_mite.replica_lag_entries];
  });
  assertEquals(lags.sort(), [[0, 0], [1, 12]], "the primary alone counts it");
  await cluster.restart(1);
  await cluster.clock.until(() => [0, 1, 2].every((node) => reportOf(cluster, node).behind.length === 0), 5000);
});

Deno.test("a node also reports the primary and the replicas of another datacenter", async () => {
  await using cluster = await start({}, [...racks(2), ...racks(3, 1, "dc2")]);
  const inOther = () => {
    const { logs, topology } = cluster.nodes[0]!.running.node;
    const { primary, replicas } = logs.report()!.replicaSets[1]!;
    const indexOf = (node: number) => Number(topology.nodes[node]!.host.split(".")[3]) - 1;
    const behind = replicas.filter(({ lag }) => lag !== undefined).map(({ node }) => indexOf(node));
    return { primary: primary === undefined ? -1 : indexOf(primary), behind };
  };
  await cluster.clock.until(() => inOther().primary >= 2, 5000);
  const killed = [2, 3, 4].find((node) => node !== inOther().primary)!;
  await cluster.crash(killed);
  for (let i = 0; i < 5; i++) await cluster.call(0, "INCR", "n");
  await cluster.clock.until(() => inOther().behind.join() === String(killed), 5000);
  const { primary } = inOther();
  await cluster.restart(killed);
  await cluster.clock.until(() => inOther().behind.length === 0, 10_000);
  await cluster.crash(primary);
  await cluster.clock.until(() => ![-1, primary].includes(inOther().primary), 10_000);
});

Deno.test("a node reports how many keys an empty replica has got, and how many are left", async () => {
  await using cluster = await start();
  const client = await cluster.connect(0);
  const keys = Array.from({ length: 800 }, (_, i) => `key${i}`);
  await client.pipeline(keys.map((key) => ["SET", key, "value"]));
  await cluster.crash(2);
  const seen: { readonly copied: number; readonly left: number }[] = [];
  const stop = cluster.clock.every(1, () => {
    for (const { copied, left } of [0, 1].flatMap((node) => reportOf(cluster, node).behind)) {
      if (copied !== undefined && left !== undefined) seen.push({ copied, left });
    }
  });
  await cluster.restart(2);
  const isEqual = () => [0, 1].every((node) => reportOf(cluster, node).behind.length === 0);
  await cluster.clock.until(() => seen.length > 0 && isEqual(), 10_000);
  stop();
  assert(seen.some(({ copied, left }) => copied > 0 && copied + left === keys.length), JSON.stringify(seen));
  client.close();
});

Deno.test("writes of a cut off primary that no client was told of are logged when they are discarded", async () => {
  await using cluster = await start(quorum);
  await cluster.call(0, "SET", "n", "0");
  const hosts = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
  const primary = hosts.indexOf(reportOf(cluster, 0).primary!);
  const others = [0, 1, 2].filter((node) => node !== primary);
  // The second write of one connection could wait for the first.
  const clients = [await cluster.connect(primary), await cluster.connect(primary)];
  for (const other of others) cluster.cut(primary, other);
  for (const client of clients) client.send([["INCR", "n"]]);
  await cluster.clock.run(3000);
  assertEquals(await cluster.call(others[0]!, "SET", "n", "10"), "OK");
  for (const other of others) cluster.heal(primary, other);
  const line = () => cluster.logger.lines.find((line) => line.includes("discarded"));
  await cluster.clock.until(() => line() !== undefined, 10_000);
  assertMatch(
    line()!,
    /^warn: discarded 2 writes of a former primary, which were never acknowledged: \d+\/2, \d+\/3$/,
  );
  for (const client of clients) client.close();
});

Deno.test("one follower gets a lone client's large entries in batches, and small ones at once", async () => {
  await using cluster = await SimCluster.start(racks(3), {
    delayMs: 1,
    conf: { writeConsistency: Consistency.Quorum },
  });
  await cluster.ready();
  await cluster.clock.run(2_000);
  const client = await cluster.connect(0);
  const differ = async () => new Set(await cluster.engines("STRLEN", "key")).size > 1;
  const countLags = async (bytes: number) => {
    let lags = 0;
    for (let i = 0; i < 40; i++) {
      await client.call("APPEND", "key", "x".repeat(bytes));
      if (await differ()) lags++;
    }
    return lags;
  };
  assertEquals(await countLags(100), 0);
  assert(await countLags(3_000) > 20);
  await cluster.clock.run(12);
  assertEquals(await differ(), false);
});
