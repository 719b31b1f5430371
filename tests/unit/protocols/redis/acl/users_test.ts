import { assertEquals } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { RedisProtocol } from "../../../../../protocols/redis/mod.ts";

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
