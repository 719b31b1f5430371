/** Messages that are published in the datastores, and not by clients of a node. */
import { assertEquals } from "@std/assert";
import { until } from "../support/program.ts";
import { type RealServer, REDIS_7_0, startRedis, testWith } from "../support/real_servers.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startEngineNode, startRacks } from "../support/test_node.ts";

const publish = "return redis.call('PUBLISH', ARGV[1], ARGV[2])";

async function startEngines(count: number): Promise<[RealServer[], AsyncDisposableStack]> {
  const stack = new AsyncDisposableStack();
  const engines: RealServer[] = [];
  for (let i = 0; i < count; i++) engines.push(stack.use(await startRedis()));
  return [engines, stack];
}

/** Subscribes to everything. */
async function subscribe(port: number): Promise<RespClient> {
  const client = await RespClient.connect(port);
  await client.call("PSUBSCRIBE", "*");
  return client;
}
async function received(client: RespClient, count: number): Promise<string[]> {
  return (await client.replies(count)).map(({ items }) => `${items![2]!.text}: ${items![3]!.text}`);
}

for (const racks of [[2], [1, 1], [2, 1]]) {
  testWith(["redis-server"], `scripts publish to all clients once, with racks of ${racks} nodes`, async () => {
    const [engines, stack] = await startEngines(racks.reduce((sum, count) => sum + count));
    await using _engines = stack;
    const nodes = await startRacks(racks.map((count) => engines.splice(0, count)), { hashTag: "{}" });
    for (const node of nodes) stack.use(node);
    for (const { port } of nodes) {
      using client = await RespClient.connect(port);
      await until("the node can write the key", async () => (await client.call("SET", "{key}", 1)).text === "OK");
    }
    const subscribers = await Promise.all(nodes.map(({ port }) => subscribe(port)));
    for (const [i, { port }] of nodes.entries()) {
      using client = await RespClient.connect(port);
      // One key, so that one datastore of each rack publishes all, in this order.
      for (const message of [["channel", `hello ${i}`], ["b", "\r\n"]]) {
        const reply = await client.call("EVAL", publish, 1, "{key}", ...message);
        assertEquals(reply.type, ":", reply.text);
      }
    }
    const expected = nodes.flatMap((_, i) => [`channel: hello ${i}`, "b: \r\n"]);
    for (const subscriber of subscribers) {
      assertEquals(await received(subscriber, expected.length), expected);
      subscriber[Symbol.dispose]();
    }
  });
}

testWith(["redis-server"], "clients get keyspace notifications, also after the datastore has restarted", async () => {
  const args = ["--notify-keyspace-events", "Ex$"];
  const first = await startRedis({ args });
  await using node = await startEngineNode(first);
  using subscriber = await subscribe(node.port);
  using client = await RespClient.connect(node.port);
  await client.pipeline([["SELECT", 3], ["SET", "k", "v", "PX", 1]]);
  assertEquals(await received(subscriber, 2), ["__keyevent@3__:set: k", "__keyevent@3__:expired: k"]);
  await first.stop();
  await using second = await startRedis({ port: first.port, args });
  using direct = await RespClient.connect(second.port);
  await until("the node subscribes again", async () => Number((await direct.call("PUBSUB", "NUMPAT")).text) === 1);
  await direct.call("PUBLISH", "news", "from another program");
  assertEquals(await received(subscriber, 1), ["news: from another program"]);
});

testWith(["redis-server"], "the log says why messages of the datastore don't arrive", async () => {
  await using engine = await startRedis(REDIS_7_0);
  using direct = await RespClient.connect(engine.port);
  await direct.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-psubscribe");
  const logger = new RecordingLogger();
  const server = { kind: "tcp", host: "127.0.0.1", port: engine.port, name: "redis" } as const;
  const settings = { server, datastoreUser: "app", datastorePassword: "secret", serverRetryTimeoutMs: 100 };
  await using node = await startEmbeddedNode(settings, { logger });
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("SET", "k", "v")).text, "OK");
  const find = () => logger.lines.filter((line) => line.includes("don't reach clients"));
  await until("there is a warning", () => find().length > 0);
  assertEquals(find(), [
    `warn: messages published in datastore 127.0.0.1:${engine.port} don't reach clients: handshake refused: ` +
    "-NOPERM this user has no permissions to run the 'psubscribe' command",
  ]);
});

testWith(["redis-server"], "the messages of any transaction arrive once and in order through servers", async () => {
  const [engines, stack] = await startEngines(3);
  await using _engines = stack;
  const nodes = (await startRacks([engines.slice(0, 2), engines.slice(2)], { hashTag: "{}" })).map((node) =>
    stack.use(node)
  );
  await until(
    "all nodes are ready",
    () => nodes.every(({ running }) => running.node.insight.whyNotReady() === undefined),
  );
  const subscribers = await Promise.all(nodes.map(async ({ port }) => stack.use(await subscribe(port))));
  using client = await RespClient.connect(nodes[0]!.port);
  const inner = "redis.call('PUBLISH', 'news', 'inner')";
  const writes = [
    ["SET", "a", 1],
    ["INCRBYFLOAT", "a", 0.1],
    ["DEL", "missing"],
    ["MSET", ..."abcdefghijklmnop"],
    ["SUNIONSTORE", ..."qrstuvwxyz"],
    ["EVAL", `redis.call('SET', KEYS[1], 1) ${inner}`, 1, "a"],
    ["EVAL", `redis.call('SET', KEYS[1] .. 'x', 1) ${inner}`, 1, "{a}"],
    ["EVAL", `for i = 1, 9 do redis.call('SET', KEYS[1] .. i, 1) end ${inner}`, 1, "a"],
  ];
  for (const write of writes) {
    const [first, last] = [["PUBLISH", "news", "first"], ["PUBLISH", "news", "last"]];
    const replies = await client.pipeline([["MULTI"], first, write, last, ["EXEC"], ["PUBLISH", "news", "end"]]);
    assertEquals(replies[4]!.items?.map(({ type, text }, i) => i === 1 && type !== "-" ? "done" : text), [
      "3",
      "done",
      "3",
    ], `${write}`);
    const expected = ["first", ...write[0] === "EVAL" ? ["inner"] : [], "last", "end"].map((text) => `news: ${text}`);
    for (const subscriber of subscribers) {
      assertEquals(await received(subscriber, expected.length), expected, `${write}`);
    }
  }
});
