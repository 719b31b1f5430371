/** The expected check notices each broken safety rule, in a run that passes without the bug. */
import { assert, assertEquals } from "@std/assert";
import { bugs, type LogBug } from "./bugs.ts";
import { findAtRandom, findByScript } from "./find_bug.ts";
import { runScript } from "./script.ts";
import { scripts } from "./scripts/mod.ts";

for (const bug of bugs) {
  Deno.test(`${bug.name}: ${bug.check} is found if ${bug.description}`, async () => {
    const found = await findByScript(bug);
    assert(found !== undefined, `not found by ${bug.script}`);
    assertEquals(found.kind, bug.check, found.text);
    assertEquals(runScript(scripts[bug.script], found.seed), [], `${bug.script} fails without the bug`);
  });
}

const example = bugs.find(({ name }) => name === "run-retry-again")!;

Deno.test("findByScript() finds nothing if the edits change nothing", async () => {
  const edits = bugs.flatMap(({ edits }) => edits).map(([file, code]) => [file, code, "$&"] as const);
  assertEquals(await findByScript({ ...example, edits }), undefined);
});

Deno.test("findByScript() ignores other checks than the expected one", async () => {
  assertEquals(await findByScript({ ...example, check: "stale-read" }), undefined);
});

Deno.test("findByScript() reports a broken edit as a crash", async () => {
  const edits: LogBug["edits"] = example.edits.map(([file, code]) => [file, code, "undefined.broken"]);
  assertEquals((await findByScript({ ...example, edits }))?.kind, "crash");
});

Deno.test("findAtRandom() finds a bug with the checks of random runs", async () => {
  const found = await findAtRandom(example, 1, 50);
  assert(found !== undefined && found.kind !== "crash", found?.text);
});
