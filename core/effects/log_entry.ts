/** The entries of a replication log (replication/log/stored_log.ts). Numbers are integers below 2 ** 53. */
import type { Effect, EntryId } from "./effect.ts";

/** Identifies a client's request across all its attempts. */
export interface RequestId {
  /** Identifies the coordinator's process: a random number chosen at startup. */
  readonly origin: number;
  /** The request's sequence number within that process. */
  readonly number: number;
}

export interface EntryHead {
  readonly id: EntryId;
  /** The time by a hybrid logical clock: later than every timestamp that the primary had seen, unless `order`. */
  readonly timestamp: number;
}

export interface Entry extends EntryHead {
  /** What the command did at the primary that ran it. Empty for a no-op. */
  readonly effects: readonly Effect[];
  /**
   * What the replicas of this log apply: `effects` itself, unless the entry was merged into newer data (log/merge.ts).
   */
  readonly operations: readonly Effect[];
  /** True if the client received its reply before a majority had the entry: it was written at `dc_one`. */
  readonly isRepliedEarly: boolean;
  /** This and `reply` let the primary answer a retry without running it again. Undefined if no client can retry it. */
  readonly request: RequestId | undefined;
  readonly isRetry: boolean;
  /**
   * Set if its primary had logged newer entries, because it has its transaction's timestamp. "overtaken": some of these
   * concern its keys (replication/replica/transactions/stamps.ts).
   */
  readonly order?: "backdated" | "overtaken" | undefined;
  /** Set if it has no effects because it stands for an entry that compaction has removed (replication/log/compaction.ts). */
  readonly isGap?: true | undefined;
  /** Set if compaction has removed earlier messages or changes to keys with a home, so that a receiver needs a repair. */
  readonly isIncomplete?: true | undefined;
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

/** A summary of the entries that a log has dropped. */
export interface LogBase {
  /** For each epoch, the last position that the log had. */
  readonly version: readonly EntryId[];
  /** The newest timestamp of an entry that was dropped. */
  readonly timestamp: number;
}
