import { assertEquals } from "@std/assert";
import { readFailures, readSkipReasons, readSummary } from "../../runner/summary.ts";

Deno.test("readSummary() reads the last line and ignores similar ones before it", () => {
  const output =
    "27 passed and 3 failed, says a test's name ... ok (1ms)\n\nFAILED | 105 passed (4 steps) | 4 failed (1 step) | 2 ignored (3s)\n\n";
  assertEquals(readSummary(output, false), { passed: 105, failed: 4, skipped: 2 });
  assertEquals(readSummary("\nok | 1 passed | 0 failed (48ms)\n", true), { passed: 1, failed: 0, skipped: 0 });
});

Deno.test("readSummary() counts a failed run without failed tests as one failure", () => {
  assertEquals(readSummary("", false), { passed: 0, failed: 1, skipped: 0 });
  assertEquals(readSummary("ok | 9 passed | 0 failed (1s)\n", false), { passed: 9, failed: 1, skipped: 0 });
});

Deno.test("readFailures() returns the last list, with the errors before it", () => {
  const failed = ["a test => ./tests/a_test.ts:7:6", "./tests/b_test.ts (uncaught error)"];
  const output = `\n ERRORS \n\n${failed[0]}\nerror: wrong\n\n FAILURES \n\n${
    failed.join("\n")
  }\n\nFAILED | 0 passed\n`;
  assertEquals(readFailures(output), [`${failed[0]}: wrong`, failed[1]]);
  assertEquals(readFailures("ok | 9 passed | 0 failed (1s)\n"), []);
});

Deno.test("readSkipReasons() returns each missing program, and other reasons whole", () => {
  const output = `a (skipped: missing go, haproxy) ... ignored (0ms)
b (skipped: says its name) ... ok (1ms)
c (skipped: needs root, or a cgroup) ... ignored (0ms)`;
  assertEquals(readSkipReasons(output), ["go", "haproxy", "needs root, or a cgroup"]);
});
