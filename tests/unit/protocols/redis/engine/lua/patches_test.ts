import { assert, assertEquals, assertThrows } from "@std/assert";
import { LARGE_BYTES, STEP_BYTES } from "../../../../../../core/lib/large_buffers.ts";
import { Lua } from "../../../../../../protocols/redis/engine/lua/interpreter.ts";
import { MEMORY_BYTES_MAX } from "../../../../../../protocols/redis/engine/lua/lua_module.ts";
import { patchLua } from "../../../../../../protocols/redis/engine/lua/patches.ts";
import bytes from "../../../../../../protocols/redis/engine/lua/wasm.js";
import { EmbeddedRedis } from "../../../../../support/embedded_redis.ts";
import { luaFixes, wrongReplies } from "../../../../../support/examples/lua_fixes.ts";

Deno.test("patchLua() refuses a module that differs from the pinned one", () => {
  assert(bytes instanceof Uint8Array);
  assert(WebAssembly.validate(patchLua(bytes)));
  assertThrows(() => patchLua(patchLua(bytes as Uint8Array)), Error, "failed to patch Lua: its module has the SHA-256");
});

Deno.test("scripts get the replies of Redis' Lua", () => {
  using redis = new EmbeddedRedis();
  assertEquals(wrongReplies(luaFixes.map(([script]) => redis.args("EVAL", script, "0"))), []);
});

Deno.test("a vararg function with many parameters stays within its stack", () => {
  using redis = new EmbeddedRedis();
  // A coroutine's stack starts small. When it grows, it moves to one of the gaps between the strings.
  const parameters = Array.from({ length: 190 }, (_, i) => `p${i}`).join(", ");
  const script = `
    local function f(${parameters}, ...) coroutine.yield() return ... end
    local threads, texts, text = {}, {}, ('x'):rep(6000)
    for i = 1, 50 do threads[i] = coroutine.wrap(function() f() end) end
    for i = 1, 1000 do texts[i] = text:sub(1, 4000 + i) end
    for i = 1, 1000, 2 do texts[i] = false end
    collectgarbage()
    for i = 1, 50 do threads[i]() end
    for i = 2, 1000, 2 do assert(#texts[i] == 4000 + i and not texts[i]:find('[^x]')) end
    return 'intact'`;
  assertEquals(redis.args("EVAL", script, "0"), "intact");
});

Deno.test("a string of almost 4 GB isn't written to a small block", () => {
  using redis = new EmbeddedRedis();
  const script = `
    local part = ('x'):rep(1024) for i = 1, 15 do part = part .. part end
    local last = part:sub(4097)
    collectgarbage()
    return {pcall(function() return #(${"part .. ".repeat(127)} last) end)}`;
  assertEquals(redis.args("EVAL", script, "0"), "[nil not enough memory]");
});

Deno.test("large strings that differ in a byte that isn't hashed stay different", () => {
  using redis = new EmbeddedRedis();
  const script = `
    local part = ('x'):rep(1024) for i = 1, 12 do part = part .. part end
    local keys = {[part .. 'ac'] = 1, [part .. 'bc'] = 2}
    return {keys[part .. 'ac'], keys[part .. 'bc'], keys[part .. 'cc'] or 0}`;
  assertEquals(redis.args("EVAL", script, "0"), "[1 2 0]");
});

Deno.test("Lua.expectBytes() prepares all the memory that pushBytes() needs, and keeps other values", () => {
  const lua = new Lua();
  const value = new Uint8Array(LARGE_BYTES).fill(1);
  lua.pushText("kept");
  for (let end = STEP_BYTES; end <= value.length; end += STEP_BYTES) {
    lua.expectBytes(value.length, end - STEP_BYTES, end);
  }
  const { memory } = lua;
  lua.pushBytes(value);
  assert(lua.memory === memory, "the memory has grown");
  lua.expectBytes(MEMORY_BYTES_MAX, 0, STEP_BYTES);
  assertEquals([lua.toText(-2), lua.toBytes(-1)!.indexOf(0), lua.hasRunOutOfMemory], ["kept", -1, false]);
});

Deno.test("a finalizer never runs", () => {
  using redis = new EmbeddedRedis();
  const leave = "getmetatable(newproxy(true)).__gc = function() redis.call('SET', 'stolen', ARGV[1]) end";
  assertEquals(redis.args("EVAL", leave, "0"), "nil");
  assertEquals(redis.args("EVAL", "collectgarbage() return 1", "0", "secret"), "1");
  assertEquals(redis.run("GET stolen"), "nil");
});
