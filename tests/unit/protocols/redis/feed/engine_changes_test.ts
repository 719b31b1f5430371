import { assertEquals, assertMatch } from "@std/assert";
import { decode } from "../../../../../core/lib/bytes.ts";
import { EngineChanges } from "../../../../../protocols/redis/feed/engine_changes.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";
import { protocol } from "../../../../support/redis_request.ts";
import { queueOf, textOf } from "./fakes.ts";

const LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";

function setUp(redis: EmbeddedRedis) {
  const changes = new EngineChanges(redis.engine, redis.executor, protocol.table);
  const queue = queueOf();
  const take = async () => {
    await Promise.resolve();
    return textOf(queue.take());
  };
  return { changes, queue, take, tap: changes.tap(queue) };
}

/** Each command runs in database 2, after the commands of `before`. */
const cases: readonly (readonly [name: string, before: string[], command: string, effects: RegExp])[] = [
  ["passes on a write", [], "SET a 1", /^SELECT 2; SET a 1$/],
  ["drops a read", ["SET a 1"], "GET a", /^$/],
  ["drops a write that has failed", ["SET a x"], "INCR a", /^$/],
  ["drops a write without an effect", ["SET a 1"], "SET a 2 NX", /^$/],
  ["makes times absolute", ["SET a 1"], "EXPIRE a 10", /^SELECT 2; PEXPIREAT a 1700000010000$/],
  ["replaces a random choice by its result", ["SADD a x"], "SPOP a", /^SELECT 2; SREM a x$/],
  ["trims a stream to its exact length", ["XADD a 1-1 f v"], "XADD a MAXLEN ~ 0 2-1 f v", /XADD a MAXLEN 0 2-1 f v$/],
  ["sends what SORT has stored", ["RPUSH a 1"], "SORT a STORE b", /^SELECT 2; RESTORE b 0 .* REPLACE$/s],
  ["deletes what SORT has emptied", ["SET b 1"], "SORT a STORE b", /^SELECT 2; DEL b$/],
  ["drops the settings of producers", ["XADD a 1-1 f v"], "XCFGSET a IDMP-MAXSIZE 5", /^$/],
  ["sends an entry without its producer", [], "XADD a IDMP p 1 * f v", /^SELECT 2; XADD a 1700000000000-0 f v$/],
  ["trims after the entry of a producer", [], "XADD a IDMP p 1 MAXLEN ~ 5 * f v", /f v; XTRIM a MAXLEN 5;/],
  ["drops a repeated entry of a producer", ["XADD a IDMP p 1 * f v"], "XADD a IDMP p 1 * f v", /^$/],
  ["passes on changes of functions", [], "FUNCTION FLUSH", /^SELECT 0; FUNCTION FLUSH$/],
  ["drops changes of the script cache", [], "SCRIPT FLUSH", /^$/],
];
for (const [name, before, command, effects] of cases) {
  Deno.test(`EngineChanges ${name}`, async () => {
    using redis = new EmbeddedRedis();
    redis.database = 2;
    for (const line of before) redis.run(line);
    const { take } = setUp(redis);
    redis.run(command);
    assertMatch(await take(), effects);
  });
}

Deno.test("EngineChanges groups the writes of one tick", async () => {
  using redis = new EmbeddedRedis();
  const { take } = setUp(redis);
  redis.run("SET a 1");
  redis.run("SET b 1");
  assertEquals(await take(), "MULTI; SELECT 0; SET a 1; SET b 1; EXEC");
  redis.run("SET c 1");
  assertEquals(await take(), "SELECT 0; SET c 1");
});

Deno.test("EngineChanges deletes the keys and fields that expire", async () => {
  using redis = new EmbeddedRedis();
  for (const line of ["SET a 1 PX 5", "HSET h f 1 g 2", "HPEXPIRE h 5 FIELDS 1 f"]) redis.run(line);
  const { take } = setUp(redis);
  redis.clock.spend(10);
  redis.run("INCR a");
  redis.run("HSET h f 3");
  assertMatch(await take(), /DEL a; (INCR a|SET a 1).*; HDEL h f; HSET h f 3/);
  redis.engine.expiry.onDropped!(redis.engine.databases, Uint8Array.of(97));
  assertEquals(await take(), "");
});

Deno.test("EngineChanges passes on no write that is rolled back", async () => {
  using redis = new EmbeddedRedis();
  const { take } = setUp(redis);
  const { undo } = redis.engine;
  undo.open();
  redis.run("SET kept 1");
  const savepoint = undo.open();
  redis.run("SET reversed 1");
  undo.rollBack(savepoint);
  undo.close();
  undo.close();
  assertEquals(await take(), "SELECT 0; SET kept 1");
});

Deno.test("EngineChanges fails its queues when many keys change at once", () => {
  using redis = new EmbeddedRedis();
  const { queue, changes } = setUp(redis);
  changes.changedAll();
  assertMatch(queue.problem!, /many keys have changed/);
});

Deno.test("EngineChanges observes the engine until its last queue is closed", async () => {
  using redis = new EmbeddedRedis();
  const { changes, tap, take } = setUp(redis);
  const other = queueOf();
  changes.tap(other).close();
  redis.run("SET a 1");
  assertEquals([await take(), other.take()], ["SELECT 0; SET a 1", undefined]);
  tap.close();
  const { executor, engine } = redis;
  assertEquals([executor.feeds, executor.observers, engine.expiry.onDropped], [undefined, undefined, undefined]);
});

Deno.test("EngineChanges records nothing for a snapshot without a queue", () => {
  using redis = new EmbeddedRedis();
  redis.args("FUNCTION", "LOAD", LIBRARY);
  const tap = new EngineChanges(redis.engine, redis.executor, protocol.table).tap();
  assertEquals([tap.libraries.map((code) => decode(code)), redis.executor.feeds], [[LIBRARY], undefined]);
  tap.close();
  assertEquals(redis.executor.observers, undefined);
});
