/** Scripts that need a real Redis to compare with, or too much memory for the quick run. */
import { assertEquals, assertMatch } from "@std/assert";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { luaFixes, wrongReplies } from "../support/examples/lua_fixes.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import type { RespValue } from "../support/resp_value.ts";
import { runTool } from "../support/run_tool.ts";

/** Formats a reply as `EmbeddedRedis` does. */
function show({ type, text, items }: RespValue): string {
  if (items !== undefined) return `[${items.map(show).join(" ")}]`;
  if (type === "$" && text === "") return '""';
  return type === "-" ? `-${text}` : text;
}

testWith(["redis-server-8.8"], "the examples of Lua's fixes have the replies of Redis", async () => {
  await using server = await startRedis({ program: "redis-server-8.8" });
  using client = await RespClient.connect(server.port);
  const replies = await client.pipeline(luaFixes.map(([script]) => ["EVAL", script, 0]));
  assertEquals(wrongReplies(replies.map(show)), []);
});

Deno.test("what a script builds from many references to one value has a limit", () => {
  using redis = new EmbeddedRedis();
  const many = "local s = ('x'):rep(1024) for i = 1, 14 do s = s .. s end local t = {} for i = 1, 7000 do t[i] = s end";
  const cases: readonly (readonly [code: string, error: RegExp])[] = [
    ["cmsgpack.pack(t)", /not enough memory/],
    ["struct.pack(('s'):rep(#t), unpack(t))", /not enough memory/],
    ["cjson.encode(t)", /not enough memory/],
    ["redis.call('RPUSH', 'list', unpack(t))", /^-ERR the command is larger than 536870912 bytes/],
    ["t", /^-ERR the reply of the script is larger than 536870912 bytes$/],
  ];
  for (const [code, error] of cases) assertMatch(redis.args("EVAL", `${many} return ${code}`, "0"), error);
  assertEquals(redis.args("EVAL", "return 1", "0"), "1");
});

Deno.test("a program that embeds the sources runs scripts only with the fixes, which need a flag", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const root = new URL("../../", import.meta.url);
    const { imports } = JSON.parse(await Deno.readTextFile(new URL("deno.json", root)));
    await Deno.writeTextFile(`${folder}/deno.json`, JSON.stringify({ imports }));
    // Without it, Deno would ask the registry for the versions of the packages.
    await Deno.copyFile(new URL("deno.lock", root), `${folder}/deno.lock`);
    await Deno.writeTextFile(
      `${folder}/main.ts`,
      `import { EmbeddedRedis } from "${new URL("tests/support/embedded_redis.ts", root)}";
      const redis = new EmbeddedRedis();
      redis.executor.expectArgument({ command: "eval", length: 2, start: 0, end: 1 });
      console.log(redis.args("EVAL", "return string.format('%d', 2^31)", "0"));
      console.log(redis.args("FUNCTION", "LOAD", "#!lua name=lib\\nredis.register_function('f', function() end)"));
      console.log(redis.args("SET", "key", "value"));`,
    );
    const run = (flag: string) => runTool(Deno.execPath(), ["run", "-q", "--no-prompt", flag, `${folder}/main.ts`]);
    const withFlag = await run("--unstable-raw-imports");
    assertEquals(withFlag.stdout, "2147483648\nlib\nOK\n", withFlag.stderr);
    const { stdout, stderr } = await run("--allow-all");
    assertMatch(stdout, /^(-ERR scripts need Deno's flag --unstable-raw-imports; .*\n){2}OK\n$/, stderr);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
