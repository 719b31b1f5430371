import { assertEquals, assertMatch } from "@std/assert";
import { regionLines } from "../../../../../conf/cli/status/region_lines.ts";
import { describeRules } from "../../../../../core/admin/regions.ts";
import { homeRule, regionView } from "../../../../support/home_rules.ts";

Deno.test("regionLines() prints nothing for one datacenter", () => assertEquals(regionLines({}), []));

Deno.test("regionLines() shortens a long table, and keeps the rules that need attention", () => {
  const rules = [
    homeRule(`prefix ${"x".repeat(200)}`, "us"),
    ...Array.from({ length: 30 }, (_, i) => homeRule(`db ${i}`, i === 29 ? "eu" : "us")),
    homeRule("all", "us", { successors: ["ap", "eu"] }),
  ];
  const lines = regionLines({ regions: [], rules: describeRules(rules, regionView("us", { eu: "unreachable" })) });
  assertMatch(lines[3]!, /^prefix "x{41}… {2}us/);
  assertEquals(lines.slice(-4).map((line) => line.replaceAll(/ {2,}/g, "|")), [
    "database 16|us|-|up",
    "database 29|eu|-|unreachable",
    "all other keys|us|ap, eu|at-risk",
    "and 12 more rules: dynomite home --list",
  ]);
});
