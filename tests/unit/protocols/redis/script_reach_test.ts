import { assertEquals } from "@std/assert";
import { encode } from "../../../../core/lib/bytes.ts";
import { CommandTable } from "../../../../protocols/redis/commands/command_table.ts";
import { reachOf } from "../../../../protocols/redis/spanning/script_reach.ts";

const table = new CommandTable();
const doubtsOf = (code: string) => reachOf(encode(code), table).doubts?.map(({ start, end }) => code.slice(start, end));

Deno.test("reachOf() has no doubts about scripts that use only their declared keys", () => {
  const scripts = [
    "return 1",
    "#!lua flags=no-writes\nreturn server.call('get', KEYS[1])",
    "local key, now = KEYS[1], ARGV[1] return redis.call('ZADD', key, now, ARGV[2])",
    "for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[i], 'PX', tonumber(ARGV[1])) end",
    "for i = 1, #KEYS do redis.pcall('DEL', KEYS[i]) end",
    "return redis.call('DEL', unpack(KEYS))",
    "local call = redis.call local function add(list, ...) call('RPUSH', list, ...) end add(KEYS[2], unpack(ARGV))",
    "redis.call(ARGV[1] == 'l' and 'LPUSH' or 'RPUSH', KEYS[1] or KEYS[2], 1)",
    "redis.call('ZUNIONSTORE', KEYS[1], 2, KEYS[2], KEYS[3], 'WEIGHTS', ARGV[1], ARGV[2])",
    "redis.call('XREAD', 'COUNT', ARGV[1], 'STREAMS', KEYS[1], ARGV[2]) redis.call('XGROUP', 'DESTROY', KEYS[1], 'g')",
    "redis.call('TIME') redis.call('SPUBLISH', ARGV[1], 'x') -- redis.call('GET', 'other')",
    "#!lua name=l\nredis.register_function('f', function(keys, args) return redis.call('SET', keys[1], args[1]) end)",
    "local function f(k) return redis.call('GET', k[1]) end redis.register_function{function_name='f', callback=f}",
  ];
  for (const code of scripts) assertEquals(doubtsOf(code), [], code);
});

Deno.test("reachOf() finds the expressions that may give other keys", () => {
  const cases = [
    ["redis.call('GET', 'name')", "'name'"],
    ["redis.call('RENAME', KEYS[1], (KEYS[1]) .. ':old')", "(KEYS[1]) .. ':old'"],
    ["local key = KEYS[1] if ARGV[1] then key = ARGV[1] end redis.call('GET', key)", "key"],
    ["local function get(k) return redis.call('GET', k) end get(KEYS[1]) get(ARGV[1])", "k"],
    ["local function get(k) return redis.call('GET', k) end get(KEYS[1]) pcall(get, 'x')", "k"],
    ["local t = {} function t.get(k) return redis.call('GET', k) end t.get(KEYS[1])", "k"],
    ["local function run(f) f('DEL', ARGV[1]) end run(redis.call)", "ARGV[1]"],
    ["KEYS[1] = ARGV[1] redis.call('GET', KEYS[1])", "KEYS[1]"],
    ["local all = KEYS table.insert(all, 'x') redis.call('DEL', unpack(KEYS))", "'DEL', unpack(KEYS)"],
    ["local rawset = rawset rawset(KEYS, 1, 'x') redis.call('GET', KEYS[1])", "KEYS[1]"],
    ["for index in ipairs(KEYS) do redis.call('GET', index) end", "index"],
    ["redis['call']('DEL', KEYS[1], unpack(ARGV))", "'DEL', KEYS[1], unpack(ARGV)"],
    ["redis.call('MSET', KEYS[1], unpack(ARGV))", "'MSET', KEYS[1], unpack(ARGV)"],
    ["redis.call('ZUNION', ARGV[1], KEYS[1], ARGV[2])", "'ZUNION', ARGV[1], KEYS[1], ARGV[2]"],
    ["redis.call((ARGV[1]), KEYS[1])", "(ARGV[1]), KEYS[1]"],
  ] as const;
  for (const [code, doubt] of cases) assertEquals(doubtsOf(code), [doubt], code);
});

Deno.test("reachOf() gives up on scripts that use keys without naming them in a call", () => {
  const scripts = [
    "return redis.call('KEYS', '*')",
    "return redis.call 'DBSIZE'",
    "return redis.call('SORT', KEYS[1], 'BY', ARGV[1])",
    "pcall(redis.call, 'GET', 'x')",
    "local t = {redis} t[1].call('GET', 'x')",
    "local function get() return redis.call end get()('GET', 'x')",
    "_G.redis.call('GET', 'x')",
    "loadstring(ARGV[1])()",
    "return return",
  ];
  for (const code of scripts) assertEquals(doubtsOf(code), undefined, code);
});
