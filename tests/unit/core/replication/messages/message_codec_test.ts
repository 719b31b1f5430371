import { assert, assertEquals, assertThrows } from "@std/assert";
import { noEntries } from "../../../../../core/effects/entry_codec.ts";
import { BinaryError } from "../../../../../core/lib/binary_codec.ts";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import {
  readMessages,
  writeMessage,
  writeNodeMessage,
} from "../../../../../core/replication/messages/message_codec.ts";
import type { Message, NodeMessage } from "../../../../../core/replication/messages/messages.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { HEARTBEAT } from "../../../../support/heartbeat.ts";
import { RandomMessages } from "../../../../support/random_messages.ts";

type Received = NodeMessage | readonly [replicaSet: number, message: Message];

function read(bytes: Uint8Array, start = 0, end = bytes.length): Received[] {
  const received: Received[] = [];
  readMessages(bytes, start, end, {
    receive: (replicaSet, message) => void received.push([replicaSet, withOwnRanges(message)]),
    heard: (message) => void received.push(message),
  });
  return received;
}
/** Copies what is borrowed. */
function withOwnRanges(message: Message): Message {
  const fields = Object.entries(message).map(([name, value]) => {
    if (typeof value !== "object" || !("bytes" in value) || !("start" in value)) return [name, value];
    const bytes = value.bytes.slice(value.start, value.end);
    return [name, { ...value, bytes, start: 0, end: bytes.length }];
  });
  return Object.fromEntries(fields);
}

Deno.test("readMessages() returns what was written, in order", () => {
  const random = new SeededRandom(1);
  const messages = new RandomMessages(random);
  const out = new ByteWriter();
  for (let payload = 0; payload < 2_000; payload++) {
    out.clear();
    out.ascii("before");
    const sent: Received[] = [];
    for (let count = random.below(5); count > 0; count--) {
      if (random.below(5) === 0) {
        const message = messages.nodeMessage();
        writeNodeMessage(message, out);
        sent.push(message);
      } else {
        const replicaSet = 1 + Math.floor(random.next() * (2 ** 48 - 1));
        const message = messages.message();
        writeMessage(replicaSet, message, out);
        sent.push([replicaSet, message]);
      }
    }
    const end = out.length;
    out.ascii("after");
    assertEquals(read(out.bytes, 6, end), sent);
  }
});

Deno.test("writeMessage() encodes a rejoin as the previous release does", () => {
  const [current, earlier] = [new ByteWriter(), new ByteWriter()];
  writeMessage(7, { type: "rejoin", epoch: 3, round: 5 }, current);
  writeMessage(
    7,
    { type: "append", epoch: 3, after: 2 ** 53 - 1, entries: noEntries, round: 5, isAwaited: true },
    earlier,
  );
  assertEquals(current.take(), earlier.take());
});

Deno.test("readMessages() owns the memory of its messages", () => {
  const out = new ByteWriter();
  const command = {
    kind: 0,
    bytes: Uint8Array.of(1, 2),
    start: 0,
    end: 2,
    database: 0,
    replyFormat: 0,
    awaited: [],
    watched: undefined,
  } as const;
  writeMessage(7, { type: "read", id: { origin: 1, number: 2 }, attempt: 0, after: undefined, command }, out);
  const [received] = read(out.bytes, 0, out.length);
  out.bytes.fill(0);
  assertEquals((received as [number, Message & { type: "read" }])[1].command, command);
});

Deno.test("readMessages() skips types and fields of later versions", () => {
  const out = new ByteWriter();
  writeMessage(7, { type: "prepare", epoch: 5, fullEpoch: 4 }, out);
  const known = out.take();
  const extended = Uint8Array.of(...known, 99);
  extended[3]!++;
  const unknown = known.slice();
  unknown[10] = 200;
  assertEquals(read(extended), read(known));
  assertEquals(read(unknown), []);
  out.clear();
  writeNodeMessage({ ...HEARTBEAT, isDatastoreDown: true }, out);
  const unknownHeartbeat = out.take();
  unknownHeartbeat[10] = 200;
  assertEquals(read(unknownHeartbeat), []);
});

Deno.test("readMessages() throws BinaryError for malformed bytes, and reads no more than the payload", () => {
  const random = new SeededRandom(2);
  const messages = new RandomMessages(random);
  const out = new ByteWriter();
  let refused = 0;
  for (let i = 0; i < 20_000; i++) {
    out.clear();
    for (let count = 1 + random.below(3); count > 0; count--) writeMessage(7, messages.message(), out);
    const damaged = out.bytes.slice(0, random.below(3) === 0 ? random.below(out.length) : out.length);
    for (let count = random.below(4); count > 0 && damaged.length > 0; count--) {
      damaged[random.below(damaged.length)] = random.below(3) === 0 ? 255 : random.below(256);
    }
    try {
      read(damaged);
    } catch (error) {
      if (!(error instanceof BinaryError)) throw error;
      refused++;
    }
  }
  assert(refused > 5_000, `${refused} of 20000 payloads were refused`);
  // A message that announces more elements than bytes.
  out.clear();
  writeMessage(7, { type: "append", epoch: 1, after: 1, entries: noEntries, round: 1, isAwaited: true }, out);
  const bytes = out.take();
  bytes[13] = 127;
  assertThrows(() => read(bytes), BinaryError);
});
