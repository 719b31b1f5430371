import { assert, assertEquals, assertMatch } from "@std/assert";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";
import { TestReplica } from "../../../../support/replica.ts";

const outOfMemory = "-OOM command not allowed when used memory > 'maxmemory'.";
const value = "x".repeat(100);

/** Sets keys of 100 bytes, then a limit that allows no more. */
function fill(redis: EmbeddedRedis, policy: string, count: number, ...options: string[]): void {
  for (let i = 0; i < count; i++) redis.args("SET", `key:${i}`, value, ...options);
  const used = redis.engine.arena.usedBytes;
  redis.check([[`CONFIG SET maxmemory ${used} maxmemory-policy ${policy}`, "OK"]]);
}
const keysLeft = (redis: EmbeddedRedis, from: number, to: number) =>
  Array.from({ length: to - from }, (_, i) => redis.run(`EXISTS key:${from + i}`)).filter((found) => found === "1")
    .length;

Deno.test("with noeviction, commands that add data are refused, also in scripts", () => {
  using redis = new EmbeddedRedis();
  fill(redis, "noeviction", 100);
  redis.check([
    ["SET new 1", "OK"],
    ["SET another 1", outOfMemory],
    ["EVAL return(redis.pcall('SET',KEYS[1],'1')['err']) 1 a", outOfMemory.slice(1)],
    ["GET new", "1"],
    ["DEL key:1", "1"],
    ["SET another 1", "OK"],
  ]);
});

Deno.test("allkeys-lru evicts the keys that were not used for the longest time", () => {
  using redis = new EmbeddedRedis();
  for (let i = 0; i < 1000; i++) redis.args("SET", `key:${i}`, value);
  redis.clock.advance(100_000);
  for (let i = 0; i < 500; i++) redis.args("GET", `key:${i}`);
  redis.check([
    ["OBJECT IDLETIME key:1", "0"],
    ["OBJECT IDLETIME key:999", "100"],
    [`CONFIG SET maxmemory ${redis.engine.arena.usedBytes} maxmemory-policy allkeys-lru`, "OK"],
  ]);
  for (let i = 0; i < 400; i++) assertEquals(redis.args("SET", `new:${i}`, value), "OK");
  const [used, unused] = [keysLeft(redis, 0, 500), keysLeft(redis, 500, 1000)];
  assert(used > 480 && unused < 150, `${used} keys that were used are left, and ${unused} others`);
});

Deno.test("allkeys-lfu evicts the keys that were used least often", () => {
  using redis = new EmbeddedRedis();
  redis.run("CONFIG SET maxmemory-policy allkeys-lfu");
  for (let i = 0; i < 1000; i++) redis.args("SET", `key:${i}`, value);
  for (let use = 0; use < 50; use++) for (let i = 0; i < 500; i++) redis.args("GET", `key:${i}`);
  assertEquals(redis.run("OBJECT FREQ key:999"), "5");
  assert(Number(redis.run("OBJECT FREQ key:1")) > 5);
  fill(redis, "allkeys-lfu", 0);
  for (let i = 0; i < 300; i++) assertEquals(redis.args("SET", `new:${i}`, value), "OK");
  const [used, unused] = [keysLeft(redis, 0, 500), keysLeft(redis, 500, 1000)];
  assert(used > 480 && unused < 400, `${used} keys that were used are left, and ${unused} others`);
  redis.clock.advance(600_000);
  assertEquals(redis.run("OBJECT FREQ key:1"), "0");
});

Deno.test("a candidate for eviction that is used again stays", () => {
  using redis = new EmbeddedRedis();
  for (let i = 0; i < 20; i++) redis.args("SET", `key:${i}`, value);
  redis.clock.advance(100_000);
  for (let i = 0; i < 20; i++) redis.args("SET", `other:${i}`, value);
  redis.run("CONFIG SET maxmemory-samples 40");
  fill(redis, "allkeys-lru", 0);
  redis.args("SET", "new:0", value);
  redis.clock.advance(100_000);
  for (let i = 0; i < 20; i++) redis.args("GET", `key:${i}`);
  const left = keysLeft(redis, 0, 20);
  for (let i = 1; i < 10; i++) redis.args("SET", `new:${i}`, value);
  assertEquals(keysLeft(redis, 0, 20), left);
});

Deno.test("the volatile policies evict only keys with an expiry", () => {
  for (const policy of ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"]) {
    using redis = new EmbeddedRedis();
    for (let i = 0; i < 100; i++) redis.args("SET", `key:${i}`, value);
    for (let i = 100; i < 200; i++) redis.args("SET", `key:${i}`, value, "PX", String(1e6 - 1000 * i));
    fill(redis, policy, 0);
    for (let i = 0; i < 50; i++) assertEquals(redis.args("SET", `new:${i}`, value), "OK");
    assertEquals(keysLeft(redis, 0, 100), 100, policy);
    assert(keysLeft(redis, 100, 200) < 60);
    if (policy === "volatile-ttl") assert(keysLeft(redis, 100, 130) > keysLeft(redis, 170, 200), "the next ones first");
    let reply = "OK";
    for (let i = 0; i < 200 && reply === "OK"; i++) reply = redis.args("SET", `more:${i}`, value);
    assertEquals(reply, outOfMemory);
  }
});

Deno.test("a primary with several ranges evicts only when it is asked, and only keys of its range", () => {
  using primary = new TestReplica(undefined, ":memory:", (key) => key[0] === 97);
  for (let i = 0; i < 100; i++) {
    primary.engine.dataset(0).strings.set(new TextEncoder().encode(`b${i}`), new Uint8Array(100));
  }
  for (let i = 0; i < 100; i++) primary.execute(["SET", `a${i}`, value]);
  primary.engine.settings.values.maxmemory = primary.engine.arena.usedBytes;
  primary.engine.setEvictionPolicy("allkeys-random");
  primary.execute(["SET", "a new one", value]);
  assertEquals(primary.execute(["SET", "a", value]).effects.length, 1);
  const effects = primary.replica.memory!.evict(2_000, 0, 1).decode();
  assert(effects.length > 10 && effects.length < 20, `${effects.length} keys were evicted`);
  for (const { bytes } of effects) assertMatch(new TextDecoder().decode(bytes), /^\*2\r\n\$3\r\nDEL\r\n\$\d\r\na/);
  assertEquals(primary.engine.keyCount, 202 - effects.length);
});

Deno.test("after the limit is lowered, a pipeline evicts for one slice, and for what it adds", () => {
  using redis = new EmbeddedRedis();
  const { arena, eviction, settings } = redis.engine;
  fill(redis, "allkeys-lru", 3000);
  let now = 0;
  redis.clock.now = () => now;
  // Each eviction takes 1/64 ms, so a slice has 320.
  eviction.onEvicted = () => void (now += 1 / 64);
  settings.values.maxmemory = 1000;
  for (let i = 0; i < 10; i++) eviction.makeRoom();
  assertEquals(eviction.evicted, 330);
  const { usedBytes } = arena;
  redis.engine.dataset(0).strings.set(new Uint8Array(1), new Uint8Array(10_000));
  eviction.makeRoom();
  assert(arena.usedBytes <= usedBytes);
});
