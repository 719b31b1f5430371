import { assertEquals } from "@std/assert";
import readme from "../../redis_suite/README.md" with { type: "text" };
import { expectedFailures, listedTests } from "../../redis_suite/expected_failures.ts";
import { OUTSIDE, readOutput } from "../../redis_suite/read_output.ts";
import { describeAll } from "../../redis_suite/write_readme.ts";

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
    ignored: 1,
  });
});

Deno.test("readOutput() reports a unit that has ended early", () => {
  const exception = readOutput(`${head}[exception]: Executing test client: ERR no.\nstack\n`);
  assertEquals(exception.failed, [{ name: OUTSIDE, details: "Executing test client: ERR no.\nstack" }]);
  const { failed } = readOutput(`${head}[ok]: GET (1 ms)\n`);
  assertEquals(failed.map(({ name }) => name), [OUTSIDE]);
});

Deno.test("expected failures are listed once, and in their README.md (run `deno task docs` to update it)", () => {
  const units = new Set(expectedFailures.flatMap(({ tests }) => Object.keys(tests)));
  for (const unit of units) {
    for (const setups of [["server"], ["embedded", "replicas"]]) {
      const list = expectedFailures.filter((group) => group.with === undefined || setups.includes(group.with));
      const names = listedTests(unit, list).map(({ name }) => name);
      assertEquals(names.length, new Set(names).size, unit);
    }
  }
  assertEquals(readme, describeAll(readme));
});
