/** The members of the production checklist's cluster change while clients write. */
import { assertEquals } from "@std/assert";
import { productionLayout } from "../../conf/cli/torture/production_layout.ts";
import { assertSurvives } from "../support/torture.ts";

Deno.test("Torture finds every write after --join, remove, replace and a spare have exchanged all nodes", async () => {
  const { nodes, copies } = await assertSurvives(productionLayout, [
    { kind: "join", nodes: [3] },
    { kind: "remove", nodes: [0], isDown: false },
    { kind: "replace", nodes: [1, 4], isDown: true },
    { kind: "spare", nodes: [2, 5], wakesUp: true },
  ]);
  assertEquals([nodes, copies], [3, 3]);
});
