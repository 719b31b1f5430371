import { assert, assertEquals } from "@std/assert";
import {
  definitionOf,
  describeKeys,
  homeCommand,
  type HomeRule,
  HomeTable,
  keysOfRule,
  ruleNameOf,
  ruleOf,
} from "../../../../core/contracts/homes.ts";
import { encode } from "../../../../core/lib/bytes.ts";

function rule(name: string, home: string | null, rest: Partial<HomeRule> = {}): HomeRule {
  return { keys: keysOfRule(name), home, isMoving: false, skipped: [], at: 5, ...rest };
}
const namesOf = (rules: readonly (HomeRule | undefined)[]) => rules.map((one) => one && ruleNameOf(one.keys));

Deno.test("ruleOf() reads what definitionOf() writes", () => {
  for (const name of ["all", "db 0", "db 12", "prefix all", "prefix db 1", "prefix  \xff\n"]) {
    for (const one of [rule(name, "eu"), rule(name, null, { isMoving: true, skipped: ["ap", "us"] })]) {
      assertEquals([definitionOf(one).name, ruleOf(definitionOf(one))], [name, one]);
    }
  }
});

Deno.test("definitionOf() puts the end of a move directly after its beginning", () => {
  const changes = [rule("all", "eu"), rule("all", "eu", { skipped: ["ap"] }), rule("all", "us"), rule("all", null)];
  const textsOf = (one: HomeRule) => [true, false].map((isMoving) => definitionOf({ ...one, isMoving }).value!);
  const sorted = changes.flatMap(textsOf).sort();
  for (const [begin, end] of changes.map(textsOf)) assertEquals(sorted.indexOf(end!), sorted.indexOf(begin!) + 1);
});

Deno.test("HomeTable prefers the longest prefix, then the database, then all keys", () => {
  const table = new HomeTable(["prefix a", "all", "prefix abc", "db 1", "prefix \xe9"].map((name) => rule(name, "eu")));
  const cases = [
    ["a", 0, "prefix a"],
    ["ab", 1, "prefix a"],
    ["abd", 0, "prefix a"],
    ["abc", 0, "prefix abc"],
    ["abcd", 1, "prefix abc"],
    ["\xe9t", 0, "prefix \xe9"],
    ["ba", 1, "db 1"],
    ["", 1, "db 1"],
    ["ba", 2, "all"],
  ] as const;
  for (const [key, database, name] of cases) assertEquals(namesOf([table.ofName({ key, database })]), [name], key);
});

Deno.test("HomeTable.ofKey() reads only the bytes of the key", () => {
  const [table, bytes] = [new HomeTable([rule("prefix abc", "eu")]), encode("xabcd")];
  const found = [[1, 4], [1, 3], [1, 1], [0, 4]].map(([start, end]) => table.ofKey(bytes, start!, end!, 0));
  assertEquals(namesOf(found), ["prefix abc", undefined, undefined, undefined]);
});

Deno.test("HomeTable has a rule until its removal has ended", () => {
  const table = new HomeTable([rule("all", "eu"), rule("prefix a", null), rule("prefix b", null, { isMoving: true })]);
  assertEquals(namesOf(["a", "b"].map((key) => table.ofName({ key, database: 0 }))), ["all", "prefix b"]);
  assert(!new HomeTable([rule("db 1", null)]).hasDatabaseRule && new HomeTable([rule("db 1", "eu")]).hasDatabaseRule);
});

Deno.test("HomeTable.within() returns the rules that can apply in some databases", () => {
  const table = new HomeTable(["all", "db 1", "db 2", "prefix a"].map((name) => rule(name, "eu")));
  assertEquals(namesOf(table.within([1])), ["prefix a", "db 1"]);
  assertEquals(namesOf(table.within([0, 2])), ["prefix a", "all", "db 2"]);
  assertEquals(table.within("all").length, 4);
});

Deno.test("describeKeys() and homeCommand() name the keys", () => {
  const cases = [
    ["all", "all keys", "--all"],
    ["db 3", "database 3", "--db 3"],
    ["prefix bull:", 'the keys that begin with "bull:"', "bull:"],
    ["prefix it's {\xc3\xa9}", 'the keys that begin with "it\'s {é}"', "'it'\\''s {é}'"],
  ] as const;
  for (const [name, text, word] of cases) {
    const keys = keysOfRule(name);
    assertEquals([describeKeys(keys), homeCommand(keys, "eu")], [text, `dynomite home ${word} eu`]);
  }
});
