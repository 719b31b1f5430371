/** No fixed plan shows a violation. */
import { assert, assertEquals } from "@std/assert";
import type { Scenario } from "./plan.ts";
import { scenarios } from "./scenarios.ts";
import { simulate } from "./simulate.ts";
import { describeViolation } from "./violations.ts";

for (const [name, { seed = 1, ...plan }] of Object.entries<Scenario>(scenarios)) {
  Deno.test(`${name}: no violation`, async () => {
    const { violations, answered } = await simulate(plan, seed);
    const more = `more: deno task sim membership --scenario ${name} --from ${seed} --trace`;
    assertEquals(violations.map(describeViolation), [], more);
    assert(answered >= 20, `only ${answered} requests were answered`);
  });
}
