/** `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { simSeeds } from "../../support/sim_seeds.ts";
import { simulateCache } from "./simulate.ts";

for (const seed of simSeeds(2)) {
  Deno.test(`every node of a cache keeps its memory limit (seed ${seed})`, async () => {
    await simulateCache(seed);
  });
}
