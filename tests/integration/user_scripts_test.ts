/** Scripts and functions run with the rights of the user that calls them. */
import { assertEquals, assertMatch } from "@std/assert";
import { testOnAllLayouts } from "../support/framework_nodes.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { type Args, RespClient } from "../support/resp_client.ts";

/** Matches a denial in the wording of Redis 7.0, which some layouts have, or of later versions. */
const denial = (old: string, current: string) =>
  new RegExp(`^ERR (The user executing the script can't ${old}|ACL failure in script: ${current})`);
const noCommand = denial("run this command or subcommand", "User s has no permissions to run the 'incr' command");
const noKey = denial(
  "access at least one of the keys mentioned in the command arguments",
  "No permissions to access a key",
);
const noChannel = denial("publish to the channel mentioned in the command", "No permissions to access a channel");

const library = `#!lua name=lib
local function get(keys, args) return redis.call('GET', args[1]) end
redis.register_function('get', get)
redis.register_function{function_name='put', callback=function(keys, args) return redis.call('SET', keys[1], args[1]) end}
local function set(keys) return redis.call('SET', keys[1], 'written') end
redis.register_function{function_name='peek', callback=set, flags={'no-writes'}}
redis.register_function{function_name='computed', callback=set, flags={'no-' .. 'writes'}}
local function count(keys) return redis.call('PFCOUNT', keys[1]) end
redis.register_function{function_name='count', callback=count, flags={'no-writes'}}`;

/** Ways to the library of the datastore. */
const escapes = [
  "return _G.redis.call('GET','{u}secret')",
  'return loadstring(\'return redis.call("GET","{u}secret")\')()',
  "return getfenv(0).redis.call('GET','{u}secret')",
  ",redis return server.call('GET','{u}secret')",
  ".x return redis.call('GET','{u}secret')",
  "end return redis.call('GET','{u}secret') --",
  "return getmetatable(redis).__index.call('GET','{u}secret')",
  "return redis.call('get get', '{u}secret')",
  "local f=redis.pcall return f('GET','{u}secret')",
  "return redis.call('EVAL', \"return redis.call('GET','{u}secret')\", 0)",
  "return redis.call('SORT','{u}list','BY','nosort','GET','{u}s*')",
];

testOnAllLayouts("scripts of users", {
  "run with the rights of their caller": async ([port]) => {
    using admin = await RespClient.connect(port);
    await admin.call("ACL", "LOG", "RESET");
    await admin.call("ACL", "SETUSER", "s", "on", ">pw", "~{u}a*", "%R~{u}r?[x-z]", "&c*", "+@all", "-incr");
    await admin.call("SET", "{u}a1", "1");
    await admin.call("SET", "{u}r1y", "2");
    await admin.call("SET", "{u}secret", "hush");
    await admin.call("RPUSH", "{u}a:list", "ecret");
    using client = await RespClient.connect(port);
    await client.call("AUTH", "s", "pw");
    // The key decides which node runs the script.
    const run = async (code: string) =>
      (await client.call("EVAL", code, "1", "{u}a1")).text.replace(/(?<! in) script: .*/, "");
    assertEquals(await run("return redis.call('GET', KEYS[1])"), "1");
    assertEquals(await run("return redis.call('get', '{u}r1y')"), "2");
    assertMatch(await run("return redis.call('SET', '{u}r1y', 1)"), noKey);
    assertMatch(await run("return redis.call('GET', '{u}secret')"), noKey);
    assertMatch(await run("return redis.call('INCR', KEYS[1])"), noCommand);
    assertMatch(await run("return redis.pcall('INCR', KEYS[1]).err"), noCommand);
    assertMatch(await run("return redis.call('PUBLISH', 'd', 1)"), noChannel);
    assertMatch(await run("return redis.call('MGET', '{u}a1', '{u}secret')"), noKey);
    assertEquals(await run("return redis.call('BITFIELD', '{u}r1y', 'GET', 'u8', 0) and 1"), "1");
    assertMatch(await run("return redis.call('ZUNIONSTORE', '{u}a2', 2, '{u}a3', '{u}secret')"), noKey);
    assertEquals(
      await run("return redis.call('SET', KEYS[1], ARGV[1] or 5) and redis.call('GET', KEYS[1])"),
      "5",
    );
    assertEquals(await run("return tostring(redis.acl_check_cmd('GET', '{u}secret'))"), "false");
    assertEquals(await run("return tostring(redis.acl_check_cmd('GET', '{u}a'))"), "true");
    for (const escape of escapes) assertMatch(await run(escape), /^(ERR|NOPERM)/, escape);
    const [entry] = (await admin.call("ACL", "LOG")).items!;
    assertEquals(entry!.items!.slice(2, 6).map(({ text }) => text), ["reason", "key", "context", "lua"]);
  },

  "run by their hash and as functions, too": async ([port]) => {
    using admin = await RespClient.connect(port);
    await admin.call("SET", "{u}a1", "1");
    const code = "return redis.call('GET', KEYS[1] or '{u}secret')";
    const hash = (await admin.call("SCRIPT", "LOAD", code)).text;
    assertEquals((await admin.call("FUNCTION", "LOAD", "REPLACE", library)).text, "lib");
    using client = await RespClient.connect(port);
    await client.call("AUTH", "s", "pw");
    assertEquals((await client.call("EVALSHA", hash, "1", "{u}a1")).text, "1");
    assertMatch(
      (await client.call("EVALSHA", hash, "0")).text,
      new RegExp(`${noKey.source} script: (${hash}, )?on @user_script:1.$`),
    );
    assertMatch((await client.call("EVALSHA", hash.replace(/./g, "a"), "0")).text, /^NOSCRIPT/);
    assertEquals((await client.call("FCALL", "put", "1", "{u}a1", "7")).text, "OK");
    assertEquals((await client.call("FCALL", "get", "1", "{u}a1", "{u}a1")).text, "7");
    assertMatch((await client.call("FCALL", "get", "1", "{u}a1", "{u}secret")).text, noKey);
  },

  "keep the flags of functions": async ([port]) => {
    using client = await RespClient.connect(port);
    await client.call("AUTH", "s", "pw");
    for (const name of ["peek", "computed", "count"]) {
      assertMatch(
        (await client.call("FCALL", name.toUpperCase(), "1", "{u}a1")).text,
        new RegExp(`^ERR Write commands are not allowed from read-only scripts. script: ${name}, on @user_function`),
      );
    }
    assertMatch(
      (await client.call("FCALL_RO", "get", "1", "{u}a1", "{u}a1")).text,
      /^ERR Can not execute a script with/,
    );
    assertEquals((await client.call("GET", "{u}a1")).text, "7");
  },

  "lose only the functions that are removed": async ([port]) => {
    using client = await RespClient.connect(port);
    await client.call("AUTH", "s", "pw");
    const call = async (name: string) => (await client.call("FCALL", name, "1", "{u}a1", "{u}a1")).text;
    for (const name of ["old", "new"]) {
      await client.call(
        "FUNCTION",
        "LOAD",
        "REPLACE",
        `#!lua name=other\nredis.register_function('${name}', function() return 1 end)`,
      );
      assertEquals(await call(name), "1");
    }
    assertMatch(await call("old"), /^ERR Function not found/);
    await client.call("FUNCTION", "DELETE", "other");
    assertMatch(await call("new"), /^ERR Function not found/);
    assertEquals(await call("get"), "7");
  },

  "run with these rights in transactions": async ([port]) => {
    using client = await RespClient.connect(port);
    await client.call("AUTH", "s", "pw");
    await client.call("MULTI");
    await client.call("SET", "{u}a1", "9");
    await client.call("EVAL", "return redis.call('GET', '{u}secret')", "1", "{u}a1");
    await client.call("EVAL", "return redis.call('GET', '{u}a1')", "1", "{u}a1");
    const replies = (await client.call("EXEC")).items!;
    assertMatch(replies[1]!.text, new RegExp(`${noKey.source}[^{]*$`));
    assertEquals(replies[2]!.text, "9");
  },
});

testWith(
  [REFERENCE],
  "the embedded engine gives a user's scripts the replies and the ACL LOG of Redis",
  async () => {
    await using server = await startRedis(REDIS_8_8);
    await using node = await startEmbeddedNode();
    const commands = [
      "GET a",
      "GET r",
      "SET r 1",
      "GET é",
      "INCR a",
      "INCR n",
      "PUBLISH c 1",
      "PUBLISH d 1",
      "OBJECT FREQ a",
      "SORT a BY w*",
      "SELECT 0",
      "SELECT 1",
      "NOPE",
    ];
    const calls = [
      "redis.call(",
      "redis.pcall(",
      "select(2, pcall(redis.call, ",
      "redis.acl_check_cmd(",
      "_G.redis.call(",
    ];
    const requests: Args[] = [
      [
        "ACL",
        "SETUSER",
        "s",
        "on",
        ">pw",
        "~a*",
        "%R~r",
        "&c",
        "+@all",
        "-incr",
        "-object|freq",
        "-select",
        "+select|0",
        "(+incr ~n)",
      ],
      ["AUTH", "s", "pw"],
      ...calls.flatMap((call) => {
        const code = `\nlocal reply = ${call}unpack(ARGV))${call.startsWith("select") ? ")" : ""} return reply`;
        return commands.map((command) => ["EVAL", code, 0, ...command.split(" ")]);
      }),
      [
        "FUNCTION",
        "LOAD",
        "#!lua name=l\nlocal n = 0 redis.register_function('c' .. 1, function() n = n + 1 return n end)",
      ],
      ["FCALL", "c1", 0],
      ["FCALL", "c1", 0],
      ['eval["s",["~*","+@all"]]', "return 1", 0],
      ["MULTI"],
      ["EVAL_RO", "redis.call('SET', 'x', 1)", 0],
      ["EXEC"],
    ];
    const [actual, expected] = await Promise.all([node, server].map(async ({ port }) => {
      using client = await RespClient.connect(port);
      const replies = (await client.pipeline(requests)).map(({ raw }) => new TextDecoder().decode(raw));
      const log = (await client.call("ACL", "LOG", 100)).items!;
      return [...replies, ...log.map(({ items }) => items!.slice(0, 10).map(({ text }) => text).join(" ")).sort()];
    }));
    assertEquals(actual, expected);
  },
);

Deno.test("a user's script can leave no code behind for the scripts of others", async () => {
  await using node = await startEmbeddedNode();
  using admin = await RespClient.connect(node.port);
  using client = await RespClient.connect(node.port);
  await client.pipeline([["ACL", "SETUSER", "s", "on", ">pw", "+eval"], ["AUTH", "s", "pw"]]);
  for (const name of ["newproxy", "getfenv", "setfenv"]) {
    assertMatch((await client.call("EVAL", `return type(${name})`, 0)).text, /nonexistent global variable/);
    assertEquals((await admin.call("EVAL", `return type(${name})`, 0)).text, "function");
  }
});
