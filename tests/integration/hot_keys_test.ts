/** Hot keys of a node with clients. */
import { assert, assertEquals } from "@std/assert";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { type RespValue, showValue } from "../support/resp_value.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

Deno.test("hot keys are counted for all kinds of requests, and the sampling rate can be changed at run time", async () => {
  await using node = await startEmbeddedNode();
  const { hotKeys } = node.running.node.metrics;
  assertEquals(hotKeys.sampleEvery, 256);
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("CONFIG", "SET", "hotkeys_sample_every", "1")).text, "OK");
  await client.pipeline(Array.from({ length: 30 }, () => ["GET", "hot"]));
  await client.pipeline(Array.from({ length: 10 }, () => ["SET", "hot", "v"]));
  await client.call("MGET", "hot", "cold");
  await client.call("PING");
  const { sampled_requests, keys } = hotKeys.list();
  assertEquals(sampled_requests, 41);
  assertEquals(
    keys.map(({ key, share_percent, read_percent }) => [key, share_percent, read_percent]),
    [["hot", 100, 75.61], ["cold", 2.44, 100]],
  );
});

/** The fields of the reply to HOTKEYS GET. */
function fieldsOf({ items }: RespValue): Map<string, RespValue> {
  const values = items![0]!.items!;
  return new Map(values.flatMap(({ text }, i) => i % 2 === 0 ? [[text, values[i + 1]!]] : []));
}

const invalidStarts = [
  ["", "METRICS", "COUNT 1 METRICS 1 CPU", "METRICS 0", "METRICS 3 CPU NET CPU", "METRICS 2 CPU", "METRICS 2 NET NET"],
  ["METRICS 1 DISK"],
  ["COUNT", "COUNT 0", "COUNT 65", "DURATION 1000001", "SAMPLE x", "SLOTS 1 1", "OTHER 1"]
    .map((option) => `METRICS 1 CPU ${option}`),
].flat();
const conversation = [
  ...["GET", "STOP", "RESET", "GET x"].map((words) => `HOTKEYS ${words}`),
  ...invalidStarts.map((words) => `HOTKEYS START ${words}`.trim()),
  ...["START METRICS 2 net cpu COUNT 2", "START METRICS 1 CPU", "RESET"].map((words) => `HOTKEYS ${words}`),
  // Both keys have far more bytes than the probes that a node sends to its server meanwhile.
  ...[`SET large ${"v".repeat(5000)}`, "GET large", `SET medium ${"v".repeat(5000)}`, "SET small 1", "INCR small"],
  ...["GET", "STOP", "STOP", "GET", "START METRICS 1 NET COUNT 1"].map((words) => `HOTKEYS ${words}`),
  "GET medium",
  ...["GET", "STOP", "RESET", "GET"].map((words) => `HOTKEYS ${words}`),
];

/** The replies, without figures of time. */
async function converse(port: number, protocol: 2 | 3): Promise<string[]> {
  using client = await RespClient.connect(port, protocol);
  const replies: string[] = [];
  for (const line of conversation) {
    const reply = await client.call(...line.split(" "));
    if (line !== "HOTKEYS GET" || reply.items === undefined) replies.push(`${line}: ${showValue(reply)}`);
    else {
      for (const [name, value] of fieldsOf(reply)) {
        replies.push(/-(us|ms)$/.test(name) ? name : `${name}: ${showValue(value)}`);
      }
    }
  }
  return replies;
}

testWith(["redis-server-8.8"], "HOTKEYS replies like Redis 8.8, with the embedded engine and with Redis", async () => {
  await using redis = await startRedis({ program: "redis-server-8.8" });
  await using embedded = await startEmbeddedNode();
  const expected = [await converse(redis.port, 2), await converse(redis.port, 3)];
  // From now on the server also gets the node's probes, which are part of its totals.
  await using proxy = await startEngineNode(redis);
  const withoutTotals = (replies: readonly string[]) =>
    replies.map((line) => line.replace(/^(net-bytes-all-commands-all-slots|total-net-bytes): .*/, "$1"));
  for (const [i, protocol] of ([2, 3] as const).entries()) {
    assertEquals(await converse(embedded.port, protocol), expected[i]);
    assertEquals(withoutTotals(await converse(proxy.port, protocol)), withoutTotals(expected[i]!));
  }
  using client = await RespClient.connect(proxy.port);
  const replies = await client.pipeline([["MULTI"], ["HOTKEYS", "RESET"], ["EXEC"]]);
  assertEquals(replies[2]!.items!.map(({ text }) => text), ["OK"]);
});

Deno.test("HOTKEYS finds the key of a slow script among many others, and ends after its duration", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const report = async () => fieldsOf(await client.call("HOTKEYS", "GET"));
  await client.call("HOTKEYS", "START", "METRICS", 1, "CPU", "COUNT", 3);
  await client.call("EVAL", "for i = 1, 20000 do redis.call('INCR', KEYS[1]) end", 1, "slow");
  await client.pipeline(Array.from({ length: 5000 }, (_, i) => ["GET", `key ${i}`]));
  assert((await report()).get("by-cpu-time-us")!.items!.some(({ text }) => text === "slow"));
  await client.pipeline([["HOTKEYS", "STOP"], ["HOTKEYS", "START", "METRICS", 1, "NET", "DURATION", 1]]);
  await until("the measurement has ended", async () => (await report()).get("tracking-active")!.text === "0");
  await client.call("GET", "late");
  const fields = await report();
  assertEquals([fields.get("by-net-bytes")!.items, fields.get("collection-duration-ms")!.text], [[], "1000"]);
});
