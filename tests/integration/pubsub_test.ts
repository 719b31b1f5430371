/**
 * Publish/subscribe with real clients. Subscribers are connected to one node and publishers to another; what they get
 * is compared with a Redis server.
 */
import { assertEquals } from "@std/assert";
import { type PubSubClient, type PubSubClientKind, pubsubClients } from "../support/pubsub_clients.ts";
import { until } from "../support/program.ts";
import { pathOf, REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { encodeCommand, joined, RespClient } from "../support/resp_client.ts";
import { latin1, type RespReply } from "../support/resp_value.ts";
import { startEmbeddedCluster, startEmbeddedNode, untilReady } from "../support/test_node.ts";

/** Runs `test` with the ports for subscribers and publishers: of Redis, of one node, and of two nodes. */
async function onAllServers<T>(test: (ports: readonly [number, number]) => Promise<T>): Promise<[T, T, T]> {
  await using redis = await startRedis(REDIS_8_8);
  await using single = await startEmbeddedNode();
  const [first, second] = await startEmbeddedCluster(2);
  await using _first = first!;
  await using _second = second!;
  return [
    await test([redis.port, redis.port]),
    await test([single.port, single.port]),
    await test([first!.port, second!.port]),
  ];
}

/** `client: command`. Clients 0 and 1 use the first port, 2 and 3 the second one; 1 and 3 use RESP3. */
const session = `
0: SUBSCRIBE news
0: SUBSCRIBE news sports "" news
1: PSUBSCRIBE n* [xy]?
1: SSUBSCRIBE news shard
2: PUBLISH news hello
2: PUBLISH xa hello
2: PUBLISH sports ""
2: PUBLISH none hello
2: SPUBLISH news hello
3: PUBLISH "" empty
3: PUBSUB NUMSUB news sports none
3: PUBSUB NUMPAT
3: PUBSUB CHANNELS sp*
3: PUBSUB SHARDCHANNELS s*
3: PUBSUB SHARDNUMSUB news shard
3: PUBSUB CHANNELS a b
3: PUBSUB NUMPAT x
0: GET news
0: PUBLISH news x
0: CLIENT ID
0: NOSUCH
0: SUBSCRIBE
0: UNSUBSCRIBE none news
2: PUBLISH news again
1: SUBSCRIBE news
1: PUBLISH news own
1: SET key value
1: GET key
1: PUNSUBSCRIBE n*
1: PUNSUBSCRIBE
1: PUNSUBSCRIBE
1: PUBLISH news own
0: RESET
0: GET none
0: PUBLISH sports x
0: SSUBSCRIBE shard
3: SUBSCRIBE back
2: SUBSCRIBE back
1: PUBLISH back x
1: SPUBLISH shard x
3: UNSUBSCRIBE back
1: PUBLISH back x
`.trim().split("\n").map((line) => {
  const [, client, command] = /^(\d): (.*)$/.exec(line)!;
  return { client: Number(client), command: command!.split(" ").map((word) => word === '""' ? "" : word) };
});

const hasText = ({ text, items }: { text: string; items?: RespReply["items"] }, wanted: string): boolean =>
  text === wanted || (items?.some((item) => hasText(item, wanted)) ?? false);

testWith(
  [REFERENCE],
  "subscribers and publishers get the same bytes as from Redis, in RESP2 and RESP3",
  async () => {
    const [redis, single, cluster] = await onAllServers(async ([subscribers, publishers]) => {
      const clients = [
        await RespClient.connect(subscribers),
        await RespClient.connect(subscribers, 3),
        await RespClient.connect(publishers),
        await RespClient.connect(publishers, 3),
      ];
      const received: string[][] = clients.map(() => []);
      const readUntil = async (client: number, mark: string) => {
        for (;;) {
          const [reply] = await clients[client]!.replies(1);
          if (hasText(reply!, mark)) return;
          received[client]!.push(latin1(reply!.raw));
        }
      };
      for (const [step, { client, command }] of session.entries()) {
        received[client]!.push(`> ${command.join(" ")}`);
        await clients[client]!.send(joined([command, ["PING", `step ${step}`]].flatMap(encodeCommand)));
        await readUntil(client, `step ${step}`);
      }
      for (const client of clients.keys()) {
        await clients[client]!.send(joined(encodeCommand(["PING", "end"])));
        await readUntil(client, "end");
        clients[client]!.close();
      }
      return received;
    });
    assertEquals(single, redis, "one node");
    assertEquals(cluster, redis, "two nodes");
  },
);

/**
 * Subscribes, publishes and unsubscribes. Returns the numbers of receivers and all messages, those of a listener in
 * order.
 */
async function scenario(subscriber: PubSubClient, publisher: PubSubClient): Promise<unknown> {
  const messages: Record<string, string[]> = { channel: [], other: [], pattern: [], shard: [] };
  const listen = (name: string) => (text: string) => void messages[name]!.push(text);
  await subscriber.subscribe("channel", "news", listen("channel"));
  await subscriber.subscribe("channel", "other", listen("other"));
  await subscriber.subscribe("pattern", "n*", listen("pattern"));
  await subscriber.subscribe("shard", "news", listen("shard"));
  const counts = [await publisher.publish("news", "hello"), await publisher.publishToShard("news", "shärd")];
  counts.push(...await Promise.all(Array.from({ length: 500 }, (_, i) => publisher.publish("other", String(i)))));
  counts.push(await publisher.publish("none", "x".repeat(200_000)));
  await until("all messages have arrived", () => {
    return messages.other!.length === 500 && messages.pattern!.length === 2 && messages.shard!.length === 1;
  });
  await subscriber.unsubscribe("channel", "news");
  counts.push(await publisher.publish("news", "bye"));
  await until("the last message has arrived", () => messages.pattern!.length === 3);
  // The last one: then ioredis ignores all other subscriptions.
  await subscriber.unsubscribe("shard", "news");
  counts.push(await publisher.publishToShard("news", "bye"));
  return { counts, messages };
}

/** The parser of ioredis leaves a timer (redis_clients_test.ts). */
const sanitizes = ({ name }: PubSubClientKind) => !name.startsWith("ioredis");

for (const kind of pubsubClients) {
  const sanitize = { sanitizeOps: sanitizes(kind), sanitizeResources: sanitizes(kind) };
  testWith([REFERENCE], `${kind.name} gets the same messages as from Redis`, async () => {
    const [redis, single, cluster] = await onAllServers(async ([subscribers, publishers]) => {
      const subscriber = await kind.connect(subscribers);
      const publisher = await kind.connect(publishers);
      try {
        return await scenario(subscriber, publisher);
      } finally {
        await subscriber.close();
        await publisher.close();
      }
    });
    assertEquals(single, redis, "one node");
    assertEquals(cluster, redis, "two nodes");
  }, sanitize);
}

testWith(["redis-cli"], "redis-cli subscribe prints the messages of another node", async () => {
  const [first, second] = await startEmbeddedCluster(2);
  await using _first = first!;
  await using _second = second!;
  for (const protocol of ["-2", "-3"]) {
    const child = new Deno.Command(pathOf("redis-cli")!, {
      args: [protocol, "--csv", "-p", String(first!.port), "subscribe", "news"],
      stdin: "null",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    let output = "";
    const reading = (async () => {
      for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) output += text;
    })();
    using publisher = await RespClient.connect(second!.port);
    // The reply doesn't tell that it has subscribed: the node may still count the one before.
    await until("redis-cli has printed a message", async () => {
      await publisher.call("PUBLISH", "news", "hello");
      return output.includes('"message","news","hello"');
    });
    child.kill("SIGTERM");
    await child.status;
    await reading;
  }
});

Deno.test("the writes and messages of a client that leaves without reading its replies all take effect", async () => {
  const [first, second] = await startEmbeddedCluster(2);
  await using _first = first!;
  await using _second = second!;
  await untilReady([first!, second!]);
  using subscriber = await RespClient.connect(second!.port);
  await subscriber.call("SUBSCRIBE", "news");
  const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);
  const commands = keys.flatMap((key) => [["INCR", key], ["PUBLISH", "news", key]]);
  const connection = await Deno.connect({ port: first!.port });
  await connection.write(joined(commands.flatMap(encodeCommand)));
  connection.close();
  using reader = await RespClient.connect(second!.port);
  await until("the last key is written", async () => (await reader.call("GET", keys.at(-1)!)).text === "1");
  assertEquals((await subscriber.replies(keys.length)).map(({ items }) => items![2]!.text), keys);
});
