/** The checks of the simulation notice broken safety rules. */
import { assert, assertEquals } from "@std/assert";
import { editSources } from "../../support/planted_bugs.ts";
import { BUG_TESTS } from "./bugs.ts";
import { findBug } from "./find_bug.ts";

const SEEDS = 300;

Deno.test("every planted bug, also a rare one, fits the source", () => {
  for (const { name, edits } of BUG_TESTS) assert(editSources(edits).size > 0, name);
});

Deno.test("no check fails if an edit changes nothing", async () => {
  const edits = BUG_TESTS.flatMap(({ edits }) => edits).map(([file, code]) => [file, code, "$&"] as const);
  assertEquals(await findBug({ name: "none", description: "", edits }, 1, 3), undefined);
});

for (const test of BUG_TESTS.filter(({ isRare }) => !isRare)) {
  Deno.test(`a check fails if ${test.description}`, async () => {
    assert(await findBug(test, test.firstSeed ?? 1, SEEDS) !== undefined, `no check failed in ${SEEDS} seeds`);
  });
}
