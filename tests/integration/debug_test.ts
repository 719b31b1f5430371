/** DEBUG on the embedded engine: its replies are those of Redis, the digests of data included. */
import { assertEquals } from "@std/assert";
import { report, runFromEmpty } from "../support/differential.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

const data: readonly Args[] = [
  ["SET", "string", "value"],
  ["SET", "integer", "12"],
  ["SET", "expiring", "1", "EX", "1000"],
  ["RPUSH", "list", "a", "b", "a"],
  ["SADD", "set", "c", "1", "b"],
  ["HSET", "hash", "field", "1", "other", "2"],
  ["ZADD", "zset", "1.1", "a", "-inf", "b", "3", "c"],
  ["XADD", "stream", "5-18446744073709551615", "field", "1"],
];

const questions: readonly Args[] = [
  ["DEBUG", "DIGEST"],
  ["DEBUG", "DIGEST-VALUE", ...data.map(([, key]) => key!), "missing"],
  ...["string", "integer", "double", "bignum", "null", "array", "set", "map", "verbatim", "true", "false"].map((
    type,
  ) => [
    "DEBUG",
    "PROTOCOL",
    type,
  ]),
  ["DEBUG", "ERROR", "ERR an error"],
  ["DEBUG", "SLEEP", "0.001"],
  ["DEBUG", "SLEEP"],
  ["DEBUG", "NONSENSE"],
  ["DEBUG", "constructor"],
  ["DEBUG", "OBJECT", "missing"],
  ["SELECT", "1"],
  ["SET", "string", "value"],
  ["DEBUG", "DIGEST"],
  ["DEBUG", "DIGEST-VALUE", "string", "list"],
  ["FLUSHDB"],
  ["SELECT", "0"],
];

for (const protocol of [2, 3] as const) {
  testWith([REFERENCE], `the embedded engine replies to DEBUG like Redis, RESP${protocol}`, async () => {
    await using server = await startRedis({ ...REDIS_8_8, args: ["--enable-debug-command", "yes"] });
    await using embedded = await startEmbeddedNode({ enableDebugCommand: true, databases: 2 });
    using redis = await RespClient.connect(server.port, protocol);
    using node = await RespClient.connect(embedded.port, protocol);
    const commands = [...data, ...questions];
    const difference = await runFromEmpty({ node, redis }, commands);
    assertEquals(difference && await report({ node, redis }, commands, difference), undefined);
  });
}

Deno.test("LATENCY shows the commands that kept the embedded engine busy for longer than its threshold", async () => {
  await using embedded = await startEmbeddedNode({ enableDebugCommand: true });
  using node = await RespClient.connect(embedded.port);
  const latest = async () =>
    (await node.call("LATENCY", "LATEST")).items!.map(({ items }) => items!.map(({ text }) => text));
  await node.call("DEBUG", "SLEEP", "0.03");
  assertEquals(await latest(), []);
  await node.call("CONFIG", "SET", "latency-monitor-threshold", 20);
  await node.call("DEBUG", "SLEEP", "0.03");
  const [[event, second, ms]] = await latest() as [string[]];
  assertEquals([event, Number(ms) >= 29], ["command", true]);
  const { items } = await node.call("LATENCY", "HISTORY", "command");
  assertEquals(items!.at(-1)!.items!.map(({ text }) => text), [second, ms]);
  const graph = (await node.call("LATENCY", "GRAPH", "command")).text;
  assertEquals(new RegExp(`^command - high ${ms} ms, low \\d+ ms [^]*# ${ms} ms`).test(graph), true, graph);
  const reset = async (...events: string[]) => (await node.call("LATENCY", "RESET", ...events)).text;
  assertEquals([await reset("other"), await reset(), await latest()], ["0", "1", []]);
});

Deno.test("MEMORY STATS has Redis' figures about the data of the embedded engine", async () => {
  await using embedded = await startEmbeddedNode();
  using node = await RespClient.connect(embedded.port);
  await node.call("MSET", "a", "v".repeat(1_000_000), "b", "v".repeat(1_000_000));
  const texts = (await node.call("MEMORY", "STATS")).items!.map(({ text }) => text);
  const figure = (name: string) => Number(texts[texts.indexOf(name) + 1]);
  const megabytes = ["dataset.bytes", "keys.bytes-per-key"].map((name) => Math.round(figure(name) / 1e6));
  assertEquals([figure("keys.count"), ...megabytes], [2, 2, 1]);
  assertEquals(figure("overhead.total") + figure("dataset.bytes"), figure("total.allocated"));
});
