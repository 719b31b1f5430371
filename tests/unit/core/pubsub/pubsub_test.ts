import { assertEquals } from "@std/assert";
import { encode } from "../../../../core/lib/bytes.ts";
import { ChannelKind } from "../../../../core/pipeline/request.ts";
import { PubSub } from "../../../../core/pubsub/pubsub.ts";
import { Tick } from "../../../../core/system/clock.ts";
import { SLICE_MS } from "../../../../core/system/slices.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { redisRequest } from "../../../support/redis_request.ts";
import { SimClock } from "../../../support/sim_clock.ts";
import { TestSubscriber } from "../../../support/test_subscriber.ts";

const { Channel, Pattern, Shard } = ChannelKind;

function setUp() {
  const pubsub = new PubSub(new RedisProtocol(), new Tick(new SimClock()), 10_000);
  const subscribe = (client: TestSubscriber, kind: ChannelKind, ...names: string[]) => {
    for (const name of names) pubsub.subscribe(client, kind, encode(name));
  };
  const publish = (command: string, name: string, message: string) =>
    pubsub.publish(redisRequest(command, name, message));
  return { pubsub, subscribe, publish };
}

Deno.test("PubSub.publish() delivers to each subscriber once for its channel and once for each matching pattern", () => {
  const { subscribe, publish } = setUp();
  const [first, second] = [new TestSubscriber(), new TestSubscriber(1)];
  subscribe(first, Channel, "news", "news", "other");
  subscribe(first, Pattern, "n*", "x*");
  subscribe(second, Pattern, "n*", "?ews");
  subscribe(second, Shard, "news");
  assertEquals(publish("PUBLISH", "news", "hello"), 4);
  assertEquals(publish("SPUBLISH", "news", "shard"), 1);
  assertEquals(publish("PUBLISH", "none", ""), 2);
  assertEquals(first.messages, [
    "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n",
    "*4\r\n$8\r\npmessage\r\n$2\r\nn*\r\n$4\r\nnews\r\n$5\r\nhello\r\n",
    "*4\r\n$8\r\npmessage\r\n$2\r\nn*\r\n$4\r\nnone\r\n$0\r\n\r\n",
  ]);
  assertEquals(second.messages, [
    ">4\r\n$8\r\npmessage\r\n$2\r\nn*\r\n$4\r\nnews\r\n$5\r\nhello\r\n",
    ">4\r\n$8\r\npmessage\r\n$4\r\n?ews\r\n$4\r\nnews\r\n$5\r\nhello\r\n",
    ">3\r\n$8\r\nsmessage\r\n$4\r\nnews\r\n$5\r\nshard\r\n",
    ">4\r\n$8\r\npmessage\r\n$2\r\nn*\r\n$4\r\nnone\r\n$0\r\n\r\n",
  ]);
});

Deno.test("PubSub.unsubscribe() and unsubscribeAll() leave nothing behind", () => {
  const { pubsub, subscribe, publish } = setUp();
  const [first, second] = [new TestSubscriber(), new TestSubscriber()];
  for (const client of [first, second]) {
    subscribe(client, Channel, "a", "b");
    subscribe(client, Pattern, "*");
    subscribe(client, Shard, "a");
  }
  pubsub.unsubscribe(first, Channel, encode("a"));
  pubsub.unsubscribe(first, Channel, encode("a"));
  pubsub.unsubscribe(first, Pattern, encode("none"));
  assertEquals([publish("PUBLISH", "a", "1"), publish("PUBLISH", "b", "2")], [3, 4]);
  assertEquals([pubsub.isSubscriber(first), pubsub.subscriptionsOf(first, Channel).size], [true, 1]);
  pubsub.unsubscribeAll(first);
  pubsub.unsubscribeAll(first);
  assertEquals([pubsub.isSubscriber(first), publish("PUBLISH", "a", "1")], [false, 2]);
  pubsub.unsubscribeAll(second);
  assertEquals(publish("PUBLISH", "a", "1"), 0);
  assertEquals([pubsub.channels, pubsub.patterns, pubsub.shardChannels].map(({ all }) => all.size), [0, 0, 0]);
  assertEquals(pubsub.usedBytes, 0);
});

Deno.test("PubSub.forget() ends many subscriptions in slices", async () => {
  const { pubsub, subscribe } = setUp();
  const [client, clock] = [new TestSubscriber(), new SimClock()];
  for (const kind of [Channel, Pattern, Shard]) subscribe(client, kind, ..."abcdefgh");
  let now = 0;
  pubsub.forget(client, { now: () => now++, after: (ms, run) => clock.after(ms, run) });
  assertEquals(pubsub.channels.all.size, 8 - SLICE_MS);
  await clock.run(100);
  assertEquals([pubsub.isSubscriber(client), pubsub.usedBytes], [false, 0]);
});

Deno.test("PubSub.publish() goes on if a subscriber disconnects", () => {
  const { pubsub, subscribe, publish } = setUp();
  const [first, second] = [new TestSubscriber(), new TestSubscriber()];
  first.push = () => pubsub.unsubscribeAll(first);
  subscribe(first, Channel, "a");
  subscribe(second, Channel, "a");
  assertEquals([publish("PUBLISH", "a", "1"), publish("PUBLISH", "a", "2")], [2, 1]);
  assertEquals(second.messages.length, 2);
});

Deno.test("PubSub.hasRoom() limits the memory for subscriptions", () => {
  const { pubsub, subscribe } = setUp();
  const client = new TestSubscriber();
  assertEquals([pubsub.hasRoom(1, 9_000), pubsub.hasRoom(1, 10_000)], [true, false]);
  subscribe(client, Channel, "x".repeat(9_000));
  assertEquals(pubsub.hasRoom(1, 1), false);
  pubsub.unsubscribeAll(client);
  assertEquals(pubsub.hasRoom(1, 1), true);
});
