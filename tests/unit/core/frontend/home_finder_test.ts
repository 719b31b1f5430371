import { assertEquals } from "@std/assert";
import { HomeTable, keysOfRule } from "../../../../core/contracts/homes.ts";
import { HomeFinder, TwoHomes } from "../../../../core/frontend/home_finder.ts";
import { protocol, redisRequest } from "../../../support/redis_request.ts";

/** `homes`: by the name of a rule. One that begins with "to " is moving. */
function assertHomes(homes: Record<string, string>, cases: Record<string, string | undefined>, database = 0): void {
  const table = new HomeTable(
    Object.entries(homes).map(([name, home]) => (
      { keys: keysOfRule(name), home, isMoving: home.startsWith("to "), skipped: [], at: 1 }
    )),
  );
  const finder = new HomeFinder(protocol);
  for (const [command, expected] of Object.entries(cases)) {
    const found = finder.find(Object.assign(redisRequest(...command.split(" ")), { database }), table);
    const text = found instanceof TwoHomes ? `${found.first.home} and ${found.second.home}` : found?.home;
    assertEquals(text, expected, command);
  }
}

const prefixes = { "prefix e": "eu", "prefix f": "eu", "prefix u": "us", "prefix m": "to ap" };

Deno.test("HomeFinder.find() looks at keys, and not at other arguments", () => {
  assertHomes(prefixes, {
    "GET e1": "eu",
    "SET x u1": undefined,
    "MSET x u1 e1 u2": "eu",
    "OBJECT ENCODING u1": "us",
    "BLPOP x u1 0": "us",
    "XREAD STREAMS x e1 0 0": "eu",
    "EVAL return 1 e1 u1": "eu",
    "SORT x STORE u1": "us",
    "PUBLISH e1 u1": undefined,
  });
});

Deno.test("HomeFinder.find() refuses two homes, but not two rules with one home", () => {
  assertHomes(prefixes, { "MGET e1 x f1": "eu", "MGET e1 x u1 f1": "eu and us", "RENAME u1 e1": "us and eu" });
});

Deno.test("HomeFinder.find() returns a moving rule in place of the others", () => {
  assertHomes(prefixes, { "MGET e1 m1": "to ap", "MGET m1 e1 u1": "to ap", "MGET x m1": "to ap" });
});

Deno.test("HomeFinder.find() gives each key the rule of its own database", () => {
  const homes = { "db 0": "eu", "db 1": "us", "prefix a": "ap" };
  assertHomes(homes, { "GET x": "eu", "MOVE x 1": "eu and us", "MOVE x 2": "eu", "COPY a1 a2 DB 1": "ap" });
  assertHomes(homes, { "GET x": undefined, "MOVE x 1": "us", "COPY x y DB 0": "eu" }, 2);
});

Deno.test("HomeFinder.find() runs a script without keys at the home of its whole database", () => {
  assertHomes({ "db 0": "eu", "prefix e": "eu" }, { "EVAL return 0": "eu" });
  assertHomes({ "db 0": "eu", "prefix u": "us" }, { "EVAL return 0": undefined, "EVAL return 1 u1": "us" });
});

Deno.test("HomeFinder.find() gives flushes the homes of all their keys, and reads of all keys none", () => {
  assertHomes({ "db 0": "eu", "db 1": "us" }, {
    "FLUSHDB": "eu",
    "FLUSHALL": "eu and us",
    "SWAPDB 1 2": "us",
    "SWAPDB 0 1": "eu and us",
    "SWAPDB 2 3": undefined,
    "SCAN 0": undefined,
    "KEYS *": undefined,
    "DBSIZE": undefined,
  });
  assertHomes({ "prefix e": "eu" }, { "FLUSHDB": "eu" }, 5);
});
