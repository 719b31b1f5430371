/**
 * Where a datastore keeps the cluster map (replication/membership/): with the data, so that the two can't be separated.
 * A datastore that loses its data at each restart has none.
 */
export interface MapStore {
  /**
   * Returns no bytes if there is no map, and undefined while the datastore is unavailable. With `isBrief`, a Redis server
   * is asked over a connection that is closed afterwards.
   */
  read(isBrief?: boolean): Promise<Uint8Array | undefined>;
  /** Replaces the map. Resolves to true when other nodes may be told of it, and to false if the write has failed. */
  write(map: Uint8Array): Promise<boolean>;
  /**
   * True if the map found at startup is certainly the last one that the node wrote, so that its vote counts. Valid
   * after `read`.
   */
  readonly isDurable: boolean;
  /** True if the datastore can lose or refuse the map and the stored logs, and keep the keys. */
  readonly isEvictable?: boolean;
  /**
   * Call when the map contains a vote of this process. Until then, a map that wasn't durable isn't durable at the next
   * start either.
   */
  confirmVote(): void;
  /** Deletes the map and the stored logs, but no keys. Returns false if the datastore has failed to. */
  erase(): Promise<boolean>;
  /** Logs a warning if the place that the node reserves for the map also has a user's keys. Never rejects. */
  warnOfHiddenKeys?(): Promise<void>;
  /**
   * Set by the node. A server may have different data on each new connection, so it is used for logs only if this
   * resolves to true for its map.
   */
  admits?: ((map: Uint8Array) => Promise<boolean>) | undefined;
}
