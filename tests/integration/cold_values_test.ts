/** Values that leave the memory and stay in the file. */
import { assert, assertEquals } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { SimClock } from "../support/sim_clock.ts";
import { compact, finishCompaction } from "../support/compaction.ts";

Deno.test("with noeviction and a file, strings that weren't used for long are only in the file", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const path = `${folder}/data`;
    const valueOf = (i: number) => `${i}:`.padEnd(1000 + i, "x");
    {
      await using redis = new EmbeddedRedis(path);
      const { arena, parts: { records } } = redis.engine;
      for (let i = 0; i < 1000; i++) redis.args("SET", `key:${i}`, valueOf(i));
      redis.engine.commit();
      redis.clock.advance(100_000);
      for (let i = 0; i < 200; i++) redis.args("GET", `key:${i}`);
      const limit = Math.round(arena.usedBytes / 2);
      redis.check([[`CONFIG SET maxmemory ${limit}`, "OK"]]);
      for (let i = 0; i < 1000; i++) assertEquals(redis.args("SET", `new:${i}`, valueOf(i)), "OK");
      assert(arena.usedBytes < limit + 10_000 && records.coldBytes > limit);
      // What a command needs is read back, and other strings take its place.
      for (let i = 0; i < 1000; i++) assertEquals(redis.args("GET", `key:${i}`), valueOf(i));
      assert(arena.usedBytes < limit + 10_000);
      redis.check([
        ["APPEND key:500 y", "1501"],
        ["STRLEN key:501", "1501"],
        ["EXPIRE key:502 100", "1"],
        ["COPY key:503 copy", "1"],
        ["RENAME key:504 renamed", "OK"],
        ["SET key:505 short", "OK"],
        ["DEL key:506", "1"],
      ]);
      assertEquals(redis.args("GET", "copy"), valueOf(503));
      assertEquals(redis.args("GET", "renamed"), valueOf(504));
      redis.engine.commit();
    }
    const maxMemoryBytes = 500_000;
    const engine = new Engine({ path, maxMemoryBytes, clock: new SimClock(), random: new SeededRandom(1) });
    assert(engine.arena.usedBytes < maxMemoryBytes + 300_000, "a start leaves strings in the file, too");
    const { strings } = engine.dataset(0);
    for (let i = 507; i < 1000; i++) assertEquals(decode(strings.get(encode(`key:${i}`))!), valueOf(i));
    assertEquals(decode(strings.get(encode("key:500"))!), `${valueOf(500)}y`);
    await engine.close();
    await using redis = new EmbeddedRedis(path);
    redis.clock.advance(100_000);
    for (let i = 507; i < 1000; i++) assertEquals(redis.args("GET", `key:${i}`), valueOf(i));
    assertEquals(redis.args("GET", "key:500"), `${valueOf(500)}y`);
    redis.check([["GET key:505", "short"], ["TTL key:502", "100"], ["EXISTS key:504 key:506", "0"]]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

const KEYS = 300;
const types = ["hash", "set", "zset", "list", "stream"] as const;
const keys = Array.from({ length: KEYS }, (_, i) => `${types[i % types.length]}:${i}`);

function create(redis: EmbeddedRedis, key: string): void {
  const element = (i: number) => `${key}.${i}`.padEnd(30, "-");
  const [type] = key.split(":");
  for (let i = 0; i < 12; i++) {
    if (type === "hash") redis.args("HSET", key, element(i), `${i}`.repeat(20));
    else if (type === "set") redis.args("SADD", key, element(i));
    else if (type === "zset") redis.args("ZADD", key, `${12 - i}.5`, element(i));
    else if (type === "list") redis.args(i % 3 === 0 ? "LPUSH" : "RPUSH", key, element(i));
    else redis.args("XADD", key, `${i + 1}-1`, "field", element(i));
  }
  if (type !== "stream") return;
  redis.args("XGROUP", "CREATE", key, "workers", "0");
  redis.args("XREADGROUP", "GROUP", "workers", "one", "COUNT", "3", "STREAMS", key, ">");
}
function contentOf(redis: EmbeddedRedis, key: string): unknown {
  const [type] = key.split(":");
  if (type === "hash") return redis.args("HGETALL", key);
  if (type === "set") return redis.args("SMEMBERS", key);
  if (type === "zset") return redis.args("ZRANGE", key, "0", "-1", "WITHSCORES");
  if (type === "list") return redis.args("LRANGE", key, "0", "-1");
  return [redis.args("XRANGE", key, "-", "+"), redis.args("XPENDING", key, "workers"), redis.args("XLEN", key)];
}

Deno.test("with noeviction and a file, collections that weren't used for long are only in the file", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const path = `${folder}/data`;
    const expected = new Map<string, unknown>();
    const check = (redis: EmbeddedRedis) => {
      for (const [key, content] of expected) assertEquals(contentOf(redis, key), content, key);
    };
    let limit = 0;
    {
      await using redis = new EmbeddedRedis(path);
      const { engine } = redis;
      const { arena, parts: { records } } = engine;
      for (const key of keys) create(redis, key);
      for (const key of keys) expected.set(key, contentOf(redis, key));
      engine.commit();
      redis.clock.advance(100_000);
      limit = Math.round(arena.usedBytes / 2);
      redis.check([[`CONFIG SET maxmemory ${limit}`, "OK"], ["SET small value", "OK"]]);
      assert(arena.usedBytes <= limit && records.coldBytes > limit / 4, "collections have left the memory");
      engine.commit();
      check(redis);
      assert(arena.usedBytes < limit + 10_000, "what was read takes the place of others");

      // Changes of cold collections.
      redis.clock.advance(100_000);
      redis.check([["SET small value", "OK"]]);
      for (const key of keys.slice(0, 20)) redis.args("EXPIRE", key, "1000");
      for (const key of keys.slice(5, 10)) redis.args("PERSIST", key);
      for (const [from, to] of [["hash:20", "hash:copy"], ["list:23", "list:copy"], ["stream:24", "stream:copy"]]) {
        assertEquals(redis.args("COPY", from!, to!), "1");
        expected.set(to!, expected.get(from!));
      }
      for (const [from, to] of [["set:26", "set:renamed"], ["zset:27", "zset:renamed"]]) {
        assertEquals(redis.args("RENAME", from!, to!), "OK");
        expected.set(to!, expected.get(from!));
        expected.delete(from!);
      }
      redis.check([["DEL hash:30 stream:34", "2"], ["HSET hash:35 new field", "1"], ["SADD set:36 new", "1"]]);
      for (const key of ["hash:30", "stream:34"]) expected.delete(key);
      for (const key of ["hash:35", "set:36"]) expected.set(key, contentOf(redis, key));
      engine.commit();
      check(redis);

      // The file is rewritten, with the values that are only there.
      await compact(engine);
      check(redis);
      engine.commit();
    }
    {
      const engine = new Engine({ path, maxMemoryBytes: limit, clock: new SimClock(), random: new SeededRandom(1) });
      assert(engine.arena.usedBytes < limit + 20_000, "a start leaves collections in the file, too");
      await engine.close();
    }
    await using redis = new EmbeddedRedis(path);
    redis.clock.advance(200_000);
    check(redis);
    redis.check([["TTL hash:0", "1000"], ["TTL hash:5", "-1"], ["EXISTS hash:30 stream:34 set:26", "0"]]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("hashes whose fields expire stay in the memory, also after a start", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const path = `${folder}/data`;
    const hashes = Array.from({ length: 300 }, (_, i) => `hash:${i}`);
    {
      await using redis = new EmbeddedRedis(path);
      for (const key of hashes) redis.args("HSET", key, "a", "x".repeat(1000), "b", "1");
      redis.run(`CONFIG SET maxmemory ${redis.engine.arena.usedBytes >> 1}`);
      for (const key of hashes.slice(0, 50)) redis.check([[`HEXPIRE ${key} 100 FIELDS 1 a`, "[1]"]]);
      assert(redis.engine.parts.records.coldBytes > 0);
      await compact(redis.engine);
    }
    const clock = new SimClock();
    const engine = new Engine({ path, maxMemoryBytes: 1, clock, random: new SeededRandom(1) });
    const { keyspace, removal } = engine.dataset(0);
    clock.advance(100_001);
    assertEquals(removal.removeExpired(1000), 50);
    const sizes = hashes.map((key) => keyspace.find(encode(key)) && keyspace.count);
    assertEquals(sizes, hashes.map((_, i) => i < 50 ? 1 : 2));
    await engine.close();
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("with a full memory, a string is written once, and only repeated reads bring it back", async () => {
  const folder = await Deno.makeTempDir();
  try {
    await using redis = new EmbeddedRedis(`${folder}/data`);
    const { engine } = redis;
    // Their lengths take from one to three bytes.
    const values = Array.from({ length: 400 }, (_, i) => `${i}:`.padEnd([127, 128, 16_383, 16_384][i % 4]!, "x"));
    const readAll = () => {
      for (const [i, value] of values.entries()) assertEquals(redis.args("GET", `key:${i}`), value);
      engine.commit();
    };
    redis.run("CONFIG SET maxmemory 200000");
    for (const [i, value] of values.entries()) redis.args("SET", `key:${i}`, value);
    engine.commit();
    const [written, all] = [engine.file!.segments.bytes, values.join("").length];
    assert(written < 1.2 * all, `${written} bytes for ${all}`);
    redis.clock.advance(100_000);
    readAll();
    for (let i = 0; i < values.length; i++) redis.args("DUMP", `key:${i}`);
    assert(engine.file!.segments.bytes < written + 100_000, "reads have written little");
    readAll();
    assert(engine.file!.segments.bytes > written + all / 2, "the second reads have replaced other strings");

    redis.check([["BGREWRITEAOF", "Background append only file rewriting started"]]);
    const isRewriting = () => String(redis.run("INFO persistence")).includes("aof_rewrite_in_progress:1");
    assert(isRewriting());
    await finishCompaction(engine);
    assert(!isRewriting() && engine.file!.segments.bytes < 1.1 * all);
    readAll();
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
