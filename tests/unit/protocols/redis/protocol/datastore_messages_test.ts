import { assertEquals } from "@std/assert";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";

const { datastoreMessages } = new RedisProtocol().pubsub;

function read(text: string) {
  const bytes = encode(`before${text}behind`);
  return datastoreMessages.read(new Reply().set(bytes, 6, bytes.length - 6, ReplyKind.Push));
}

Deno.test("datastoreMessages.read() returns the request that publishes the message", () => {
  for (const [channel, message] of [["news", "hello"], ["n", "\r\n".repeat(50_000)], ["long".repeat(30), ""]]) {
    const text = `$${channel!.length}\r\n${channel}\r\n$${message!.length}\r\n${message}\r\n`;
    const request = read(`>4\r\n$8\r\npmessage\r\n$1\r\n*\r\n${text}`)!;
    assertEquals(decode(request.bytes, request.start, request.end), `*3\r\n$7\r\nPUBLISH\r\n${text}`);
    assertEquals([0, 1, 2].map((arg) => decode(request.arg(arg))), ["PUBLISH", channel!, message!]);
    assertEquals(request.command.name, "publish");
  }
});

Deno.test("datastoreMessages.read() ignores the confirmation of the subscription", () => {
  assertEquals(read(">3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n"), undefined);
  assertEquals(read(">1\r\n$1\r\nx\r\n"), undefined);
});

Deno.test("datastoreMessages.handshake() logs in, and subscribes to everything", () => {
  const { bytes, replies } = datastoreMessages.handshake({ password: "secret" });
  const words = decode(bytes).split("\r\n").filter((line) => /^\w/.test(line));
  assertEquals(words, ["AUTH", "secret", "HELLO", "3", "PSUBSCRIBE", "PING"]);
  // The subscription is confirmed by a push message.
  assertEquals(replies, 3);
});
