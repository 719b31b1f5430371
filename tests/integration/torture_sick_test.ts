/** A node of the README's cluster is sick while clients write. */
import { assert } from "@std/assert";
import { joinLayout } from "../../conf/tools/torture/join_layout.ts";
import { assertSurvives } from "../support/torture.ts";

Deno.test("Torture reports the failover from a deaf primary, and what status called it", async () => {
  const { observed } = await assertSurvives(joinLayout, [{
    kind: "sick",
    nodes: [1],
    symptom: "deaf",
    seeksPrimary: true,
  }]);
  const { served, changes, diagnoses } = observed[0]!;
  assert(served > 0 && changes > 0 && diagnoses.length > 0, JSON.stringify(observed));
});
