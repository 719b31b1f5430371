/**
 * The logs of replica sets in simulated clusters. `deno task sim` runs more seeds, and prints what happened in one of
 * them.
 */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { describe } from "./settings.ts";
import { simulate } from "./simulate.ts";

const SEEDS = simSeeds(50);
const PER_TEST = 50;

for (let first = 0; first < SEEDS.length; first += PER_TEST) {
  const seeds = SEEDS.slice(first, first + PER_TEST);
  Deno.test(`seeds ${seeds[0]} to ${seeds.at(-1)} fail no check`, () => {
    for (const seed of seeds) {
      const { violations, settings } = simulate(seed);
      assertEquals(violations, [], `seed ${seed} (${describe(settings)})`);
    }
  });
}

Deno.test("simulate() gives the same run for the same seed", () => {
  const [one, other] = [simulate(12), simulate(12)];
  assertEquals([one.trace, one.messages, one.answered], [other.trace, other.messages, other.answered]);
});
