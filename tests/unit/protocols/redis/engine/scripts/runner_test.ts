import { assert, assertEquals, assertMatch } from "@std/assert";
import { EmbeddedRedis } from "../../../../../support/embedded_redis.ts";

Deno.test("a script that has written nothing is stopped at the time limit, whatever it catches", () => {
  using redis = new EmbeddedRedis();
  // Each look at the clock takes 200 ms.
  const { clock } = redis;
  const now = clock.now.bind(clock);
  let looks = 0;
  clock.now = () => now() + 200 * looks++;
  const endless = "while true do pcall(function() while true do end end) end";
  assertMatch(redis.args("EVAL", endless, "0"), /^-ERR Script stopped: it took longer than lua-time-limit, 5000 ms/);
  assertEquals(redis.args("EVAL", "return 1", "0"), "1");
});

Deno.test("a script that has written and doesn't end is undone", () => {
  using redis = new EmbeddedRedis();
  const { clock } = redis;
  const now = clock.now.bind(clock);
  let looks = 0;
  clock.now = () => now() + 1000 * looks++;
  redis.run("SET k old");
  const endless = "redis.call('SET', KEYS[1], 'new') while true do end";
  assertMatch(redis.args("EVAL", endless, "1", "k"), /^-ERR Script stopped: .* 5000 ms; it has changed nothing/);
  assertEquals(redis.args("EVAL", "return redis.call('GET', KEYS[1])", "1", "k"), "old");
});

for (const command of ["'FLUSHDB'", "'FLUSHALL'", "'SWAPDB', 0, 1"]) {
  Deno.test(`a script runs to its end after ${command}, which can't be undone`, () => {
    using redis = new EmbeddedRedis();
    const { clock } = redis;
    const now = clock.now.bind(clock);
    let looks = 0;
    clock.now = () => now() + 1000 * looks++;
    const slow = "redis.call('SET', 'first', 1) for i = 1, 2e6 do end return redis.call('SET', 'last', 2)";
    assertMatch(redis.args("EVAL", slow, "0"), /^-ERR Script stopped: .* 5000 ms; it has changed nothing/);
    assertEquals(redis.args("EVAL", `redis.call(${command}) ${slow}`, "0"), "OK");
    assertEquals([redis.run("GET first"), redis.run("GET last")], ["1", "2"]);
  });
}

Deno.test("a script can use a limited amount of memory, and the next one all of it", () => {
  using redis = new EmbeddedRedis();
  for (let i = 0; i < 2; i++) {
    const reply = redis.args("EVAL", "local t = {} for i = 1, 1e9 do t[i] = i end", "0");
    assertMatch(reply, /not enough memory/);
  }
  assertEquals(redis.args("EVAL", "local t = {} for i = 1, 1e5 do t[i] = i end return #t", "0"), "100000");
});

Deno.test("a script can't change what the next one finds", () => {
  using redis = new EmbeddedRedis();
  const attempts = [
    "string.upper = nil",
    "rawset(string, 'upper', nil)",
    "rawset(_G, 'x', 1)",
    "setfenv(0, {})",
    "local _, t = pairs(string) t.upper = nil",
    "getmetatable(_G).__index.string = nil",
    "getmetatable(redis).__index = nil",
    "getfenv(pcall).string = nil",
    "getfenv(string.upper).string = nil",
    "getfenv(pairs({})).string = nil",
  ];
  for (const attempt of attempts) {
    redis.args("EVAL", attempt, "0");
    assertEquals(redis.args("EVAL", "return ('a'):upper() .. string.upper('b')", "0"), "AB", attempt);
    assertMatch(redis.args("EVAL", "return x", "0"), /nonexistent global variable 'x'/, attempt);
  }
});

Deno.test("FUNCTION STATS counts libraries, and RESTORE reads what DUMP has written", () => {
  using redis = new EmbeddedRedis();
  redis.args("FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('f', function() return 1 end)");
  const stats = "[running_script nil engines [LUA [libraries_count 1 functions_count 1]]]";
  assertEquals(redis.run("FUNCTION STATS"), stats);
  const payload = redis.dumpFunctions();
  assertEquals(redis.args("FUNCTION", "RESTORE", payload), "-ERR Library mine already exists");
  assertEquals(redis.args("FUNCTION", "RESTORE", payload, "REPLACE"), "OK");
  redis.run("FUNCTION FLUSH");
  assertEquals(redis.args("FUNCTION", "RESTORE", payload), "OK");
  assertEquals(redis.run("FCALL f 0"), "1");
  using fresh = new EmbeddedRedis();
  assertEquals([fresh.args("FUNCTION", "RESTORE", payload), fresh.run("FCALL f 0")], ["OK", "1"]);
  payload[5]! ^= 1;
  assertMatch(redis.args("FUNCTION", "RESTORE", payload), /checksum are wrong/);
  assert(payload.length > 10);
});

Deno.test("a script with endlessly nested values gets an error, and other requests aren't affected", () => {
  using redis = new EmbeddedRedis();
  assertMatch(redis.args("EVAL", "local t = {} t[1] = t return t", "0"), /reached lua stack limit/);
  const nested = "return cmsgpack.unpack(string.rep('\\145', 1000000))";
  assertMatch(redis.args("EVAL", nested, "0"), /stack overflow/);
  assertEquals(redis.args("EVAL", "return 1", "0"), "1");
});

Deno.test("a script stays in its database after PUBLISH", () => {
  using redis = new EmbeddedRedis();
  redis.database = 3;
  redis.args("EVAL", "redis.call('PUBLISH', 'news', 1) redis.call('SET', 'k', 1)", "0");
  assertEquals(redis.run("GET k"), "1");
});

Deno.test("a read-only script can't run a command that Redis may replicate", () => {
  using redis = new EmbeddedRedis();
  for (const call of ["'PFCOUNT', 'p'", "'PUBLISH', 'c', 'm'", "'SPUBLISH', 'c', 'm'"]) {
    const code = `return redis.pcall(${call})`;
    const register = `redis.register_function{function_name='f', callback=function() ${code} end, flags={'no-writes'}}`;
    assertEquals(redis.args("FUNCTION", "LOAD", "REPLACE", `#!lua name=lib\n${register}`), "lib");
    for (const args of [["EVAL_RO", code], ["EVAL", `#!lua flags=no-writes\n${code}`], ["FCALL", "f"]]) {
      assertMatch(redis.args(...args, "0"), /^-ERR Write commands are not allowed from read-only scripts/);
    }
  }
  assertEquals(redis.args("EVAL", "return redis.pcall('PFCOUNT', 'p')", "0"), "0");
});

Deno.test("FUNCTION DUMP doesn't load the interpreter", () => {
  using redis = new EmbeddedRedis();
  redis.dumpFunctions();
  assertEquals(redis.engine.scriptBytes().functions, 0);
});
