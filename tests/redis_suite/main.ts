/**
 * `deno task redis-suite` runs the test suite of Redis 7.0, unmodified, against a node:
 *
 *     REDIS_SUITE=/path/to/redis-7.0.15 deno task redis-suite [--target NAME] [UNIT ...] [-- RUNNER_OPTION ...]
 *
 * REDIS_SUITE is a checkout of Redis' sources, of which only `tests/` is used. Units have the names that the runner's
 * `--list-tests` prints, such as `unit/multi`; the default is all of `unit/`. What follows `--` are options of the
 * runner, such as `--accurate`.
 *
 * The task fails if a test fails that isn't in expected_failures.ts, or if one passes that is. The listed tests run
 * after the others, because one that fails can leave a transaction open and make those behind it fail.
 */
import { parseArgs } from "@std/cli/parse-args";
import { pathOf } from "../support/real_servers.ts";
import { expectedFailures, listedTests } from "./expected_failures.ts";
import { type Failure, OUTSIDE } from "./read_output.ts";
import { Runner } from "./runner.ts";
import { targets } from "./targets.ts";

/** Lines of a failure's details that are printed. */
const DETAIL_LINES_MAX = 12;

function indent({ details }: Failure): string {
  return details.split("\n").slice(0, DETAIL_LINES_MAX).map((line) => `      ${line}`).join("\n");
}

function fail(problem: string): never {
  console.error(problem);
  Deno.exit(2);
}

const split = Deno.args.includes("--") ? Deno.args.indexOf("--") : Deno.args.length;
const args = parseArgs(Deno.args.slice(0, split), { string: ["target"], default: { target: "redis" } });
const folder = Deno.env.get("REDIS_SUITE") ?? fail("REDIS_SUITE: expected the path of a checkout of Redis 7.0.15");
const targetName = String(args.target);
const target = targets[targetName] ??
  fail(`--target: expected one of ${Object.keys(targets).join(", ")}, got "${targetName}"`);
for (const program of ["tclsh", "redis-server"]) {
  if (pathOf(program) === undefined) fail(`missing ${program}; to install: apt-get install tcl redis-server`);
}
const runner = new Runner(folder, target, Deno.args.slice(split + 1));
const known: readonly string[] = await runner.units().catch(() => []);
if (known.length === 0) fail(`REDIS_SUITE: expected a checkout of Redis 7.0.15, got "${folder}"`);
const units = args._.length === 0 ? known : args._.map(String);
const unknown = units.find((unit) => !known.includes(unit));
if (unknown !== undefined) fail(`unknown unit "${unknown}"; expected one of ${known.join(", ")}`);

let surprises = 0;
const total = { passed: 0, failed: 0, expected: 0, ignored: 0 };
for (const unit of units) {
  const listed = listedTests(
    unit,
    expectedFailures.filter((group) => group.with === undefined || target.setups.includes(group.with)),
  );
  const { passed, failed: all, ignored } = await runner.runWithout(unit, listed.map(({ name }) => name));
  const failed = all.filter(({ name }) => name !== OUTSIDE || !listed.some((test) => test.name === OUTSIDE));
  const retried = listed.filter(({ name, neverRun }) => !neverRun && name !== OUTSIDE).map(({ name }) => name);
  const fixed = retried.length === 0 ? [] : (await runner.runOnly(unit, retried)).passed;
  console.log(
    `${unit}: ${passed.length} passed, ${failed.length} failed, ${listed.length} expected to fail, ${ignored} ignored`,
  );
  for (const failure of failed) console.log(`  FAILED: ${failure.name}\n${indent(failure)}`);
  for (const name of fixed) console.log(`  PASSED, although expected_failures.ts has it: ${name}`);
  total.passed += passed.length + fixed.length;
  total.failed += failed.length;
  total.expected += listed.length - fixed.length;
  total.ignored += ignored;
  surprises += failed.length + fixed.length;
}
const { passed, failed, expected, ignored } = total;
console.log(`\n${passed} passed, ${failed} failed, ${expected} failed as expected, ${ignored} ignored`);
Deno.exit(surprises === 0 ? 0 : 1);
