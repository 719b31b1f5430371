/** No fixed plan shows a violation. */
import { assert, assertEquals } from "@std/assert";
import { scenarios } from "./scenarios.ts";
import { simulate } from "./simulate.ts";
import { describeViolation } from "./violations.ts";

for (const [name, plan] of Object.entries(scenarios)) {
  Deno.test(`${name}: no violation`, async () => {
    const { violations, answered } = await simulate(plan, 1);
    assertEquals(violations.map(describeViolation), [], `more: deno task sim membership --scenario ${name} --trace`);
    assert(answered >= 20, `only ${answered} requests were answered`);
  });
}
