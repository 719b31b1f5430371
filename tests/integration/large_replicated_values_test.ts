/** Replicas that share a log, with values that are large for its memory, its links or its timeouts. */
import { assertEquals } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { waitForReplicas, withRedisRacks } from "../support/cluster/redis_racks.ts";
import { until } from "../support/program.ts";
import { testWith } from "../support/real_servers.ts";

const MB = 2 ** 20;

/** Each node answers reads from its own replica, so all of them must have the value. */
async function agreeOn(cluster: RealCluster, expected: string, ...command: string[]): Promise<void> {
  for (const node of cluster.nodes.keys()) {
    using client = await cluster.node(node).connect();
    await until(`node ${node} replies ${expected} to ${command}`, async () => {
      return (await client.call(...command)).text === expected;
    });
  }
}

Deno.test("a pipeline of more than a log keeps arrives in all racks", async () => {
  const racks = [1, 2, 3].map((rack) => ({ rack: `r${rack}`, tokens: [0] }));
  await using cluster = await startConfiguredCluster(racks);
  await waitForReplicas(cluster);
  const value = "x".repeat(MB);
  for (const node of [0, 1, 2]) {
    using client = await cluster.node(node).connect();
    const replies = await client.pipeline(Array.from({ length: 70 }, (_, i) => ["SET", `${node}:${i}`, value]));
    assertEquals(new Set(replies.map(({ text }) => text)), new Set(["OK"]));
  }
  await agreeOn(cluster, "210", "DBSIZE");
  await agreeOn(cluster, String(MB), "STRLEN", "2:69");
});

for (const level of ["dc_one", "dc_quorum"]) {
  Deno.test(`a value of 40 MB, and what is written after it, reaches the other rack at ${level}`, async () => {
    const racks = [1, 2].map((rack) => ({ rack: `r${rack}`, tokens: [0] }));
    const levels = [`read_consistency: ${level}`, `write_consistency: ${level}`];
    await using cluster = await startConfiguredCluster(racks, levels);
    await waitForReplicas(cluster);
    for (const node of [0, 1]) {
      using client = await cluster.node(node).connect();
      assertEquals((await client.call("SET", "large", "x".repeat(40 * MB + node))).text, "OK");
      assertEquals((await client.call("SET", "small", String(node))).text, "OK");
      await agreeOn(cluster, String(node), "GET", "small");
      await agreeOn(cluster, String(40 * MB + node), "STRLEN", "large");
    }
  });
}

testWith(["redis-server"], "a script's large arguments reach the Redis servers of all racks", async () => {
  await withRedisRacks(async ({ engines, client }) => {
    const [first, second] = ["a".repeat(5 * MB), "b".repeat(5 * MB + 1)];
    const script = `local a, b = ARGV[2], ARGV[3] ARGV[2] = 'changed'
      redis.call('SET', KEYS[1], b, 'EX', 1000) return redis.call('RPUSH', KEYS[2], a, ARGV[1], 7, b .. '!')`;
    const call = (key: string) => ["EVAL", script, "2", key, `${key} list`, "small", first, second];
    const replies = await client.pipeline([call("k"), ["MULTI"], ["INCR", "n"], call("l"), ["EXEC"]]);
    assertEquals(replies[0]!.text, "4");
    const describe = `local list = redis.call('LRANGE', KEYS[2], 0, -1)
      return table.concat({#redis.call('GET', KEYS[1]), #list[1], list[1]:sub(-1), list[2], list[3], #list[4]}, ' ')`;
    for (const engine of engines) {
      await until("the server has the writes", async () => (await engine.call("EXISTS", "l list")).text === "1");
      for (const key of ["k", "l"]) {
        const { text } = await engine.call("EVAL", describe, "2", key, `${key} list`);
        assertEquals(text, `${5 * MB + 1} ${5 * MB} a small 7 ${5 * MB + 2}`);
      }
    }
  });
});
