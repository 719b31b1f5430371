/** Gives a protocol access to the nodes of one rack, so that it can serve a feed of all keys and their changes. */
import type { Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { ArchivedBytes } from "../system/log_archive.ts";
import type { FeedLogs } from "./change_feed.ts";
import type { Replica } from "./replica.ts";

/** Why bytes couldn't be written to a `Spool`. */
export class SpoolError {
  constructor(readonly message: string) {}
}

/** A temporary file. */
export interface Spool extends Disposable {
  /** The free space on the data file's disk when this file was opened; Infinity if unknown. */
  readonly freeBytes: number;
  /** Copies the bytes to the file, or returns the error. */
  store(bytes: Uint8Array): ArchivedBytes | SpoolError;
}

export interface ChosenRack {
  readonly name: string;
  /** Describes how the rack divides the keys, for comparison with `RackData.layout`. */
  readonly layout: string;
  /**
   * The rack's nodes. `ask` sends a request that the peer answers itself, and rejects if there is no reply. It is
   * undefined for the local node.
   */
  readonly nodes: readonly {
    readonly name: string;
    readonly ask: ((request: Request) => Promise<Reply>) | undefined;
  }[];
}

export interface RackData {
  /**
   * A rack of this datacenter whose nodes are up and have all their keys; this node's own if possible. With
   * `needsChanges`, none of them is cut off.
   */
  choose(needsChanges: boolean): ChosenRack | undefined;
  /** Describes how the keys are divided in this node's rack. */
  readonly layout: string;
  /** This node has all the keys that it owns. */
  readonly isComplete: boolean;
  /** This node may miss writes: for some of its keys, it has lost contact with the primary or with the majority. */
  readonly isCutOff: boolean;
  /** This node's rack has all keys and follows their replication logs, and all nodes are ready and healthy. */
  readonly isCurrent: boolean;
  readonly owns: (key: Uint8Array, database: number) => boolean;
  readonly openSpool: () => Spool;
  readonly logs: FeedLogs;
  /** This node's datastore. */
  readonly store: Pick<Replica, "send">;
}
