/** Several databases. The expected replies are those of Redis. */
import { assertEquals } from "@std/assert";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";

/** One key of each type, and a command that shows its value. */
const values = [
  ["SET string a", "GET string", "a"],
  ["RPUSH list a b", "LRANGE list 0 -1", "[a b]"],
  ["SADD set a", "SMEMBERS set", "[a]"],
  ["HSET hash f v", "HGETALL hash", "[f v]"],
  ["ZADD zset 1 a", "ZRANGE zset 0 -1 WITHSCORES", "[a 1]"],
] as const;

function fill(redis: EmbeddedRedis, database: number): void {
  redis.database = database;
  for (const [write] of values) redis.run(write);
}
function checkFilled(redis: EmbeddedRedis, database: number): void {
  redis.database = database;
  for (const [, read, reply] of values) assertEquals(redis.run(read), reply, `${read} in database ${database}`);
}
Deno.test("each database has its own keys", () => {
  using redis = new EmbeddedRedis();
  fill(redis, 0);
  redis.database = 3;
  redis.check([
    ["DBSIZE", "0"],
    ["EXISTS string list set hash zset", "0"],
    ["KEYS *", "[]"],
    ["RANDOMKEY", "nil"],
    ["SET string other", "OK"],
    ["SCAN 0", "[0 [string]]"],
    ["RANDOMKEY", "string"],
    ["OBJECT ENCODING string", "embstr"],
  ]);
  checkFilled(redis, 0);
});

Deno.test("RANDOMKEY returns each key of a small database beside a large one", () => {
  using redis = new EmbeddedRedis();
  redis.database = 1;
  for (const key of ["a", "b", "c"]) redis.run(`SET ${key} 1`);
  redis.database = 0;
  for (let i = 0; i < 1000; i++) redis.run(`SET ${i} 1`);
  redis.database = 1;
  const found = new Set(Array.from({ length: 100 }, () => redis.run("RANDOMKEY")));
  assertEquals([...found].sort(), ["a", "b", "c"]);
});

Deno.test("FLUSHDB removes the keys of one database with their elements, FLUSHALL those of all", () => {
  using redis = new EmbeddedRedis();
  for (const database of [0, 1, 2]) fill(redis, database);
  redis.run("FLUSHALL");
  const { usedBytes } = redis.engine.arena;
  for (const database of [0, 1, 2]) fill(redis, database);
  redis.database = 1;
  assertEquals(redis.run("FLUSHDB"), "OK");
  assertEquals(redis.run("DBSIZE"), "0");
  checkFilled(redis, 0);
  checkFilled(redis, 2);
  assertEquals(redis.run("FLUSHALL"), "OK");
  for (redis.database = 0; redis.database < 3; redis.database++) assertEquals(redis.run("DBSIZE"), "0");
  assertEquals(redis.engine.arena.usedBytes, usedBytes);
  fill(redis, 0);
  redis.run("FLUSHDB");
  assertEquals(redis.engine.arena.usedBytes, usedBytes);
});

Deno.test("MOVE keeps value and expiry, and replaces no key", () => {
  using redis = new EmbeddedRedis();
  fill(redis, 0);
  const names = ["string", "list", "set", "hash", "zset"];
  redis.run("PEXPIREAT string 99999999999999");
  for (const name of names) assertEquals(redis.run(`MOVE ${name} 5`), "1");
  assertEquals(redis.run("DBSIZE"), "0");
  checkFilled(redis, 5);
  redis.check([["PEXPIRETIME string", "99999999999999"], ["DBSIZE", "5"]]);
  redis.database = 0;
  redis.check([
    ["SET string new", "OK"],
    ["MOVE string 5", "0"],
    ["MOVE none 5", "0"],
    ["MOVE string 0", "-ERR source and destination objects are the same"],
    ["MOVE string 16", "-ERR DB index is out of range"],
    ["MOVE string -1", "-ERR DB index is out of range"],
    ["MOVE string x", "-ERR value is not an integer or out of range"],
    ["MOVE string 99999999999", "-ERR value is out of range, value must between -2147483648 and 2147483647"],
    ["GET string", "new"],
  ]);
  checkFilled(redis, 5);
});

Deno.test("COPY copies to another database", () => {
  using redis = new EmbeddedRedis();
  fill(redis, 0);
  redis.check([
    ["COPY list list DB 1", "1"],
    ["COPY list list DB 1", "0"],
    ["COPY set list DB 1 REPLACE", "1"],
    ["COPY set set DB 0", "-ERR source and destination objects are the same"],
    ["COPY none list DB 1 REPLACE", "0"],
    ["COPY set set DB 16", "-ERR DB index is out of range"],
  ]);
  checkFilled(redis, 0);
  redis.database = 1;
  redis.check([["DBSIZE", "1"], ["SMEMBERS list", "[a]"]]);
});

Deno.test("SWAPDB swaps all keys", () => {
  using redis = new EmbeddedRedis();
  fill(redis, 0);
  redis.database = 2;
  redis.run("SET only 2");
  redis.check([
    ["SWAPDB 0 2", "OK"],
    ["EXISTS only", "0"],
    ["DBSIZE", "5"],
    ["SWAPDB 1 1", "OK"],
    ["SWAPDB x 1", "-ERR invalid first DB index"],
    ["SWAPDB 1 99999999999", "-ERR invalid second DB index"],
    ["SWAPDB 16 1", "-ERR DB index is out of range"],
  ]);
  checkFilled(redis, 2);
  redis.database = 0;
  redis.check([["GET only", "2"], ["DBSIZE", "1"]]);
});

Deno.test("INFO keyspace counts the keys of each database that has some", () => {
  using redis = new EmbeddedRedis();
  fill(redis, 1);
  redis.run("EXPIRE set 100");
  fill(redis, 0);
  redis.database = 4;
  const lines =
    "# Keyspace\r\ndb0:keys=5,expires=0,avg_ttl=0,subexpiry=0\r\ndb1:keys=5,expires=1,avg_ttl=100000,subexpiry=0\r\n";
  assertEquals(redis.run("INFO keyspace"), lines);
});
