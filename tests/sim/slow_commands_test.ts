/** Slow commands and overload. The simulator's clock stands still while code runs, so the tests add the time. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { EmbeddedDataStore } from "../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { startRoles, timeOf } from "../support/ordered_cluster.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { SimRedis } from "../support/sim_redis.ts";

function start(hasRedis: boolean, level: Consistency = Consistency.Quorum) {
  return startRoles(
    async (locations, conf) => {
      const options = { delayMs: 1, splitsOnceIn: 1000, hasRedis, conf: { replication: "ordered", ...conf } } as const;
      const cluster = await SimCluster.start(locations!, options);
      await cluster.clock.run(3000);
      return cluster;
    },
    level,
    true,
  );
}
const storesOf = ({ nodes }: SimCluster) =>
  nodes.map(({ running }) => running.node.parts.dataStore as EmbeddedDataStore);
const countEpochs = ({ nodes }: SimCluster) =>
  nodes.reduce((sum, { running }) => sum + running.node.logs.status.replicas[0]!.node.counters.epochs, 0);

Deno.test("Each node that runs a slow command announces a pause first", async () => {
  const { cluster: started, primary, node } = await start(false);
  await using cluster = started;
  const client = await cluster.connect(node);
  await client.pipeline([["SETRANGE", "big", 17_000_000, "a"], ["SETRANGE", "medium", 4_000_000, "a"]]);
  const announced: number[] = [];
  storesOf(cluster).forEach(({ logDatastore }, i) => {
    const pause = logDatastore!.onPause!;
    logDatastore!.onPause = (ms, run) => (announced.push(i), pause(ms, run));
  });
  const check = async (nodes: number[], ...commands: Args[]) => {
    const replies = await client.pipeline(commands);
    await cluster.clock.run(300);
    assertEquals(announced.splice(0).sort(), nodes, commands.join(" "));
    assert(replies.every(({ type }) => type !== "-"));
    return replies.map(({ text }) => text);
  };
  await check([], ["BITCOUNT", "medium"]);
  await check([primary], ["BITCOUNT", "big"]);
  await check([primary], ["MULTI"], ...Array(5).fill(["BITCOUNT", "medium"]), ["EXEC"]);
  await check([primary], ["EVAL_RO", "return redis.call('bitcount', KEYS[1])", 1, "big"]);
  await check([0, 1, 2], ["BITOP", "OR", "copy", "big", "medium"], ["SETBIT", "copy", 0, 1]);
  assertEquals(await cluster.engines("BITCOUNT", "copy", "0", "4100000"), ["4", "4", "4"]);
  await client.call("dyno_config:conn_consistency", "dc_one");
  assertEquals(await check([node], ["BITCOUNT", "big"], ["DEL", "big"], ["BITCOUNT", "big"]), ["3", "1", "0"]);
});

for (const at of ["primary", "node"] as const) {
  Deno.test(`A pipeline that takes 15 s lets timers pass, runs once, and fails no request: sent to the ${at}`, async () => {
    const roles = await start(false);
    await using cluster = roles.cluster;
    const { clock } = cluster;
    const [client, other] = [await cluster.connect(roles[at]), await cluster.connect(roles.followers[1]!)];
    await client.call("SETRANGE", "k", 240_000, "a");
    let runs = 0;
    for (const { stats } of storesOf(cluster)) {
      stats.countRequest = ({ command }) => void (command.name === "bitcount" && (runs++, clock.spend(30)));
    }
    const epochs = countEpochs(cluster);
    let [beatAt, gapMs] = [clock.now(), 0];
    const stop = clock.every(10, () => [beatAt, gapMs] = [clock.now(), Math.max(gapMs, clock.now() - beatAt)]);
    clock.after(500, () => other.send([["INCR", "n"]]));
    const replies = await client.pipeline(Array(500).fill(["BITCOUNT", "k"]));
    await clock.until(() => other.arrived.length > 0);
    stop();
    assertEquals([new Set(replies.map(({ text }) => text)), other.arrived[0]!.text], [new Set(["3"]), "1"]);
    assertEquals([runs, countEpochs(cluster)], [500, epochs]);
    assert(gapMs <= 120, `no timer for ${gapMs} ms`);
  });
}

for (const level of [Consistency.Quorum, Consistency.One]) {
  Deno.test(`A server that works on a slow command isn't down, and gets it once: level ${level}`, async () => {
    const { cluster: started, node } = await start(true, level);
    await using cluster = started;
    const client = await cluster.connect(node);
    const epochs = countEpochs(cluster);
    for (
      const [ms, copies, ...command] of [[4000, 1, "sunion", "s"], [1500, 1, "smembers", "s"], [
        3000,
        3,
        "sunionstore",
        "t",
        "s",
      ], [1500, 3, "del", "s"]] as const
    ) {
      await client.call("SADD", "s", 1);
      await cluster.clock.run(500);
      const slow = { name: command[0], ms, runs: 0 };
      for (const server of cluster.servers) server.slow = slow;
      const replies = await client.pipeline([["GET", "k"], command, ["INCR", "n"]]);
      await cluster.clock.run(5000);
      assertEquals(
        [replies.filter(({ type }) => type === "-"), slow.runs, countEpochs(cluster)],
        [[], copies, epochs],
        slow.name,
      );
    }
  });
}

for (const [limitMs, ...command] of [[1000, "lrange", "k", 0, 9], [2500, "hgetall", "k"]] as const) {
  Deno.test(`A server that hangs in ${command.join(" ")} is failed over within ${limitMs} ms`, async () => {
    const { cluster: started, primary, node } = await start(true);
    await using cluster = started;
    cluster.servers[primary]!.slow = { name: command[0], ms: 20_000, runs: 0 };
    const client = await cluster.connect(node);
    const ms = await timeOf(cluster, async () => assertEquals((await client.pipeline([command]))[0]!.type, "*"));
    assert(ms < limitMs, `${ms} ms`);
  });
}

for (const [name, ms] of [["dump", 3000], ["dump", 12_000], ["restore", 12_000]] as const) {
  Deno.test(`A resync ends although each ${name} of a huge hash takes a server ${ms} ms`, async () => {
    const options = { delayMs: 1, splitsOnceIn: 1000, hasRedis: true, heapLimitBytes: 8_000_000 };
    await using cluster = await SimCluster.start(racks(3), options);
    await cluster.ready();
    const random = new SeededRandom(1);
    const noise = () => Array.from({ length: 1000 }, () => random.below(2 ** 30).toString(36)).join("");
    await (await cluster.connect(0)).pipeline(Array.from({ length: 300 }, (_, i) => ["HSET", "h", i, noise()]));
    await cluster.clock.run(30_000);
    const slow = { name, key: "h", ms, runs: 0 };
    await cluster.crash(2);
    cluster.servers[2]!.stop();
    cluster.servers[2] = new SimRedis(cluster.network, cluster.clock, { kind: "tcp", host: "127.0.0.3", port: 6379 });
    for (const server of cluster.servers) server.slow = slow;
    await cluster.restart(2);
    await cluster.clock.until(
      () => cluster.nodes[2]!.running.node.logs.status.replicas[0]?.log.canVote === true,
      8 * ms,
    );
    for (const server of cluster.servers) server.slow = undefined;
    assert(slow.runs > 0);
    await cluster.clock.run(30_000);
    assertEquals(await cluster.engines("HLEN", "h"), ["300", "300", "300"]);
  });
}
