import { assertEquals } from "@std/assert";
import { advisedSuccessor, takeOverCommand } from "../../../../core/contracts/advised_successor.ts";
import { homeRule } from "../../../support/home_rules.ts";

Deno.test("advisedSuccessor() prefers the rule's successors, and ignores the order of the datacenters", () => {
  const successors = ["us", "ap"];
  const rows = [
    [["eu", "us", "ap"], undefined, "ap"],
    [["ap", "us", "eu"], undefined, "ap"],
    [["us", "eu"], homeRule("all", "eu"), "us"],
    [["eu"], undefined, undefined],
    [["eu", "us", "ap"], homeRule("all", "eu", { successors }), "us"],
    [["eu", "ap", "af"], homeRule("all", "eu", { successors }), "ap"],
    [["eu", "us", "ap"], homeRule("all", "eu", { successors, stale: ["us"] }), "ap"],
    [["eu", "us", "ap"], homeRule("all", "eu", { successors, stale: ["us"], skipped: [] }), "ap"],
    [["eu", "us", "ap", "af"], homeRule("all", "eu", { successors, stale: successors }), "us"],
  ] as const;
  for (const [i, [datacenters, rule, expected]] of rows.entries()) {
    assertEquals(advisedSuccessor("eu", datacenters, rule), expected, `row ${i}`);
  }
});

Deno.test("takeOverCommand() quotes the names for a shell", () => {
  assertEquals(takeOverCommand("eu-1", "us east"), "dynomite home --from eu-1 'us east' --force");
});
