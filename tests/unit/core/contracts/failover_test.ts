import { assertEquals, assertGreater } from "@std/assert";
import { closed, freezeOf, gapMarkOf, judgeEntry, rulesIn } from "../../../../core/contracts/failover.ts";
import { definitionOf, type HomeRule, ruleOf } from "../../../../core/contracts/homes.ts";
import { compareChanges } from "../../../../core/contracts/precedence.ts";

const plain: HomeRule = { keys: { type: "all" }, home: "eu", isMoving: false, skipped: [], at: 10 };
const failover = { by: "b", successors: ["us", "ap"], writer: null, stale: [] };
const open: HomeRule = { ...plain, failover };
const taking = { by: "b", successors: ["ap", "eu"], writer: "eu", stale: [] };
const moving: HomeRule = { ...plain, home: "us", isMoving: true, skipped: ["eu"], failover: taking };
const taken: HomeRule = { ...moving, isMoving: false, failover: { ...taking, writer: null, stale: ["eu"] } };

Deno.test("ruleOf() reads the rules of 0.7, and those with successors", () => {
  assertEquals(ruleOf({ kind: "home", name: "all", value: '["eu",[],true]', at: 10 }), plain);
  for (const rule of [open, moving, taken]) assertEquals(ruleOf(definitionOf(rule)), rule);
});

Deno.test("the end of a round follows its beginning, but no later ballot of the same time", () => {
  assertGreater(compareChanges(definitionOf(taken), definitionOf(moving)), 0);
  const rival = { ...moving, home: "ap", failover: { ...taking, by: "c" } };
  assertGreater(compareChanges(definitionOf(rival), definitionOf(taken)), 0);
});

Deno.test("rulesIn() closes a rule with successors after a later ballot", () => {
  const closureAfter = (rule: HomeRule, at: number, by: string) =>
    rulesIn([definitionOf(rule), freezeOf({ at, by })])[0]!.closure;
  const ballots = [[9, "c"], [10, "a"], [10, "b"], [10, "c"], [11, "a"]] as const;
  assertEquals(ballots.map(([at, by]) => closureAfter(open, at, by)), [
    undefined,
    undefined,
    undefined,
    "frozen",
    "frozen",
  ]);
  assertEquals(closureAfter(plain, 11, "a"), undefined);
});

Deno.test("rulesIn() counts a datacenter with later gaps as stale, unless it is the writer", () => {
  const marks = [gapMarkOf("eu", 11), gapMarkOf("us", 10), gapMarkOf("ap", 11)];
  assertEquals(rulesIn([definitionOf(open), ...marks])[0]!.failover!.stale, ["ap"]);
});

const bothStale = { ...taken, failover: { ...taken.failover!, stale: ["ap", "eu"] } };
/** The origin, the sender and the receiver of an entry. */
const entries = [
  ["a rule without successors takes all", plain, "us us ap", "take"],
  ["the home's entries count", open, "eu eu us", "take"],
  ["a freeze stops them", closed(open, "frozen"), "eu ap us", "wait"],
  ["a round takes the writer's entries from a participant", moving, "eu ap us", "take"],
  ["but not from the lost home", moving, "eu eu us", "wait"],
  ["afterwards they are void", taken, "eu eu us", "void"],
  ["also if they are relayed", taken, "eu us ap", "void"],
  ["a stale datacenter can't tell", bothStale, "eu eu ap", "take"],
  ["it relays the new home's entries", taken, "us eu ap", "take"],
  ["an isolated home still judges", closed(taken, "isolated"), "eu eu us", "void"],
] as const;
for (const [name, rule, passage, verdict] of entries) {
  Deno.test(`judgeEntry(): ${name}`, () => {
    const [origin, sender, receiver] = passage.split(" ") as [string, string, string];
    assertEquals(judgeEntry(rule, { origin, sender, receiver }), verdict);
  });
}
