import { assert, assertEquals } from "@std/assert";
import { bulks, RedisAnswers } from "../../../../support/redis_answers.ts";
import { fromLatin1, parseReply, type RespValue } from "../../../../support/resp_value.ts";
import { globPattern } from "../../../../../protocols/redis/answers/commands.ts";

function items(reply: string): readonly RespValue[] {
  const bytes = fromLatin1(reply);
  return parseReply(bytes, 0, bytes.length)!.items!;
}

Deno.test("COMMAND, COUNT and LIST have the same commands, without refused ones; LIST also has subcommands", () => {
  const client = new RedisAnswers();
  const listed = items(client.line("COMMAND LIST")).map(({ text }) => text);
  assertEquals(listed.length, new Set(listed).size);
  assert(listed.includes("config|get") && !listed.includes("script|debug"));
  const names = listed.filter((name) => !name.includes("|"));
  assertEquals(client.line("COMMAND COUNT"), `:${names.length}\r\n`);
  assertEquals(items(client.line("COMMAND")).map((row) => row.items![0]!.text), names);
  for (const name of ["get", "mget", "blpop", "zadd", "client", "hello", "subscribe", "publish"]) {
    assert(names.includes(name), name);
  }
  for (const name of ["migrate", "replicaof", "(unknown)"]) assert(!names.includes(name), name);
});

Deno.test("COMMAND LIST filters by pattern, category and module", () => {
  const client = new RedisAnswers();
  assertEquals(client.line("COMMAND LIST FILTERBY PATTERN HGETAL?"), bulks("hgetall"));
  assertEquals(client.line("COMMAND LIST FILTERBY MODULE x"), "*0\r\n");
  assert(items(client.line("COMMAND LIST FILTERBY ACLCAT hash")).every(({ text }) => /^h/.test(text)));
  assertEquals(client.line("COMMAND LIST FILTERBY x y"), "-ERR syntax error\r\n");
  assertEquals(client.line("COMMAND LIST x"), "-ERR syntax error\r\n");
});

Deno.test("COMMAND INFO describes a command as Redis does, but no stand-ins", () => {
  const client = new RedisAnswers();
  const [get, none, standIn] = items(client.line("COMMAND INFO GET nosuch (unknown)"));
  assertEquals(get!.items!.slice(0, 2).map(({ text }) => text), ["get", "2"]);
  assertEquals(get!.items!.slice(3, 6).map(({ text }) => text), ["1", "1", "1"]);
  assertEquals([none!.type, standIn!.type], ["$-1", "$-1"]);
});

Deno.test("COMMAND GETKEYS returns the keys of the nested request", () => {
  const client = new RedisAnswers();
  for (
    const [line, keys] of [
      ["MSET a 1 b 2", ["a", "b"]],
      ["ZUNIONSTORE d 2 a b WEIGHTS 1 2", ["d", "a", "b"]],
      ["XREAD COUNT 2 STREAMS s t 0 0", ["s", "t"]],
      ["EVAL x 2 a b c", ["a", "b"]],
      ["SORT l BY w STORE d", ["l", "d"]],
      ["OBJECT ENCODING k", ["k"]],
    ] as const
  ) assertEquals(client.line(`COMMAND GETKEYS ${line}`), bulks(...keys), line);
  for (
    const [line, error] of [
      ["PING x", "The command has no key arguments"],
      ["GET a b", "Invalid number of arguments specified for command"],
      ["NOSUCH a", "Invalid command specified"],
      ["ZUNION 3 a b", "Invalid arguments specified for command"],
      ["ZUNIONSTORE d 0 a", "Invalid arguments specified for command"],
    ]
  ) assertEquals(client.line(`COMMAND GETKEYS ${line}`), `-ERR ${error}\r\n`);
});

Deno.test("COMMAND GETKEYSANDFLAGS says how the options of SET and BITFIELD use the key", () => {
  const client = new RedisAnswers();
  for (
    const [line, flags] of [
      ["SET k v EX 5", ["OW", "update"]],
      ["SET k get GET", ["RW", "access", "update"]],
      ["SET k v IFNE old", ["RW", "update"]],
      ["SET k ifeq", ["OW", "update"]],
      ["BITFIELD k GET u8 0", ["RO", "access"]],
      ["BITFIELD k GET u8 0 SET u8 0 1", ["RW", "access", "update"]],
      ["GET k", ["RO", "access"]],
    ] as const
  ) {
    const [key] = items(client.line(`COMMAND GETKEYSANDFLAGS ${line}`));
    assertEquals(key!.items![1]!.items!.map(({ text }) => text), [...flags], line);
  }
});

Deno.test("globPattern() matches as Redis does", () => {
  for (
    const [glob, text, matches] of [
      ["*", "", true],
      ["max*", "maxclients", true],
      ["max?", "max", false],
      ["m[ao]x", "MOX", true],
      ["m[a-c]x", "mdx", false],
      ["a.c", "abc", false],
      ["\\*", "*", true],
      ["\\*", "x", false],
      ["a[b", "ab", true],
    ] as const
  ) assertEquals(globPattern(glob).test(text), matches, `${glob} and ${text}`);
});
