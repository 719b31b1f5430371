/** Each load of the simulator of long outages. `DYNOMITE_SIM_SEEDS=100` runs 100 seeds of each. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate, loads } from "./plan.ts";
import { simulate } from "./simulate.ts";

for (const load of loads) {
  for (const seed of simSeeds(1)) {
    Deno.test(`an outage that outgrows the disks loses no write: ${load} (seed ${seed})`, async () => {
      const plan = generate(seed, [load]);
      assertEquals(await simulate(plan, seed), [], JSON.stringify(plan));
    });
  }
}
