/** What `status`, `INFO` and the metrics say about another datacenter, and that "in sync" means equal. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { describeTopology, ringOf } from "../../core/admin/cluster.ts";
import { renderMetrics } from "../../core/admin/metrics.ts";
import { examine } from "../../core/admin/verdict.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const ONE_EACH = [...racks(1, 1, "eu"), ...racks(1, 1, "us")];
const THREE_EACH = [...racks(3, 1, "eu"), ...racks(3, 1, "us")];

async function start(locations = ONE_EACH, options: SimClusterOptions = {}): Promise<SimCluster> {
  const defaults = { delayMs: 1, remoteDelayMs: 30, archiveBytes: 2 ** 31 };
  const conf = { replication: "ordered", ...options.conf } as const;
  const cluster = await SimCluster.start(locations, { ...defaults, ...options, conf });
  await cluster.ready();
  await cluster.clock.run(6000);
  cluster.logger.lines.length = 0;
  return cluster;
}
const nodeAt = (cluster: SimCluster, index: number) => cluster.nodes.at(index)!.running.node;
function findingsAt(cluster: SimCluster, index: number) {
  const topology = describeTopology(ringOf(nodeAt(cluster, index)), "murmur", undefined);
  // Without the advice about the simulated cluster's options.
  return examine({ ...topology, notices: topology.notices.filter(({ about }) => about !== "settings") }, []);
}
const isHealthy = (cluster: SimCluster, index: number) =>
  findingsAt(cluster, index).every(({ level }) => level === "healthy");
const hasLogged = (cluster: SimCluster, text: string) => cluster.logger.lines.some((line) => line.includes(text));

function cut(cluster: SimCluster, isCut: boolean): void {
  const half = cluster.nodes.length / 2;
  for (let a = 0; a < half; a++) for (let b = half; b < 2 * half; b++) isCut ? cluster.cut(a, b) : cluster.heal(a, b);
}
/** Both datacenters push to the same lists. */
async function pushOnBothSides(cluster: SimCluster, count: number): Promise<void> {
  for (const node of [0, cluster.nodes.length - 1]) {
    const client = await cluster.connect(node);
    await client.pipeline(Array.from({ length: count }, (_, i) => ["RPUSH", `list${i}`, node]));
    client.close();
  }
}
/** Cuts the link first, so that nothing more is settled while the lists are read. */
async function countDifferent(cluster: SimCluster, count: number): Promise<number> {
  cut(cluster, true);
  const [eu, us] = [await cluster.connect(0), await cluster.connect(cluster.nodes.length - 1)];
  const reads = Array.from({ length: count }, (_, i) => ["LRANGE", `list${i}`, 0, -1]);
  const [here, there] = [await eu.pipeline(reads), await us.pipeline(reads)];
  return here.filter((reply, i) => reply.items!.length !== 2 || show(reply) !== show(there[i]!)).length;
}
const primaryAmong = (cluster: SimCluster, nodes: readonly number[]) =>
  nodes.find((index) => nodeAt(cluster, index).logs.status.replicas[0]!.isPrimary)!;

Deno.test("a static datacenter without rules is drained, and its absence is no warning", async () => {
  await using cluster = await start();
  const request = { datacenter: "eu", isUndo: false, to: undefined, isForced: false };
  await cluster.call(0, "SET", "k", "v");
  const steps: unknown[] = [];
  for (const count of [1, 2]) {
    void nodeAt(cluster, 1).drains.advance(request, "a test").then((progress) => steps.push(progress));
    await cluster.clock.until(() => steps.length === count);
  }
  assertEquals(steps[1], { lines: ["us has every write of eu: it is safe to switch eu off"] });
  await cluster.stop(0);
  await cluster.clock.run(15_000);
  assertEquals([isHealthy(cluster, 1), await cluster.call(1, "GET", "k")], [true, "v"]);
  assert(hasLogged(cluster, "eu is resting, and is offline"));
  assertEquals(cluster.logger.lines.filter((line) => line.startsWith("warn")), []);
});

Deno.test("a node that stops during a cut logs the writes that it leaves behind", async () => {
  await using cluster = await start();
  cut(cluster, true);
  await cluster.call(0, "SET", "k", "v");
  await cluster.stop(0);
  assert(hasLogged(cluster, "stopping although us lacks 1 write; this node keeps nothing on disk"));
});

Deno.test("a cut link is one finding, which advises replacing no node, even while it heals", async () => {
  await using cluster = await start(THREE_EACH);
  cut(cluster, true);
  await pushOnBothSides(cluster, 100);
  await cluster.clock.run(8000);
  const [finding, ...others] = findingsAt(cluster, 1);
  assertEquals(others, []);
  assertMatch(
    finding!.text,
    /^us can't be reached; 100 writes wait \([89]\.\d s\); lag: [78]\.\d s; backlog: 100 writes, [\d.]+ KB of 1\.00 GB; /,
  );
  assertEquals(
    finding!.remedy,
    "Check the network between eu and us. If us is lost: dynomite ring plan remove --datacenter us --apply --lose-keys",
  );
  cut(cluster, false);
  await cluster.clock.until(() => {
    assertEquals(findingsAt(cluster, 1).filter(({ remedy }) => remedy?.includes("replace")), []);
    return isHealthy(cluster, 1);
  });
});

Deno.test("a node that stays down after a cut gets its own advice, and doesn't prolong the recovery", async () => {
  await using cluster = await start(THREE_EACH);
  cut(cluster, true);
  await cluster.crash(5);
  await cluster.clock.run(5000);
  cut(cluster, false);
  await cluster.clock.run(20_000);
  assert(hasLogged(cluster, "in sync again"));
  assertEquals(findingsAt(cluster, 0).filter(({ remedy }) => remedy?.includes("replace")).length, 1);
});

Deno.test('thousands of conflicting lists are equal when "in sync again" is logged', async () => {
  const COUNT = 3000;
  await using cluster = await start([...racks(2, 1, "eu"), ...racks(2, 1, "us")], { hasDisks: true });
  // Without a majority, eu exchanges writes at dc_one, but settles no conflict.
  await cluster.stop(1);
  await cluster.clock.run(3000);
  cut(cluster, true);
  await pushOnBothSides(cluster, COUNT);
  await cluster.clock.run(5000);
  cut(cluster, false);
  await cluster.clock.run(8000);
  assertEquals(await cluster.call(3, "LLEN", `list${COUNT - 1}`), "2");
  if (!hasLogged(cluster, "in sync again")) await cluster.restart(1);
  await cluster.clock.until(() => hasLogged(cluster, "in sync again"));
  assertEquals(await countDifferent(cluster, COUNT), 0);
});

Deno.test("the other datacenter is degraded while a new primary searches its log for conflicts", async () => {
  await using cluster = await start([...racks(3, 1, "eu"), ...racks(1, 1, "us")]);
  const client = await cluster.connect(0);
  await client.pipeline(Array.from({ length: 25_000 }, () => ["INCR", "key"]));
  await cluster.clock.run(1000);
  await cluster.crash(primaryAmong(cluster, [0, 1, 2]));
  const isSearching = () => findingsAt(cluster, 3).find(({ text }) => text.includes("has searched its log"));
  await cluster.clock.until(() => isSearching()?.level === "degraded", 5000);
  await cluster.clock.until(() => isSearching() === undefined, 5000);
});

Deno.test("datacenters aren't in sync while a repair for their conflicts is pending", async () => {
  await using cluster = await start();
  cut(cluster, true);
  for (const node of [0, 1]) {
    await cluster.call(node, "SET", "key", node);
    await cluster.call(node, "SWAPDB", 0, node + 1);
  }
  await cluster.clock.run(5000);
  cut(cluster, false);
  await cluster.clock.run(8000);
  for (const node of [0, 1]) assertMatch(findingsAt(cluster, node)[0]!.text, /until a repair has finished/);
  await cluster.clock.until(() => hasLogged(cluster, "in sync again"));
  assertEquals([0, 1].map((node) => nodeAt(cluster, node).autoRepair.isPending), [false, false]);
});

Deno.test("steady conflicts are healthy, and end a recovery without a claim to be in sync", async () => {
  await using cluster = await start();
  const work = async (ms: number, check = () => {}) => {
    for (const end = cluster.clock.now() + ms; cluster.clock.now() < end; await cluster.clock.run(100)) {
      await pushOnBothSides(cluster, 3);
      for (const node of [0, 1]) await cluster.call(node, "LTRIM", "list0", -10, -1);
      check();
    }
  };
  let unsettled = 0;
  const staysHealthy = () => {
    assertEquals([0, 1].flatMap((node) => findingsAt(cluster, node)).filter(({ level }) => level !== "healthy"), []);
    unsettled += nodeAt(cluster, 0).datacenters.figures[0]!.settling!.keys;
  };
  await work(20_000, staysHealthy);
  assert(unsettled > 0);
  cut(cluster, true);
  await work(5000);
  cut(cluster, false);
  await work(25_000);
  assert(hasLogged(cluster, "eu and us have caught up; new conflicts leave "));
  assert(!hasLogged(cluster, "in sync again"));
  await work(2000, staysHealthy);
});

Deno.test("a burst of conflicts without an outage is degraded until it is settled", async () => {
  await using cluster = await start(ONE_EACH, { remoteDelayMs: 200 });
  await pushOnBothSides(cluster, 1500);
  await cluster.clock.until(() => !isHealthy(cluster, 0));
  assertMatch(findingsAt(cluster, 0)[0]!.text, /^us is connected, but 1,\d+ keys may differ because of conflicts/);
  await cluster.clock.until(() => isHealthy(cluster, 0) && isHealthy(cluster, 1));
});

Deno.test("INFO, stats and the metrics have the figures of each other datacenter", async () => {
  await using cluster = await start();
  cut(cluster, true);
  await pushOnBothSides(cluster, 10);
  await cluster.clock.run(5000);
  const [, lag, bytes] =
    /other_datacenter0:name=us,state=unreachable,lag_seconds=(5\.\d+),backlog_writes=10,backlog_bytes=(\d+),backlog_limit_bytes=1073741824,unsettled_keys=0,conflicts=0\r/
      .exec(await cluster.call(0, "INFO", "dynomite")) ?? [];
  assert(Number(lag) >= 5 && Number(bytes) > 10 * "RPUSH list0 0".length, await cluster.call(0, "INFO", "dynomite"));
  const metrics = () => renderMetrics(nodeAt(cluster, 0));
  assertMatch(metrics(), /^dynomite_datacenter_backlog_age_seconds\{datacenter="us"\} 5\./m);
  assertStringIncludes(metrics(), `dynomite_datacenter_backlog_bytes{datacenter="us"} ${bytes}\n`);
  assertStringIncludes(metrics(), `dynomite_datacenter_behind{datacenter="us"} 1\n`);
  cut(cluster, false);
  await cluster.clock.until(() => metrics().includes(`dynomite_datacenter_unsettled_keys{datacenter="us"} 10\n`));
  await cluster.clock.until(() => metrics().includes(`dynomite_datacenter_behind{datacenter="us"} 0\n`));
  assertStringIncludes(metrics(), "dynomite_datacenter_conflicts_total 10\n");

  await using memcached = await start(ONE_EACH, { conf: { dataStore: "memcached" } });
  const client = await connectMemcached(memcached, 0);
  const lines = await callMemcached(memcached, client, "stats dynomite\r\n");
  client.connection.close();
  assert(lines.includes("STAT other_datacenter:us:backlog_writes 0"), lines.join("\n"));
});
