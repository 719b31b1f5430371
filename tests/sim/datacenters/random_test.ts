/** The values that several datacenters agree on. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate } from "./plan.ts";
import { compareNames, simulate } from "./simulate.ts";

for (const seed of simSeeds(10)) {
  Deno.test(`datacenters agree on the right values (seed ${seed})`, async () => {
    const found = await simulate(generate(seed), seed);
    assertEquals(found, [], `more: deno task sim datacenters --from ${seed} --seeds 1`);
  });
}

for (const seed of simSeeds(2)) {
  Deno.test(`the result of a conflict doesn't depend on the names of two datacenters (seed ${seed})`, async () => {
    assertEquals(await compareNames(generate(seed, { store: "embedded", datacenters: 2 }), seed), []);
  });
}

Deno.test("an expiry time that has raced with a deletion doesn't apply to the key's next value", async () => {
  assertEquals(await simulate(generate(82176, { hasWrongClocks: true }), 82176), []);
});
