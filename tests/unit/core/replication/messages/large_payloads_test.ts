import { assert, assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { ByteWriter, concatBytes, encode } from "../../../../../core/lib/bytes.ts";
import { LARGE_BYTES } from "../../../../../core/lib/large_buffers.ts";
import {
  hasLargeReply,
  readMessages,
  writeCutMessage,
  writeMessage,
} from "../../../../../core/replication/messages/message_codec.ts";
import type { Message } from "../../../../../core/replication/messages/messages.ts";
import { restoreValues, ValueBytes } from "../../../../../core/replication/messages/value_cuts.ts";
import type { ValueMessage } from "../../../../../core/replication/messages/value_messages.ts";

const rangeOf = (bytes: Uint8Array) => ({ bytes, start: 0, end: bytes.length });
function repliesOf(bytes: Uint8Array): Message {
  return { type: "replies", origin: 1, entry: undefined, missingVote: undefined, replies: rangeOf(bytes) };
}
function requestsOf(bytes: Uint8Array): Message {
  return { type: "requests", origin: 1, first: 0, oldest: 0, clients: undefined, requests: rangeOf(bytes) };
}
function payloadOf(...messages: Message[]): Uint8Array {
  const out = new ByteWriter();
  for (const message of messages) writeMessage(7, message, out);
  return out.take();
}

Deno.test("writeCutMessage() writes what restores to the whole message, or the message if it has no value", () => {
  const value = new ValueBytes("a", LARGE_BYTES);
  value.bytes.fill(1);
  const message = requestsOf(concatBytes(encode("head"), value.bytes, encode("tail")));
  const out = new ByteWriter();
  writeCutMessage(7, message, [value], out);
  assert(out.length < 100);
  const read: ValueMessage[] = [];
  readMessages(out.bytes, 0, out.length, { heard() {}, receive() {} }, (cut) => read.push(cut));
  assert(read[0]?.type === "cut");
  const { bytes, start, end } = restoreValues(read[0], [value]);
  assertEquals(Buffer.compare(bytes.subarray(start, end), payloadOf(message)), 0);

  out.clear();
  writeCutMessage(7, requestsOf(encode("short")), [value], out);
  assertEquals(out.take(), payloadOf(requestsOf(encode("short"))));
});

Deno.test("hasLargeReply() looks at the large message, once its head has arrived", () => {
  const [small, large] = [encode("short"), new Uint8Array(LARGE_BYTES)];
  const reply = payloadOf(requestsOf(small), repliesOf(large));
  const headEnd = payloadOf(requestsOf(small)).length + 11;
  assertEquals([headEnd - 1, headEnd, reply.length].map((end) => hasLargeReply(reply, 0, end)), [false, true, true]);
  assertEquals(hasLargeReply(payloadOf(repliesOf(small), requestsOf(large)), 0, 1000), false);
});
