/** Streams and consumer groups, where the examples of tests/support/examples/streams.ts don't reach. */
import { assertEquals } from "@std/assert";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";

const LAST = "18446744073709551615";

Deno.test("XADD * continues from the last id, also above 2^53", () => {
  using redis = new EmbeddedRedis();
  const now = Math.floor(redis.clock.wall());
  redis.check([
    ["XADD s * f v", `${now}-0`],
    ["XADD s * f v", `${now}-1`],
    [`XADD s ${now}-4294967295 f v`, `${now}-4294967295`],
    ["XADD s * f v", `${now}-4294967296`],
    [`XADD s ${now}-${LAST} f v`, `${now}-${LAST}`],
    ["XADD s * f v", `${now + 1}-0`],
    ["XADD s 9007199254740993-5 f v", "9007199254740993-5"],
    ["XADD s * f v", "9007199254740993-6"],
    [`XADD s ${LAST}-${LAST} f v`, `${LAST}-${LAST}`],
    ["XADD s * f v", "-ERR The stream has exhausted the last possible ID, unable to add more items"],
    ["XLEN s", "9"],
    ["XADD other * a b", `${now}-0`],
    ["XRANGE other - +", `[[${now}-0 [a b]]]`],
  ]);
});

Deno.test("XADD replies with the id of an entry that it trims at once", () => {
  using redis = new EmbeddedRedis();
  redis.check([["XADD s MAXLEN 0 1-1 f v", "1-1"], ["XLEN s", "0"], ["TYPE s", "stream"], ["DEL s", "1"]]);
});

Deno.test("COPY, RENAME, MOVE and SWAPDB keep consumer groups and their pending entries", () => {
  using redis = new EmbeddedRedis();
  redis.run("XADD s 1-1 f v");
  redis.run("XADD s 2-1 f v");
  redis.run("XGROUP CREATE s g 0");
  redis.run("XREADGROUP GROUP g alice COUNT 1 STREAMS s >");
  redis.run("XREADGROUP GROUP g bob STREAMS s >");
  const pending = "[2 1-1 2-1 [[alice 1] [bob 1]]]";
  redis.check([
    ["COPY s copy", "1"],
    ["XACK s g 1-1", "1"],
    ["XPENDING s g", "[1 2-1 2-1 [[bob 1]]]"],
    ["XPENDING copy g", pending],
    ["RENAME copy s", "OK"],
    ["XPENDING s g", pending],
    ["MOVE s 1", "1"],
    ["SWAPDB 0 1", "OK"],
    ["XPENDING s g", pending],
    ["XGROUP DELCONSUMER s g alice", "1"],
    ["XPENDING s g", "[1 2-1 2-1 [[bob 1]]]"],
    ["FLUSHALL", "OK"],
  ]);
  assertEquals(redis.run("EXISTS s"), "0");
});

Deno.test("a stream forgets the messages of idempotent producers after its time, also of those that have left", () => {
  using redis = new EmbeddedRedis();
  const add = (producer: string) => redis.run(`XADD s MAXLEN 1 IDMP ${producer} tag * f v`);
  const first = add("a");
  const bytes = redis.engine.arena.usedBytes;
  for (let i = 0; i < 200; i++) add(`former${i}`);
  redis.clock.advance(99_000);
  assertEquals(add("a"), first);
  redis.clock.advance(1000);
  const second = add("a");
  assertEquals(second === first, false);
  for (let i = 0; i < 200; i++) assertEquals(add("a"), second);
  assertEquals(redis.engine.arena.usedBytes < bytes + 2000, true);
});
