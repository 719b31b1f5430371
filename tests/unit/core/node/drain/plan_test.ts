import { assertEquals, assertStringIncludes } from "@std/assert";
import type { HomeRule } from "../../../../../core/contracts/homes.ts";
import type { DrainRequest } from "../../../../../core/contracts/resting.ts";
import { partnersOf, refusalOf, type Region, targetOf } from "../../../../../core/node/drain/plan.ts";

/** `eu us! ap~ sa3`: us is unreachable, ap rests, and sa has three nodes. */
function regionsOf(text: string): Region[] {
  return text.split(" ").map((word) => ({
    name: word.slice(0, 2),
    nodeCount: Number(/\d/.exec(word) ?? 1),
    isResting: word.includes("~"),
    isReachable: !word.includes("!"),
  }));
}

Deno.test("refusalOf() lets a drain of eu continue only if another datacenter can take over", () => {
  const rows: readonly [string, Partial<DrainRequest>, string | undefined][] = [
    ["eu us", {}, undefined],
    ["eu~ us", {}, undefined],
    ["us ap", {}, 'expected a datacenter with replicas (us, ap), got "eu"'],
    ["eu", { isForced: true }, "eu is the only datacenter in service"],
    ["eu us~", { isForced: true }, "eu is the only datacenter in service"],
    ["eu us ap~!", {}, undefined],
    ["eu us ap", { to: "ap" }, undefined],
    ["eu us ap~", { to: "ap" }, '--to: expected another datacenter in service (us), got "ap"'],
    ["eu us", { to: "eu" }, "--to: expected"],
    ["eu! us", {}, "eu can't be reached, or has no majority. --force"],
    ["eu! us", { isForced: true }, undefined],
    ["eu! us ap!", {}, "eu and ap can't be reached, or have no majority. --force"],
    ["eu us ap!", { isForced: true }, undefined],
    ["eu us ap!", { isForced: true, to: "ap" }, "no datacenter can take over"],
    ["eu us!", { isForced: true }, "no datacenter can take over"],
    ["eu~! us", { isUndo: true }, undefined],
    ["eu~ us!", { isUndo: true }, "us can't be reached, or has no majority. --force"],
    ["eu~ us!", { isUndo: true, isForced: true }, undefined],
  ];
  for (const [regions, flags, expected] of rows) {
    const request = { datacenter: "eu", isUndo: false, to: undefined, isForced: false, ...flags };
    const [refusal, row] = [refusalOf(request, regionsOf(regions)), `${regions} ${JSON.stringify(flags)}`];
    if (expected === undefined) assertEquals(refusal, undefined, row);
    else assertStringIncludes(refusal ?? "", expected, row);
  }
});

Deno.test("targetOf() prefers a successor that is in service, and then the largest datacenter", () => {
  for (
    const [regions, successors, expected] of [
      ["eu us ap", [], "ap"],
      ["eu5 us3 ap", [], "us"],
      ["eu us3~ ap sa3!", [], "ap"],
      ["eu us ap3", ["us", "ap"], "us"],
      ["eu us! ap sa3", ["us", "ap"], "ap"],
    ] as const
  ) {
    const failover = { by: "", successors, writer: null, stale: [] };
    const rule: HomeRule = { keys: { type: "all" }, home: "eu", isMoving: false, skipped: [], at: 1, failover };
    assertEquals(targetOf(rule, partnersOf("eu", regionsOf(regions))), expected, regions);
  }
});
