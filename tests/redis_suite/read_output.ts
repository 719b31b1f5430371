/**
 * Reads what the runner of Redis' test suite prints for one unit:
 *
 *     [ok]: SET and GET an item (1 ms)
 *     [err]: Very big payload in GET/SET in tests/unit/type/string.tcl
 *     Expected ... (the lines up to the next status say why)
 *     [ignore]: MIGRATE is caching connections: Not supported on external server
 *     [1/1 done]: unit/type/string (3 seconds)
 */

export interface Failure {
  /** The name of the test; `OUTSIDE` if the unit failed between its tests. */
  readonly name: string;
  readonly details: string;
}

export interface UnitResult {
  readonly passed: readonly string[];
  readonly failed: readonly Failure[];
  /** The tests that the runner was told to skip by name. */
  readonly skipped: readonly string[];
}

/** Stands for the tests behind an error that has ended a group of them. */
export const OUTSIDE = "(outside of a test)";

const statusLine = /^\[(ok|err|skip|ignore|exception|TIMEOUT|ready|\d+\/\d+ done)\]: ?(.*)$/;

export function readOutput(text: string): UnitResult {
  const passed: string[] = [];
  const failed: { name: string; details: string }[] = [];
  const skipped: string[] = [];
  let isDone = false;
  /** The failure that the next lines belong to. */
  let failure: { name: string; details: string } | undefined;
  for (const line of text.split("\n")) {
    // The summary repeats all failures.
    if (/^ +The End$/.test(line)) break;
    const [, status, rest = ""] = statusLine.exec(line) ?? [];
    if (status === undefined) {
      if (failure !== undefined) failure.details += `${line}\n`;
      continue;
    }
    failure = undefined;
    if (status === "ok") passed.push(rest.replace(/ \(\d+ ms\)$/, ""));
    else if (status === "skip") skipped.push(rest);
    else if (status.endsWith("done")) isDone = true;
    else if (status === "err" || status === "exception" || status === "TIMEOUT") {
      const [, name] = /^(.*) in tests\/\S+\.tcl$/.exec(rest) ?? [];
      failure = name === undefined ? { name: OUTSIDE, details: `${rest}\n` } : { name, details: "" };
      failed.push(failure);
    }
  }
  if (!isDone && failed.at(-1)?.name !== OUTSIDE) {
    failed.push({ name: OUTSIDE, details: `the runner ended early:\n${text.slice(-2000)}` });
  }
  for (const one of failed) one.details = one.details.trimEnd();
  return { passed, failed, skipped };
}
