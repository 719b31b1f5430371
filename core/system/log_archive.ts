/**
 * Where the logs of a node keep entries that no longer fit in memory, while another datacenter lacks them. It ends with
 * the process.
 */
export interface LogArchive {
  readonly isFull: boolean;
  /** Returns undefined if there is no room. */
  store(bytes: Uint8Array): ArchivedBytes | undefined;
}

export interface ArchivedBytes {
  readonly length: number;
  /** The caller owns the result. */
  read(): Uint8Array<ArrayBuffer>;
  delete(): void;
}
