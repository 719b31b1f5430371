/**
 * Runs the tests, and ends with one line that counts them. docs/internals/testing.md has the details.
 *
 *     deno task test                  the quick run
 *     deno task test PATH ...         all tests in these files and folders
 *     deno task test:core             the quick run, the simulations, and the real processes that guard the core
 *     deno task test:all              everything
 *
 * The last two take --skip-quick, --skip-core, --shard i/n and --minutes N.
 *
 * Each file with real servers is a process. At most one file with a real cluster runs for each core, beside one without
 * a cluster, and the simulations use the CPU time that those leave. Nothing is repeated: a failure, a hang and the time
 * limit fail the run.
 */
import process from "node:process";
import { bundle } from "../conf/tools/build/bundle.ts";
import { inTemporaryFolder, run } from "../conf/tools/build/checkout.ts";
import { parseArguments, type RunOptions, UsageError } from "./runner/arguments.ts";
import { batchModule, withoutPassed } from "./runner/batch.ts";
import { type Job, planJobs } from "./runner/plan.ts";
import { findIsolation, runTests } from "./runner/process.ts";
import { describeProgress, describeRun, type Result, total } from "./runner/report.ts";
import { ALONE, ANY_PORTS, findTestFiles, matches, startsCluster } from "./runner/suites.ts";
import { corePrograms, redisPackages } from "./support/conda_packages.ts";
import { LANES } from "./support/program.ts";
import { isInstalled } from "./support/real_servers.ts";
import { inTurn } from "./support/turn.ts";

/** In a run without paths, a file with real servers that takes this long hangs. */
const FILE_LIMIT_MS = 15 * 60_000;

const cores = navigator.hardwareConcurrency;

/** Runs the jobs, and prints a line for each. `work` is a folder for temporary files. */
async function runJobs(jobs: readonly Job[], options: RunOptions, work: string): Promise<Result[]> {
  const { real = [], virtual = [] } = Object.groupBy(jobs, ({ suite }) => suite.time);
  const isolation = findIsolation();
  const hasPaths = options.paths.length > 0;
  // The gate does the same on a machine that has more servers than it installs.
  const redisPrograms = ["redis-server", ...Object.keys(redisPackages)].filter((program) =>
    isInstalled(program) && (options.tiers.includes("all") || ["redis-server", ...corePrograms].includes(program))
  );
  const results: Result[] = [];
  if (real.length > 0) {
    // A network namespace can't reach the registry.
    await run(Deno.execPath(), "install", "--config", "tests/deno.json");
    // The bundle starts in less than half the time of the sources.
    await bundle(["main.ts"], work);
  }

  function prefixOf({ suite }: Job): readonly string[] {
    if (suite.time === "virtual") return real.length > 0 && isInstalled("nice") ? ["nice", "-n", "19"] : [];
    return suite.needsHost ? [] : isolation ?? [];
  }

  function modulesOf({ suite, files }: Job): readonly string[] {
    if (suite.batchOf === undefined || files.length === 1) return files;
    const path = Deno.makeTempFileSync({ dir: work, suffix: ".js" });
    Deno.writeTextFileSync(path, batchModule(files));
    return [path];
  }

  function environmentOf({ name, suite, files }: Job, lane: number): Record<string, string> {
    if (suite.time === "virtual") return { ...suite.env };
    return {
      DYNOMITE_TEST_LANE: String(lane),
      DYNOMITE_BUNDLE: `${work}/main.js`,
      REDIS_SERVER: Deno.env.get("REDIS_SERVER") ?? inTurn(files[0]!, redisPrograms) ?? "redis-server",
      // The executable may be older than the sources, so other tests use it only if they are named.
      ...hasPaths || name.startsWith("tests/binary/") ? {} : { DYNOMITE_BIN: "" },
      ...suite.env,
    };
  }

  async function runJob(job: Job, lane: number): Promise<void> {
    const startedAt = performance.now();
    const env = environmentOf(job, lane);
    // `deno task check` checks the types of all files at once, which is much faster.
    const args = ["test", "--no-check", ...job.suite.args, ...options.denoArgs, ...modulesOf(job)];
    const hangsAfterMs = job.suite.time === "real" && !hasPaths ? FILE_LIMIT_MS : Infinity;
    const outcome = await runTests({
      command: [...prefixOf(job), Deno.execPath(), ...args],
      env,
      limitMs: Math.min(hangsAfterMs, options.minutes * 60_000 - startedAt),
      onOutput: jobs.length === 1 ? (text) => process.stdout.write(text) : undefined,
    });
    const name = outcome.failed > 0 && env.REDIS_SERVER ? `${job.name}, REDIS_SERVER=${env.REDIS_SERVER}` : job.name;
    results.push({ ...outcome, name, durationMs: performance.now() - startedAt });
    console.log(describeProgress(results.at(-1)!, results.length, jobs.length));
    if (outcome.failed > 0 && jobs.length > 1) console.log(withoutPassed(outcome.output));
  }

  /** Each lane takes jobs from its queues, the first one first, until all are empty. */
  function runInLanes(lanes: readonly (readonly Job[][])[]): Promise<unknown> {
    return Promise.all(lanes.map(async (queues, lane) => {
      for (const queue of queues) while (queue.length > 0) await runJob(queue.shift()!, lane);
    }));
  }

  const alone = real.filter(({ name }) =>
    matches(ALONE, name) || (isolation === undefined && matches(ANY_PORTS, name))
  );
  const { clusters = [], others = [] } = Object.groupBy(
    real.filter((job) => !alone.includes(job)),
    ({ files }) => files.some(startsCluster) ? "clusters" : "others",
  );
  const clusterLanes = Array(Math.min(cores, LANES - 1)).fill([clusters, others]);
  await Promise.all([runInLanes([...clusterLanes, [others]]), runInLanes(Array(cores).fill([virtual]))]);
  await runInLanes([[alone]]);
  return results;
}

async function main(options: RunOptions): Promise<number> {
  const files = findTestFiles();
  const planned = planJobs(files, options, Deno.build.os);
  const jobs = planned.filter(({ suite }) => suite.time === "virtual" || Deno.build.os !== "windows");
  const fileCount = new Set(jobs.flatMap(({ files }) => files)).intersection(new Set(files)).size;
  const leftOut = [
    ...options.tiers.includes("all") ? [] : ["the later tiers (deno task test:all)"],
    ...jobs.length < planned.length ? ["tests with real servers (they need Linux or macOS)"] : [],
  ];
  console.log(`Running ${fileCount} of ${files.length} test files on ${cores} cores`);
  const results = await inTemporaryFolder((work) => runJobs(jobs, options, work));
  console.log(`\n${describeRun(results, performance.now(), leftOut)}`);
  const { passed, failed, skipped } = total(results);
  return failed > 0 || passed + skipped === 0 ? 1 : 0;
}

try {
  Deno.exit(await main(parseArguments(Deno.args)));
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(error.message);
  Deno.exit(1);
}
