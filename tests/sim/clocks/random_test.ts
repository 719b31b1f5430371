/** Keys and locks while clocks jump. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { layouts, simulate } from "./simulate.ts";

for (const seed of simSeeds(Object.keys(layouts).length)) {
  Deno.test(`wrong clocks on a minority change nothing (seed ${seed})`, async () => {
    assertEquals(await simulate(seed), [], `more: deno task sim clocks --from ${seed} --seeds 1`);
  });
}
