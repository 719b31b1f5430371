/**
 * Stores the replication log entries that no longer fit in memory, until another datacenter has received them. The
 * contents are lost when the process exits.
 */
export interface LogArchive {
  /** True while the archive accepts no more data. */
  readonly isFull: boolean;
  /** The size at which it is full, for the status. */
  readonly maxBytes?: number;
  /** Returns undefined if there is no room. */
  store(bytes: Uint8Array): ArchivedBytes | undefined;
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
