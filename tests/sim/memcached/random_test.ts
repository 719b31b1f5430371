/** Memcached under random faults. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assert, assertEquals, assertGreater } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { simSeeds } from "../../support/sim_seeds.ts";
import { layoutOf, simulate } from "./simulate.ts";

for (const seed of simSeeds(4)) {
  Deno.test(`Memcached is linearizable and loses nothing: ${layoutOf(seed).name}, seed ${seed}`, async () => {
    const { operations, violations } = await simulate(seed);
    assertEquals(violations, []);
    assertGreater(operations, 50);
  });
}

Deno.test("the same checks fail at dc_one", async () => {
  for (let seed = 4; seed <= 40; seed += 4) {
    const { violations } = await simulate(seed, Consistency.One);
    if (violations.some((text) => text.startsWith("not linearizable"))) return;
  }
  assert(false, "no seed has had a violation");
});
