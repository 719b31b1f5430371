import { assertEquals, assertThrows } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { feedCodec } from "../../../../../protocols/redis/feed/feed_codec.ts";
import { table, wordsOf } from "../../../../support/redis_requests.ts";
import { bulkReply, effectOf, listOf } from "./fakes.ts";

const codec = feedCodec(table);

Deno.test("feedCodec().describeFlush() names the databases of a command, without its options", () => {
  for (
    const [command, description] of [
      ["flushall ASYNC", "FLUSHALL"],
      ["FLUSHDB SYNC", "FLUSHDB 3"],
      ["swapdb 1 2", "SWAPDB 1 2"],
      ["FUNCTION FLUSH", undefined],
      ["", undefined],
    ] as const
  ) assertEquals(codec.describeFlush(listOf(command, 3)), description, command);
});

Deno.test("feedCodec().readRecord() tells stored records and finishes from aborts", () => {
  for (
    const [command, record] of [
      ["HSET records T value", { name: "T", value: encode("value") }],
      ["HDEL records T finished", { name: "T", value: "finished" }],
      ["HDEL records T", undefined],
      ["SET records T NX", undefined],
      ["", undefined],
    ] as const
  ) assertEquals(codec.readRecord(listOf(command)), record, command);
});

Deno.test("feedCodec().keysOf() includes the keys that an effect reads, and no channels", () => {
  const store = effectOf("SUNIONSTORE a b", 2);
  assertEquals(codec.keysOf(store), [{ database: 2, key: "a" }]);
  assertEquals(codec.keysOf({ ...store, readsOtherKeys: true }).map(({ key }) => key), ["a", "b"]);
  assertEquals(codec.keysOf(effectOf("PUBLISH a 1")), []);
});

Deno.test("feedCodec() wraps a query, and recognizes a peer that can't answer it", () => {
  assertEquals(wordsOf(codec.queryOf(encode("query"))).slice(1), ["log", "query"]);
  assertEquals(codec.answerOf(bulkReply(encode("answer"))), encode("answer"));
  for (const reply of [Reply.of(encode("$-1\r\n")), Reply.of(encode("-ERR unknown\r\n"), ReplyKind.Error)]) {
    assertThrows(() => codec.answerOf(reply), Error, "no log to read");
  }
});
