/** Compares the result of a unit with the list of expected failures. */
import type { ExpectedFailures } from "./expected_failures.ts";
import type { Failure, UnitResult } from "./read_output.ts";

export interface ListedTest {
  readonly name: string;
  readonly neverRun: boolean;
}

export interface Counts {
  readonly passed: number;
  /** Includes the listed tests that aren't run. */
  readonly tests: number;
}

export interface Comparison {
  readonly counts: Counts;
  /** The failures that aren't listed. */
  readonly failed: readonly Failure[];
  /** The listed tests that have passed, or that the unit doesn't have. */
  readonly fixed: readonly string[];
}

export function listedTests(unit: string, list: readonly ExpectedFailures[]): ListedTest[] {
  return list.flatMap(({ tests, neverRun = false }) => (tests[unit] ?? []).map((name) => ({ name, neverRun })));
}

export function compare({ passed, failed, skipped }: UnitResult, listed: readonly ListedTest[]): Comparison {
  const names = listed.map(({ name }) => name);
  const notPassed = [...failed.map(({ name }) => name), ...skipped];
  return {
    counts: { passed: passed.length, tests: passed.length + notPassed.length },
    failed: failed.filter(({ name }) => !names.includes(name)),
    fixed: names.filter((name) => !notPassed.includes(name)),
  };
}

export function sumOf(all: readonly Counts[]): Counts {
  const sum = (field: keyof Counts) => all.reduce((sum, counts) => sum + counts[field], 0);
  return { passed: sum("passed"), tests: sum("tests") };
}
