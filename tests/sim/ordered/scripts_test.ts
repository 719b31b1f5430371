/** No script fails a check. bugs_test.ts shows that each can. */
import { assertEquals } from "@std/assert";
import { bugs } from "./bugs.ts";
import { runScript } from "./script.ts";
import { scripts } from "./scripts/mod.ts";

for (const [name, script] of Object.entries(scripts)) {
  Deno.test(`${name}: no violation`, () => {
    assertEquals(runScript(script, 1), [], `more: deno task sim --script ${name}`);
  });
}

Deno.test("every script has a bug that it finds", () => {
  assertEquals(Object.keys(scripts).filter((name) => !bugs.some(({ script }) => script === name)), []);
});
