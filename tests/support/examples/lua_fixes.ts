/**
 * Scripts whose replies depend on a change that Redis has made to Lua, or on 64-bit integers. Each has the reply of
 * Redis 8.8, or for an error a part of it. None changes anything.
 */
export const luaFixes: readonly (readonly [script: string, reply: string])[] = [
  // The order of long keys shows that they have Redis' hash.
  [
    "local t, order = {}, '' for i = 1, 9 do t[i .. ('x'):rep(99)] = i end " +
    "for _, i in pairs(t) do order = order .. i end return order",
    "769813254",
  ],

  ["return {unpack({1, 2, 3}, 0, 2147483647)}", "too many results to unpack"],
  ["return {unpack({1, 2, 3}, -2, 2147483647)}", "too many results to unpack"],
  ["return {unpack({1, 2, 3}, -2147483648, -1)}", "too many results to unpack"],
  ["return {unpack({1, 2, 3}, -2147483648, 2147483647)}", "too many results to unpack"],
  ["return select('#', unpack({1, 2, 3}, -2147483648, -2147483646))", "3"],
  ["return select('#', unpack({1, 2, 3}, 2147483646, 2147483647))", "2"],
  ["return {unpack({1, 2, 3}, 1, -1)}", "[]"],

  [
    "return string.format('%d %i %5d|%-5d|%05d', 1700000000123, -2^53, 7, 7, -7.9)",
    "1700000000123 -9007199254740992     7|7    |-0007",
  ],
  [
    "return string.format('%x %X %o %u', 2^40 + 255, 2^32, 2^33, 2^63)",
    "100000000ff 100000000 100000000000 9223372036854775808",
  ],
  ["return string.format('%x %d %c%s', -1, 2^63, 65, 'b')", "ffffffffffffffff -9223372036854775808 Ab"],
  ["return #string.format('%99.99f%99.99d', -1e308, 1)", "509"],
  ["return string.format('%100d', 1)", "invalid format (width or precision too long)"],
  [
    "return {tonumber('ffffffffff', 16), tonumber(' 777777777777 ', 8), tonumber('z', 36)}",
    "[1099511627775 68719476735 35]",
  ],
  [
    "return {tostring(tonumber(('f'):rep(20), 16)), tostring(tonumber('-1', 2)), tostring(tonumber('2', 2))}",
    "[1.844674407371e+19 1.844674407371e+19 nil]",
  ],
  ["return {('abc'):sub(2, 2^40), ('abc'):sub(2^31), ('abc'):sub(-2^40), ('abc'):byte(3, 2^53)}", '[bc "" abc 99]'],
  ["return {('abc'):sub(2, math.huge), ('abc'):sub(2^63), ('abc'):sub(2, 0/0)}", '["" abc ""]'],
  ["return #string.format('%c%c', 2^31, 2^40)", "0"],
  ["return ('a'):rep(9000):byte(1, -1)", "string slice too long"],
  ["return #('a'):rep(-1)", "0"],

  ["local sep = ('='):rep(1e5) return loadstring('return [' .. sep .. '[x]' .. sep .. ']')()", "x"],
  ["return select(2, loadstring('return [==x'))", `[string "return [==x"]:1: invalid long string delimiter near '[=='`],
  ["return type(loadstring(string.dump(function() end)))", "nil"],
  [
    "local code = string.dump(function() end) return type(load(function() local c = code code = nil return c end))",
    "nil",
  ],
  [
    "local parts = {'error(', '\"x\")'} local function read() collectgarbage() return table.remove(parts, 1) end " +
    "return select(2, pcall(load(read)))",
    "(load):1: x",
  ],
  ["local function f() return 1 + f() end return f()", "stack overflow"],
  ["local function f() return ('a'):gsub('a', f) end return f()", "C stack overflow"],
  ["local function f() return coroutine.wrap(f)() end return f()", "C stack overflow"],
  ["return select(2, loadstring('return ' .. ('('):rep(1000), '=x'))", "x:1: chunk has too many syntax levels"],
  ["error({})", "ERR unknown error"],

  ["table.insert(redis, 'x')", "Attempt to modify a readonly table"],
  ["table.insert(_G, 5, 'x')", "Attempt to modify a readonly table"],
  ["rawset(cjson, 'encode', 1)", "Attempt to modify a readonly table"],
  ["setmetatable(string, {})", "Attempt to modify a readonly table"],
  ["getmetatable('').__index = {}", "Attempt to modify a readonly table"],
  ["table.insert(nil, 1)", "user_script:1: bad argument #1 to 'insert' (table expected, got nil)"],
  ["setmetatable(1, {})", "user_script:1: bad argument #1 to 'setmetatable' (table expected, got number)"],
  [
    "for _, v in pairs({1, true, pairs, coroutine.create(function() end), cjson.null}) do " +
    "assert(getmetatable(v) == nil) end return type(getmetatable(nil))",
    "nil",
  ],

  ["return bit.tohex(65535, -2147483648)", "0000FFFF"],
  ["return struct.pack('>I2147483648', 1)", "integral size overflow"],
  ["return struct.pack('i33', 1)", "integral size 33 is larger than limit of 32"],
  ["return struct.unpack('b', 'abc', 0)", "offset must be 1 or greater"],
  ["return struct.unpack('b', 'abc', 2^31)", "data string too short"],
  ["return struct.unpack('bc0', '\\255a')", "data string too short"],
  ["return struct.unpack('dc0', struct.pack('d', 0/0))", "data string too short"],
  ["return cmsgpack.unpack('\\219\\255\\255\\255\\255a')", "Missing bytes in input"],
  ["return cmsgpack.unpack('\\221\\255\\255\\255\\255\\1')", "Missing bytes in input"],
  ["return cmsgpack.unpack(('\\1'):rep(9000))", "stack overflow"],
  ["return #cmsgpack.pack(unpack({('a'):rep(3000):byte(1, -1)}))", "3000"],
  ["local t = {} t[1] = t return #cmsgpack.pack(t)", "17"],
  ["local t = {} t[1] = t return cjson.encode(t)", "excessive nesting (1001)"],
  ["return cjson.decode(('['):rep(2000))", "too many nested data structures (1001)"],

  ["local c = cjson.new() c.encode_number_precision(2) return {c.encode(1.234), cjson.encode(1.234)}", "[1.2 1.234]"],
  ["return {cjson.new().encode_sparse_array(true, nil, 5)}", "[1 2 5]"],
  ["return cjson.encode(cjson.decode('[[]]'))", "[{}]"],
  [
    "local c = cjson.new() c.decode_array_with_array_mt(true) return c.encode(c.decode('{\"a\":[[],1]}'))",
    '{"a":[[],1]}',
  ],
  ["return cjson.encode(setmetatable({}, {__is_cjson_array = true}))", "[]"],
  [
    "local c = cjson.new() c.decode_array_with_array_mt(true) getmetatable(c.decode('[]')).__is_cjson_array = false",
    "Attempt to modify a readonly table",
  ],
];

/** The examples with another reply than expected. `replies` has one for each, in the format of `EmbeddedRedis`. */
export function wrongReplies(replies: readonly string[]): { script: string; expected: string; reply: string }[] {
  return luaFixes.map(([script, expected], i) => ({ script, expected, reply: replies[i]! }))
    .filter(({ expected, reply }) => reply !== expected && !(reply.startsWith("-ERR") && reply.includes(expected)));
}
