/** Decides which processes of `deno test` a run consists of, and their order. */
import { type RunOptions, UsageError } from "./arguments.ts";
import { EXAMPLES, matches, ON_WORKERS, SLOW, type Suite, SUITES } from "./suites.ts";
import { QUICK_RANDOM, QUICK_SEEDS, tierOf } from "./tiers.ts";

const RANDOM_BATCH = "random simulations";

/** One process of `deno test`. */
export interface Job {
  /** Its file or folder, and the variant of its suite. */
  readonly name: string;
  readonly suite: Suite;
  readonly files: readonly string[];
}

/** `files`: all test files. Throws `UsageError` for a path without tests. */
export function planJobs(
  files: readonly string[],
  { tiers, paths, shard }: Pick<RunOptions, "tiers" | "paths" | "shard">,
  os: string,
): Job[] {
  const sources = paths.filter((path) => matches(EXAMPLES.paths, `${path}/`));
  const named = paths.filter((path) => !sources.includes(path)).flatMap((path) => {
    const found = files.filter((file) => `${file}/`.startsWith(`${path}/`));
    if (found.length === 0) throw new UsageError(`no tests in ${path}: expected a folder or a test file in tests/`);
    return found;
  });
  const candidates = paths.length === 0 ? files : files.filter((file) => named.includes(file));
  const whole = candidates.filter((file) => tiers.includes(tierOf(file)));
  const splitsSeeds = tiers.includes("quick") !== tiers.includes("core");
  const random = !splitsSeeds ? [] : QUICK_RANDOM.filter((file) => candidates.includes(file));
  const seeds: Partial<Suite> = tiers.includes("quick")
    ? { variant: `${QUICK_SEEDS} seeds`, env: { DYNOMITE_SIM_SEEDS: String(QUICK_SEEDS) } }
    : { env: { DYNOMITE_SIM_SEEDS_DONE: String(QUICK_SEEDS) } };
  const jobs = SUITES.flatMap((suite) => [
    ...jobsOf(suite, whole.filter((file) => !random.includes(file))),
    ...jobsOf({ ...suite, ...seeds, batchOf: () => RANDOM_BATCH }, random),
  ]);
  if (paths.length === 0) {
    if (tiers.includes("core")) sources.push(...EXAMPLES.paths);
    if (tiers.includes("all") && os === "linux") jobs.push(...jobsOf(ON_WORKERS, files));
  }
  if (sources.length > 0) jobs.push({ name: "examples in comments", suite: EXAMPLES, files: sources });
  const rank = ({ name }: Job) =>
    name.startsWith(RANDOM_BATCH) ? -1 : [...SLOW, name].findIndex((path) => name.startsWith(path));
  return jobs.sort((a, b) => rank(a) - rank(b)).filter((_, i) => i % shard.count === shard.index - 1);
}

function jobsOf(suite: Suite, files: readonly string[]): Job[] {
  const { batchOf = (file: string) => file } = suite;
  const batches = Map.groupBy(files.filter((file) => matches(suite.paths, file)), batchOf);
  return [...batches].map(([folder, files]) => {
    const path = files.length === 1 ? files[0]! : folder;
    return { name: suite.variant === undefined ? path : `${path} (${suite.variant})`, suite, files };
  });
}
