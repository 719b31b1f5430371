/** A scenario that known_faults.ts lists shows its fault, and all others show none. */
import { assert, assertEquals } from "@std/assert";
import { knownFaults } from "./known_faults.ts";
import { type ScenarioName, scenarios } from "./scenarios.ts";
import { simulate } from "./simulate.ts";
import { describeViolation, kindsOf } from "./violations.ts";

/** Some faults depend on timing, so they are searched for in this many seeds. */
const SEEDS_MAX = 10;

for (const [name, plan] of Object.entries(scenarios)) {
  const known = knownFaults[name as ScenarioName];
  Deno.test(`${name}: ${known === undefined ? "no violation" : `known fault: ${known.join(", ")}`}`, async () => {
    for (let seed = 1; seed <= SEEDS_MAX; seed++) {
      const { violations, answered } = await simulate(plan, seed);
      const more = `more: deno task sim membership --scenario ${name} --from ${seed} --trace`;
      const unknown = kindsOf(violations).filter((kind) => !known?.includes(kind));
      assertEquals(unknown, [], [...violations.map(describeViolation), more].join("\n"));
      assert(answered >= 20, `only ${answered} requests were answered`);
      if (known === undefined || violations.length > 0) return;
    }
    throw new Error("no seed shows a violation; remove the scenario from known_faults.ts");
  });
}
