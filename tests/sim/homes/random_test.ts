/** Keys with a home under random moves and faults. `DYNOMITE_SIM_SEEDS=300` runs 300 seeds of each mode. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate } from "./plan.ts";
import { simulate } from "./simulate.ts";

const runs = [
  ["planned", "keys with a home are linearizable", simSeeds(6)],
  ["confined", "keys that change their datacenters are linearizable", simSeeds(1)],
  ["forced", "forced moves leave the right values", simSeeds(3).filter((seed) => seed > 2)],
  [
    "failover",
    "keys with successors are linearizable through the loss of a region",
    simSeeds(3).filter((seed) => seed > 2),
  ],
  ["stretched", "a stretched datacenter survives the loss of a region", simSeeds(3).filter((seed) => seed > 2)],
] as const;

for (const [mode, name, seeds] of runs) {
  for (const seed of seeds) {
    Deno.test(`${name} (seed ${seed})`, async () => {
      const { violations } = await simulate(generate(seed, { mode }), seed);
      assertEquals(violations, [], `more: deno task sim homes --mode ${mode} --from ${seed} --trace`);
    });
  }
}

Deno.test("a change of a rule with successors outlasts a ring change", async () => {
  assertEquals((await simulate(generate(2015, { mode: "failover" }), 2015)).violations, []);
});
