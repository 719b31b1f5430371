/** The random simulation notices each broken rule. */
import { assertEquals } from "@std/assert";
import { searchInWorker } from "../../support/planted_bugs.ts";
import { bugs } from "./bugs.ts";
import { generate } from "./plan.ts";
import { simulate } from "./simulate.ts";

const SEEDS = 60;

for (const bug of bugs) {
  Deno.test(`${bug.check} is found if ${bug.description}`, async () => {
    const runs = { plan: bug.plan, from: 1, seeds: SEEDS };
    const found = await searchInWorker(import.meta.resolve("./bugs_worker.ts"), bug, runs);
    assertEquals(found?.kind, bug.check, found?.text ?? `not found in ${SEEDS} seeds`);
    // The plan must not fail by itself.
    const control = await simulate(generate(found!.seed, bug.plan), found!.seed);
    assertEquals(control.violations, []);
  });
}
