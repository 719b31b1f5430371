/** Permanent faults of a minority. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate } from "./plan.ts";
import { simulate } from "./simulate.ts";

for (const seed of simSeeds(2)) {
  Deno.test(`a healthy majority serves (seed ${seed})`, async () => {
    const { violations } = await simulate(generate(seed), seed);
    assertEquals(violations, [], `more: deno task sim liveness --from ${seed} --trace`);
  });
}
