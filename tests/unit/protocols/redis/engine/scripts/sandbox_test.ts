import { assertEquals, assertMatch } from "@std/assert";
import { EmbeddedRedis } from "../../../../../support/embedded_redis.ts";

/** The matcher recurses for each item of the pattern. */
const OVERFLOW = "string.find(('a'):rep(1e6), ('a?'):rep(1e6))";

Deno.test("a script can't leave a value or code for the next one", () => {
  const attempts = [
    "setfenv('0', {x = 1})",
    "setfenv(-1, {x = 1})",
    "setfenv(-0.5, {x = 1})",
    "setfenv(pcall, {x = 1})",
    "pcall(function() setfenv(3, {x = 1}) end)",
    "xpcall(function() rawset(_G, 'x', 1) end, function() for i = 1, 5 do getfenv(i + 2).x = 1 end end)",
    "getmetatable(getmetatable(_G)).__index = {x = 1}",
    "table.insert(_G, 1)",
    "table.insert(getmetatable(redis), 1)",
  ];
  const look = "return {type(getfenv(pcall).pcall), #_G, #getmetatable(redis), type(getmetatable(_G).x), " +
    "(pcall(function() return x end)) and 'found' or 'missing'}";
  for (const attempt of attempts) {
    using redis = new EmbeddedRedis();
    redis.args("EVAL", attempt, "0");
    assertEquals(redis.args("EVAL", look, "0"), "[function 0 0 nil missing]", attempt);
  }
});

Deno.test("a script can set the environment of its own functions", () => {
  using redis = new EmbeddedRedis();
  const script = "local f = setfenv(function() return x end, {x = 1}) setfenv(1, {y = 2}) return {f(), y}";
  assertEquals(redis.args("EVAL", script, "0"), "[1 2]");
});

Deno.test("a script's settings of the collector end with it", () => {
  using redis = new EmbeddedRedis();
  redis.args("EVAL", "collectgarbage('setpause', 1e6) collectgarbage('setstepmul', 1) collectgarbage('stop')", "0");
  const churn = "for i = 1, 1e5 do local t = {i} end return collectgarbage('count') < 2000";
  assertEquals(redis.args("EVAL", churn, "0"), "1");
});

Deno.test("a script's garbage takes no memory from the next one", () => {
  using redis = new EmbeddedRedis();
  assertEquals(redis.args("EVAL", "local t = {} for i = 1, 2e6 do t[i] = i end return 1", "0", "x".repeat(4e6)), "1");
  assertEquals(redis.args("EVAL", "return collectgarbage('count') < 2000", "0"), "1");
});

Deno.test("a script that crashes the interpreter is undone, and scripts and functions stay loaded", () => {
  using redis = new EmbeddedRedis();
  const hash = redis.args("SCRIPT", "LOAD", "return redis.call('GET', 'k')");
  const crash = `redis.call('SET', 'k', 'new') pcall(function() ${OVERFLOW} end)`;
  const library = `#!lua name=mine
    redis.register_function('crash', function() ${crash} end)
    redis.register_function('get', function() return redis.call('GET', 'k') end)`;
  redis.args("FUNCTION", "LOAD", library);
  redis.run("SET k old");
  const stopped = "-ERR Script stopped: stack overflow; it has changed nothing";
  for (let i = 0; i < 2; i++) {
    assertEquals([redis.args("EVAL", crash, "0"), redis.run(`EVALSHA ${hash} 0`)], [stopped, "old"]);
    assertEquals([redis.run("FCALL crash 0"), redis.run("FCALL get 0")], [stopped, "old"]);
  }
  const loading = redis.args("FUNCTION", "LOAD", "#!lua name=other\nlocal _ = ('a'):rep(1e6):find(('a?'):rep(1e6))");
  assertEquals([loading, redis.run("FCALL get 0")], ["-ERR Error registering functions: ERR stack overflow", "old"]);
});

Deno.test("values that are nested too deeply for the stack end only their script", () => {
  using redis = new EmbeddedRedis();
  const scripts = [
    "local c = cjson.new() c.decode_max_depth(1e9) c.decode(('['):rep(1e6))",
    "local c, t = cjson.new(), {} t[1] = t c.encode_max_depth(1e9) c.encode(t)",
  ];
  for (const script of scripts) {
    assertMatch(redis.args("EVAL", script, "0"), /^-ERR .*stack overflow/);
    assertEquals(redis.args("EVAL", "return cjson.encode(cjson.decode('[[1]]'))", "0"), "[[1]]");
  }
});

Deno.test("an argument that exceeds Lua's memory fails only its script", () => {
  using redis = new EmbeddedRedis();
  const reply = redis.args("EVAL", "return #ARGV[1]", "0", new Uint8Array(140 * 2 ** 20));
  assertEquals(reply, "-ERR Script stopped: not enough memory; it has changed nothing");
  assertEquals(redis.args("EVAL", "return #ARGV[1]", "0", "abc"), "3");
});

Deno.test("a command is completed even if its reply exceeds Lua's memory", () => {
  using redis = new EmbeddedRedis();
  redis.args("RPUSH", "list", "a", "b".repeat(8e6), "c", "d");
  const script = `local held, pop, key = {}, redis.call, 'list' collectgarbage('stop')
    pcall(function() for i = 1, 1e4 do held[i] = {unpack({}, 1, 7000)} end end)
    held[1], held[2] = nil collectgarbage()
    return {pcall(pop, 'LPOP', key, 3)}`;
  assertEquals(redis.args("EVAL", script, "0"), "[nil not enough memory]");
  assertEquals(redis.run("LRANGE list 0 -1"), "[d]");
});

Deno.test("the time limit also stops a script whose error handler doesn't end", () => {
  using redis = new EmbeddedRedis();
  const { clock } = redis;
  const now = clock.now.bind(clock);
  let looks = 0;
  clock.now = () => now() + 1000 * looks++;
  const script = "local function spin() while true do end end xpcall(spin, spin)";
  assertMatch(redis.args("EVAL", script, "0"), /^-ERR Script stopped: it took longer than lua-time-limit/);
});
