import { assertEquals } from "@std/assert";
import { ByteWriter, encode } from "../../../../../core/lib/bytes.ts";
import { KeyType } from "../../../../../core/storage/embedded/schema.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { crc64 } from "../../../../../protocols/redis/rdb/crc64.ts";
import { BadPayload } from "../../../../../protocols/redis/rdb/encoding.ts";
import { hasValidFooter, readPayload, writePayload } from "../../../../../protocols/redis/rdb/payload.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";
import { fromLatin1 } from "../../../../support/resp_value.ts";

/** DUMP returns a bulk string, which `args` shows in latin-1. */
const dump = (redis: EmbeddedRedis, key: string) => fromLatin1(redis.args("DUMP", key));

Deno.test("crc64() computes the check value of CRC-64/Redis", () => {
  const target = new Uint8Array(8);
  crc64(encode("123456789"), target);
  assertEquals(new DataView(target.buffer).getBigUint64(0, true), 0xe9c6d914c4b8d9can);
});

Deno.test("RESTORE creates the key that DUMP has described, of every type", () => {
  using redis = new EmbeddedRedis();
  redis.run("SET string value");
  redis.run("SET number 12");
  redis.run('SET empty ""');
  redis.run("RPUSH list a b a");
  redis.run("SADD set a b 3");
  redis.run("HSET hash b 1 a 2");
  redis.run("ZADD zset 1.5 a -inf b -0 c");
  redis.run(`RPUSH long ${Array.from({ length: 20_000 }, (_, i) => i).join(" ")}`);
  const reads = {
    string: "GET",
    number: "GET",
    empty: "GET",
    list: "LRANGE 0 -1",
    set: "SMEMBERS",
    hash: "HGETALL",
    zset: "ZRANGE 0 -1 WITHSCORES",
    long: "LRANGE 0 -1",
  };
  for (const [key, read] of Object.entries(reads)) {
    const [name, ...options] = read.split(" ");
    assertEquals(redis.args("RESTORE", "copy", "0", dump(redis, key), "REPLACE"), "OK");
    assertEquals(redis.args(name!, "copy", ...options), redis.args(name!, key, ...options), key);
  }
  assertEquals(redis.run("DUMP none"), "nil");
});

Deno.test("RESTORE sets a relative or an absolute expiry", () => {
  using redis = new EmbeddedRedis();
  redis.run("SET a 1");
  const payload = dump(redis, "a");
  assertEquals(redis.args("RESTORE", "b", "5000", payload), "OK");
  assertEquals(redis.run("PTTL b"), "5000");
  const at = String(Math.floor(redis.clock.wall()) + 700);
  assertEquals(redis.args("RESTORE", "b", at, payload, "ABSTTL", "REPLACE", "IDLETIME", "3"), "OK");
  assertEquals(redis.run("PTTL b"), "700");
  assertEquals(redis.args("RESTORE", "b", "1", payload, "ABSTTL", "REPLACE"), "OK");
  assertEquals(redis.run("EXISTS b"), "0");
});

Deno.test("RESTORE refuses what Redis refuses", () => {
  using redis = new EmbeddedRedis();
  redis.run("SET a 1");
  const payload = dump(redis, "a");
  assertEquals(redis.args("RESTORE", "a", "0", payload), "-BUSYKEY Target key name already exists.");
  assertEquals(redis.args("RESTORE", "b", "-1", payload), "-ERR Invalid TTL value, must be >= 0");
  assertEquals(
    redis.args("RESTORE", "b", "0", payload, "FREQ", "256"),
    "-ERR Invalid FREQ value, must be >= 0 and <= 255",
  );
  assertEquals(redis.args("RESTORE", "b", "0", payload, "FREQ", "1", "IDLETIME", "1"), "-ERR syntax error");
  const damaged = payload.slice();
  damaged[1]! ^= 1;
  assertEquals(redis.args("RESTORE", "b", "0", damaged), "-ERR DUMP payload version or checksum are wrong");
  const unknown = Uint8Array.of(99, 0, 10, 0, ...new Uint8Array(8));
  unknown.set(crc64(unknown.subarray(0, 4)), 4);
  assertEquals(redis.args("RESTORE", "b", "0", unknown), "-ERR Bad data format");
  assertEquals(redis.run("EXISTS b"), "0");
});

Deno.test("readPayload() returns a value or throws BadPayload for damaged payloads with a valid footer", () => {
  const random = new SeededRandom(1);
  const out = new ByteWriter();
  writePayload({ type: KeyType.SortedSet, elements: [encode("a"), encode("bcd")], scores: [1, 2] }, out);
  const original = out.take();
  for (let i = 0; i < 20_000; i++) {
    const damaged = original.slice(0, random.below(4) === 0 ? 11 + random.below(original.length - 11) : undefined);
    const end = damaged.length - 8;
    damaged[0] = [0, 1, 2, 4, 5, 11, 16, 17, 18, 20][random.below(10)]!;
    for (let count = random.below(4); count > 0; count--) damaged[1 + random.below(end - 3)] = random.below(256);
    damaged.set([10, 0], end - 2);
    damaged.set(crc64(damaged.subarray(0, end)), end);
    assertEquals(hasValidFooter(damaged), true);
    try {
      readPayload(damaged);
    } catch (error) {
      if (!(error instanceof BadPayload)) throw error;
    }
  }
});

Deno.test("hasValidFooter() accepts a payload without a checksum, but not a wrong one", () => {
  const withChecksum = (last: number) => Uint8Array.of(0, 1, 97, 10, 0, 0, 0, 0, 0, 0, 0, 0, last);
  assertEquals([0, 1].map((last) => hasValidFooter(withChecksum(last))), [true, false]);
});
