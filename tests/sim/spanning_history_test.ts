/** See support/spanning_history.ts. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assertGreater } from "@std/assert";
import { simSeeds } from "../support/sim_seeds.ts";
import { runSpanningHistory } from "../support/spanning_history.ts";

for (const seed of simSeeds(3)) {
  Deno.test(`transactions over several ranges are strictly serializable under faults: seed ${seed}`, async () => {
    assertGreater((await runSpanningHistory(seed, 3)).acknowledged, 5);
  });
  Deno.test(`transactions in a single rack are strictly serializable under faults: seed ${seed}`, async () => {
    assertGreater((await runSpanningHistory(seed, 1)).acknowledged, 0);
  });
  Deno.test(`transactions are strictly serializable under faults while keys are regrouped: seed ${seed}`, async () => {
    assertGreater((await runSpanningHistory(seed, seed % 5 < 2 ? 1 : 3, true)).acknowledged, 0);
  });
}
