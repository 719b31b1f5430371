/** See support/oracle/. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assertGreater } from "@std/assert";
import { simulateSessions } from "../support/oracle/simulation.ts";
import { simSeeds } from "../support/sim_seeds.ts";

for (const seed of simSeeds(6)) {
  Deno.test(`random pipelines get the replies of one engine under faults: seed ${seed}`, async () => {
    assertGreater((await simulateSessions(seed)).answered, 50);
  });
}

Deno.test("a node that a publisher has lost before its first message gets the messages in order", async () => {
  await simulateSessions(7209);
});
