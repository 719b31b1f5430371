/** Messages between regions under random faults. `DYNOMITE_SIM_SEEDS=100` runs 100 seeds. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate, simulate } from "./simulate.ts";

for (const seed of simSeeds(4)) {
  Deno.test(`messages follow their writes, and keep their order, in every region (seed ${seed})`, async () => {
    const plan = generate(seed);
    assertEquals(await simulate(plan, seed), [], JSON.stringify(plan));
  });
}
