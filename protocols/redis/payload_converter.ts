/** Converts the values that servers of Redis and Valkey copy with DUMP and RESTORE. Versions are those of `rdb.h`. */
export interface PayloadConverter {
  /** The version in which the payload was written; 0 if it is none. */
  versionOf(payload: Uint8Array): number;
  /** Returns the payload for a server of version `server`, or undefined if that has no such type. */
  convert(payload: Uint8Array, server: number): Uint8Array | undefined;
  /** Returns the payload in a form that as many versions as possible read, and that has the whole value. */
  portable(payload: Uint8Array): Uint8Array;
}
