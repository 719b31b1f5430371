/** The contract between a node and its wire protocol, which knows how to put its own datastores together. */
import type { SnapshotService } from "../contracts/datastore.ts";
import type { UpstreamParts } from "../net/upstream_options.ts";
import type { Credentials, Protocol } from "../frontend/protocol.ts";
import type { Connection } from "../system/transport.ts";
import type { Random } from "../system/random.ts";
import type { EmbeddedParts } from "./embedded/embedded_datastore.ts";
import type { Engine } from "./embedded/engine.ts";
import type { CursorTags, ReplicationOptions } from "./tcp_datastore.ts";

export type DatastoreParts = UpstreamParts & { readonly random: Random };

/** How the node reaches the server that is its datastore. */
export interface ServerAccess {
  readonly credentials: Credentials;
  readonly replyBytesMax: number;
  /** Number of databases that clients can select. */
  readonly databases: number;
  /** The option `databases`. It differs from `databases` if the node uses only the database of `credentials`. */
  readonly configuredDatabases: number;
  /** Opens a connection outside the pool. */
  connect(): Promise<Connection>;
}

/**
 * The protocol of one node. It is never shared: it learns the commands and the version of the node's datastore, and
 * the scripts of its clients.
 */
export interface NodeProtocol {
  readonly protocol: Protocol;
  /** Creates the parts that run the protocol's commands on the embedded engine. */
  forEngine(
    engine: Engine,
    parts: DatastoreParts & { readonly itemBytesMax: number },
  ): Pick<EmbeddedParts, "executor" | "replication">;
  /** Creates the parts that keep replicas in a server, take its snapshots, and tag its cursors. */
  forServer(
    server: ServerAccess,
    parts: DatastoreParts,
  ): { readonly replication: ReplicationOptions; readonly snapshots?: SnapshotService; readonly cursors?: CursorTags };
}
