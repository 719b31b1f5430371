/** The expected check notices each broken rule. Without its bug, each scenario passes in scenarios_test.ts. */
import { assertEquals } from "@std/assert";
import { searchInWorker } from "../../support/planted_bugs.ts";
import { bugs } from "./bugs.ts";

const SEEDS = 5;

for (const bug of bugs) {
  Deno.test(`${bug.check} is found if ${bug.description}`, async () => {
    const runs = { plan: bug, from: 1, seeds: SEEDS };
    const found = await searchInWorker(import.meta.resolve("./bugs_worker.ts"), bug, runs);
    assertEquals(found?.kind, bug.check, found?.text ?? `not found in ${SEEDS} seeds of ${bug.scenario}`);
  });
}
