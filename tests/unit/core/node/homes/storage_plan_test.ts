import { assertEquals, assertMatch } from "@std/assert";
import { definitionOf, type HomeRule, keysOfRule, MERGED, ruleOf } from "../../../../../core/contracts/homes.ts";
import { storageIn } from "../../../../../core/contracts/residency.ts";
import { planStorage } from "../../../../../core/node/homes/storage_plan.ts";

const DATACENTERS = ["de", "eu", "uk", "us"];
const [OLD, NOW] = [1, 9];

function rule(name: string, only: string[] | null, former?: string[] | null): HomeRule {
  const storage = only === null && former === undefined ? undefined : { only, former, since: OLD };
  return { keys: keysOfRule(name), home: "eu", isMoving: former !== undefined, skipped: [], at: OLD, storage };
}
const inEu = rule("prefix b:", ["eu"]);

type Only = string[] | null | undefined;
/** The result is the new list, then after `<` the former one if it changes, and after `+` those that fetch the keys. */
const cases: [rules: HomeRule[], name: string, home: string | null, Only, skipped: string[], string | RegExp][] = [
  [[], "prefix b:", "eu", undefined, [], "all"],
  [[], "prefix b:", "eu", ["uk"], [], "eu,uk < all"],
  [[], "prefix b:", "eu", [], ["us"], "eu < all"],
  [[inEu], "prefix b:", "eu", [], [], "eu"],
  [[inEu], "prefix b:x", "eu", undefined, [], "eu"],
  [[inEu], "prefix b:", "uk", [], [], "uk < eu + uk"],
  [[inEu], "prefix b:x", MERGED, null, [], "all < eu + de,uk,us"],
  [[inEu, rule("prefix b:x", ["eu"])], "prefix b:x", null, undefined, [], "eu"],
  [[rule("prefix b:", null, ["eu"])], "prefix b:", "eu", [], ["us"], "eu < eu"],
  [[rule("prefix b:", ["eu"], null)], "prefix b:", "eu", null, [], "all < eu + de,uk,us"],
  [[rule("db 1", ["eu"])], "prefix b:", "eu", [], [], "eu < eu"],
  [[inEu], "prefix b:x", "us", undefined, [], /only in eu, so us can't be their home/],
  [[inEu], "prefix b:", MERGED, undefined, [], /can't be merged/],
  [[inEu], "prefix b:", null, undefined, [], /can be removed only if its keys stay/],
  [[inEu, rule("prefix b:x", null)], "prefix b:x", null, undefined, [], /can be removed only if its keys stay/],
  [[inEu], "prefix b:", "uk", [], ["eu"], /uk would have to fetch the keys, but eu can't be reached/],
  [[rule("db 1", ["eu"])], "prefix b:", "eu", undefined, [], /unlike other keys of the new rule/],
  [[rule("db 1", ["eu"]), rule("db 2", ["us"])], "prefix b:", "eu", [], [], /no datacenter stores all of/],
  [[rule("prefix a:", ["de", "eu"])], "prefix b:", "eu", ["uk"], [], /must be equal or have none in common/],
];

Deno.test("planStorage() keeps keys where they are, unless the operator says otherwise", () => {
  for (const [rules, name, home, only, skipped, expected] of cases) {
    const change = { keys: keysOfRule(name), home, only, isForced: false };
    const plan = planStorage(change, { rules, successors: [], datacenters: DATACENTERS, skipped, at: NOW });
    const label = JSON.stringify([rules, change]);
    if ("failure" in plan) {
      assertMatch(plan.failure, expected as RegExp, label);
      continue;
    }
    const { storage, lacking } = plan;
    const from = storage?.former === undefined ? "" : ` < ${storage.former ?? "all"}`;
    assertEquals(`${storage?.only ?? "all"}${from}${lacking.length > 0 ? ` + ${lacking}` : ""}`, expected, label);
    assertEquals(storage?.since ?? OLD, from === "" ? OLD : NOW, label);
  }
});

Deno.test("the former datacenters store the keys until their move has ended", () => {
  const moving = rule("prefix b:", ["uk"], ["eu"]);
  const storageBy = (rule: HomeRule) => DATACENTERS.map((name) => storageIn(ruleOf(definitionOf(rule)), name));
  assertEquals(storageBy(moving), ["barred", "stores", "fetches", "barred"]);
  assertEquals(storageBy({ ...moving, isMoving: false }), ["barred", "barred", "stores", "barred"]);
});
