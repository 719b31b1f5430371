import { assertEquals, assertMatch } from "@std/assert";
import { after } from "../../../../../core/contracts/failover.ts";
import { type HomeRule, keysOfRule, MERGED } from "../../../../../core/contracts/homes.ts";
import { opened, planRound, type RoundFacts } from "../../../../../core/node/homes/round_plan.ts";
import { canLeaveOut, chooseSuccessors, onlyHomeOf } from "../../../../../core/node/homes/successors.ts";

const GROUP = ["eu", "us", "ap"];
const ALL = keysOfRule("all");
function plainRule(name: string, home: string): HomeRule {
  return { keys: keysOfRule(name), home, isMoving: false, skipped: [], at: 1 };
}
function ruleAt(home: string, stale: string[] = [], name = "all", group = GROUP): HomeRule {
  return { ...plainRule(name, home), failover: { by: "a", successors: after(home, group), writer: null, stale } };
}
function plan(rules: HomeRule[], participants: string[], more: Partial<RoundFacts> = {}) {
  const skipped = GROUP.filter((name) => !participants.includes(name));
  return planRound({ rules, participants, skipped, emptied: [], ballot: { at: 2, by: "a" }, heals: false, ...more });
}
/** Each rule at the end of the round: its home, its successors, and the stale datacenters. */
function outcomeOf(...args: Parameters<typeof plan>): string {
  const rules = plan(...args);
  if ("failure" in rules) return rules.failure;
  return rules.map((rule) => opened(rule, [], args[2]?.heals === true))
    .map(({ home, failover }) => `${home} > ${failover!.successors} (${failover!.stale})`).join("; ");
}
const wish = (home: string) => ({ wish: { keys: ALL, home, successors: after(home, GROUP) } });
const tried = plan([ruleAt("eu")], ["us", "ap"]) as HomeRule[];

const rounds: readonly [string, Parameters<typeof plan>, string][] = [
  ["the first successor takes over", [[ruleAt("eu")], ["us", "ap"]], "us > ap,eu (eu)"],
  ["unless it is stale", [[ruleAt("eu", ["us"])], ["us", "ap"]], "ap > eu,us (eu,us)"],
  ["or has lost its data", [[ruleAt("eu")], ["us", "ap"], { emptied: ["us"] }], "ap > eu,us (eu,us)"],
  ["or has just failed to", [tried, ["us", "ap"]], "ap > eu,us (eu)"],
  ["a writer that is back goes on", [tried, ["eu", "ap"]], "eu > us,ap (us)"],
  ["a stale datacenter is enough for a majority", [[ruleAt("us", ["eu"])], ["eu", "ap"]], "ap > eu,us (eu,us)"],
  [
    "but never takes over",
    [[ruleAt("ap", ["eu", "us"])], ["eu", "us"]],
    "no datacenter that can be reached has caught up with ap",
  ],
  ["one datacenter is too few", [[ruleAt("eu")], ["eu"]], "us and ap can't be reached, or have no majority"],
  ["healing clears the participants", [[ruleAt("ap", ["eu", "us"])], ["eu", "ap"], { heals: true }], "ap > eu,us (us)"],
  [
    "and needs the writer",
    [[ruleAt("us", ["eu"])], ["eu", "ap"], { heals: true }],
    "us can't be reached, or has no majority",
  ],
  ["an operator can move without the third", [[ruleAt("eu")], ["eu", "ap"], wish("ap")], "ap > eu,us (us)"],
  ["but not to a stale datacenter", [[ruleAt("us", ["eu"])], GROUP, wish("eu")], "eu hasn't caught up with us"],
  [
    "the rules of a home stay together, and other homes stay",
    [[ruleAt("eu"), ruleAt("eu", [], "db 1", GROUP.toReversed()), ruleAt("ap", [], "db 2")], ["us", "ap"]],
    "us > ap,eu (eu); us > eu,ap (eu); ap > eu,us (eu)",
  ],
];
for (const [name, args, outcome] of rounds) {
  Deno.test(`planRound(): ${name}`, () => assertEquals(outcomeOf(...args), outcome));
}

Deno.test("opened() counts a participant that is behind as stale", () => {
  assertEquals(opened(tried[0]!, ["ap"], false).failover!.stale, ["ap", "eu"]);
});

Deno.test("chooseSuccessors() keeps the three datacenters unless the operator names others", () => {
  const choose = (name: string, home: string | null, successors?: string[], rules = [ruleAt("eu")]) => {
    const result = chooseSuccessors({ keys: keysOfRule(name), home, successors, isForced: false }, rules);
    return "failure" in result ? result.failure : result.join();
  };
  assertEquals([choose("all", "us"), choose("prefix a", "ap"), choose("all", "eu", ["ap", "us"])], [
    "ap,eu",
    "eu,us",
    "ap,us",
  ]);
  assertEquals([
    choose("all", "us", []),
    choose("all", MERGED),
    choose("all", null),
    choose("all", "us", undefined, []),
  ], ["", "", "", ""]);
  assertMatch(choose("all", "sa"), /but not sa\. To give that up: dynomite home --all sa --then none$/);
  assertMatch(choose("db 1", "sa", ["eu", "us"]), /share three datacenters, and all keys have ap, eu, us/);
  for (const successors of [["us"], ["us", "us"], ["eu", "us"], ["us", "ap", "sa"]]) {
    assertMatch(choose("all", "eu", successors), /^--then: expected two datacenters other than eu, or none/);
  }
});

Deno.test("onlyHomeOf() names a datacenter only if no other has been serving any of the keys", () => {
  const rules = [
    plainRule("all", "eu"),
    plainRule("db 1", "us"),
    plainRule("prefix a:", "ap"),
    plainRule("prefix m:", MERGED),
  ];
  const names = ["all", "db 1", "db 2", "prefix a:b", "prefix b:", "prefix m:x"];
  assertEquals(names.map((name) => onlyHomeOf(keysOfRule(name), rules)), [
    "eu",
    "us",
    "eu",
    "ap",
    undefined,
    undefined,
  ]);
  assertEquals(onlyHomeOf(ALL, [{ ...rules[0]!, isMoving: true }]), undefined);
});

Deno.test("canLeaveOut() needs the home, and no datacenter that has missed its last move", () => {
  const [whole, partial] = [plainRule("all", "us"), { ...plainRule("all", "us"), skipped: ["ap"] }];
  const cases = [[whole, "ap"], [whole, "us"], [partial, "ap"], [partial, "eu"], [
    plainRule("all", MERGED),
    "ap",
  ]] as const;
  assertEquals(cases.map(([rule, name]) => canLeaveOut([name], ALL, [rule])), [true, false, true, false, false]);
});
