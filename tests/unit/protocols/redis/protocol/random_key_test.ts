import { assertEquals } from "@std/assert";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { KeyCopies, Merge } from "../../../../../core/pipeline/request.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { fromLatin1, latin1 } from "../../../../support/resp_value.ts";

Deno.test("RANDOMKEY returns keys of every node that has some", () => {
  const protocol = new RedisProtocol();
  const replies = ["$1\r\na\r\n", "$-1\r\n", "$1\r\nb\r\n"];
  const parts = replies.map((text) => new Reply().set(fromLatin1(text), 0, text.length, ReplyKind.Value));
  const found = new Set<string>();
  for (let i = 0; i < 3; i++) {
    const out = new ByteWriter();
    protocol.split.mergeReplies(Merge.AnyValue, parts, new Int32Array(0), 0, out, new KeyCopies());
    found.add(latin1(out.take()));
  }
  assertEquals(found, new Set([replies[0]!, replies[2]!]));
});
