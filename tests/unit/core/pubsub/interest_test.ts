import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { NOTICE_BYTES_MAX } from "../../../../core/contracts/peer_codec.ts";
import { Channel, hashName } from "../../../../core/pubsub/channels.ts";
import { LocalInterest, RemoteInterest } from "../../../../core/pubsub/interest.ts";
import { ChannelKind } from "../../../../core/pipeline/request.ts";
import { redisRequest } from "../../../support/redis_request.ts";

function channel(kind: ChannelKind, name: string): Channel {
  const bytes = encode(name);
  return new Channel(kind, bytes, hashName(bytes, 0, bytes.length));
}

/** Passes messages on, as part of a larger buffer. Returns the version that they complete. */
function announce(messages: readonly Uint8Array[], remote: RemoteInterest): number | undefined {
  let version: number | undefined;
  for (const message of messages) {
    assert(message.length <= NOTICE_BYTES_MAX, `a message of ${message.length} bytes`);
    const buffer = new Uint8Array(message.length + 10).fill(86);
    buffer.set(message, 5);
    version = remote.read(buffer, 5, 5 + message.length);
  }
  return version;
}

const publish = (name: string) => redisRequest("PUBLISH", name, "x");
const spublish = (name: string) => redisRequest("SPUBLISH", name, "x");

Deno.test("RemoteInterest follows LocalInterest through summaries and changes", async () => {
  const names = ["a", "b", "news", "news.1", "other"];
  const all = [
    ...names.map((name) => channel(ChannelKind.Channel, name)),
    ...names.map((name) => channel(ChannelKind.Shard, name)),
    ...["news*", "?"].map((name) => channel(ChannelKind.Pattern, name)),
  ];
  const step = fc.record({ choice: fc.nat(all.length - 1), announced: fc.boolean() });
  await fc.assert(fc.property(fc.array(step, { maxLength: 60 }), fc.nat(20), (steps, joinsAt) => {
    const local = new LocalInterest();
    const [early, late] = [new RemoteInterest(), new RemoteInterest()];
    assertEquals(announce(local.summary(0), early), 0);
    const subscribed = new Set<Channel>();
    let version = 0;
    steps.forEach(({ choice, announced }, i) => {
      const changed = all[choice]!;
      if (subscribed.delete(changed)) local.remove(changed);
      else {
        subscribed.add(changed);
        local.add(changed);
      }
      // The summary has the changes that are announced again later.
      if (i === joinsAt) announce(local.summary(version), late);
      if (!announced || !local.hasChanges) return;
      const messages = local.takeChanges(++version);
      for (const remote of i >= joinsAt ? [early, late] : [early]) assertEquals(announce(messages, remote), version);
      const has = (kind: ChannelKind, name: string) =>
        subscribed.has(
          all.find((one) => {
            return one.kind === kind && new TextDecoder().decode(one.name) === name;
          })!,
        );
      for (const name of names) {
        const matches = (name.startsWith("news") && has(ChannelKind.Pattern, "news*")) ||
          (name.length === 1 && has(ChannelKind.Pattern, "?"));
        for (const remote of i >= joinsAt ? [early, late] : [early]) {
          assertEquals(remote.concerns(publish(name)), matches || has(ChannelKind.Channel, name), name);
          assertEquals(remote.concerns(spublish(name)), has(ChannelKind.Shard, name), name);
        }
      }
    });
  }));
});

Deno.test("LocalInterest announces 100,000 channels in less than 160 KB", () => {
  const local = new LocalInterest();
  for (let i = 0; i < 100_000; i++) local.add(channel(ChannelKind.Channel, `user:${i}:events`));
  const messages = local.summary(3);
  assert(messages.reduce((sum, { length }) => sum + length, 0) < 160_000);
  const remote = new RemoteInterest();
  assertEquals(announce(messages, remote), 3);
  assert(Array.from({ length: 100_000 }, (_, i) => i).every((i) => remote.concerns(publish(`user:${i}:events`))));
  const inVain = Array.from({ length: 10_000 }, (_, i) => remote.concerns(publish(`other:${i}`))).filter(Boolean);
  assert(inVain.length < 100, `${inVain.length} of 10,000 messages would be sent in vain`);
});

Deno.test("LocalInterest asks for all messages if there are too many patterns, or long ones", () => {
  const local = new LocalInterest();
  const remote = new RemoteInterest();
  const patterns = Array.from({ length: 101 }, (_, i) => channel(ChannelKind.Pattern, `p${i}.*`));
  for (const pattern of patterns.slice(1)) local.add(pattern);
  announce(local.summary(1), remote);
  assertEquals([remote.concerns(publish("p7.x")), remote.concerns(publish("q"))], [true, false]);
  local.add(patterns[0]!);
  announce(local.takeChanges(2), remote);
  assertEquals([remote.concerns(publish("q")), remote.concerns(spublish("q"))], [true, false]);
  for (const pattern of patterns) local.remove(pattern);
  local.add(channel(ChannelKind.Pattern, "x".repeat(257)));
  announce(local.takeChanges(3), remote);
  assertEquals(remote.concerns(publish("q")), true);
});

Deno.test("RemoteInterest is concerned with everything until it knows better", () => {
  const remote = new RemoteInterest();
  const none = new LocalInterest().summary(1);
  assertEquals(remote.concerns(publish("a")), true);
  announce(none, remote);
  assertEquals([remote.concerns(publish("a")), remote.concerns(redisRequest("PUBSUB", "NUMPAT"))], [false, true]);
  // A section of a later version, then one that is known.
  assertEquals(announce([encode("?xyz"), encode("V\x02")], remote), 2);
  assertEquals(remote.concerns(publish("a")), true);
  announce(none, remote);
  assertEquals(remote.concerns(publish("a")), false);
  remote.clear();
  assertEquals(remote.concerns(publish("a")), true);
});

Deno.test("RemoteInterest.read() survives any bytes", async () => {
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
    const remote = new RemoteInterest();
    remote.read(bytes, 0, bytes.length);
    remote.concerns(publish("a"));
  }));
});
