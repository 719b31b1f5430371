/** See support/spanning_history.ts. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assertGreater } from "@std/assert";
import { simSeeds } from "../support/sim_seeds.ts";
import { runSpanningHistory } from "../support/spanning_history.ts";

for (const seed of simSeeds(9)) {
  Deno.test(`transactions over several ranges are strictly serializable under faults: seed ${seed}`, async () => {
    assertGreater(await runSpanningHistory(seed), 5);
  });
}
