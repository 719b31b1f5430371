/** `data_store_sync` in front of a server that writes its own files. */

export type SyncLevel = "full" | "normal" | "off";

/**
 * Why `full` doesn't hold, or is slow: the server has no append-only file, can't prove that it has fsynced it, or
 * fsyncs only from time to time. Nodes report these names to each other.
 */
export type ServerRisk = "server-without-file" | "server-without-proof" | "server-syncs-late";

export interface ServerSyncControl {
  setLevel(level: SyncLevel): void;
  /** Undefined unless the level is `full`, and the node has replicas. */
  readonly risk: ServerRisk | undefined;
}
