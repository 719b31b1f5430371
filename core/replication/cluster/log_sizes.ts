/**
 * Limits on how much the replication logs retain, and send at once. The simulator uses small limits to exercise them.
 *
 * None of them limits the size of a value: a message, a log segment or a link always accepts one more entry, which may
 * be as large as a request.
 */
import { STEP_BYTES } from "../../effects/locks.ts";
import { assert } from "../../lib/assert.ts";

export interface LogSizes {
  /** Memory for the entries of all logs, bytes. Beyond it, the oldest are dropped. */
  readonly log: number;
  /** How many key names are retained for partial resyncs after their entries were dropped. */
  readonly keyNames: number;
  /** How many keys a primary settles at a time (replica/datacenters/conflicted_keys.ts). */
  readonly conflicts: number;
  /** Memory for merging the backlogs for other datacenters, in bytes. Undefined for no limit. */
  readonly merging?: number;
  /** The size of the entries or key values in one message, in bytes. */
  readonly portion: number;
  /**
   * The flow control window for each peer, in bytes of entries, key values or replies. When it is full, these wait, and
   * so do the requests that would produce more.
   */
  readonly inFlight: number;
  /** A request or reply of this size isn't sent to a follower that has it already (replica/base/own_values.ts). */
  readonly value: number;
  /** The most bytes that a cross-shard transaction reads from one shard. */
  readonly step: number;
  readonly moves: MoveLimits;
}

/**
 * Thresholds for handing the primary role to the replica that sends most requests (replica/base/request_sources.ts).
 */
export interface MoveLimits {
  /** Requests are counted for at least this long, and until their number reaches `requests`. */
  readonly periodMs: number;
  readonly requests: number;
  /** The minimum time between two such handovers. */
  readonly restMs: number;
}
export const SLOW_MOVES: MoveLimits = { periodMs: 2_000, requests: 2_000, restMs: 60_000 };

const MB = 2 ** 20;

/** Derives all limits from the memory that is available for entries. */
export function logSizes(logBytes: number, step: number = STEP_BYTES): LogSizes {
  const inFlight = Math.min(16 * MB, logBytes / 4);
  const portion = Math.min(MB, inFlight / 2);
  return checkSizes({
    log: logBytes,
    keyNames: 1_000_000,
    conflicts: Math.min(100_000, Math.ceil(logBytes / 512)),
    portion,
    inFlight,
    value: 16 * 1024,
    step,
    moves: SLOW_MOVES,
  });
}

export function checkSizes(sizes: LogSizes): LogSizes {
  const { log, portion, inFlight } = sizes;
  assert(log >= 2 * inFlight, "a log keeps what is in flight");
  assert(inFlight >= 2 * portion, "a node gets the next entries while it acknowledges the last ones");
  return sizes;
}
