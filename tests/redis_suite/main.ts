/**
 * `deno task redis-suite` runs the test suite of Redis 8.8, unmodified, against the README's cluster:
 *
 *     REDIS_SUITE=/path/to/redis deno task redis-suite [--jobs N] [--record] [--target NAME] [UNIT ...] [-- OPTION ...]
 *
 * REDIS_SUITE is a checkout of Redis' sources, of which only `tests/` is used. Units have the names that the runner's
 * `--list-tests` prints, such as `unit/multi`; the default is all that apply. Each job has a cluster of its own.
 * `--record` writes the counts to results.json, for `deno task docs`. What follows `--` are options of the runner, such
 * as `--accurate`.
 *
 * The task fails if a test fails that isn't in expected_failures.ts, or if one passes that is.
 */
import { parseArgs } from "@std/cli/parse-args";
import { pathOf } from "../support/real_servers.ts";
import { compare, type Counts, listedTests, sumOf } from "./comparison.ts";
import type { Failure } from "./read_output.ts";
import { Runner } from "./runner.ts";
import { targets } from "./targets.ts";

/** Lines of a failure's details that are printed. */
const DETAIL_LINES_MAX = 12;
const RESULTS = new URL("./results.json", import.meta.url);

function indent({ details }: Failure): string {
  return details.split("\n").slice(0, DETAIL_LINES_MAX).map((line) => `      ${line}`).join("\n");
}

function fail(problem: string): never {
  console.error(problem);
  Deno.exit(2);
}

const split = Deno.args.includes("--") ? Deno.args.indexOf("--") : Deno.args.length;
const args = parseArgs(Deno.args.slice(0, split), {
  string: ["target", "jobs"],
  boolean: ["record"],
  default: { target: "cluster", jobs: "1" },
});
const folder = Deno.env.get("REDIS_SUITE") ?? fail("REDIS_SUITE: expected the path of a checkout of Redis 8.8");
const targetName = String(args.target);
const target = targets[targetName] ??
  fail(`--target: expected one of ${Object.keys(targets).join(", ")}, got "${targetName}"`);
if (!/^[1-9]\d?$/.test(String(args.jobs))) fail(`--jobs: expected an integer from 1 to 99, got "${args.jobs}"`);
if (args.record && target !== targets.cluster) fail(`--record: expected the target cluster, got "${targetName}"`);
if (pathOf("tclsh") === undefined) fail("missing tclsh; to install: apt-get install tcl");
const createRunner = () => new Runner(folder, target, Deno.args.slice(split + 1));
const known: readonly string[] = await createRunner().units().catch(() => []);
if (!known.includes("unit/type/increx")) fail(`REDIS_SUITE: expected a checkout of Redis 8.8, got "${folder}"`);
const units = args._.length === 0 ? [...known] : args._.map(String);
const unknown = units.find((unit) => !known.includes(unit));
if (unknown !== undefined) fail(`unknown unit "${unknown}"; expected one of ${known.join(", ")}`);

let surprises = 0;
const results: Record<string, Counts> = {};
await Promise.all(Array.from({ length: Number(args.jobs) }, async () => {
  await using runner = createRunner();
  for (let unit = units.shift(); unit !== undefined; unit = units.shift()) {
    const listed = listedTests(unit, target.expectedFailures);
    const skipped = listed.filter(({ neverRun }) => neverRun).map(({ name }) => name);
    const { counts, failed, fixed } = compare(await runner.runWithout(unit, skipped), listed);
    console.log(`${unit}: ${counts.passed} of ${counts.tests} passed`);
    for (const failure of failed) console.log(`  FAILED: ${failure.name}\n${indent(failure)}`);
    for (const name of fixed) console.log(`  LISTED in expected_failures.ts, but didn't fail: ${name}`);
    results[unit] = counts;
    surprises += failed.length + fixed.length;
    // A test that fails doesn't clean up.
    if (failed.length > 0) await runner[Symbol.asyncDispose]();
  }
}));
const { passed, tests } = sumOf(Object.values(results));
console.log(`\n${passed} of ${tests} passed; ${surprises} unexpected results`);
if (args.record) {
  const all = { ...JSON.parse(await Deno.readTextFile(RESULTS)), ...results };
  const lines = known.filter((unit) => all[unit]?.tests > 0).toSorted().map((unit) =>
    `  "${unit}": { "passed": ${all[unit].passed}, "tests": ${all[unit].tests} }`
  );
  await Deno.writeTextFile(RESULTS, `{\n${lines.join(",\n")}\n}\n`);
}
Deno.exit(surprises === 0 ? 0 : 1);
