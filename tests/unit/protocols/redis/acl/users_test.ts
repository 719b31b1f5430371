import { assertEquals } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";

const describe = (rules: readonly string[]) => {
  const users = new RedisProtocol().users.createDirectory(undefined);
  assertEquals(users.set("u", rules), undefined);
  return users;
};

Deno.test("Users.load() reads what save() writes", () => {
  for (
    const rules of [
      ["on", ">pw", "%R~a*", "%W~b", "&c", "+@read", "-get", "+select|0"],
      ["reset", "nopass", "allkeys", "allchannels", "+@all", "-config|set"],
      // These contain what ends a selector or a word.
      ["(~a) +get)", '("~a\\"b" +get)', '("~c\'d" &"e")', "(~x\\y)"],
      ["~(a", "~b)", '~"c', "~\xff\xa0"],
    ]
  ) {
    const users = describe(rules);
    const text = users.save();
    const others = new RedisProtocol().users.createDirectory(undefined);
    assertEquals(others.load(text), []);
    assertEquals(others.save(), text, rules.join(" "));
  }
});

Deno.test("Users.load() keeps the password of clients that name no user", () => {
  const users = new RedisProtocol().users.createDirectory("hush");
  assertEquals(users.load(encode("user al on nopass\n")), []);
  assertEquals(users.isOpen, false);
  assertEquals(users.default.accepts("hush"), true);
  assertEquals(users.load(encode("user default on nopass +@all ~* &*\n")), []);
  assertEquals(users.isOpen, true);
});

Deno.test("Users.unknownNames names commands that the datastore may have", () => {
  const users = new RedisProtocol().users.createDirectory(undefined);
  const file = encode("user al on +@all -hsetex +@search +select|0 +get +config|get\n");
  assertEquals(users.load(file).length, 1);
  assertEquals(users.load(file, true), []);
  assertEquals(users.unknownNames, ["hsetex", "@search"]);
});

Deno.test("Users.load() changes the users of connected clients in place, and deletes the others", () => {
  const users = describe([]);
  for (const name of ["al", "bo"]) users.set(name, ["on", "+@all"]);
  const al = users.find("al");
  assertEquals(users.load(encode("user al on +get\n")), []);
  assertEquals([users.find("al") === al, users.find("bo")], [true, undefined]);
  assertEquals(al!.selectors[0]!.commands.rules, ["-@all", "+get"]);
});

Deno.test("AclLog.wallOf() ignores the rounding of the wall clock, but follows an adjustment", () => {
  const { log } = describe([]);
  const read = (now: number, wall: number) => log.wallOf(10, { now: () => now, wall: () => wall });
  assertEquals([read(20, 1020), read(30.9, 1030), read(40, 9040)], [1010, 1010, 9010]);
});
