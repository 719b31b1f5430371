/**
 * Where the logs of a node keep entries that no longer fit in memory, while another datacenter lacks them. It ends with
 * the process.
 */
export interface LogArchive {
  /** It takes nothing more for now. */
  readonly isFull: boolean;
  /** Returns undefined if there is no room. */
  store(bytes: Uint8Array): ArchivedBytes | undefined;
}

/** What `LogArchive.store` has stored. */
export interface ArchivedBytes {
  /** The number of bytes. */
  readonly length: number;
  /** The caller owns the result. */
  read(): Uint8Array<ArrayBuffer>;
  /** Frees their space. */
  delete(): void;
}
