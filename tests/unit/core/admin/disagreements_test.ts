import { assertEquals } from "@std/assert";
import { findDisagreements } from "../../../../core/admin/disagreements.ts";
import type { NodeReport } from "../../../../core/reports/node_report.ts";

const find = (...reports: Partial<NodeReport>[]) =>
  findDisagreements(reports.map((report, i) => ["abc"[i]!, report])).map(({ text }) => text);

Deno.test("findDisagreements() names the nodes of each value, and shows no digest", () => {
  const at = (databases: string, admin_token: string) => ({ options: { databases, admin_token }, credentials: [] });
  assertEquals(find(at("15", "1a2b"), at("4", "3c4d"), at("15", "")), [
    "nodes disagree on databases: 15 at a, c; 4 at b. Configure the same value on all nodes",
    "nodes disagree on the token (admin_token): one at a; another at b; none at c. Run dynomite rotate token FILE",
  ]);
});

Deno.test("findDisagreements() waits for a change of users", () => {
  assertEquals(find({ options: { requirepass: "1" }, users: "x" }, { options: { requirepass: "2" }, users: "" }), []);
});
