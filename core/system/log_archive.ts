import type { VolumeSpace } from "./file_system.ts";

/**
 * Stores the replication log entries that no longer fit in memory, until another datacenter has received them. The
 * contents are lost when the process exits.
 */
export interface LogArchive {
  /** True while the archive accepts no more data. */
  readonly isFull: boolean;
  /** The size at which it is full. Well before that, writes to merged keys are refused. */
  readonly maxBytes?: number;
  /** Returns undefined if there is no room. */
  store(bytes: Uint8Array): ArchivedBytes | undefined;
}

/** The default limit of a backlog that a resync can replace, or that is in a temporary file. */
export const BACKLOG_BYTES = 2 ** 30;

/** A backlog of `usedBytes` may take half of the space that its disk would have without it. */
export function diskShareOf(space: VolumeSpace | undefined, usedBytes: number): number {
  return space === undefined ? Infinity : Math.floor((space.freeBytes + usedBytes) / 2);
}

/** What `LogArchive.store` has stored. */
export interface ArchivedBytes {
  /** The number of bytes. */
  readonly length: number;
  /** The caller owns the result. */
  read(): Uint8Array<ArrayBuffer>;
  /** Frees the space of the stored bytes. */
  delete(): void;
}
