/** The feed of committed changes, as a continuous backup reads it. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Faults } from "../support/cluster_faults.ts";
import { restartAll, runWithFaults, type Workload } from "../support/faulty_run.ts";
import { FeedFollower } from "../support/feed_follower.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, type SimClient, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { simSeeds } from "../support/sim_seeds.ts";
import { untilGrouped } from "../support/spanning_keys.ts";

const KEYS = Array.from({ length: 8 }, (_, i) => `${i * 7919}:text`);
const NOTES = KEYS.map((key) => `${key}:note`);
const QUORUM = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const GOSSIP = { enableGossip: true, gossipIntervalMs: 500 };

async function start(locations: ReturnType<typeof racks>, options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start(locations, { delayMs: 1, ...options, conf: { ...QUORUM, ...options.conf } });
  await cluster.ready();
  const follower = new FeedFollower(cluster);
  if (options.hasRedis) {
    // Simulated servers have no snapshots, and none is needed while they are empty.
    const reading = cluster.nodes[0]!.running.node.logs.feed.readEnds();
    const ends = await cluster.clock.run(1_000).then(() => reading);
    follower.cursor = JSON.stringify([0, ...ends!.map(({ log, epoch, position }) => [log, epoch, position])]);
  }
  await follower.catchUp();
  return Object.assign(cluster, { follower });
}
type Followed = Awaited<ReturnType<typeof start>>;

async function assertFollows(cluster: Followed, node = 0): Promise<void> {
  await cluster.follower.catchUp(node);
  for (const key of [...KEYS, ...NOTES]) {
    assertEquals(cluster.follower.redis.args("GET", key), await cluster.call(node, "GET", key), key);
  }
}
function appendToAll(text: string): Args[] {
  return [["MULTI"], ...KEYS.map((key) => ["APPEND", key, text]), ["EXEC"]];
}
async function write(cluster: SimCluster, text: string, node = 0): Promise<void> {
  assertEquals((await (await cluster.connect(node)).pipeline(appendToAll(text))).at(-1)!.items?.length, KEYS.length);
}

interface Write {
  readonly mark: string;
  readonly keys: readonly string[];
  readonly sentAt: number;
  readonly client: SimClient;
}

/** Transactions append their marks to some keys. Each point of the feed is checked against their times. */
class Appends implements Workload {
  readonly #writes: Write[] = [];
  readonly #nodeCount: number;

  constructor(readonly cluster: Followed, readonly random: SeededRandom, readonly skewMs: number) {
    this.#nodeCount = cluster.nodes.filter(({ conf }) => conf.datacenter === "dc1").length;
    cluster.follower.onPoint = () => this.#check();
  }

  get isAnswered(): boolean {
    return this.#writes.every(({ client, keys }) => client.ended || client.arrived.length === keys.length + 3);
  }
  async send(faults: Faults): Promise<void> {
    const { cluster, random, cluster: { follower, servers } } = this;
    const any = <T>(items: readonly T[]) => items[random.below(items.length)]!;
    const nodes = [...cluster.nodes.keys()].filter((node) => node < this.#nodeCount && !faults.state.has(node));
    if (nodes.length === 0) return;
    if (random.below(8) === 0) follower.disconnect();
    if (servers.length === 0 || follower.gaps.length === 0) await follower.poll(any(nodes));
    if (random.below(6) === 0 && servers.length === 0) follower.requestSnapshot();
    if (cluster.nodes[this.#nodeCount]?.conf.datacenter === "dc2") {
      (await cluster.connect(this.#nodeCount)).send(NOTES.map((key) => ["APPEND", key, "r"]));
    }
    for (let i = 0; i < 4; i++) {
      const [client, mark] = [await cluster.connect(any(nodes)), `<${this.#writes.length}>`];
      const keys = [...new Set(Array.from({ length: 1 + random.below(3) }, () => any(KEYS)))];
      this.#writes.push({ mark, keys, client, sentAt: cluster.clock.now() });
      client.send([["MULTI"], ...[...keys, any(NOTES)].map((key) => ["APPEND", key, mark]), ["EXEC"]]);
    }
  }
  #check(): void {
    const { clock, follower: { time, contents } } = this.cluster;
    const now = time - clock.wall() + clock.now();
    for (const { mark, keys, sentAt, client: { arrived, arrivedAt } } of this.#writes) {
      const count = keys.filter((key) => contents[key]?.includes(mark)).length;
      const acknowledgedAt = arrived[keys.length + 2]?.items === undefined ? Infinity : arrivedAt.at(-1)!;
      assert(count === 0 || count === keys.length, `${mark} is half done`);
      if (count === 0) assert(acknowledgedAt >= now - this.skewMs - 1, `${mark} is ${now - acknowledgedAt} ms late`);
      else assert(sentAt <= now + this.skewMs + 2, `${mark} is ${sentAt - now} ms early`);
    }
  }
}

for (const seed of simSeeds(3)) {
  Deno.test(`each point of a feed has the whole transactions of its time, under faults: seed ${seed}`, async () => {
    const random = new SeededRandom(seed * 17 + 3);
    const [hasDisks, hasRedis] = [seed % 3 === 0, seed % 3 === 1];
    const [rackCount, perRack] = [hasDisks && random.below(4) === 0 ? 1 : 3, [1, 2, 2, 2, 3][random.below(5)]!];
    const [changesRing, regroups] = [random.below(3) === 0, perRack > 1 && random.below(3) === 0];
    const remote = rackCount > 1 && random.below(4) === 0 ? racks(1, 1, "dc2") : [];
    const conf = { autoKeepTogether: regroups, ...changesRing && GOSSIP };
    const options = { seed, hasDisks, hasRedis, splitsOnceIn: 8, jitterMs: random.below(4), conf };
    await using cluster = await start([...racks(rackCount, perRack), ...remote], options);
    const skewMs = random.below(2) * 80;
    for (const node of cluster.nodes.keys()) cluster.clockOffsets[node] = random.below(skewMs + 1);
    const run = {
      rackCount,
      perRack,
      steps: 30,
      changesRing,
      restartsAll: hasDisks,
      groups: regroups ? ["1", "3"] : [],
    };
    await runWithFaults(cluster, new Appends(cluster, random, skewMs), random, run);
    const { follower } = cluster;
    if (!hasRedis) await assertFollows(cluster);
    else {await follower.catchUp().then(() =>
        assertFollows(cluster), (error) =>
        assert(follower.gaps.length > 0, error));}
    if (hasDisks && rackCount > 1 && !changesRing && !regroups) assertEquals(follower.gaps, []);
  });
}

Deno.test("a feed resumes at any node after a failover, a restart of all nodes, a join and a regrouping", async () => {
  await using cluster = await start(racks(3, 2), { hasDisks: true, conf: GOSSIP });
  const { follower } = cluster;
  const events = [
    ...[0, 2, 4].map((node) => () =>
      cluster.crash(node).then(() => write(cluster, "f", 1)).then(() => cluster.restart(node))
    ),
    () => restartAll(cluster),
    () => cluster.add({ ...racks(1)[0]!, tokens: [2 ** 30] }, [0, 1, 2, 3, 4, 5]),
    () => (cluster.nodes[0]!.running.node.groupedKeys.change("3", true), untilGrouped(cluster)),
  ];
  for (const [i, event] of events.entries()) {
    follower.disconnect();
    await write(cluster, "a");
    await event();
    await cluster.ready();
    await write(cluster, "b");
    await assertFollows(cluster, i + 1);
  }
  assertEquals([follower.gaps, follower.snapshots], [[], 1]);
});

Deno.test("a feed has no write that a cut-off primary has logged, and its time stands still there", async () => {
  await using cluster = await start(racks(3));
  const { follower, clock } = cluster;
  const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.status.replicas[0]!.isPrimary);
  const others = [0, 1, 2].filter((node) => node !== primary);
  follower.disconnect();
  await follower.catchUp(primary);
  const [client, cutAt] = [await cluster.connect(primary), clock.wall()];
  for (const other of others) cluster.cut(primary, other);
  client.send([["SET", KEYS[0]!, "uncommitted"]]);
  await clock.run(8_000);
  await follower.poll(others[0]!);
  assertEquals([await cluster.engine(primary, "GET", KEYS[0]!), follower.contents], ["uncommitted", {}]);
  assert(follower.time <= cutAt);
  await write(cluster, "a", others[0]);
  await assertFollows(cluster, others[0]);
  assertEquals(follower.gaps, []);
});

for (const [rackCount, perRack, level] of [[1, 1, "One"], [1, 2, "One"], [3, 2, "One"], [3, 2, "Quorum"]] as const) {
  Deno.test(`a feed has a point just before each flush: ${rackCount} x ${perRack} nodes, level ${level}`, async () => {
    await using cluster = await start(racks(rackCount, perRack), { conf: { writeConsistency: Consistency[level] } });
    const [{ follower }, client] = [cluster, await cluster.connect(0)];
    const flushes: string[] = [];
    follower.beforeChanges = ({ flush }) => void (flush && flushes.push(`${flush}: ${follower.redis.run("DBSIZE")}`));
    const library = "#!lua name=one\nredis.register_function('one', function() return 1 end)";
    const functions = [["LOAD", library], ["DELETE", "one"], ["LOAD", library]].map((args) => ["FUNCTION", ...args]);
    for (const command of [["FLUSHALL"], ["SWAPDB", 0, 1], ["FLUSHDB"], ...functions]) {
      await client.pipeline(KEYS.map((key) => ["APPEND", key, "x"]));
      await client.call(...command);
      await cluster.clock.run(command[0] === "FUNCTION" ? 600 : 0);
    }
    await assertFollows(cluster);
    assertEquals(flushes, ["FLUSHALL: 8", "SWAPDB 0 1: 8", "FLUSHDB 0: 8"]);
    assertEquals(follower.redis.run("FCALL one 0"), "1");
    await client.pipeline([["MULTI"], ["SET", NOTES[0]!, 1], ["FLUSHALL"], ...appendToAll("y").slice(1)]);
    await assertFollows(cluster);
    assertEquals([follower.gaps, follower.snapshots], [[], 1]);
  });
}

Deno.test("a feed has expirations, and counts only the deletions of clients", async () => {
  await using cluster = await start(racks(3));
  let count = 0;
  cluster.follower.beforeChanges = ({ deletions }) => void (count += deletions);
  await write(cluster, "a");
  await cluster.call(0, "PEXPIRE", KEYS[0]!, 50);
  await cluster.call(0, "DEL", KEYS[1]!, KEYS[2]!);
  await cluster.clock.run(1_000);
  await assertFollows(cluster);
  assertEquals(count, 2);
});

const logAt = ({ nodes }: SimCluster, node: number) => nodes[node]!.running.node.logs.status.replicas[0]!.log;

/** Writes until the log has dropped all earlier entries, and some of these. */
async function overflow(cluster: SimCluster, node = 0): Promise<void> {
  for (const end = logAt(cluster, node).end + 20; logAt(cluster, node).after < end;) {
    await cluster.call(node, "SET", "large", "x".repeat(200_000));
    await cluster.call(node, "APPEND", KEYS[0]!, "+");
  }
  await cluster.call(node, "DEL", "large");
}

for (const hasRedis of [false, true]) {
  Deno.test(`a feed resumes behind the logs, after its node and the primary have failed: Redis ${hasRedis}`, async () => {
    await using cluster = await start(racks(5), { heapLimitBytes: 32 * 2 ** 20, hasRedis });
    const { follower } = cluster;
    await write(cluster, "a");
    follower.disconnect();
    await overflow(cluster);
    const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.status.replicas[0]!.isPrimary);
    const other = primary === 1 ? 2 : 1;
    for (const node of new Set([0, primary])) await cluster.crash(node);
    await cluster.clock.run(3_000);
    await overflow(cluster, other);
    await write(cluster, "b", other);
    const log = logAt(cluster, other);
    assert(log.keeper!.intactAfter < log.after);
    await assertFollows(cluster, other);
    assertEquals(follower.gaps, []);
    await cluster.clock.run(2_500);
    assertEquals(log.keeper!.intactAfter, log.after, "the spool is freed");
  });
}

Deno.test("a feed reports a gap if the logs have dropped its position, or the data is gone", async () => {
  await using cluster = await start(racks(3), { heapLimitBytes: 32 * 2 ** 20 });
  const { follower } = cluster;
  follower.disconnect();
  await cluster.clock.run(1_000);
  for (const node of cluster.nodes.keys()) logAt(cluster, node).keeper!.forget();
  await overflow(cluster);
  await assertFollows(cluster);
  follower.disconnect();
  await restartAll(cluster);
  await cluster.ready();
  await write(cluster, "a");
  await assertFollows(cluster);
  follower.disconnect();
  follower.cursor = "[1,[2]]";
  await assertFollows(cluster);
  assertMatch(follower.gaps.join("\n"), /^.*reach back.*\n.*(started over|gone)\nthe cursor is invalid$/);
});

Deno.test("a lone node with a feed restarts with its keys, and other racks can join it", async () => {
  await using cluster = await start(racks(1), { hasDisks: true, conf: GOSSIP });
  await write(cluster, "a");
  await restartAll(cluster);
  await cluster.ready();
  await assertFollows(cluster);
  for (const location of racks(3).slice(1)) await cluster.add(location, [0]).then(() => cluster.ready());
  await write(cluster, "b");
  await assertFollows(cluster);
  assertEquals(await cluster.engines("GET", KEYS[0]!), ["ab", "ab", "ab"]);
});

Deno.test("a leaderless cluster refuses a continuous backup", async () => {
  await using cluster = await SimCluster.leaderless(racks(3));
  const [, refusal] = await (await cluster.connect(0)).pipeline([["REPLCONF", "frames", 1], ["PSYNC", "?", 0]]);
  assertMatch(refusal!.text, /^ERR this cluster has no continuous backup, because .*replication: ordered/);
});

Deno.test("a feed has no gap when a node's clock is set back, or was ahead", async () => {
  await using cluster = await start(racks(3));
  for (const ms of [0, -3_600_000, 3_600_000, 0]) {
    cluster.clockOffsets[0] = ms;
    await cluster.clock.run(1_000);
    await write(cluster, "x");
    await assertFollows(cluster);
  }
  assertEquals(cluster.follower.gaps, []);
});
