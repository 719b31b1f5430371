const ERROR_LENGTH_MAX = 600;

/** The counts of one run of `deno test`. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/**
 * Reads the last line of `deno test`: `ok | 6 passed (2 steps) | 0 failed | 1 ignored (48ms)`. A run that failed counts
 * as one failure even if no test failed or the line is missing, as after a type error.
 */
export function readSummary(output: string, success: boolean): Tally {
  const line = [...output.matchAll(/^(?:ok|FAILED) \| \d+ passed.*$/gm)].at(-1)?.[0] ?? "";
  const count = (word: string) => Number(new RegExp(` (\\d+) ${word}`).exec(line)?.[1] ?? 0);
  const tally = { passed: count("passed"), failed: count("failed"), skipped: count("ignored") };
  return success || tally.failed > 0 ? tally : { ...tally, failed: 1 };
}

/** The tests that `deno test` lists as failed at its end, a line each, with the beginning of their errors. */
export function readFailures(output: string): string[] {
  const start = output.lastIndexOf("\n FAILURES ");
  if (start < 0) return [];
  return output.slice(start).split("\n").filter((line) => /=> \S+:\d+|\(uncaught error\)$/.test(line)).map((line) => {
    const [, rest] = output.slice(0, start).split(`${line}\nerror: `);
    if (rest === undefined) return line;
    const [error] = rest.split(/\n.* => \S+:\d+:\d+\n/);
    return `${line}: ${error!.replace(/\s+/g, " ").trim().slice(0, ERROR_LENGTH_MAX)}`;
  });
}

/** Why tests were skipped, from names that end with `(skipped: REASON)`. `missing a, b` gives one reason for each. */
export function readSkipReasons(output: string): string[] {
  return [...output.matchAll(/\(skipped: (.*)\) \.\.\. ignored/g)].flatMap(([, reason]) =>
    reason!.startsWith("missing ") ? reason!.slice("missing ".length).split(", ") : reason!
  );
}
