/** Random slips. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assert, assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate, generateWithDisks, simulate } from "./simulate.ts";

for (const seed of simSeeds(6)) {
  Deno.test(`a careless operator breaks no invariant (seed ${seed})`, async () => {
    const { violation, acknowledged } = await simulate(generate(seed), seed);
    assertEquals(violation, undefined, `more: deno task sim operator --from ${seed} --trace`);
    assert(acknowledged > 0, "no write was acknowledged");
  });
}

for (const seed of simSeeds(4)) {
  Deno.test(`disk faults break no invariant (seed ${seed})`, async () => {
    const { violation, acknowledged } = await simulate(generateWithDisks(seed), seed);
    assertEquals(violation, undefined, `more: deno task sim operator --disks --from ${seed} --trace`);
    assert(acknowledged > 0, "no write was acknowledged");
  });
}
