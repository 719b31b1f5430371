import { assertEquals } from "@std/assert";
import type { RepairRule } from "../../../../core/reports/verify_report.ts";
import { chooseSource } from "../../../../core/verify/repair_rules.ts";

/** `text` has a digit for each replica's value, `-` for a missing key, `?` for no answer, and spaces between datacenters. */
function choose(rule: RepairRule, text: string): string {
  const values = [...text.replaceAll(" ", "")];
  const copies = values.flatMap((value, node) =>
    value === "?" ? [] : { node, digest: value === "-" ? undefined : { value: BigInt(value), expiresAt: 0, bytes: 1 } }
  );
  let next = 0;
  const source = chooseSource(rule, copies, text.split(" ").map((some) => [...some].map(() => next++)));
  return typeof source === "string" ? "refused" : values[source.node]!;
}

Deno.test("chooseSource() follows each rule", () => {
  const table = [
    // majority, union, quorum, fill
    ["122", "2", "2", "2", "2"],
    ["112", "1", "1", "1", "1"],
    ["123", "1", "1", "refused", "2"],
    ["1--", "-", "1", "refused", "-"],
    ["-11", "1", "1", "1", "1"],
    ["--1", "-", "1", "refused", "1"],
    ["12", "1", "1", "refused", "2"],
    ["1?2", "1", "1", "refused", "2"],
    ["211 222", "2", "2", "refused", "1"],
    ["211 112", "1", "1", "1", "1"],
    ["1 223", "2", "2", "refused", "2"],
  ] as const;
  for (const [copies, ...expected] of table) {
    const rules = ["majority", "union", "quorum", "fill"] as const;
    assertEquals(rules.map((rule) => choose(rule, copies)), expected, copies);
  }
});
