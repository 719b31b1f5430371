/** The members of the production checklist's cluster change while clients write and a backup follows. */
import { assertEquals } from "@std/assert";
import { productionLayout } from "../../conf/tools/torture/production_layout.ts";
import { assertRestores } from "../support/torture.ts";

Deno.test("Torture finds every write after --join, remove, replace and a spare have exchanged all nodes", async () => {
  const { nodes, copies, backups } = await assertRestores(3, productionLayout, [
    { kind: "join", nodes: [3] },
    { kind: "remove", nodes: [0], isDown: false },
    { kind: "replace", nodes: [1, 4], isDown: true },
    { kind: "spare", nodes: [2, 5], wakesUp: true },
  ]);
  assertEquals([nodes, copies, backups?.restores], [3, 3, 3]);
});
