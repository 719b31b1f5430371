/** The test runner leaves no file out, and reports every way in which a file can fail. */
import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { inTemporaryFolder } from "../../conf/tools/build/checkout.ts";
import { parseArguments, UsageError } from "../runner/arguments.ts";
import { batchModule, withoutPassed } from "../runner/batch.ts";
import { planJobs } from "../runner/plan.ts";
import { runTests } from "../runner/process.ts";
import { describeRun } from "../runner/report.ts";
import { ALONE, ANY_PORTS, findTestFiles, matches, ON_WORKERS, SLOW, startsCluster } from "../runner/suites.ts";
import { CORE, LONG_SIMULATIONS, QUICK, QUICK_RANDOM, tierOf } from "../runner/tiers.ts";

const files = findTestFiles();
const plan = (...args: string[]) => planJobs(files, parseArguments(args), "linux");
const namesOf = (...args: string[]) => plan(...args).map(({ name }) => name).sort();
/** The test files that run with all their seeds. */
const filesOf = (...args: string[]) =>
  plan(...args).filter(({ suite }) => suite.variant === undefined).flatMap(({ files }) => files)
    .filter((file) => file.startsWith("tests/")).sort();

Deno.test("test:all runs each file once, and so do the tiers one after another", () => {
  assertEquals(filesOf("--all"), files);
  assertEquals([...filesOf(), ...filesOf("--all", "--skip-quick")].sort(), files);
  assertEquals([...filesOf("--core"), ...filesOf("--all", "--skip-core")].sort(), files);
  assertEquals([...filesOf(), ...filesOf("--core", "--skip-quick")].sort(), filesOf("--core"));
});

Deno.test("the gate has all seeds of the files that the quick run has begun", () => {
  assertEquals(QUICK_RANDOM.filter((file) => tierOf(file) !== "core"), []);
});

Deno.test("the shards together run each job once", () => {
  assertEquals([1, 2, 3].flatMap((i) => namesOf("--all", "--shard", `${i}/3`)).sort(), namesOf("--all"));
});

Deno.test("the lists of the runner name existing files", () => {
  for (
    const path of [
      ...QUICK,
      ...QUICK_RANDOM,
      ...CORE,
      ...LONG_SIMULATIONS,
      ...SLOW,
      ...ALONE,
      ...ANY_PORTS,
      ...ON_WORKERS.paths,
    ]
  ) {
    assert(files.some((file) => matches([path], file)), path);
  }
});

Deno.test("the runner knows which files start a cluster", () => {
  const names = ["integration/readme_cluster", "integration/torture", "frameworks/bull", "integration/data_file"];
  assertEquals(names.map((name) => startsCluster(`tests/${name}_test.ts`)), [true, true, true, false]);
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
  assertThrows(() => plan("--core", "--skip-core"), UsageError, "no tests are left");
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

Deno.test("files that share a process each get their time, and only their own tests are counted", () =>
  inTemporaryFolder(async (folder) => {
    const files = [`${folder}/a.js`, `${folder}/b.js`];
    await Deno.writeTextFile(files[0]!, 'Deno.test("right", () => {});');
    await Deno.writeTextFile(files[1]!, 'Deno.test("wrong", () => { throw new Error("wrong"); });');
    await Deno.writeTextFile(`${folder}/batch.js`, batchModule(files));
    const command = [Deno.execPath(), "test", "--no-config", `${folder}/batch.js`];
    const outcome = await runTests({ command, env: {}, limitMs: Infinity });
    assertEquals([outcome.passed, outcome.failed, outcome.fileTimes.map(({ name }) => name)], [1, 1, files]);
    assertEquals(withoutPassed(outcome.output).match(/^.* \.\.\.( \w+)?/gm), ["wrong ... FAILED"]);
  }));

Deno.test("one line says what was skipped, and how to install it", async () => {
  assertEquals(
    await reportOf('Deno.test.ignore("b (skipped: missing redis-cli)", () => {});'),
    "Skipped: tests with redis-cli (apt-get install redis-tools)\n\n0 passed, 0 failed, 1 skipped",
  );
});
