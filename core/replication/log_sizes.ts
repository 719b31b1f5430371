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
  /** A request or reply of this size isn't sent to a follower that has it already (replica/own_values.ts). */
  readonly value: number;
  readonly moves: MoveLimits;
}

/** When the primary moves to the replica that sends most requests (replica/request_sources.ts). */
export interface MoveLimits {
  /** Requests are counted for at least this long, and until there are this many. */
  readonly periodMs: number;
  readonly requests: number;
  /** It stays there for at least this long. */
  readonly restMs: number;
}
export const SLOW_MOVES: MoveLimits = { periodMs: 2_000, requests: 10_000, restMs: 60_000 };

const MB = 2 ** 20;

/** `logBytes`: memory for the entries. */
export function logSizes(logBytes: number): LogSizes {
  const inFlight = Math.min(16 * MB, logBytes / 4);
  const portion = Math.min(MB, inFlight / 2);
  return checkSizes({ log: logBytes, keyNames: 1_000_000, portion, inFlight, value: 16 * 1024, moves: SLOW_MOVES });
}

export function checkSizes(sizes: LogSizes): LogSizes {
  const { log, portion, inFlight } = sizes;
  assert(log >= 2 * inFlight, "a log keeps what is in flight");
  assert(inFlight >= 2 * portion, "a node gets the next entries while it acknowledges the last ones");
  return sizes;
}
