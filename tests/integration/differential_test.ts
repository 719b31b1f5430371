/**
 * A node must give the same replies as Redis 8.8, with the embedded engine and in front of a Redis. These tests
 * run the same commands on both and compare the replies, in RESP2 and RESP3: first the examples
 * (tests/support/examples), which cover every command and option, then random sequences (tests/support/generators).
 *
 * `DIFFERENTIAL_SEQUENCES=<count>` makes a run longer. tests/support/seed.ts says how to change the seed.
 */
import { assertEquals, fail } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { laterMetadata } from "../../protocols/redis/commands/command_metadata.ts";
import { report, run, runFromEmpty, type Servers } from "../support/differential.ts";
import { laterExamples } from "../support/examples/later.ts";
import { examples, parse } from "../support/examples/mod.ts";
import { Choose, withMistake } from "../../protocols/redis/oracle/generators/choose.ts";
import { laterGenerators } from "../../protocols/redis/oracle/generators/later.ts";
import { type Generator, generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { until } from "../support/program.ts";
import { isComparable } from "../support/random_replies.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { fromLatin1 } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

/** The examples contain SLOWLOG, whose reply must not depend on the speed of the machine. */
const withoutSlowLog = { ...REDIS_8_8, args: ["--slowlog-log-slower-than", "-1"] };
const settings = { slowlogSlowerThanUs: -1 };

const sequences = Number(Deno.env.get("DIFFERENTIAL_SEQUENCES") ?? 4);
const COMMANDS_PER_SEQUENCE = 400;
/** One in this many commands has a mistake in its arguments. */
const MISTAKE_ONCE_IN = 25;

type Body = (servers: Servers) => Promise<void>;

/** Compares a node with the embedded engine. */
function testEmbedded(title: string, body: Body, program = REFERENCE): void {
  for (const protocol of [2, 3] as const) {
    testWith([program], `embedded engine ${title}, RESP${protocol}`, async () => {
      await using server = await startRedis({ ...withoutSlowLog, program });
      await using node = await startEmbeddedNode(settings);
      await withClients(node.port, server.port, protocol, body);
    });
  }
}

/** Compares a node in front of another redis-server. */
function testInFront(title: string, body: Body): void {
  for (const protocol of [2, 3] as const) {
    testWith([REFERENCE], `node in front of Redis ${title}, RESP${protocol}`, async () => {
      await using server = await startRedis(withoutSlowLog);
      await using engine = await startRedis(REDIS_8_8);
      await using node = await startEngineNode(engine, settings);
      await withClients(node.port, server.port, protocol, body);
    });
  }
}

async function withClients(nodePort: number, redisPort: number, protocol: 2 | 3, body: Body): Promise<void> {
  using node = await RespClient.connect(nodePort, protocol);
  using redis = await RespClient.connect(redisPort, protocol);
  await body({ node, redis });
}

async function assertSameReplies(servers: Servers, commands: readonly Args[], name: string): Promise<void> {
  const difference = await runFromEmpty(servers, commands);
  if (difference !== undefined) fail(`${name}: ${await report(servers, commands, difference)}`);
}

async function assertSameRandomReplies(
  servers: Servers,
  generator: Generator,
): Promise<void> {
  const choose = new Choose(new SeededRandom(seed));
  console.log(`seed ${seed}, ${sequences} sequences of ${COMMANDS_PER_SEQUENCE} commands`);
  for (let i = 0; i < sequences; i++) {
    const commands = Array.from(
      { length: COMMANDS_PER_SEQUENCE },
      () => withMistake(choose, generator(choose), MISTAKE_ONCE_IN),
    ).filter(isComparable);
    await assertSameReplies(servers, commands, `seed ${seed}, sequence ${i}`);
  }
}

for (const [name, commands] of Object.entries(examples)) {
  const title = `replies to the ${name} examples like Redis`;
  testEmbedded(title, (servers) => assertSameReplies(servers, commands, name));
  testInFront(title, (servers) => assertSameReplies(servers, commands, name));
}

const anyCommand: Generator = (choose) => choose.of(Object.values(generators))(choose);

for (const [name, generator] of Object.entries(generators)) {
  // Every fourth command is for any type, to rename, copy and expire the keys, and to use them with the wrong type.
  const mixed: Generator = (choose) => (choose.onceIn(4) ? anyCommand : generator)(choose);
  testEmbedded(`replies to random commands (${name}) like Redis`, (servers) => assertSameRandomReplies(servers, mixed));
}
testEmbedded("replies to random commands like Redis", (servers) => assertSameRandomReplies(servers, anyCommand));
testInFront("replies to random commands like Redis", (servers) => assertSameRandomReplies(servers, anyCommand));

for (const [program, text] of Object.entries(laterExamples)) {
  const body: Body = (servers) => assertSameReplies(servers, parse(text), program);
  testEmbedded(`replies to the examples of later commands like ${program}`, body, program);
}
for (const [name, generator] of Object.entries(laterGenerators)) {
  const body: Body = (servers) => assertSameRandomReplies(servers, generator);
  testEmbedded(`replies to random commands (${name}) like Redis 8`, body);
}
testEmbedded("replies to WAITAOF, and to server commands in scripts, like Redis", (servers) => {
  const waits = ["0 0 0", "0 1 1", "1 0 0", "2 0 0", "x 0 0", "0 -1 0", "0 0 -1", "0 0"].map((args) =>
    `WAITAOF ${args}`
  );
  const others = [
    "WAIT 1 1",
    "PUBSUB NUMSUB a b",
    "PUBSUB SHARDNUMSUB",
    "PUBSUB NUMPAT",
    "PUBSUB CHANNELS a b",
    "BGSAVE x",
  ];
  const commands = parse([...waits, ...others].join("\n"));
  const scripts = commands.map((command) => ["EVAL", "return redis.pcall(unpack(ARGV))", 0, ...command]);
  return assertSameReplies(servers, [...commands, ...scripts], "server commands");
});
testEmbedded("lists small sets in the order of Redis", (servers) => {
  const writes = parse(`SADD s 5 -1 9223372036854775807 3
SADD s w h 2 a q
SREM s h 3
SADD s h
COPY s t
SADD t b
RENAME t s`);
  // The replies of scripts are compared exactly.
  const read = ["EVAL", "return {redis.call('SMEMBERS', 's'), redis.call('SSCAN', 's', 0)}", 0];
  return assertSameReplies(servers, writes.flatMap((write) => [write, read]), "small sets");
});
testEmbedded("describes later commands like Redis 8", (servers) => {
  // Only Valkey has it.
  const names = [...laterMetadata.keys()].filter((name) => name !== "delifeq");
  return assertSameReplies(servers, names.map((name) => ["COMMAND", "INFO", name]), "COMMAND INFO");
});
testEmbedded("has the digests of Redis 8 for values of any length", (servers) => {
  const random = new SeededRandom(seed);
  const lengths = [...Array.from({ length: 330 }, (_, i) => i), 1023, 1024, 1025, 1088, 1089, 2048, 2049, 300_001];
  const values = lengths.map((length) => Uint8Array.from({ length }, () => random.below(256)));
  values.push(new Uint8Array(5000).fill(255));
  return assertSameReplies(servers, values.flatMap((value) => [["SET", "k", value], ["DIGEST", "k"]]), "DIGEST");
});

testEmbedded("finds the places in a polygon like Valkey", (servers) => {
  const random = new SeededRandom(seed);
  const commands = [0.01, 1, 30].flatMap((size): Args[] => {
    const [x, y] = [random.next() * 280 - 140, random.next() * 100 - 50];
    const place = () => [x, y].map((middle) => (middle + size * (2 * random.next() - 1)).toFixed(6));
    const polygon = (count: number) => ["BYPOLYGON", count, ...Array.from({ length: count }, place).flat()];
    return [
      ["GEOADD", "places", ...Array.from({ length: 200 }, (_, i) => [...place(), `${size}:${i}`]).flat()],
      ...Array.from({ length: 30 }, (_, i) => ["GEOSEARCH", "places", ...polygon(3 + i % 5), "WITHDIST"]),
    ];
  });
  return assertSameReplies(servers, commands, "BYPOLYGON");
}, "valkey-server");
testEmbedded("exchanges streams with released entries with Redis 8", async ({ node, redis }) => {
  for (const [from, to] of [[node, redis], [redis, node]] as const) {
    const fill =
      "XGROUP CREATE s g 0 MKSTREAM;XADD s 1 f v;XADD s 2 f v;XADD s 3 f v;XREADGROUP GROUP g c STREAMS s >;" +
      "XNACK s g FATAL IDS 1 3;XNACK s g SILENT IDS 1 1";
    await from.pipeline([["DEL", "s"], ...fill.split(";").map((line) => line.split(" "))]);
    const payload = fromLatin1((await from.call("DUMP", "s")).text);
    assertEquals((await to.call("RESTORE", "s", 0, payload, "REPLACE")).text, "OK");
    const { items } = await to.call("XREADGROUP", "GROUP", "g", "d", "CLAIM", 60_000, "STREAMS", "s", ">");
    const entries = (items![0]!.items?.[1] ?? items![1]!).items!.map(({ items }) =>
      `${items![0]!.text} ${items![3]!.text}`
    );
    assertEquals(entries, ["3-0 9223372036854775807", "1-0 0"]);
  }
});

testEmbedded("exchanges streams with idempotent producers with Redis 8", async ({ node, redis }) => {
  const add = ["XADD", "s", "IDMP", "producer", "first", "*", "f", "v"];
  for (const [from, to] of [[node, redis], [redis, node]] as const) {
    await from.pipeline([["DEL", "s"], ["XADD", "s", "*", "f", "v"], ["XCFGSET", "s", "IDMP-MAXSIZE", 7]]);
    const { text: id } = await from.call(...add);
    const payload = fromLatin1((await from.call("DUMP", "s")).text);
    assertEquals((await to.call("RESTORE", "s", 0, payload, "REPLACE")).text, "OK");
    assertEquals([(await to.call(...add)).text, (await from.call(...add)).text], [id, id]);
    const figuresOf = async (client: RespClient) =>
      (await client.call("XINFO", "STREAM", "s")).items!.slice(14, 26).map(({ text }) => text);
    assertEquals(await figuresOf(node), await figuresOf(redis));
  }
});

testEmbedded("expires keys like Redis", async (servers) => {
  const steps: readonly Args[] = [
    ["SET", "a", "1", "PX", "30"],
    ["SET", "b", "1"],
    ["PEXPIRE", "b", "30"],
    ["SET", "c", "1"],
    ["GETEX", "c", "PX", "30"],
    ["PSETEX", "d", "30", "1"],
    ["SET", "lasting", "1", "EX", "1000"],
  ];
  assertEquals(await run(servers, steps), undefined);
  for (const client of [servers.node, servers.redis]) {
    await until("four keys have expired", async () => (await client.call("EXISTS", "a", "b", "c", "d")).text === "0");
  }
  const after: readonly Args[] = [["DBSIZE"], ["KEYS", "*"], ["SETNX", "a", "2"], ["TTL", "a"], ["RENAME", "b", "x"]];
  assertEquals(await run(servers, after), undefined);
});

testEmbedded("exchanges arrays with Redis 8, and keeps the text of each number", async ({ node, redis }) => {
  const random = new SeededRandom(seed);
  const numbers = Array.from({ length: 3000 }, () => {
    return ((random.next() - 0.5) * 10 ** (random.below(24) - 8)).toFixed(random.below(12)).replace(/^-(?=[0.]+$)/, "");
  });
  const fill: Args[] = [
    ["DEL", "a"],
    ["ARSET", "a", 7, ...numbers, "", "-0.0", "text", "x".repeat(300)],
    ["ARSET", "a", String(2n ** 64n - 2n), "last"],
    ["ARSEEK", "a", String(2n ** 63n)],
  ];
  const reads: Args[] = [
    ["ARSCAN", "a", 0, String(2n ** 64n - 2n)],
    ["ARNEXT", "a"],
    ["OBJECT", "ENCODING", "a"],
    ...numbers.slice(0, 500).map((_, i) => ["AROP", "a", i, i + 1, "SUM"]),
  ];
  for (const [from, to] of [[node, redis], [redis, node]] as const) {
    await from.pipeline(fill);
    const payload = fromLatin1((await from.call("DUMP", "a")).text);
    assertEquals((await to.call("RESTORE", "a", 0, payload, "REPLACE")).text, "OK");
    assertEquals(await run({ node, redis }, reads), undefined);
  }
});
