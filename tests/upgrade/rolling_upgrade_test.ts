/** Static clusters of the previous release are upgraded node by node, while clients write at `dc_quorum`. */
import { assert, assertEquals } from "@std/assert";
import type { TopologyBody } from "../../core/reports/admin_bodies.ts";
import { sleep } from "../../core/system/clock.ts";
import { type NodeLocation, startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { type Launch, until } from "../support/program.ts";
import { startRedis } from "../support/real_servers.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import type { Args, RespClient } from "../support/resp_client.ts";
import { halfInTurn } from "../support/turn.ts";

const QUORUM = ["read_consistency: dc_quorum", "write_consistency: dc_quorum"];
const LISTS = 4;
const PUSH_TWICE = "redis.call('RPUSH', KEYS[2], ARGV[1]) return redis.call('RPUSH', KEYS[1], ARGV[1])";

type Datastore = "a file" | "Redis";

/** `racks`: the datacenter of each rack, which has one node. */
async function startCluster(
  stack: AsyncDisposableStack,
  racks: readonly string[],
  datastore: Datastore,
  release: Launch,
  lines: readonly string[] = [],
) {
  const locations = await Promise.all(racks.map(async (datacenter, i): Promise<NodeLocation> => ({
    datacenter,
    rack: `r${i}`,
    tokens: [0],
    ...datastore === "Redis" ? { redisPort: stack.use(await startRedis()).port } : { isDurable: true },
  })));
  return stack.use(await startConfiguredCluster(locations, [...QUORUM, ...lines], release));
}

async function untilHealthy(cluster: RealCluster, hasLogs: boolean): Promise<void> {
  for (const index of cluster.nodes.keys()) {
    await until(`node ${index} is healthy`, async () => {
      if ((await cluster.node(index).fetch("/readyz")).status !== 200) return false;
      const { placements, datacenters }: TopologyBody = JSON.parse((await cluster.node(index).fetch("/topology")).body);
      const nodes = datacenters.flatMap(({ racks }) => racks).flatMap(({ nodes }) => nodes);
      return nodes.every(({ state, replicas }) => state === "NORMAL" && (replicas?.keys_copied ?? null) === null) &&
        (!hasLogs || placements?.every(({ primary, degraded }) => primary !== null && !degraded) === true);
    });
  }
}

/**
 * A writer sends at most this many requests while another one waits for a reply. In front of Redis, a node
 * starves its own clients if another datacenter writes faster than they merge.
 */
const LEAD_MAX = 4;
/** For each unanswered request: how many requests each writer has sent since. */
const leads = new Set<Map<Writer, number>>();

/** A client of one node that writes until it is stopped. `commandOf` returns a write that stores `value`. */
class Writer implements AsyncDisposable {
  readonly acknowledged: string[] = [];
  attempts = 0;
  lastError = "none";
  readonly #done: Promise<void>;
  #isOn = true;

  constructor(cluster: RealCluster, index: number, name: string, commandOf: (value: string, n: number) => Args) {
    this.#done = this.#run(() => cluster.node(index).connect(), name, commandOf);
  }
  async #run(connect: () => Promise<RespClient>, name: string, commandOf: (value: string, n: number) => Args) {
    let client: RespClient | undefined;
    for (let n = 0; this.#isOn; n++) {
      await this.#waitForOthers();
      const lead = new Map<Writer, number>();
      try {
        client ??= await connect();
        leads.add(lead);
        this.attempts++;
        // The writes of a pipeline are sent to peers in another form.
        const commands = [commandOf(`${name}.${n}`, n), ...n % 2 === 0 ? [] : [["DEL", "missing"]]];
        const { type, text } = (await client.pipeline(commands))[0]!;
        if (type === "-") this.lastError = text;
        else this.acknowledged.push(`${name}.${n}`);
      } catch {
        // Its node is being restarted.
        client?.close();
        client = undefined;
      }
      leads.delete(lead);
      await sleep(client === undefined ? 50 : 2);
    }
    client?.close();
  }
  async #waitForOthers(): Promise<void> {
    while (this.#isOn && leads.values().some((lead) => lead.get(this) === LEAD_MAX)) await sleep(2);
    for (const lead of leads) lead.set(this, (lead.get(this) ?? 0) + 1);
  }
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOn = false;
    await this.#done;
  }
}

/** Nodes of both versions pass cursors to each other. */
async function checkScans(cluster: RealCluster): Promise<void> {
  for (const index of cluster.nodes.keys()) {
    using client = await cluster.node(index).connect();
    const found = new Set<string>();
    let cursor = "0";
    do {
      const [next, keys] = (await client.call("SCAN", cursor, "MATCH", "shared*", "COUNT", 2)).items!;
      for (const { text } of keys!.items!) found.add(text);
      cursor = next!.text;
    } while (cursor !== "0");
    assertEquals(found.size, LISTS, `keys that node ${index} finds`);
  }
}

/** Upgrades the nodes in this order. Each mix of versions gets writes from every client. */
async function upgrade(
  cluster: RealCluster,
  order: readonly number[],
  writers: readonly Writer[],
  hasLogs: boolean,
) {
  const letWrite = async () => {
    const counts = writers.map(({ acknowledged }) => acknowledged.length);
    await until(
      "all clients write",
      () => writers.every(({ acknowledged }, i) => acknowledged.length > counts[i]! + 50),
    )
      .catch((cause) => {
        const states = writers.map(({ acknowledged, lastError }, i) =>
          `${acknowledged.length - counts[i]!} writes, last error: ${lastError}`
        );
        throw new Error(states.join("; "), { cause });
      });
  };
  await letWrite();
  for (const index of order) {
    await cluster.node(index).stop();
    await cluster.node(index).startFromFile();
    await untilHealthy(cluster, hasLogs);
    await letWrite();
    if (hasLogs) await checkScans(cluster);
  }
  for (const writer of writers) await writer[Symbol.asyncDispose]();
}

/** The lists of a node's own replica. */
async function listsAt(cluster: RealCluster, index: number): Promise<string[][]> {
  using client = await cluster.node(index).connect();
  await client.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_one");
  const keys = ["shared", "own"].flatMap((kind) => Array.from({ length: LISTS }, (_, i) => `${kind}${i}`));
  const replies = await client.pipeline(keys.map((key) => ["LRANGE", key, 0, -1]));
  return replies.map(({ items = [] }) => items.map(({ text }) => text));
}

const twoDatacenters = ["dc1", "dc1", "dc1", "dc2"];
const cases: readonly [name: string, racks: readonly string[], order: readonly number[], datastore: Datastore][] = [
  ["one datacenter", ["dc1", "dc1", "dc1"], [0, 1, 2], "a file"],
  ["one datacenter", ["dc1", "dc1", "dc1"], [2, 1, 0], "Redis"],
  ["two datacenters, the first one first", twoDatacenters, [0, 1, 2, 3], "Redis"],
  ["two datacenters, the second one first", twoDatacenters, [3, 2, 1, 0], "a file"],
];

for (const [name, racks, order, datastore] of halfInTurn("upgrades", cases)) {
  const needs = datastore === "Redis" ? ["redis-server"] : [];
  testWithRelease(
    PREVIOUS_RELEASE,
    needs,
    `an upgrade keeps all writes: ${name}, with ${datastore}`,
    async (release) => {
      await using stack = new AsyncDisposableStack();
      const cluster = await startCluster(stack, racks, datastore, release);
      await untilHealthy(cluster, true);
      const last = racks.length - 1;
      const push = (value: string, n: number) => ["RPUSH", `shared${n % LISTS}`, value];
      const script = (
        value: string,
        n: number,
      ) => ["EVAL", PUSH_TWICE, 2, `own${n % LISTS}`, `other${n % LISTS}`, value];
      const writers = [
        stack.use(new Writer(cluster, 0, "a", push)),
        stack.use(new Writer(cluster, last, "b", push)),
        stack.use(new Writer(cluster, last, "c", script)),
      ];
      const counters = [0, last].map((index) => stack.use(new Writer(cluster, index, "n", () => ["INCR", "n"])));
      await upgrade(cluster, order, [...writers, ...counters], true);
      await until("all nodes have the same id of their cluster", async () => {
        const bodies = await Promise.all(racks.map((_, index) => cluster.node(index).fetch("/topology")));
        const ids = new Set(bodies.map(({ body }) => (JSON.parse(body) as TopologyBody).cluster_id));
        return ids.size === 1 && !ids.has(undefined);
      });
      let lists: string[][][] = [];
      await until("all replicas are equal", async () => {
        lists = await Promise.all(racks.map((_, index) => listsAt(cluster, index)));
        return new Set(lists.map((one) => JSON.stringify(one))).size === 1;
      });
      const elements = lists[0]!.flat();
      const present = new Set(elements);
      assertEquals(writers.flatMap(({ acknowledged }) => acknowledged).filter((value) => !present.has(value)), []);
      assertEquals(elements.length, present.size, "a write was done twice");
      const [min, max] = [(c: Writer) => c.acknowledged.length, (c: Writer) => c.attempts].map((countOf) =>
        countOf(counters[0]!) + countOf(counters[1]!)
      );
      for (const index of racks.keys()) {
        using client = await cluster.node(index).connect();
        const count = async () => Number((await client.call("GET", "n")).text);
        await until(`node ${index} has ${min} increments`, async () => await count() >= min!);
        assert(await count() <= max!, "an increment was done twice");
      }
    },
  );
}

testWithRelease(PREVIOUS_RELEASE, [], "an upgrade of a leaderless cluster keeps all keys", async (release) => {
  await using stack = new AsyncDisposableStack();
  const cluster = await startCluster(stack, ["dc1", "dc1", "dc1"], "a file", release, ["replication: leaderless"]);
  await untilHealthy(cluster, false);
  // Its replicas can miss writes, so only writes of new keys are exact.
  const writers = [0, 2].map((index) => stack.use(new Writer(cluster, index, `w${index}`, (key) => ["SET", key, 1])));
  await upgrade(cluster, [0, 1, 2], writers, false);
  const keys = writers.flatMap(({ acknowledged }) => acknowledged);
  assert(keys.length > 0);
  for (const node of cluster.nodes) {
    using client = await node.connect();
    const replies = await client.pipeline(keys.map((key) => ["GET", key]));
    assertEquals(keys.filter((_, i) => replies[i]!.text !== "1"), []);
  }
});
