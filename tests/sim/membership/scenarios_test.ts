/** Each scenario shows exactly the violations that known_faults.ts lists for it, and none if it isn't listed. */
import { assert, assertEquals } from "@std/assert";
import { knownFaults } from "./known_faults.ts";
import { type ScenarioName, scenarios } from "./scenarios.ts";
import { simulate } from "./simulate.ts";
import { describeViolation, kindsOf } from "./violations.ts";

const SEED = 1;

for (const [name, plan] of Object.entries(scenarios)) {
  const expected = knownFaults[name as ScenarioName] ?? [];
  Deno.test(`${name}: ${expected.length === 0 ? "no violation" : `known fault: ${expected.join(", ")}`}`, async () => {
    const { violations, answered } = await simulate(plan, SEED);
    const found = violations.map(describeViolation).join("\n") || "no violation; remove it from known_faults.ts";
    assertEquals(
      kindsOf(violations),
      expected.toSorted(),
      `${found}\nmore: deno task sim membership --scenario ${name} --trace`,
    );
    assert(answered >= 20, `only ${answered} requests were answered`);
  });
}
