import { assertEquals } from "@std/assert";
import { INCOMPLETE } from "../../../../../core/frontend/protocol.ts";
import { decodeLatin1, encodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { EventReplyParser } from "../../../../../protocols/redis/protocol/event_parser.ts";

const event = (key: string) => `>2\r\n$7\r\nexpired\r\n$1\r\n${key}\r\n`;

Deno.test("EventReplyParser takes events out of replies, wherever they are split", () => {
  const sent = `${event("a")}*3\r\n$1\r\n1\r\n${event("b")}*1\r\n${event("c")}%1\r\n+k\r\n${
    event("d")
  }:1\r\n_\r\n:5\r\n`;
  const bytes = encodeLatin1(sent);
  for (let cut = 1; cut <= bytes.length; cut++) {
    const found: string[] = [];
    const parser = new EventReplyParser(
      1 << 20,
      ({ bytes, start, end }) => found.push(decodeLatin1(bytes, start, end)),
    );
    let start = 0;
    for (const end of [cut, bytes.length]) {
      for (let next = 0; start < end; start = next) {
        next = parser.parse(bytes, start, end);
        if (next === INCOMPLETE) break;
        const { reply } = parser;
        found.push(
          `${reply.kind === ReplyKind.Push ? "" : "reply "}${decodeLatin1(reply.bytes, reply.start, reply.end)}`,
        );
      }
    }
    const reply = "reply *3\r\n$1\r\n1\r\n*1\r\n%1\r\n+k\r\n:1\r\n_\r\n";
    assertEquals(found, [event("a"), event("b"), event("c"), event("d"), reply, "reply :5\r\n"], `cut at ${cut}`);
  }
});
