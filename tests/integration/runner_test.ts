/** The test runner leaves no file out, and reports every way in which a file can fail. */
import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { inTemporaryFolder } from "../../conf/tools/build/checkout.ts";
import { parseArguments, UsageError } from "../runner/arguments.ts";
import { matches, planJobs } from "../runner/plan.ts";
import { runTests } from "../runner/process.ts";
import { describeRun } from "../runner/report.ts";
import { ANY_PORTS, findTestFiles, ON_WORKERS, QUICK, QUICK_RANDOM, SLOW } from "../runner/suites.ts";

const files = findTestFiles();
const plan = (...args: string[]) => planJobs(files, parseArguments(args), "linux");
const namesOf = (...args: string[]) => plan(...args).map(({ name }) => name).sort();
/** The test files that run with all their seeds. */
const filesOf = (...args: string[]) =>
  plan(...args).filter(({ suite }) => suite.variant === undefined).flatMap(({ files }) => files)
    .filter((file) => file.startsWith("tests/")).sort();

Deno.test("test:all runs each file once, and so do the quick run and --skip-quick together", () => {
  assertEquals(filesOf("--all"), files);
  assertEquals([...filesOf(), ...filesOf("--all", "--skip-quick")].sort(), files);
});

Deno.test("the shards together run each job once", () => {
  assertEquals([1, 2, 3].flatMap((i) => namesOf("--all", "--shard", `${i}/3`)).sort(), namesOf("--all"));
});

Deno.test("the lists of the runner name existing files", () => {
  for (const path of [...QUICK, ...QUICK_RANDOM, ...SLOW, ...ANY_PORTS, ...ON_WORKERS.paths]) {
    assert(files.some((file) => matches([path], file)), path);
  }
});

Deno.test("a path selects all of its tests, however it is typed", () => {
  const expected = files.filter((file) => file.startsWith("tests/sim/ordered/"));
  for (const path of ["tests/sim/ordered", "./tests/sim/ordered/", "tests\\sim\\ordered"]) {
    assertEquals(filesOf(path, "--filter", "text"), expected);
  }
  assertEquals(plan("core/ring").map(({ files }) => files), [["core/ring"]]);
});

Deno.test("a wrong argument is named", () => {
  assertThrows(() => plan("tests/unit", "tests/uni"), UsageError, "no tests in tests/uni:");
  for (const shard of ["0/2", "3/2", "2", ""]) assertThrows(() => plan(`--shard=${shard}`), UsageError, `"${shard}"`);
  assertThrows(() => plan("--minutes", "soon"), UsageError, '"soon"');
});

function reportOf(source: string, limitMs = Infinity): Promise<string> {
  return inTemporaryFolder(async (folder) => {
    await Deno.writeTextFile(`${folder}/a_test.js`, source);
    const outcome = await runTests({ command: [Deno.execPath(), "test", "--no-config", folder], env: {}, limitMs });
    return describeRun([{ ...outcome, name: "a", durationMs: 0 }], 0, []);
  });
}

Deno.test("a failed test, a syntax error, a hang and the time limit each count as a failure", async () => {
  const wrong = 'Deno.test("b", () => {}); Deno.test("c", () => { throw new Error("wrong"); });';
  assertMatch(await reportOf(wrong), /a: c => .*Error: wrong.*\n\n1 passed, 1 failed$/);
  assertMatch(await reportOf("}"), /\n\n0 passed, 1 failed$/);
  const hang = 'Deno.test("b", () => { for (;;); });';
  assertMatch(await reportOf(hang, 1_000), /a: killed after 1 s\n\n0 passed, 1 failed$/);
  assertMatch(await reportOf(hang, 0), /a: not started.*\n\n0 passed, 1 failed$/);
});

Deno.test("one line says what was skipped, and how to install it", async () => {
  assertEquals(
    await reportOf('Deno.test.ignore("b (skipped: missing redis-cli)", () => {});'),
    "Skipped: tests with redis-cli (apt-get install redis-tools)\n\n0 passed, 0 failed, 1 skipped",
  );
});
