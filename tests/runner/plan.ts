/** Decides which processes of `deno test` a run consists of, and their order. */
import { type RunOptions, UsageError } from "./arguments.ts";
import { EXAMPLES, ON_WORKERS, QUICK, QUICK_RANDOM, QUICK_SEEDS, SLOW, type Suite, SUITES } from "./suites.ts";

/** One process of `deno test`. */
export interface Job {
  /** Its file or folder, and the variant of its suite. */
  readonly name: string;
  readonly suite: Suite;
  readonly files: readonly string[];
}

export function matches(paths: readonly string[], file: string): boolean {
  return paths.some((path) => file.startsWith(path));
}

/** `files`: all test files. Throws `UsageError` for a path without tests. */
export function planJobs(
  files: readonly string[],
  { scope, paths, shard }: Pick<RunOptions, "scope" | "paths" | "shard">,
  os: string,
): Job[] {
  const sources = paths.filter((path) => matches(EXAMPLES.paths, `${path}/`));
  const named = paths.filter((path) => !sources.includes(path)).flatMap((path) => {
    const found = files.filter((file) => `${file}/`.startsWith(`${path}/`));
    if (found.length === 0) throw new UsageError(`no tests in ${path}: expected a folder or a test file in tests/`);
    return found;
  });
  const candidates = paths.length === 0 ? files : files.filter((file) => named.includes(file));
  const whole = candidates.filter((file) => scope === "all" || matches(QUICK, file) === (scope === "quick"));
  const jobs = SUITES.flatMap((suite) => jobsOf(suite, whole));
  if (scope === "quick") {
    const fewSeeds = { variant: `${QUICK_SEEDS} seeds`, env: { DYNOMITE_SIM_SEEDS: String(QUICK_SEEDS) } };
    jobs.push(...SUITES.flatMap((suite) => jobsOf({ ...suite, ...fewSeeds }, QUICK_RANDOM)));
  } else if (paths.length === 0) {
    sources.push(...EXAMPLES.paths);
    if (os === "linux") jobs.push(...jobsOf(ON_WORKERS, files));
  }
  if (sources.length > 0) jobs.push({ name: "examples in comments", suite: EXAMPLES, files: sources });
  const rank = ({ name }: Job) => SLOW.includes(name) ? SLOW.indexOf(name) : SLOW.length;
  return jobs.sort((a, b) => rank(a) - rank(b)).filter((_, i) => i % shard.count === shard.index - 1);
}

function jobsOf(suite: Suite, files: readonly string[]): Job[] {
  const batchOf = (file: string) => suite.isBatched ? file.split("/").slice(0, 3).join("/") : file;
  const batches = Map.groupBy(files.filter((file) => matches(suite.paths, file)), batchOf);
  return [...batches].map(([folder, files]) => {
    const path = files.length === 1 ? files[0]! : folder;
    return { name: suite.variant === undefined ? path : `${path} (${suite.variant})`, suite, files };
  });
}
