/**
 * The logs of replica sets in simulated clusters. `deno task sim` runs more seeds, and prints what happened in one of
 * them.
 */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { describe } from "./settings.ts";
import { simulate } from "./simulate.ts";

const SEEDS = simSeeds(100);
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

/**
 * Rare faults: an election while a replica with the entries of another datacenter gets copies of keys; an archive that
 * was emptied too soon; keys that a former primary was about to settle; a snapshot that lacks a dropped entry; an
 * election behind an overtaken entry; a key derived from one; entries that were dropped behind a copy; a request that
 * both sides of a partition have run; divergent entries behind a gap; a request for a snapshot that was lost.
 */
const FAILED_BEFORE = [5757, 210409, 273, 10085, 10881, 20885, 21249, 100029, 112293, 113469, 126145, 135797, 147529];
/**
 * Copies of keys between datacenters: increments around a deletion; an overwrite whose newer changes had left the log;
 * a snapshot that is larger than the log; a value that a third datacenter had only passed on; two values that
 * are larger than the logs; a value that wasn't settled yet.
 */
const COPIES = [669, 1629, 7917, 21069, 427629, 407901];
/** An epoch that the log had forgotten before another datacenter had all of it. */
const FORGOTTEN = 427489;
for (const seed of [...FAILED_BEFORE, 130185, 136053, ...COPIES, FORGOTTEN]) {
  Deno.test(`seed ${seed}, which has failed before, fails no check`, () => assertEquals(simulate(seed).violations, []));
}

Deno.test("simulate() gives the same run for the same seed", () => {
  const [one, other] = [simulate(12), simulate(12)];
  assertEquals([one.trace, one.messages, one.answered], [other.trace, other.messages, other.answered]);
});
