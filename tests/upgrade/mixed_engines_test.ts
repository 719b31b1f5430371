/** The embedded engine of the previous release applies what this version logs, and takes its copies of keys. */
import { assertEquals } from "@std/assert";
import type { TopologyBody } from "../../core/reports/admin_bodies.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { allKeys, Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { laterGenerators } from "../../protocols/redis/oracle/generators/later.ts";
import { generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { until } from "../support/program.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import type { Arg, Args, RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";

const readers: Readonly<Record<string, (key: Arg) => Args>> = {
  string: (key) => ["GET", key],
  list: (key) => ["LRANGE", key, 0, -1],
  set: (key) => ["SORT_RO", key, "ALPHA"],
  hash: (key) => ["HGETALL", key],
  zset: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
  stream: (key) => ["XRANGE", key, "-", "+"],
};

/** The keys of the client's own node. */
async function contentsOf(client: RespClient): Promise<string[]> {
  const named = (await client.call("KEYS", "*")).items!.map(({ text }) => text).filter((key) => /^\w+$/.test(key));
  const contents = [];
  for (const key of [...allKeys, ...named.sort()]) {
    const { text: type } = await client.call("TYPE", key);
    const [value, expiry] = await client.pipeline([readers[type]?.(key) ?? ["EXISTS", key], ["PEXPIRETIME", key]]);
    const shown = type === "hash" ? value!.items!.map(showValue).sort().join() : showValue(value!);
    const groups = type === "stream"
      ? showValue(await client.call("XINFO", "GROUPS", key)).replace(/"lag" [^\]]+/g, "")
      : "";
    contents.push(`${key} ${type} ${expiry!.text} ${shown} ${groups}`);
  }
  return contents;
}

testWithRelease(PREVIOUS_RELEASE, [], "a follower has the same data as its upgraded primary", async (release) => {
  await using cluster = await startConfiguredCluster(
    [{ rack: "a", tokens: [0] }, { rack: "b", tokens: [0] }],
    [],
    release,
  );
  /** Returns the index of the primary, when the other node has all its keys. */
  const untilHealthy = async () => {
    let primary = -1;
    await until("both replicas are complete", async () => {
      const { placements, datacenters }: TopologyBody = JSON.parse((await cluster.node(0).fetch("/topology")).body);
      const nodes = datacenters[0]!.racks.flatMap(({ nodes }) => nodes);
      primary = cluster.nodes.findIndex(({ host }) => placements?.[0]?.primary?.startsWith(`${host}:`));
      return primary >= 0 && !placements![0]!.degraded &&
        nodes.every(({ replicas }) => replicas!.keys_copied === null);
    });
    return primary;
  };
  // The preferred replica takes over again when it is back.
  const primary = await untilHealthy();
  await cluster.node(primary).stop();
  await cluster.node(primary).startFromFile();
  await until("the upgraded node is the primary", async () => await untilHealthy() === primary);

  using upgraded = await cluster.node(primary).connect();
  const assertEqual = async (what: string) => {
    using follower = await cluster.node(1 - primary).connect();
    const mark = await upgraded.call("INCR", "mark:");
    await until("the follower has all writes", async () => {
      // Without a complete replica, its node would ask the primary.
      const isLocal = (await upgraded.call("WAIT", 1, 100)).text === "1";
      return isLocal && (await follower.call("GET", "mark:")).text === mark.text;
    });
    assertEquals(await contentsOf(follower), await contentsOf(upgraded), what);
  };
  const choose = new Choose(new SeededRandom(seed));
  const { databases: _, ...ofKeys } = generators;
  for (const [name, generate] of Object.entries({ ...ofKeys, ...laterGenerators })) {
    await upgraded.pipeline(Array.from({ length: 500 }, () => generate(choose)));
    await assertEqual(`after commands for ${name}`);
  }
  await upgraded.pipeline(
    Object.values(ofKeys).flatMap((generate) => Array.from({ length: 50 }, () => generate(choose))),
  );
  await cluster.node(1 - primary).crash();
  await cluster.node(1 - primary).startFromFile(release);
  await untilHealthy();
  await assertEqual("after a copy of all keys");
});

testWithRelease(PREVIOUS_RELEASE, [], "leaderless replicas store the same number at each step", async (release) => {
  await using cluster = await startConfiguredCluster(
    [{ rack: "a", tokens: [0] }, { rack: "b", tokens: [0] }],
    ["replication: leaderless", "read_consistency: dc_safe_quorum", "write_consistency: dc_safe_quorum"],
    release,
  );
  const script = "redis.call('SET', KEYS[1], 0.1) return redis.call('GET', KEYS[1])";
  // Redis 7.0 writes 17 digits, and 8.8 the shortest form.
  for (const [index, expected] of ["0.10000000000000001", "0.1"].entries()) {
    await cluster.node(index).stop();
    await cluster.node(index).startFromFile();
    using client = await cluster.node(index).connect();
    await until("both replicas answer", async () => (await client.call("SET", "k", 1)).text === "OK");
    assertEquals((await client.call("EVAL", script, 1, "k")).text, expected);
    assertEquals((await client.call("GET", "k")).text, expected);
  }
});
