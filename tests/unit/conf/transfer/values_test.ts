import { assertEquals } from "@std/assert";
import { describeStep } from "../../../../conf/cli/shared/progress.ts";
import { findDifference } from "../../../../conf/transfer/values.ts";
import { encode, encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { type Entry, entryOf } from "../../../../protocols/redis/rdb/rdb_file.ts";
import { EmbeddedRedis } from "../../../support/embedded_redis.ts";

/** The key `k` after these commands, which are separated by commas. */
function entry(commands: string, expiresAt = 0): Entry {
  using redis = new EmbeddedRedis();
  for (const command of commands.split(", ")) redis.run(command);
  return entryOf(0, encode("k"), encodeLatin1(redis.args("DUMP", "k")), expiresAt);
}

Deno.test("findDifference() compares values, not their order or encoding", () => {
  const group = "XADD k 1-0 a b, XGROUP CREATE k g 0";
  const cases = [
    ["SADD k a b", "SADD k b a", true],
    ["HSET k a 1 b 2", "HSET k b 2 a 1", true],
    ["PFADD k a", "PFADD k a, PFCOUNT k", true],
    ["RPUSH k a b", "RPUSH k b a", false],
    ["RPUSH k a", "SADD k a", false],
    ["HSET k a 1 b 2", "HSET k a 2 b 1", false],
    ["ZADD k 1 a", "ZADD k 1.5 a", false],
    ["XADD k 1-0 a b", "XADD k 1-0 a c", false],
    [`${group}, XREADGROUP GROUP g x STREAMS k >`, `${group}, XREADGROUP GROUP g y STREAMS k >`, false],
  ] as const;
  for (const [a, b, isEqual] of cases) {
    assertEquals(findDifference(entry(a), entry(b), 0, 0), isEqual ? undefined : "different value", a);
  }
});

Deno.test("findDifference() compares expiry times, and takes an expired key for a missing one", () => {
  const until = (time: number) => entry("SET k v", time);
  assertEquals(findDifference(until(200), until(201), 100, 0), "different expiry time");
  assertEquals(findDifference(until(200), until(201), 100, 1), undefined);
  assertEquals(findDifference(until(50), until(0), 100, 0), "different expiry time");
  assertEquals(findDifference(until(50), undefined, 100, 0), undefined);
  assertEquals(findDifference(until(200), undefined, 100, 0), "missing in the cluster");
});

Deno.test("describeStep() estimates the time left from the keys of this run", () => {
  const step = { name: "writing", keys: 10_000, total: 50_000, bytes: 20 * 2 ** 20, elapsedMs: 2000 };
  assertEquals(
    describeStep(step, 20_000),
    "writing: 30,000 of 50,000 keys, 20.0 MB, 5,000 keys/s, 10.0 MB/s, 4.0 s left",
  );
  assertEquals(describeStep({ ...step, total: 0 }), "writing: 10,000 keys, 20.0 MB, 5,000 keys/s, 10.0 MB/s");
});
