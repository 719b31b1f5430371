/** Nodes and links of two datacenters fail at the same time while clients write. */
import { assertEquals } from "@std/assert";
import { datacentersLayout } from "../../conf/tools/torture/datacenters_layout.ts";
import { assertSurvives } from "../support/torture.ts";

Deno.test("Torture finds every write in both datacenters", async () => {
  const [from, to] = [[0, 1, 2], [3, 4, 5]];
  const { nodes, copies } = await assertSurvives(
    datacentersLayout,
    [{ kind: "cut", from, to, isOneWay: false }, { kind: "slow", from, to, delayMs: 100 }],
    [{ kind: "freeze", nodes: [0] }, { kind: "kill", nodes: from, deletesData: false }],
    [{ kind: "power", nodes: [3, 4, 5] }, { kind: "ring", nodes: [4, 1], delayMs: 20 }],
  );
  assertEquals([nodes, copies], [6, 6]);
});
