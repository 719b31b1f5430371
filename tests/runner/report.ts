/** What a run prints: a line for each job that ends, and a summary. */
import { condaPackages } from "../support/conda_packages.ts";
import { installCommand, packages } from "../support/real_servers.ts";
import type { Outcome } from "./process.ts";
import type { Tally } from "./summary.ts";

const SLOWEST_SHOWN = 20;

export interface Result extends Outcome {
  readonly name: string;
  readonly durationMs: number;
}

export function total(results: readonly Tally[]): Tally {
  const sum = (key: keyof Tally) => results.reduce((sum, result) => sum + result[key], 0);
  return { passed: sum("passed"), failed: sum("failed"), skipped: sum("skipped") };
}

function describeTally({ passed, failed, skipped }: Tally): string {
  return `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`;
}

function formatDuration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

export function describeProgress(result: Result, done: number, count: number): string {
  const position = `[${String(done).padStart(String(count).length)}/${count}]`;
  const state = result.failed > 0 ? "FAILED" : "ok    ";
  return `${position} ${state} ${formatDuration(result.durationMs)}  ${result.name} (${describeTally(result)})`;
}

/** `leftOut`: what the run didn't start, and how to get it. The last line counts the tests. */
export function describeRun(results: readonly Result[], elapsedMs: number, leftOut: readonly string[]): string {
  const slowest = results.flatMap((result) => result.fileTimes.length > 0 ? result.fileTimes : [result])
    .sort((a, b) => b.durationMs - a.durationMs).slice(0, SLOWEST_SHOWN)
    .map(({ name, durationMs }) => `\n  ${formatDuration(durationMs)}  ${name}`);
  const skipped = [...leftOut, ...describeSkips(results.flatMap(({ skipReasons }) => skipReasons))];
  const failures = results.flatMap(({ name, failures }) => failures.map((line) => `\n  ${name}: ${line}`));
  return [
    ...results.length > 1
      ? [
        `Finished in ${formatDuration(elapsedMs)}. The slowest files (CPU time for those that share a process):${
          slowest.join("")
        }`,
      ]
      : [],
    ...skipped.length > 0 ? [`Skipped: ${skipped.join("; ")}`] : [],
    ...failures.length > 0 ? [`Failed:${failures.join("")}`] : [],
    describeTally(total(results)),
  ].join("\n\n");
}

function describeSkips(reasons: readonly string[]): string[] {
  const { debian, conda, other } = Object.groupBy(
    new Set(reasons),
    (reason) => Object.hasOwn(packages, reason) ? "debian" : Object.hasOwn(condaPackages, reason) ? "conda" : "other",
  );
  return [
    ...debian ? [`tests with ${debian.join(", ")} (${installCommand(debian)})`] : [],
    ...conda ? [`tests with ${conda.join(", ")} (.ci/run --all installs them from conda-forge)`] : [],
    ...other ? [`tests with other requirements (${other.join(", ")})`] : [],
  ];
}
