/** The checks notice each broken rule. Without its bug, each of these scenarios passes in scenarios_test.ts. */
import { assert } from "@std/assert";
import { bugs, findBug } from "./bugs.ts";

const SEEDS = 5;

for (const bug of bugs) {
  Deno.test(`a check fails if ${bug.description}`, async () => {
    assert(await findBug(bug, SEEDS) !== undefined, `no check failed in ${SEEDS} seeds of ${bug.scenario}`);
  });
}
