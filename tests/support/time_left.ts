import { assert } from "@std/assert";

/** Checks the time that is left of `totalMs`, which began to run between `since` (`Date.now()`) and now. */
export function assertTimeLeft(leftMs: number, totalMs: number, since: number): void {
  // Each side rounds to milliseconds.
  const [min, max] = [totalMs - (Date.now() - since) - 2, totalMs + 2];
  assert(leftMs >= min && leftMs <= max, `expected ${min} to ${max} ms, got ${leftMs}`);
}
