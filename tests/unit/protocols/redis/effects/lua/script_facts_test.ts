import { assertEquals } from "@std/assert";
import { encode } from "../../../../../../core/lib/bytes.ts";
import { CommandTable } from "../../../../../../protocols/redis/commands/command_table.ts";
import { factsOf } from "../../../../../../protocols/redis/effects/lua/script_facts.ts";

const table = new CommandTable();
const parse = (code: string) => factsOf(encode(code), table);
const keysOf = (code: string) => parse(code).keys;

Deno.test("factsOf() recognizes scripts that use only their declared keys", () => {
  const scripts = [
    "return 1",
    "while true do break; end",
    "#!lua flags=no-writes\nreturn server.call('get', KEYS[1])",
    "local key, now = KEYS[1], ARGV[1] return redis.call('ZADD', key, now, ARGV[2])",
    "for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[i], 'PX', tonumber(ARGV[1])) end",
    "for i = 1, #KEYS do redis.pcall('DEL', KEYS[i]) end",
    "return redis.call('DEL', unpack(KEYS))",
    "local call = redis.call call('RPUSH', KEYS[2], unpack(ARGV))",
    "redis.call('ZUNIONSTORE', KEYS[1], 2, KEYS[2], KEYS[3], 'WEIGHTS', ARGV[1], ARGV[2])",
    "redis.call('XREAD', 'COUNT', ARGV[1], 'STREAMS', KEYS[1], ARGV[2]) redis.call('XGROUP', 'DESTROY', KEYS[1], 'g')",
    "redis.call('TIME') redis.call('SPUBLISH', ARGV[1], 'x') -- redis.call('GET', 'other')",
    "#!lua name=l\nredis.register_function('f', function(keys, args) return redis.call('SET', keys[1], args[1]) end)",
    "local function f(k) return redis.call('GET', k[1]) end redis.register_function{function_name='f', callback=f}",
  ];
  for (const code of scripts) assertEquals(keysOf(code), "declared", code);
});

Deno.test("factsOf() notices each way to another key", () => {
  const scripts = [
    "redis.call('GET', 'name')",
    "redis.call('RENAME', KEYS[1], (KEYS[1]) .. ':old')",
    "local key = KEYS[1] if ARGV[1] then key = ARGV[1] end redis.call('GET', key)",
    "local function get(k) return redis.call('GET', k) end get(KEYS[1]) get(ARGV[1])",
    "local function get(k) return redis.call('GET', k) end get(KEYS[1]) pcall(get, 'x')",
    "local t = {} function t.get(k) return redis.call('GET', k) end t.get(KEYS[1])",
    "local function run(f) f('DEL', ARGV[1]) end run(redis.call)",
    "KEYS[1] = ARGV[1] redis.call('GET', KEYS[1])",
    "local all = KEYS table.insert(all, 'x') redis.call('DEL', unpack(KEYS))",
    "local rawset = rawset rawset(KEYS, 1, 'x') redis.call('GET', KEYS[1])",
    "for index in ipairs(KEYS) do redis.call('GET', index) end",
    "redis['call']('DEL', KEYS[1], unpack(ARGV))",
    "redis.call('MSET', KEYS[1], unpack(ARGV))",
    "redis.call('ZUNION', ARGV[1], KEYS[1], ARGV[2])",
    "redis.call((ARGV[1]), KEYS[1])",
    "local x x, KEYS[1] = 1, 'x' redis.call('GET', KEYS[1])",
    "local _, all = ipairs(KEYS) all[1] = 'x' redis.call('GET', KEYS[1])",
    "local function f(keys) redis.call('GET', keys[1]) end redis.register_function('f', f) f({'x'})",
    "return redis.call('PUBLISH', 'news', 1)",
    "return redis.call('KEYS', '*')",
    "return redis.call 'DBSIZE'",
    "return redis.call('SORT', KEYS[1], 'BY', ARGV[1])",
    "pcall(redis.call, 'GET', 'x')",
    "local t = {redis} t[1].call('GET', 'x')",
    "local function get() return redis.call end get()('GET', 'x')",
  ];
  for (const code of scripts) assertEquals(keysOf(code), "any", code);
});

Deno.test("factsOf() notices scripts that could get around a guard", () => {
  for (
    const code of [
      "_G.redis.call('GET', 'x')",
      "loadstring(ARGV[1])()",
      "return return",
      "local load = load",
      "do local _G end return _G",
      "for _, _G in pairs(_G) do end",
      "return getmetatable(redis).__index",
      "redis = nil",
      "--[[end of own code]] return _G",
    ]
  ) {
    assertEquals(keysOf(code), "hidden", code);
  }
});

Deno.test("factsOf() takes a script for simple only if its keys are the declared ones", () => {
  const cases = [
    ["return redis.call('INCR', KEYS[1])", true],
    ["return redis.call('SET', KEYS[1] , #KEYS)", true],
    ["return redis.call('INCR', KEYS[1] .. ':count')", false],
    ["return redis.call('INCR', KEYS[1]:upper())", false],
    ["return redis.call('INCR', KEYS[1] or ARGV[1])", false],
    ["table.insert(KEYS, ARGV[1]) return redis.call('INCR', KEYS[1])", false],
  ] as const;
  for (const [text, isSimple] of cases) assertEquals(parse(text).isSimple, isSimple, text);
});

Deno.test("factsOf() ignores comments, and words that only look like Lua's or Redis' own", () => {
  const code = "return redis.call('RPUSH', KEYS[1], ARGV[1])";
  const additions = [
    "--[[ safe under load; for redis, select, publish or setresp; return redis.call('DEL', 'x') ]]",
    "local note = 'load a copy for _G'",
    "local job = {load = 1} job.load = job.load + 1",
    "local load = tonumber(ARGV[2]) if load > 1 then return end",
  ];
  for (const added of additions) assertEquals(parse(`${added} ${code}`), parse(code), added);
});

Deno.test("factsOf() expects any database of a script that computes its commands", () => {
  for (const name of ["ARGV[1]", "'select'", "'move'", "'copy'"]) {
    assertEquals(parse(`redis.call(${name}, 1)`).selects, true, name);
  }
});

Deno.test("factsOf() finds the functions of a library, and the flags that it doesn't compute", () => {
  const { functions } = parse(`#!lua name=l
    -- redis.register_function('gone', f)
    redis.register_function('Plain', f)
    redis.register_function{function_name='reads', callback=f, flags={'no-writes'}}
    redis.register_function{function_name='computed', callback=f, flags=flags}
    add{function_name='passed', callback=f}`);
  assertEquals(Object.fromEntries(functions), {
    plain: [],
    reads: ["no-writes"],
    computed: undefined,
    passed: undefined,
  });
});
