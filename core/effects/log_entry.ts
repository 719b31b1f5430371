/** The entries of a replica set's log (log/stored_log.ts). Numbers are integers below 2 ** 53. */
import type { Effect, EntryId } from "./effect.ts";

/** A client's request, the same in all its attempts. */
export interface RequestId {
  /** The process that coordinates it: a random number that it chose when it started. */
  readonly origin: number;
  /** Counts the requests of this process. */
  readonly number: number;
}

export interface EntryHead {
  readonly id: EntryId;
  /** The time by a hybrid logical clock: later than every timestamp that the primary had seen. */
  readonly timestamp: number;
}

export interface Entry extends EntryHead {
  /** What the command did at the primary that ran it. Empty for a no-op. */
  readonly effects: readonly Effect[];
  /**
   * What the replicas of this log apply: `effects` itself, unless the entry was merged into newer data (log/merge.ts).
   */
  readonly operations: readonly Effect[];
  /** The client got its reply before a majority had the entry: it was written at `dc_one`. */
  readonly isRepliedEarly: boolean;
  /** This and `reply` let the primary answer a retry without running it again. Undefined if no client can retry it. */
  readonly request: RequestId | undefined;
  readonly isRetry: boolean;
  /** Empty if `request` is undefined. */
  readonly reply: Uint8Array;
}

/** An epoch, and how many entries the log had when it began. */
export interface EpochStart {
  readonly epoch: number;
  readonly start: number;
  /** Elected by less than a majority: it serves `dc_one` only. */
  readonly isDegraded: boolean;
}

/** What a log remembers of the entries that it no longer has. */
export interface LogBase {
  /** For each epoch, the last position that the log had. */
  readonly version: readonly EntryId[];
  /** The newest timestamp of an entry that was dropped. */
  readonly timestamp: number;
}
