/**
 * How much the logs of a node keep, and how much they send at once. The simulator uses small sizes, so that its runs
 * reach all of them.
 *
 * None of them limits a single value: a message, a segment of the log or a link always takes one more entry, as large
 * as a request may be.
 */
import { assert } from "../lib/assert.ts";

export interface LogSizes {
  /** Memory for the entries of all logs, bytes. Beyond it, the oldest are dropped. */
  readonly log: number;
  /** Names of keys whose entries have left the logs. */
  readonly keyNames: number;
  /** Entries, or values of keys, in one message, bytes. */
  readonly portion: number;
  /**
   * What a node may have been sent without having taken it, bytes: entries, values of keys, replies. Beyond it, they
   * wait, and so do the requests that lead to more of them.
   */
  readonly inFlight: number;
}

const MB = 2 ** 20;

/** `logBytes`: memory for the entries. */
export function logSizes(logBytes: number): LogSizes {
  const inFlight = Math.min(16 * MB, logBytes / 4);
  return checkSizes({ log: logBytes, keyNames: 1_000_000, portion: Math.min(MB, inFlight / 2), inFlight });
}

export function checkSizes(sizes: LogSizes): LogSizes {
  const { log, portion, inFlight } = sizes;
  assert(log >= 2 * inFlight, "a log keeps what is in flight");
  assert(inFlight >= 2 * portion, "a node gets the next entries while it acknowledges the last ones");
  return sizes;
}
