/** WATCH aborts a transaction if a watched key has changed, and only then. */
import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import type { Args } from "../../protocols/redis/oracle/resp_client.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const split = (text: string): Args[] => text.split("; ").filter((line) => line !== "").map((line) => line.split(" "));

async function commits(client: SimClient): Promise<boolean> {
  return (await client.pipeline([["MULTI"], ["INCR", "done"], ["EXEC"]]))[2]!.items !== undefined;
}
/** Each case has what the watching client sends, what another sends afterwards, and whether the transaction runs. */
async function check(cluster: SimCluster, cases: readonly (readonly [string, string, boolean])[]): Promise<void> {
  const [watcher, other] = [await cluster.connect(1), await cluster.connect(2)];
  for (const [own, foreign, expected] of cases) {
    await watcher.pipeline(split(`FLUSHALL; ${own}`));
    await other.pipeline(split(`SELECT 0; ${foreign}`));
    assertEquals(await commits(watcher), expected, `${own}, then ${foreign}`);
  }
}

const GROUP = "XADD k 1-1 f v; XGROUP CREATE k g 0; XREADGROUP GROUP g c STREAMS k >";

for (const nodes of [1, 2]) {
  testOrdered(`each key is watched from its own first WATCH, in racks of ${nodes}`, async (start) => {
    await using cluster = await start(racks(3, nodes), { databases: 2 });
    await check(cluster, [
      ["WATCH j; SET k 1; WATCH k", "", true],
      ["WATCH j; SET k 1; WATCH k", "SET j 1", false],
      ["WATCH j; SET k 1; WATCH k", "SET k 1", false],
      ["WATCH k; SET k 1; WATCH j k", "", false],
      ["SET j 1; WATCH j k", "SET l 1; DEL k l", true],
      ["SET j 1; WATCH j k", "SET k 1; DEL k", false],
      ["SET j 1; WATCH j k", "DEL j", false],
      ["SET k 1; WATCH k", "SELECT 1; SET k 2; FLUSHDB", true],
      ["SET k 1; WATCH k", "FLUSHDB", false],
      [`${GROUP}; WATCH k`, "XACK k g 1-1; XGROUP CREATE k h 0 MKSTREAM; XGROUP DESTROY k g", true],
      ["WATCH k", "XGROUP CREATE k g 0 MKSTREAM", false],
    ]);
  });
}

for (const locations of [racks(3), [...racks(3), ...racks(1, 1, "dc2")]]) {
  Deno.test(`a write that changes nothing aborts no transaction, with ${locations.length} nodes`, async () => {
    await using cluster = await SimCluster.start(locations, { conf: { replication: "ordered", databases: 2 } });
    await cluster.clock.run(3000);
    const scored = "ZADD k 1 a; WATCH k";
    await check(cluster, [
      [scored, "ZADD k 1 a; ZREM k b", true],
      [scored, "ZADD k 2 a; ZADD k 1 a", false],
      [scored, "MULTI; ZADD k 1 a; INCR n; EXEC", true],
      [scored, "MULTI; ZADD k 1 a; ZADD k 2 a; ZADD k 2 a; EXEC", false],
      [scored, "MULTI; ZADD k 1 a; SELECT 1; SET j 1; COPY j k DB 0 REPLACE; EXEC", false],
      [scored, "MULTI; ZADD k 1 a; FLUSHDB; EXEC", false],
      [scored, "EVAL redis.call('ZADD',KEYS[1],1,'a')redis.call('INCR','n') 1 k", true],
      [scored, "EVAL redis.call('ZADD',KEYS[1],1,'a')redis.call('ZADD','k',1,'b') 1 k", false],
      ["SETBIT k 3 1; WATCH k", "SETBIT k 3 1", true],
      ["SETBIT k 3 1; WATCH k", "SETBIT k 30 0", false],
      ["SET k 1; WATCH k", "SETBIT k 0 0; BITFIELD k SET u8 0 49", true],
      ["SET k 1; WATCH k", "BITFIELD k SET u8 0 50", false],
      ["WATCH k", "BITFIELD k SET u8 0 0", false],
      ["SADD k a; SADD j a; WATCH k", "SMOVE j k a", true],
      ["SADD k a; SADD j a; WATCH j", "SMOVE j k a", false],
    ]);
  });
}

Deno.test("a watch outlasts the entries that the log drops, and misses no change in them", async () => {
  const options = { heapLimitBytes: 8 * 2 ** 20, splitsOnceIn: 0, conf: { replication: "ordered" } } as const;
  await using cluster = await SimCluster.start(racks(3), options);
  await cluster.clock.run(3000);
  const random = new SeededRandom(1);
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
  const writer = await cluster.connect(0);
  const watchers = await Promise.all([0, 1, 2, 0, 1, 2].map(async (node) => {
    return { client: await cluster.connect(node), watched: new Set<string>(), isChanged: false };
  }));
  const outcomes = new Set<boolean>();
  for (let step = 0; step < 200; step++) {
    const [watcher, key] = [watchers[random.below(watchers.length)]!, keys[random.below(keys.length)]!];
    const action = random.below(10);
    if (action < 4) {
      await watcher.client.call("WATCH", key);
      watcher.watched.add(key);
    } else if (action < 6) {
      await writer.call("INCR", key);
      for (const other of watchers) other.isChanged ||= other.watched.has(key);
    } else if (action < 7) {
      await writer.pipeline(Array.from({ length: 200 }, () => ["SET", "other", new Uint8Array(10_000)]));
      await cluster.clock.run(100);
    } else {
      assertEquals(await commits(watcher.client), !watcher.isChanged, `step ${step}`);
      outcomes.add(watcher.isChanged);
      watcher.watched.clear();
      watcher.isChanged = false;
    }
  }
  assert(outcomes.size === 2);
});

Deno.test("the primary doesn't follow the load until an open watch has ended", async () => {
  await using cluster = await SimCluster.start(racks(3), { splitsOnceIn: 0 });
  await cluster.ready();
  await cluster.clock.run(3000);
  const leads = (node: number) => nodeOf(cluster, node).logs.report()!.replicaSetsLed > 0;
  const follower = [0, 1, 2].find((node) => !leads(node))!;
  const [watcher, writer] = [await cluster.connect(follower), await cluster.connect(follower)];
  const load = async () => {
    for (let i = 0; i < 3; i++) {
      await writer.pipeline(Array.from({ length: 1500 }, () => ["INCR", "n"]));
      await cluster.clock.run(1500);
    }
  };
  await watcher.call("WATCH", "k");
  await load();
  assert(await commits(watcher));
  await load();
  assert(leads(follower));
});
