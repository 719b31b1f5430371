import { assertEquals } from "@std/assert";
import { BinaryReader } from "../../../../../../core/lib/binary_codec.ts";
import { decode, encode } from "../../../../../../core/lib/bytes.ts";
import { CommandKind } from "../../../../../../core/effects/effect.ts";
import type { LogRequest } from "../../../../../../core/replication/messages/messages.ts";
import { BatchedReply } from "../../../../../../core/replication/messages/batched_reply.ts";
import { BatchedRequest } from "../../../../../../core/replication/messages/batched_request.ts";
import {
  type ReadyReplies,
  WaitingReplies,
} from "../../../../../../core/replication/replica/primary/waiting_replies.ts";
import { Reply } from "../../../../../../core/pipeline/reply.ts";

const command = {
  kind: CommandKind.Write,
  bytes: encode("SET k v"),
  start: 0,
  end: 7,
  database: 0,
  replyFormat: 0,
  awaited: [],
  watched: undefined,
};
const batched = (origin: number, number: number) => new BatchedRequest().set(origin, number, command, 0);
const other: LogRequest = {
  type: "request",
  id: { origin: 4, number: 8 },
  attempt: 2,
  level: 0,
  isRetry: true,
  isRelayed: false,
  command,
};
const reply = (text: string) => Reply.of(encode(text));

function read({ replies: { bytes, start, end } }: ReadyReplies): [number, string][] {
  const input = new BinaryReader(bytes, start, end);
  const found: [number, string][] = [];
  while (input.offset < end) {
    const { number, start, end } = new BatchedReply().read(input);
    found.push([number, decode(bytes, start, end)]);
  }
  return found;
}

Deno.test("WaitingReplies sends replies to batched requests together, and others alone", () => {
  const waiting = new WaitingReplies();
  for (let number = 1; number <= 20; number++) {
    waiting.push(batched(5, number), number, 0, reply(`reply ${number}`), number < 10);
  }
  waiting.push(other, 21, 0, reply("other"), true);
  waiting.push(batched(5, 22), 22, 0, reply("last"), false);

  const some = waiting.first(3);
  assertEquals([some.count, some.entry], [3, 3]);
  assertEquals(read(some), [[1, "reply 1"], [2, "reply 2"], [3, "reply 3"]]);
  waiting.remove(3);
  const rest = waiting.first(waiting.count);
  assertEquals([rest.count, rest.entry, read(rest).at(-1)], [17, 9, [20, "reply 20"]]);
  waiting.remove(17);
  assertEquals(waiting.other, { id: other.id, attempt: 2, reply: encode("other") });
  assertEquals(waiting.first(2).count, 1);
  waiting.remove(1);
  assertEquals(read(waiting.first(1)), [[22, "last"]]);
});

Deno.test("WaitingReplies tells the requests of a restarted node from those before", () => {
  const waiting = new WaitingReplies();
  waiting.push(batched(5, 1), 1, 0, reply("a"), true);
  waiting.push(batched(7, 1), 2, 0, reply("b"), true);
  assertEquals(waiting.first(2).count, 1);
  assertEquals(waiting.takeAll(), [{ id: { origin: 5, number: 1 }, attempt: 1 }, {
    id: { origin: 7, number: 1 },
    attempt: 1,
  }]);
});

Deno.test("WaitingReplies doesn't let a reply with an older position pass", () => {
  const waiting = new WaitingReplies();
  waiting.push(batched(5, 1), 9, 3, reply("a"), true);
  waiting.push(other, 4, 3, reply("b"), true);
  assertEquals([waiting.positionAt(0), waiting.positionAt(1)], [9, 9]);
});
