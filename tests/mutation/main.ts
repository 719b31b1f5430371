/**
 * Measures whether a bug is caught next to its code: makes random one-line changes, one at a time, and runs the nearest
 * unit tests with each. The checkout isn't changed.
 *
 *     deno task mutate [--count 40] [--seed 1] [--seconds 60] [FILE_OR_FOLDER ...]
 */
import { readdirSync, statSync } from "node:fs";
import { posix } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "@std/cli/parse-args";
import { inTemporaryFolder } from "../../conf/tools/build/checkout.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { runTests } from "../runner/process.ts";
import { findTestFiles, UNIT } from "../runner/suites.ts";
import { applyMutation, findMutations, type Mutation } from "./mutations.ts";

/** Health, messages, eviction, atomic commands, settings, the feed and datacenters. */
const DEFAULT_PATHS = [
  "core/replication/health",
  "core/replication/pubsub",
  "core/replication/messages/dependencies.ts",
  "core/replication/messages/packets.ts",
  "core/replication/control/delivery_cluster.ts",
  "core/replication/replica/eviction",
  "core/coordinator/atomic",
  "core/node/settings",
  "core/replication/feed",
  "core/replication/control/feed_source.ts",
  "protocols/redis/feed",
  "core/replication/replica/datacenters",
];

type Mutant = Mutation & { readonly file: string };

const flags = parseArgs(Deno.args, { string: ["count", "seed", "seconds"] });
const count = positive("count", 40);
const seed = positive("seed", 1);
const limitMs = positive("seconds", 60) * 1000;
const unitTests = findTestFiles().filter((file) => file.startsWith("tests/unit/"));

function fail(message: string): never {
  console.error(message);
  Deno.exit(1);
}

function positive(name: string, fallback: number): number {
  const value = Number(flags[name] ?? fallback);
  return Number.isInteger(value) && value > 0
    ? value
    : fail(`--${name}: expected a positive integer, got "${flags[name]}"`);
}

function sourcesIn(path: string): string[] {
  const info = statSync(path, { throwIfNoEntry: false }) ?? fail(`${path}: no such file or folder`);
  if (info.isFile()) return [posix.normalize(path)];
  return readdirSync(path, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"))
    .map((name) => posix.join(path, name)).sort();
}

/** The file's own test, then those of its folder, and those that import it. */
function nearestTests(file: string): string[] {
  const own = `tests/unit/${file.replace(/\.ts$/, "_test.ts")}`;
  const isNear = (test: string) =>
    posix.dirname(test) === posix.dirname(own) || Deno.readTextFileSync(test).includes(`/${file}"`);
  return unitTests.filter(isNear).sort((a, b) => Number(b === own) - Number(a === own));
}

/** Runs `tests` with other text in place of some source files. Returns the first failure. */
async function findFailure(tests: readonly string[], sources: [string, string][], work: string) {
  const url = (path: string) => JSON.stringify(pathToFileURL(path).href);
  const edited = sources.map(([file, text]) => `[${url(file)}, ${JSON.stringify(text)}]`);
  const module = Deno.makeTempFileSync({ dir: work, suffix: ".js" });
  Deno.writeTextFileSync(
    module,
    `import { useSources } from ${url("tests/support/planted_bugs.ts")};
    useSources(new Map([${edited}]));
    for (const test of [${tests.map(url)}]) await import(test);`,
  );
  const command = [Deno.execPath(), "test", "--no-check", "--fail-fast", "--allow-read", ...UNIT.args, module];
  const { failures, output } = await runTests({ command, env: {}, limitMs });
  if (output.includes("could not be parsed")) fail(`a change to ${sources[0]![0]} isn't valid code:\n${output}`);
  return failures[0];
}

const candidates = (flags._.length > 0 ? flags._.map(String) : DEFAULT_PATHS).flatMap(sourcesIn)
  .flatMap((file: string): Mutant[] => findMutations(Deno.readTextFileSync(file)).map((one) => ({ ...one, file })));
const random = new SeededRandom(seed);
const mutants: Mutant[] = [];
const total = candidates.length;
while (mutants.length < Math.min(count, total)) mutants.push(...candidates.splice(random.below(candidates.length), 1));
mutants.sort((a, b) => a.file.localeCompare(b.file) || a.line - b.line);

await inTemporaryFolder(async (work) => {
  const testsOf = new Map([...new Set(mutants.map(({ file }) => file))].map((file) => [file, nearestTests(file)]));
  const unchanged = [...testsOf.keys()].map((file): [string, string] => [file, Deno.readTextFileSync(file)]);
  const broken = await findFailure([...new Set([...testsOf.values()].flat())], unchanged, work);
  if (broken !== undefined) fail(`a test fails without any change: ${broken}`);
  let caught = 0;
  for (const mutant of mutants) {
    const { file, line, before, after } = mutant;
    const tests = testsOf.get(file)!;
    const source = applyMutation(Deno.readTextFileSync(file), mutant);
    const failure = tests.length === 0 ? undefined : await findFailure(tests, [[file, source]], work);
    if (failure !== undefined) caught++;
    // The same tests end within the limit without the change.
    const result = failure === undefined ? "SURVIVED" : failure.startsWith("killed after") ? "hangs" : "fails";
    const change = after === "" ? `dropped ${before.trim()}` : `flipped to ${after.trim()}`;
    console.log(`${result.padEnd(8)} ${file}:${line}: ${change}`);
  }
  console.log(`\n${caught} of ${mutants.length} changes were caught (seed ${seed}, ${total} possible changes)`);
});
