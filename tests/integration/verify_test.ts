/** `dynomite verify` with real processes and Redis servers, while clients write. */
import { assertEquals, assertMatch } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { ownCommand, runProgram, until } from "../support/program.ts";
import { PseudoTerminal } from "../support/pseudo_terminal.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

function run(cluster: RealCluster, ...args: readonly string[]) {
  const { host, statsPort } = cluster.node(0);
  return runProgram(["verify", `${host}:${statsPort}`, ...args], ".");
}
/** Settles when no copy is behind. */
async function untilEqual(cluster: RealCluster, count: number): Promise<void> {
  await until("all copies are equal", async () => {
    const { code, stdout } = await run(cluster);
    return code === 0 && stdout === `all replicas of ${count} keys are equal\n`;
  }, 30_000);
}

/** Large values are compared in parts. */
const many = Array.from({ length: 2600 }, (_, i) => i);
/** Values whose encodings differ between engines, and with their size. */
const values: readonly Args[] = [
  ["SET", "text", "value"],
  ["SET", "number", "12345"],
  ["SET", "temporary", "value", "EX", 1000],
  ["SET", "empty", ""],
  ["SET", "long", "abc".repeat(200_000)],
  ["RPUSH", "list", 1, "a", "", "x".repeat(100)],
  ["RPUSH", "long list", ...many],
  ["SADD", "numbers", 3, 1, 2],
  ["SADD", "set", "c", "a", "b", 1],
  ["SADD", "large set", ...many, "word"],
  ["HSET", "hash", "b", 1, "a", 2],
  ["HSET", "large hash", ...many],
  ["ZADD", "scores", 0.1, "a", "-inf", "b", 3, "c", 1e20, "d", 0.30000000000000004, "e"],
  ["ZADD", "many scores", ...many.flatMap((i) => [i / 7, `member${i}`])],
];

testWith(
  ["redis-server", LOOPBACK_ADDRESSES],
  "dynomite verify compares Redis servers and embedded engines in two datacenters, and repairs them",
  async (test) => {
    await using redis = await startRedis();
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0], redisPort: redis.port },
      { rack: "r2", tokens: [0] },
      { datacenter: "dc2", rack: "r1", tokens: [0] },
    ], ["replication: leaderless"]);
    using client = await cluster.node(1).connect();
    await client.pipeline(values);
    await test.step("equal values are equal, however an engine stores them", () => untilEqual(cluster, values.length));
    using engine = await RespClient.connect(redis.port);
    await test.step("differences are shown by rack, while clients write", async () => {
      await engine.pipeline([["SET", "text", "other"], ["DEL", "hash"], ["ZADD", "scores", 4, "c"], [
        "LSET",
        "long list",
        2500,
        "x",
      ]]);
      let isOver = false;
      const writing = (async () => {
        for (let i = 0; !isOver; i++) await client.pipeline([["SET", "text2", i], ["INCR", "counter"]]);
      })();
      const { code, stdout, stderr } = await run(cluster).finally(() => isOver = true);
      await writing;
      assertEquals([code, stderr], [1, ""]);
      const lines = stdout.split("\n");
      assertMatch(lines[0]!, /^4 of 1\d keys differ$/);
      const rows = lines.filter((line) => / [AB]\b/.test(line)).map((line) => line.split(/ {2,}/)).sort();
      assertEquals(rows, [["hash", "missing", "A", "A"], ["long list", "A", "B", "B"], ["scores", "A", "B", "B"], [
        "text",
        "A",
        "B",
        "B",
      ]]);
    });
    await test.step("--repair copies the value that most copies have", async () => {
      const { code, stdout } = await run(cluster, "--repair");
      assertEquals(code, 0, stdout);
      assertMatch(stdout, /^4 of 16 keys differed, 4 were repaired\n/);
      const replies = await engine.pipeline([["GET", "text"], ["HGET", "hash", "a"], ["ZSCORE", "scores", "c"]]);
      assertEquals(replies.map(({ text }) => text), ["value", "2", "3"]);
      await untilEqual(cluster, values.length + 2);
    });
    await test.step("a node that is down is named", async () => {
      await cluster.node(2).crash();
      const { code, stdout } = await run(cluster);
      assertEquals(code, 1);
      assertMatch(stdout, /^all replicas of 16 keys are equal\nnot compared: 127\.0\.0\.3:\d+ in dc2\/r1: .*\n$/);
    });
  },
);

testWith(
  ["redis-server", LOOPBACK_ADDRESSES],
  "dynomite verify compares streams, HyperLogLogs and databases",
  async () => {
    await using first = await startRedis();
    await using second = await startRedis();
    await using cluster = await startConfiguredCluster(
      [first, second].map(({ port }, i) => ({ rack: `r${i + 1}`, tokens: [0], redisPort: port })),
      ["replication: leaderless"],
    );
    using client = await cluster.node(0).connect();
    await client.pipeline([
      ...many.map((i): Args => ["XADD", "stream", `${i + 1}-0`, "field", i]),
      ["XGROUP", "CREATE", "stream", "group", 0],
      ["XREADGROUP", "GROUP", "group", "consumer", "COUNT", 5, "STREAMS", "stream", ">"],
      ["PFADD", "visitors", "a", "b", "c"],
      ["SELECT", 3],
      ["SET", "text", "value"],
    ]);
    using engine = await RespClient.connect(second.port);
    // Stores the result in the value.
    await engine.call("PFCOUNT", "visitors");
    await untilEqual(cluster, 3);
    await engine.pipeline([["XACK", "stream", "group", "1-0"], ["SELECT", 3], ["APPEND", "text", "s"]]);
    const { code, stdout } = await run(cluster);
    assertEquals(code, 1);
    assertEquals(stdout.split(/\n+/).map((line) => line.replaceAll(/ +/g, " ")).sort(), [
      "",
      "2 of 3 keys differ",
      "KEY dc1/r1 dc1/r2",
      "stream A B",
      "text (database 3) A B",
    ]);
  },
);

testWith(
  ["redis-server", LOOPBACK_ADDRESSES],
  "dynomite verify --repair gives replicas the values of their primary, and loses no write of a client",
  async () => {
    await using first = await startRedis();
    await using second = await startRedis();
    await using third = await startRedis();
    const servers = [first, second, third];
    await using cluster = await startConfiguredCluster(
      servers.map(({ port }, i) => ({ rack: `r${i + 1}`, tokens: [0], redisPort: port })),
      ["replication: ordered", "write_consistency: dc_quorum", "read_consistency: dc_quorum"],
    );
    using client = await cluster.node(1).connect();
    await client.pipeline([["SET", "text", "value"], ["RPUSH", "list", 1, 2], ["XADD", "stream", "1-1", "a", "b"]]);
    await untilEqual(cluster, 3);
    // One of them is the primary.
    for (const [i, { port }] of servers.entries()) {
      using engine = await RespClient.connect(port);
      await engine.pipeline([["SET", "counter", 1_000_000 * (i + 1)], ["SET", `only${i}`, i], ["SET", "text", i]]);
    }
    let [isOver, count] = [false, 0];
    const writing = (async () => {
      for (; !isOver; count++) {
        await client.call("INCR", "counter");
        // Otherwise the primary would move to this client's node, which has other values.
        if (count % 1000 === 0) await client.pipeline([["WATCH", "text"], ["UNWATCH"]]);
      }
    })();
    const repaired = await run(cluster, "--repair").finally(() => isOver = true);
    await writing;
    assertEquals(repaired.code, 0, repaired.stdout);
    const [counter, text, keys] = await client.pipeline([["GET", "counter"], ["GET", "text"], ["DBSIZE"]]);
    const primary = Number(text!.text);
    assertEquals([Number(counter!.text), Number(keys!.text)], [1_000_000 * (primary + 1) + count, 5]);
    await untilEqual(cluster, 5);
  },
);

testWith(
  ["redis-server-8.8", LOOPBACK_ADDRESSES],
  "dynomite verify compares arrays in Redis and the embedded engine",
  async () => {
    await using server = await startRedis({ program: "redis-server-8.8" });
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0] },
      { rack: "r2", tokens: [0], redisPort: server.port },
    ], ["replication: leaderless"]);
    using client = await cluster.node(0).connect();
    await until("both nodes have arrays", async () => {
      using other = await cluster.node(1).connect();
      return (await other.call("ARLEN", "array")).text === "0";
    });
    await client.pipeline([["ARINSERT", "array", ...many, 1.5], ["ARSET", "other", String(2n ** 64n - 2n), "last"]]);
    await untilEqual(cluster, 2);
    using engine = await RespClient.connect(server.port);
    await engine.call("ARSET", "array", 2500, "other");
    assertEquals((await run(cluster)).code, 1);
  },
);

testWith(["script"], "dynomite verify shows how far it is, and Ctrl-C ends it", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await client.pipeline(many.map((i): Args => ["SET", `key${i}`, i]));
  const { host } = new URL(node.statsUrl);
  const command = [...ownCommand, "verify", host, "--rate", "300"].map((word) => `'${word}'`).join(" ");
  await using terminal = new PseudoTerminal(command, ".");
  await until("it shows its progress", () => /\d+% {2}\d+ keys compared, 0 differ/.test(terminal.output), 30_000);
  const busy = await runProgram(["verify", host], ".");
  assertEquals(busy.code, 1);
  assertMatch(busy.stderr, /failed with status 409: a verification is already running\n$/);
  await terminal.type("\x03");
  assertEquals(await terminal.ended(), 130);
  assertEquals(node.running.node.verifier.report!.state, "stopped");
});

Deno.test("dynomite verify works for Memcached in the embedded engine", async () => {
  await using node = await startEmbeddedNode({ dataStore: "memcached" });
  const { code, stderr } = await runProgram(["verify", new URL(node.statsUrl).host], ".");
  assertEquals(code, 0, stderr);
});
