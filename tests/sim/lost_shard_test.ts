/** What a shard without a majority must not take from the other one. liveness/lost_shard.ts tries random outages. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { StepKind } from "../../core/effects/effect.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { stepCommand } from "../../core/replication/replica/transactions/steps.ts";
import { timeOf } from "../support/ordered_cluster.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";
import { exec, keysOf } from "../support/spanning_keys.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

/** The even nodes have the key `healthy`, and the odd ones `lost`. */
async function start(conf: Partial<Conf> = {}) {
  const cluster = await SimCluster.start(racks(3, 2), { conf: { ...quorum, ...conf }, delayMs: 1 });
  await cluster.ready();
  await cluster.clock.run(1_000);
  const { a, b } = keysOf(cluster);
  const [healthy, lost] = cluster.ownerOf(a) === 0 ? [a, b] : [b, a];
  const freeze = (...nodes: number[]) => {
    for (const node of nodes) cluster.nodes[node]!.host.freeze();
    return { [Symbol.dispose]: () => nodes.forEach((node) => cluster.nodes[node]!.host.thaw()) };
  };
  return { cluster, healthy, lost, freeze, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

Deno.test("pending requests for a lost shard don't throttle the pipelines of another", async () => {
  await using started = await start({ bufferBudgetBytes: 2 ** 20, maxRequestBytes: 2 ** 16 });
  const { cluster, healthy, lost, freeze } = started;
  const [filler, bystander] = [await cluster.connect(0), await cluster.connect(0)];
  const pipeline = () => timeOf(cluster, () => bystander.pipeline(Array(50).fill(["INCR", healthy])));
  const usualMs = await pipeline();
  using _ = freeze(3, 5);
  filler.send(Array(400).fill(["SET", lost, "x".repeat(1_000)]));
  await cluster.clock.run(200);
  const ms = await pipeline();
  assert(ms <= 2 * usualMs, `${ms} ms, usually ${usualMs} ms`);
  const accepted = cluster.nodes[0]!.running.node.metrics.stats.client_write_requests - 100;
  assert(accepted < 300, `the lost shard's client isn't throttled: ${accepted} requests`);
  assertEquals(filler.arrived.map(show), []);
});

Deno.test("a step that a primary without a majority refuses takes no lock", async () => {
  await using started = await start();
  const { cluster, lost, freeze } = started;
  const { logs } = cluster.nodes[1]!.running.node;
  using _ = freeze(3, 5);
  await cluster.clock.run(4_000);
  // Sent by hand, as by a coordinator that hasn't noticed the outage.
  const key = { database: 0, key: lost };
  const step = stepCommand({ kind: StepKind.Prepare, transaction: "t", keys: [key], ranges: [0] });
  let outcome = "";
  logs.router.submit(logs.routing.logOfName(key), step, Consistency.Quorum, {
    replied: () => outcome = "prepared",
    failed: ({ text }) => outcome = text,
  });
  await cluster.clock.until(() => outcome !== "");
  assertMatch(outcome, /needs 2 of 3 racks/);
  assertEquals(logs.report()!.openTransactions, 0);
});

Deno.test("a node's first cross-shard request doesn't wait for a frozen node longer than a failover", async () => {
  await using started = await start();
  const { cluster, healthy, lost, freeze } = started;
  const client = await cluster.connect(0);
  using _ = freeze(5);
  const transact = async () => assertEquals(await exec(client, ["INCR", healthy], ["INCR", lost]), "[1 1]");
  const ms = await timeOf(cluster, transact);
  assert(ms < 2_000, `${ms} ms`);
});

Deno.test("Memcached: a get that includes a lost shard fails, and delays no other client", async () => {
  await using started = await start({ dataStore: "memcached", replication: "ordered" });
  const { cluster, healthy, lost, freeze } = started;
  const [both, bystander] = [await connectMemcached(cluster, 0), await connectMemcached(cluster, 0)];
  assertEquals(await callMemcached(cluster, bystander, `set ${healthy} 0 0 1\r\nx\r\n`), ["STORED"]);
  using _ = freeze(3, 5);
  both.send(`get ${healthy} ${lost}\r\n`);
  for (let i = 0; i < 8; i++) {
    const get = async () => assertEquals((await callMemcached(cluster, bystander, `get ${healthy}\r\n`))[1], "x");
    assert(await timeOf(cluster, get) < 20);
    await cluster.clock.run(500);
  }
  assertMatch(both.lines.join("\n"), /^SERVER_ERROR .*needs 2 of 3 racks/);
});
