/** Each episode of the simulator of links. `DYNOMITE_SIM_SEEDS=100` runs 100 seeds of each. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { episodes, generate } from "./plan.ts";
import { simulate } from "./simulate.ts";

for (const episode of episodes) {
  for (const seed of simSeeds(1)) {
    Deno.test(`requests pass, and the backlog uses its link: ${episode} (seed ${seed})`, async () => {
      const plan = { ...generate(seed, [episode]), episodes: [episode] };
      assertEquals(await simulate(plan, seed), [], JSON.stringify(plan));
    });
  }
}
