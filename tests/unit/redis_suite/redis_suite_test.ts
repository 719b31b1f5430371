import { assertEquals } from "@std/assert";
import page from "../../../docs/reference/redis.md" with { type: "text" };
import readme from "../../redis_suite/README.md" with { type: "text" };
import { compare, listedTests } from "../../redis_suite/comparison.ts";
import { expectedFailures } from "../../redis_suite/expected_failures.ts";
import { OUTSIDE, readOutput } from "../../redis_suite/read_output.ts";
import { withCounts, withFailures } from "../../redis_suite/write_readme.ts";

const head = "Starting test server at port 21079\n[ready]: 4818\nTesting unit/x\n";

Deno.test("readOutput() returns the tests by result, and why some have failed", () => {
  const output = `${head}[ok]: GET (with [brackets]) (12 ms)
[skip]: listed
[ignore]: MIGRATE: Not supported on external server
[err]: SET in tests/unit/x.tcl
Expected 'a' to be equal to 'b'
second line
[ok]: DEL (0 ms)
[1/1 done]: unit/x (3 seconds)

                   The End

*** [err]: SET in tests/unit/x.tcl
`;
  assertEquals(readOutput(output), {
    passed: ["GET (with [brackets])", "DEL"],
    failed: [{ name: "SET", details: "Expected 'a' to be equal to 'b'\nsecond line" }],
    skipped: ["listed"],
  });
});

Deno.test("readOutput() reports a unit that has ended early", () => {
  const exception = readOutput(`${head}[exception]: Executing test client: ERR no.\nstack\n`);
  assertEquals(exception.failed, [{ name: OUTSIDE, details: "Executing test client: ERR no.\nstack" }]);
  const { failed } = readOutput(`${head}[ok]: GET (1 ms)\n`);
  assertEquals(failed.map(({ name }) => name), [OUTSIDE]);
});

Deno.test("compare() counts skipped tests as failed, and finds what differs from the list", () => {
  const failed = ["known", "new"].map((name) => ({ name, details: "" }));
  const listed = ["known", "hangs", "fixed", "renamed"].map((name) => ({ name, neverRun: name === "hangs" }));
  assertEquals(compare({ passed: ["fine", "fixed"], failed, skipped: ["hangs"] }, listed), {
    counts: { passed: 2, tests: 5 },
    failed: [{ name: "new", details: "" }],
    fixed: ["fixed", "renamed"],
  });
});

Deno.test("expected failures are listed once, and the documents are current (run `deno task docs`)", () => {
  for (const unit of new Set(expectedFailures.flatMap(({ tests }) => Object.keys(tests)))) {
    const names = listedTests(unit, expectedFailures).map(({ name }) => name);
    assertEquals(names.length, new Set(names).size, unit);
  }
  assertEquals(readme, withFailures(readme));
  assertEquals(page, withCounts(page));
});
