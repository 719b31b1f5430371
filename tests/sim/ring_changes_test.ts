/** Nodes join and leave while clients work: no request fails, no key is missing, and no old value comes back. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { haveAllKeys } from "../../core/replication/control/orphaned_keys.ts";
import { buildTopology } from "../../core/ring/topology.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { redisRequest } from "../support/redis_request.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const gossip = { enableGossip: true, gossipIntervalMs: 500 };
const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const QUARTER = 2 ** 30;
const keys = Array.from({ length: 600 }, (_, i) => `key${i}`);

const at = (rack: number, ...tokens: number[]) => ({ datacenter: "dc1", rack: `rack${rack}`, tokens });
const nodeOf = (cluster: SimCluster, index: number) => cluster.nodes[index]!.running.node;

async function fill(cluster: SimCluster, value: string, node = 0): Promise<void> {
  assertEquals(await cluster.call(node, "MSET", ...keys.flatMap((key) => [key, value])), "OK");
}
async function assertValues(cluster: SimCluster, nodes: readonly number[], value: string): Promise<void> {
  for (const node of nodes) {
    const values = (await cluster.call(node, "MGET", ...keys)).slice(1, -1).split(" ");
    assertEquals(new Set(values), new Set([value]), `through node ${node}`);
  }
}
/** Waits until these nodes are the ring. */
async function settle(cluster: SimCluster, nodes: readonly number[]): Promise<void> {
  const hosts = nodes.map((index) => `10.0.0.${index + 1}`).sort().join();
  const isSettled = ({ topology, logs }: ReturnType<typeof nodeOf>) =>
    logs.ring.change === undefined && (!logs.hasLogs || haveAllKeys(logs.report()!)) &&
    topology.nodes.filter(({ tokens }) => tokens.length > 0).map(({ host }) => host).sort().join() === hosts;
  for (const end = cluster.clock.now() + 30_000; !nodes.every((index) => isSettled(nodeOf(cluster, index)));) {
    assert(cluster.clock.now() < end, `the ring isn't ${hosts}:\n${cluster.logger.lines.slice(-25).join("\n")}`);
    await cluster.clock.run(100);
  }
  await cluster.clock.run(500);
}
async function countCopies(cluster: SimCluster, nodes: readonly number[]): Promise<number> {
  let count = 0;
  for (const node of nodes) count += Number(await cluster.engine(node, "DBSIZE"));
  return count;
}
/** Gives the nodes `told` these seeds, as a seeds file does. */
function list(cluster: SimCluster, listed: readonly number[], told = [...cluster.nodes.keys()]): void {
  const describe = (index: number) => {
    const { rack, datacenter, tokens } = cluster.nodes[index]!.conf;
    return { name: `10.0.0.${index + 1}`, host: `10.0.0.${index + 1}`, port: 8101, rack, datacenter, tokens };
  };
  for (const index of told) {
    const node = nodeOf(cluster, index);
    node.ring.change(buildTopology(node.ring.latest.version + 1, describe(index), listed.map(describe)));
  }
}
const isMoving = (cluster: SimCluster, index = 0) =>
  nodeOf(cluster, index).topology.replicaSets.replicaSets.some(({ learners }) => learners !== undefined);

/** Clients that increment counters of their own, and check each reply. */
class Load {
  static readonly KEYS = 12;
  readonly problems: string[] = [];
  readonly #cluster: SimCluster;
  readonly #stops = new Map<number, () => Promise<void>>();
  #clients = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }
  get keyCount(): number {
    return this.#clients * Load.KEYS;
  }
  async start(node: number): Promise<void> {
    const { clock } = this.#cluster;
    const client = await this.#cluster.connect(node);
    const counters = Array.from({ length: Load.KEYS }, (_, i) => `counter${i}:${this.#clients}:${i * 7919}`);
    this.#clients++;
    let [round, expected] = [0, [] as string[]];
    const check = () => {
      if (client.arrived.length < expected.length) return false;
      const replies = client.arrived.splice(0).map(show);
      const wrong = replies.findIndex((reply, i) =>
        expected[i] === "any" ? /^nil|^-/.test(reply) : reply !== expected[i]
      );
      if (wrong >= 0) {
        this.problems.push(`${clock.now()} node ${node}: expected ${expected[wrong]}, got ${replies[wrong]}`);
      }
      expected = [];
      return true;
    };
    const cancel = clock.every(67, () => {
      if (!check()) return;
      const read = keys.slice(round % 60 * 10).slice(0, 10);
      client.send([...counters.map((key) => ["INCR", key]), ...read.map((key) => ["GET", key])]);
      round++;
      expected = [...counters.map(() => String(round)), ...read.map(() => "any")];
    });
    this.#stops.set(node, async () => {
      cancel();
      await clock.until(check);
      assert(round > 3, `${round} rounds`);
      client.close();
    });
  }
  async stop(...nodes: number[]): Promise<void> {
    for (const node of nodes.length > 0 ? nodes : [...this.#stops.keys()]) {
      await this.#stops.get(node)!();
      this.#stops.delete(node);
    }
    assertEquals(this.problems.slice(0, 3), []);
  }
}

for (const count of [1, 2, 3]) {
  testOrdered(`${count} racks grow, replace a node, and shrink, by gossip`, async (start) => {
    await using cluster = await start(racks(count), { ...gossip, ...quorum }, 2);
    assertEquals(nodeOf(cluster, 0).logs.hasLogs, count > 1);
    const first = [...cluster.nodes.keys()];
    let members = first;
    await fill(cluster, "old");
    const load = new Load(cluster);
    await load.start(0);
    const join = async (rack: number, token: number) => {
      const index = cluster.nodes.length;
      await cluster.add(at(rack, token), [0]);
      if (rack === 1) await load.start(index);
      await settle(cluster, members = [...members, index]);
    };
    const leave = async (index: number) => {
      assertEquals(nodeOf(cluster, index).states.set("LEAVING"), undefined);
      await settle(cluster, members = members.filter((other) => other !== index));
      if (cluster.nodes[index]!.conf.rack === "rack1") await load.stop(index);
      if (count === 1) assertEquals(await cluster.engine(index, "DBSIZE"), "0");
      await cluster.crash(index);
    };
    for (let rack = 1; rack <= Math.min(count, 2); rack++) await join(rack, QUARTER);
    if (count === 1) await join(1, 3 * QUARTER);
    assertEquals(nodeOf(cluster, 0).logs.hasLogs, count > 1);
    assertEquals(await countCopies(cluster, members), count * (keys.length + load.keyCount));
    await assertValues(cluster, members, "old");
    await fill(cluster, "new");
    if (count < 3) await join(1, QUARTER + 1);
    for (const index of members.slice(count)) await leave(index);
    await load.stop();
    await assertValues(cluster, first, "new");
    assertEquals(await countCopies(cluster, first), count * (keys.length + load.keyCount));
  });
}

testOrdered("a single rack follows a seeds file that its nodes read at different times", async (start) => {
  await using cluster = await start(racks(1, 2));
  await fill(cluster, "old");
  const load = new Load(cluster);
  for (const node of [0, 1]) await load.start(node);
  await cluster.add(at(1, QUARTER), [0, 1]);
  await load.start(2);
  for (const node of [0, 1]) {
    await cluster.clock.run(4000);
    assert(!isMoving(cluster));
    list(cluster, [0, 1, 2], [node]);
  }
  await settle(cluster, [0, 1, 2]);
  assert(Number(await cluster.engine(2, "DBSIZE")) > 100);
  await fill(cluster, "new");
  // A node that is no longer listed hands over its keys, too.
  list(cluster, [1, 2]);
  await settle(cluster, [1, 2]);
  await load.stop();
  await assertValues(cluster, [0, 1, 2], "new");
  assertEquals(await cluster.engine(0, "DBSIZE"), "0");
  assertEquals(await cluster.call(0, "DBSIZE"), String(keys.length + load.keyCount));
});

testOrdered("a node that is listed before it runs gets no requests", async (start) => {
  await using cluster = await start(racks(1));
  await fill(cluster, "old");
  await cluster.add(at(1, QUARTER), []);
  await cluster.crash(1);
  list(cluster, [0, 1], [0]);
  await cluster.clock.run(5000);
  await assertValues(cluster, [0], "old");
  assertEquals(nodeOf(cluster, 0).logs.ring.change?.blockedReason, "10.0.0.2:8101 is down");
  // It starts alone, and reads the list later.
  await cluster.restart(1);
  await cluster.clock.run(2000);
  list(cluster, [0, 1], [1]);
  await settle(cluster, [0, 1]);
  await assertValues(cluster, [0, 1], "old");
});

testOrdered("all racks get a node at once, and lose the first ones at once", async (start) => {
  await using cluster = await start(racks(3), quorum);
  await fill(cluster, "old");
  const load = new Load(cluster);
  await load.start(0);
  for (const rack of [1, 2, 3]) await cluster.add(at(rack, 2 * QUARTER), [0, 1, 2]);
  list(cluster, [0, 1, 2, 3, 4, 5]);
  await settle(cluster, [0, 1, 2, 3, 4, 5]);
  list(cluster, [3, 4, 5]);
  await settle(cluster, [3, 4, 5]);
  await load.stop();
  await assertValues(cluster, [3, 4, 5], "old");
});

testOrdered("a rack of two nodes gets a second rack, and loses it", async (start) => {
  await using cluster = await start(racks(1, 2), quorum);
  await fill(cluster, "old");
  const load = new Load(cluster);
  await load.start(0);
  await cluster.add(at(2, QUARTER), [0, 1]);
  await load.start(2);
  list(cluster, [0, 1, 2]);
  await settle(cluster, [0, 1, 2]);
  assertEquals(await countCopies(cluster, [2]), keys.length + load.keyCount);
  assertEquals(nodeOf(cluster, 2).states.set("LEAVING"), undefined);
  await settle(cluster, [0, 1]);
  await fill(cluster, "new");
  await load.stop();
  await assertValues(cluster, [0, 1, 2], "new");
  assertEquals(await cluster.engine(2, "DBSIZE"), "0");
  for (const node of [0, 1, 2]) assertEquals(await cluster.call(node, "DBSIZE"), String(keys.length + load.keyCount));
});

testOrdered("a datacenter with one rack keeps its keys when a node joins it", async (start) => {
  await using cluster = await start([...racks(1), ...racks(1, 1, "dc2")], gossip);
  await fill(cluster, "old");
  const load = new Load(cluster);
  await cluster.clock.run(500);
  for (const node of [0, 1]) await load.start(node);
  await cluster.add(at(1, 2 * QUARTER), [0]);
  await settle(cluster, [0, 1, 2]);
  await load.stop();
  await cluster.clock.run(1000);
  await assertValues(cluster, [0, 1, 2], "old");
  assertEquals(await countCopies(cluster, [0, 1, 2]), 2 * (keys.length + load.keyCount));
});

Deno.test("a change that needs more time than its first call has gets more", async () => {
  const locations = [...racks(1, 2), ...racks(1, 1, "dc2")];
  await using cluster = await SimCluster.start(locations, { conf: gossip, delayMs: 350 });
  await cluster.clock.until(() => cluster.nodes.every(({ running }) => running.node.logs.hasLogs), 30_000);
  await settle(cluster, [0, 1, 2]);
  await fill(cluster, "old");
  assertEquals(nodeOf(cluster, 1).states.set("LEAVING"), undefined);
  await settle(cluster, [0, 2]);
  await assertValues(cluster, [0, 2], "old");
});

testOrdered("leave() and stop() of a leaving node wait until its keys have moved", async (start) => {
  await using cluster = await start(racks(1, 3), gossip, 20);
  await fill(cluster, "old");
  let stopped = 0;
  cluster.nodes[2]!.running.leave().then(() => stopped++);
  await cluster.clock.until(() => stopped === 1, 30_000);
  cluster.nodes[1]!.running.setState("LEAVING");
  cluster.nodes[1]!.running.stop().then(() => stopped++);
  await cluster.clock.until(() => stopped === 2, 30_000);
  await settle(cluster, [0]);
  await assertValues(cluster, [0], "old");
});

testOrdered("a node that stays after all has its keys, and the other one has no copies of them", async (start) => {
  await using cluster = await start(racks(1, 2), gossip, 50);
  await fill(cluster, "old");
  const before = await cluster.engines("DBSIZE");
  nodeOf(cluster, 1).states.set("LEAVING");
  while (await cluster.engine(0, "DBSIZE") === before[0]) await cluster.clock.run(20);
  assert(isMoving(cluster));
  nodeOf(cluster, 1).states.set("NORMAL");
  await cluster.clock.run(2000);
  await settle(cluster, [0, 1]);
  assertEquals(await cluster.engines("DBSIZE"), before);
  await assertValues(cluster, [0, 1], "old");
});

testOrdered(
  "a dead node's range is given up when an operator accepts the loss, and not by a timeout",
  async (start) => {
    await using cluster = await start(racks(1, 2));
    await fill(cluster, "old");
    await cluster.crash(1);
    list(cluster, [0], [0]);
    const { logs, ringChanges } = nodeOf(cluster, 0);
    for (const losesKeys of [undefined, false]) {
      if (losesKeys !== undefined) assertStringIncludes(ringChanges.remove("10.0.0.2:8101")!, "may have keys");
      await cluster.clock.run(70_000);
      assertStringIncludes(
        logs.ring.change!.blockedReason!,
        "accept the loss with /ring/remove/10.0.0.2:8101?lose_keys=true",
      );
    }
    assertEquals(ringChanges.remove("10.0.0.2:8101", true), undefined);
    await settle(cluster, [0]);
    assertStringIncludes(cluster.logger.lines.join("\n"), "10.0.0.2:8101 removed while down");
    await fill(cluster, "new");
    await assertValues(cluster, [0], "new");
  },
);

testOrdered("a node without logs joins a single rack without keys, and the log says so", async (start) => {
  await using cluster = await start(racks(1), gossip);
  await fill(cluster, "old");
  await cluster.add(at(1, 2 * QUARTER), [0], { replication: "leaderless" });
  await settle(cluster, [0, 1]);
  assertStringIncludes(cluster.logger.lines.join("\n"), "ring changes won't move keys");
  await fill(cluster, "new");
  await assertValues(cluster, [0, 1], "new");
});

testOrdered("a blocked client and functions follow a key that moves", async (start) => {
  await using cluster = await start(racks(1), gossip);
  await fill(cluster, "old");
  await cluster.call(0, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('one', function() return 1 end)");
  const client = await cluster.connect(0);
  client.send([["BLPOP", "jobs", "0"]]);
  await cluster.add(at(1, 2 ** 32 - 1), [0]);
  await settle(cluster, [0, 1]);
  assertEquals(await cluster.call(0, "FCALL", "one", "1", "jobs"), "1");
  assertEquals(await cluster.call(1, "RPUSH", "jobs", "a"), "1");
  await cluster.clock.until(() => client.arrived.length === 1);
  assertEquals(client.arrived.map(show), ["[jobs a]"]);
  client.close();
});

/** Runs a test with data that outlives the nodes: in files, and in Redis servers. */
function testDurable(
  name: string,
  count: number,
  conf: Partial<Conf>,
  body: (cluster: SimCluster, add: (...tokens: number[]) => Promise<void>) => Promise<void>,
): void {
  for (const hasRedis of [false, true]) {
    Deno.test(`${name} (${hasRedis ? "Redis" : "files"})`, async () => {
      const folder = await Deno.makeTempDir();
      const fileOf = (index: number): Partial<Conf> =>
        hasRedis ? {} : { server: { kind: "embedded", path: `${folder}/${index}.db`, name: "embedded" } };
      try {
        const options = { seed: 7, delayMs: 30, hasRedis, conf: { replication: "ordered", ...conf } } as const;
        await using cluster = await SimCluster.start(racks(1, count), options);
        for (const index of cluster.nodes.keys()) await cluster.reconfigure(index, fileOf(index));
        await cluster.clock.run(3000);
        await fill(cluster, "old");
        await body(cluster, (...tokens) => cluster.add(at(1, ...tokens), [0], fileOf(cluster.nodes.length)));
      } finally {
        await Deno.remove(folder, { recursive: true });
      }
    });
  }
}

testDurable("the small parts of a copy don't wait for each other", 1, gossip, async (cluster, add) => {
  await add(3 * QUARTER);
  while (await cluster.engine(1, "DBSIZE") === "0") await cluster.clock.run(5);
  // Less than a round trip.
  await cluster.clock.run(40);
  assert(Number(await cluster.engine(1, "DBSIZE")) > 100);
});

for (const [who, killed] of [["the new node", [1]], ["the old node", [0]], ["both nodes", [0, 1]]] as const) {
  const conf = { ...gossip, copyRate: 64 * 1024 };
  testDurable(`no key is lost if a move is interrupted by a kill of ${who}`, 1, conf, async (cluster, add) => {
    await add(3 * QUARTER);
    while (await cluster.engine(1, "DBSIZE") === "0") await cluster.clock.run(20);
    assert(isMoving(cluster) && Number(await cluster.engine(1, "DBSIZE")) < 300);
    for (const index of killed) await cluster.crash(index);
    if (killed[0] === 0) await cluster.restart(0);
    await fill(cluster, "new");
    if (killed.at(-1) === 1) await cluster.restart(1);
    await settle(cluster, [0, 1]);
    await assertValues(cluster, [0, 1], "new");
    assertEquals(await countCopies(cluster, [0, 1]), keys.length);
  });
}

testDurable(
  "an owner that restarts without the decision about its keys accepts no write",
  2,
  gossip,
  async (cluster) => {
    const key = keys.find((key) => cluster.ownerOf(key) === 1)!;
    const { logs } = nodeOf(cluster, 1);
    nodeOf(cluster, 1).states.set("LEAVING");
    await cluster.clock.until(() => isMoving(cluster, 1) && logs.ring.isFrozen);
    await cluster.clock.run(10);
    cluster.cut(0, 1);
    await cluster.crash(1);
    await cluster.restart(1);
    cluster.cut(0, 1);
    await cluster.clock.run(70_000);
    assertStringIncludes(await cluster.call(1, "SET", key, "new"), "The ring may be changing");
    cluster.heal(0, 1);
    await cluster.clock.run(15_000);
    await assertValues(cluster, [0, 1], "old");
  },
);

testDurable("a grown rack has all keys after a restart in any order", 1, gossip, async (cluster, add) => {
  await add(2 * QUARTER);
  await settle(cluster, [0, 1]);
  // The first node has no seeds.
  for (const order of [[0, 1], [1, 0]]) {
    for (const index of order) await cluster.crash(index);
    for (const index of order) {
      await cluster.restart(index);
      await cluster.clock.run(5000);
    }
    await settle(cluster, [0, 1]);
    await assertValues(cluster, [0, 1], "old");
  }
});

testDurable("a single node is restarted with a second one in dyn_seeds", 1, {}, async (cluster, add) => {
  await add(2 * QUARTER);
  const host = "10.0.0.2";
  await cluster.reconfigure(0, { dynSeeds: [{ ...at(1, 2 * QUARTER), name: host, host, port: 8101 }] });
  await assertValues(cluster, [0, 1], "old");
  await settle(cluster, [0, 1]);
  await assertValues(cluster, [0, 1], "old");
  assertEquals(await countCopies(cluster, [0, 1]), keys.length);
});

testDurable("a node that is restarted with a further token gets its keys", 2, gossip, async (cluster) => {
  const { tokens, dynSeeds } = cluster.nodes[1]!.conf;
  const before = Number(await cluster.engine(1, "DBSIZE"));
  await cluster.reconfigure(1, {
    tokens: [...tokens, (tokens[0]! + QUARTER) % 2 ** 32],
    dynSeeds: dynSeeds.slice(0, 1),
  });
  await assertValues(cluster, [0, 1], "old");
  await settle(cluster, [0, 1]);
  await assertValues(cluster, [0, 1], "old");
  assert(Number(await cluster.engine(1, "DBSIZE")) > before + 50);
  assertEquals(await countCopies(cluster, [0, 1]), keys.length);
});

testDurable("a node that was given up doesn't bring back its old values", 2, {}, async (cluster) => {
  await cluster.crash(1);
  list(cluster, [0], [0]);
  await cluster.clock.run(1000);
  nodeOf(cluster, 0).ringChanges.remove("10.0.0.2:8101", true);
  await settle(cluster, [0]);
  await fill(cluster, "new");
  await cluster.restart(1);
  list(cluster, [0, 1]);
  await cluster.clock.run(5000);
  await assertValues(cluster, [0, 1], "new");
  assertStringIncludes(
    cluster.logger.lines.join("\n"),
    "10.0.0.2:8101 has keys of its own; expected an empty datastore",
  );
  await cluster.engine(1, "FLUSHALL");
  await settle(cluster, [0, 1]);
  await assertValues(cluster, [0, 1], "new");
});

testOrdered("a node that was replaced doesn't own its range again when its successor leaves", async (start) => {
  await using cluster = await start([...racks(3), at(1, 2 * QUARTER)], gossip);
  await cluster.crash(3);
  await cluster.add(at(1, 2 * QUARTER), [0]);
  await settle(cluster, [0, 1, 2, 4]);
  nodeOf(cluster, 4).states.set("LEAVING");
  await settle(cluster, [0, 1, 2]);
});

testOrdered("a move lets requests for its range wait briefly, and those for other ranges not at all", async (start) => {
  await using cluster = await start(racks(3, 2), { ...gossip, ...quorum });
  await fill(cluster, "old");
  const { topology, partitioner, logs } = nodeOf(cluster, 0);
  const [moved, other] = [QUARTER, 3 * QUARTER].map((token) =>
    keys.find((key) => Math.abs(partitioner.tokenOf(encode(key), 0, key.length, 0) - token + 2 ** 28) < 2 ** 28)!
  ) as [string, string];
  const otherLog = logs.routing.ids[topology.replicaSetOf(3 * QUARTER).id];
  /** Writes every few ms. Returns the longest wait for a reply. */
  const watch = async (key: string, isTransaction: boolean) => {
    const client = await cluster.connect(1);
    const sentAt: number[] = [];
    const cancel = cluster.clock.every(isTransaction ? 9 : 5, () => {
      const commands = isTransaction ? [["MULTI"], ["SET", key, "new"], ["EXEC"]] : [["SET", key, "new"]];
      client.send(commands);
      sentAt.push(...commands.map(() => cluster.clock.now()));
    });
    return async () => {
      cancel();
      await cluster.clock.until(() => client.arrived.length === sentAt.length);
      assertEquals(new Set(client.arrived.map(show)), new Set(isTransaction ? ["OK", "QUEUED", "[OK]"] : ["OK"]));
      client.close();
      return Math.max(...client.arrivedAt.map((time, i) => time - sentAt[i]!));
    };
  };
  const measure = async (action: () => Promise<void>) => {
    const stops = await Promise.all([moved, other].flatMap((key) => [watch(key, false), watch(key, true)]));
    await action();
    const waits: number[] = [];
    for (const stop of stops) waits.push(await stop());
    return [Math.max(...waits.slice(0, 2)), Math.max(...waits.slice(2))] as const;
  };
  await cluster.clock.run(1000);
  const [, calmMs] = await measure(() => cluster.clock.run(500));
  const [movedMs, otherMs] = await measure(async () => {
    await cluster.add(at(1, QUARTER), [0]);
    await settle(cluster, [...cluster.nodes.keys()]);
  });
  assert(movedMs > calmMs && movedMs <= 100, `requests for the range waited ${movedMs} ms`);
  assert(otherMs <= calmMs, `other requests waited ${otherMs} ms, and ${calmMs} ms before`);
  assertEquals(logs.routing.ids[logs.routing.topology.replicaSetOf(3 * QUARTER).id], otherLog);
});

testOrdered(
  "a primary that is back at once with further tokens is no longer the primary of its old place",
  async (start) => {
    await using cluster = await start(racks(3, 2), { ...gossip, ...quorum });
    await fill(cluster, "old");
    const index = cluster.nodes.findIndex(({ running }) =>
      running.node.logs.status.replicas.some(({ isPrimary }) => isPrimary)
    );
    const others = [...cluster.nodes.keys()].filter((other) => other !== index);
    const { tokens } = cluster.nodes[index]!.conf;
    await cluster.reconfigure(index, { dynSeeds: [], tokens: [...tokens, tokens[0]! + QUARTER] });
    await cluster.clock.until(() => nodeOf(cluster, index).topology.local.tokens.length === 2, 30_000);
    await assertValues(cluster, others, "old");
  },
);

testOrdered("a node with an outdated ring can't write a key to its former owner", async (start) => {
  await using cluster = await start(racks(1), gossip);
  await fill(cluster, "old");
  await cluster.add(at(1, 2 * QUARTER), [0]);
  await settle(cluster, [0, 1]);
  const key = keys.find((key) => cluster.ownerOf(key) === 1)!;
  let failure: unknown;
  nodeOf(cluster, 1).peers.find("10.0.0.1:8101")!.send(redisRequest("SET", key, "new"), {
    onFailure: (_, given) => failure = given,
    onReply: (_, { bytes, start, end }) => !!(failure = decode(bytes.subarray(start, end))),
  }, 0);
  await cluster.clock.until(() => failure !== undefined);
  assertStringIncludes(String(failure), "The key has moved to another node");
  assertEquals(await cluster.engines("GET", key), ["nil", "old"]);
});

testOrdered(
  "a new datacenter is filled before it is ready, and its nodes answer from the first one meanwhile",
  async (start) => {
    await using cluster = await start(racks(3), { ...gossip, ...quorum, copyRate: 4096 });
    await fill(cluster, "old");
    await cluster.add({ datacenter: "dc2", rack: "rack1", tokens: [0] }, [0]);
    await cluster.clock.until(() => isMoving(cluster, 3));
    assert(nodeOf(cluster, 3).insight.whyNotReady() !== undefined);
    assertEquals(await cluster.call(3, "APPEND", keys.at(-1)!, "er"), "5");
    await settle(cluster, [0, 1, 2, 3]);
    await cluster.ready();
    assertEquals(await cluster.engines("DBSIZE"), Array(4).fill(String(keys.length)));
    assertEquals(await cluster.engines("GET", keys.at(-1)!), Array(4).fill("older"));
  },
);

testOrdered(
  "a datacenter that has lost the only copy of a range gets all keys again from another one",
  async (start) => {
    await using cluster = await start([...racks(1), ...racks(1, 2, "dc2")], gossip);
    await fill(cluster, "old");
    await cluster.clock.run(1000);
    await cluster.crash(2);
    await cluster.clock.run(1000);
    assertEquals(nodeOf(cluster, 0).ringChanges.remove("10.0.0.3:8101", true), undefined);
    await settle(cluster, [0, 1]);
    assertEquals(await cluster.engine(1, "DBSIZE"), String(keys.length));
    await assertValues(cluster, [0, 1], "old");
  },
);

testOrdered(
  "the survivor of a lost majority serves quorums again only after an operator accepts the loss",
  async (start) => {
    await using cluster = await start(racks(3), quorum);
    await fill(cluster, "old");
    await cluster.clock.run(500);
    for (const index of [1, 2]) await cluster.crash(index);
    await cluster.clock.run(1000);
    const { logs, ringChanges } = nodeOf(cluster, 0);
    const remove = (losesKeys: boolean) => [2, 3].map((host) => ringChanges.remove(`10.0.0.${host}:8101`, losesKeys));
    list(cluster, [0], [0]);
    for (const refusal of remove(false)) assertStringIncludes(refusal!, "--lose-keys");
    await cluster.clock.run(70_000);
    assertStringIncludes(logs.ring.change!.blockedReason!, "may have acknowledged writes that no running node has");
    assertStringIncludes(await cluster.call(0, "GET", keys[0]!), "needs 2 of 3 racks");
    remove(true);
    await settle(cluster, [0]);
    await assertValues(cluster, [0], "old");
  },
);

testOrdered("with two racks, a dead node's range gets its copy back from the other rack", async (start) => {
  await using cluster = await start([at(1, 0), at(1, 2 * QUARTER), at(2, QUARTER), at(2, 3 * QUARTER)], {
    ...gossip,
    ...quorum,
  });
  await fill(cluster, "old");
  await cluster.crash(1);
  await cluster.clock.run(1000);
  assertEquals(nodeOf(cluster, 0).ringChanges.remove("10.0.0.2:8101"), undefined);
  await settle(cluster, [0, 2, 3]);
  await assertValues(cluster, [0, 2, 3], "old");
  assertEquals(await countCopies(cluster, [0, 2, 3]), 2 * keys.length);
});

const DELAY_MS = 10;

/** Cuts a node off while it joins or leaves: during the copy, or `steps` messages after clients have paused at its end. */
async function cutDuringMove(cluster: SimCluster, isLeaving: boolean, steps: number | undefined): Promise<void> {
  const others = [...cluster.nodes.keys()];
  const nodes = [...others, others.length];
  const [first, moving] = [nodeOf(cluster, 0), others.length];
  const isPaused = () => first.logs.router.hasPausedClients;
  await fill(cluster, "old");
  await cluster.add(at(1, 3 * QUARTER), [0]);
  if (isLeaving) {
    await settle(cluster, nodes);
    nodeOf(cluster, moving).states.set("LEAVING");
  }
  await cluster.clock.until(() => isMoving(cluster) && !isPaused());
  if (steps !== undefined) await cluster.clock.until(isPaused);
  await cluster.clock.run((steps ?? 0) * DELAY_MS);
  for (const node of others) cluster.cut(node, moving);
  const written = nodes.map((node) => keys.slice(0, 8).map((key) => `${key}:${node}`));
  const clients = await Promise.all(nodes.map((node) => cluster.connect(node)));
  for (const node of nodes) clients[node]!.send(written[node]!.map((key) => ["SET", key, "new"]));
  await cluster.clock.run(8000);
  for (const node of others) cluster.heal(node, moving);
  await settle(cluster, isLeaving ? others : nodes);
  const acknowledged = nodes.flatMap((node) =>
    written[node]!.filter((_, i) => clients[node]!.arrived[i]?.text === "OK")
  );
  for (const client of clients) client.close();
  await assertValues(cluster, others, "old");
  for (const key of acknowledged) assertEquals(await cluster.call(0, "GET", key), "new", `${key}, step ${steps}`);
}

for (const [count, isLeaving] of [[1, false], [1, true], [2, false], [2, true]] as const) {
  testOrdered(
    `${count} racks lose no write if a node is cut off while it ${isLeaving ? "leaves" : "joins"}`,
    async (start) => {
      for (const steps of [undefined, 0.5, 1.5, 2.5, 3.5]) {
        await using cluster = await start(racks(count), { ...gossip, ...quorum }, DELAY_MS);
        await cutDuringMove(cluster, isLeaving, steps);
      }
    },
  );
}

Deno.test("nodes that are all killed at the decision begin the next logs with the keys in their servers", async () => {
  const options = { conf: { ...gossip, ...quorum }, hasRedis: true, delayMs: DELAY_MS };
  await using cluster = await SimCluster.start(racks(4), options);
  await cluster.ready();
  await fill(cluster, "old");
  nodeOf(cluster, 3).states.set("LEAVING");
  await cluster.clock.until(() => nodeOf(cluster, 3).logs.ring.isFrozen);
  // Only the leader has accepted the next ring.
  await cluster.clock.run(1.5 * DELAY_MS);
  for (const { host } of cluster.nodes) host.crash();
  for (const node of [0, 1, 2, 3]) await cluster.crash(node);
  for (const node of [0, 1, 2, 3]) await cluster.restart(node);
  nodeOf(cluster, 3).states.set("LEAVING");
  await settle(cluster, [0, 1, 2]);
  await assertValues(cluster, [0, 1, 2], "old");
  assertEquals([0, 1, 2].map((node) => nodeOf(cluster, node).logs.report()!.keysCopied), [0, 0, 0]);
});
