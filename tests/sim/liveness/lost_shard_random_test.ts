/** One shard loses its majority. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate, simulate } from "./lost_shard.ts";

for (const seed of simSeeds(3)) {
  Deno.test(`a shard's outage stays in that shard (seed ${seed})`, async () => {
    assertEquals(await simulate(generate(seed), seed), [], `more: deno task sim lost-shard --from ${seed} --trace`);
  });
}
