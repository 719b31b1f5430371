/** Opens the datastore of a node, which the option `servers` names. */
import { backupPath } from "../../core/system/data_file_names.ts";
import { COMMON_DATABASES, configuredDatabases, databasesOf } from "../options/databases.ts";
import type { Conf } from "../options/schema.ts";
import { AUTO } from "../options/value_types.ts";
import { readMap } from "../../core/replication/cluster/cluster_map.ts";
import type { DataStore } from "../../core/contracts/datastore.ts";
import { CONNECT_TIMEOUT_MS } from "../../core/net/upstream_connection.ts";
import { replyBytesMaxOf } from "../../core/frontend/protocol.ts";
import { convertAndOpen } from "../../core/storage/conversions/mod.ts";
import { EmbeddedDataStore, type Engine } from "../../core/storage/embedded/mod.ts";
import type { NodeProtocol } from "../../core/storage/node_protocol.ts";
import { datastoreLinks, TcpDataStore } from "../../core/storage/tcp_datastore.ts";
import type { Overrides } from "./running_node.ts";
import type { NodeParts } from "../../core/node/options.ts";
import { restrictToOwner } from "../../core/system/deno_file_system.ts";
import { visibleMemoryLimit } from "../../core/system/deno_process.ts";
import { softLimitOf } from "./soft_limit.ts";

/** Redis' limit for one string, and room for its header. */
export const DATASTORE_REPLY_BYTES_MAX = 512 * 1024 * 1024 + 64;

/** Creates the datastore of the option `servers`. */
export function openDataStore(
  conf: Conf,
  { protocol, forEngine, forServer }: NodeProtocol,
  parts: Omit<NodeParts, "protocol" | "peerCodec" | "dataStore" | "processInfo" | "tracer">,
  { files, seeds }: Pick<Overrides, "files" | "seeds">,
): DataStore {
  const { server } = conf;
  if (server.kind === "embedded") {
    const { clock, tick, random, logger, backpressure } = parts;
    const replyBytesMax = replyBytesMaxOf(backpressure.limitBytes, conf.maxRequestBytes);
    // The engine never opens the SQLite file that a conversion has left.
    if (files === undefined && server.path !== undefined) restrictToOwner(backupPath(server.path));
    const engine = convertAndOpen({
      files,
      path: server.path ?? ":memory:",
      synchronous: conf.dataStoreSync,
      databases: databasesOf(conf),
      maxMemoryBytes: conf.maxMemoryBytes,
      maxMemoryPolicy: conf.maxMemoryPolicy,
      softLimit: softLimitOf(visibleMemoryLimit(), conf.workers),
      clock,
      random,
      logger,
    });
    if (conf.databases === AUTO && conf.dataStore === "redis") limitDatabases(engine, seeds !== undefined);
    const common = { protocol, clock, tick, logger, backpressure, replyBytesMax };
    const ofProtocol = forEngine(engine, { ...parts, itemBytesMax: conf.maxItemBytes });
    return new EmbeddedDataStore({ engine, ...ofProtocol, ...common });
  }
  const { datastoreUser: username, datastorePassword: password, datastoreDatabase: database } = conf;
  const credentials = { username, password, database };
  const replyBytesMax = Math.max(conf.maxRequestBytes, DATASTORE_REPLY_BYTES_MAX);
  const messages = protocol.pubsub?.datastoreMessages;
  const databases = databasesOf(conf);
  const connect = () => parts.transport.connect(server, CONNECT_TIMEOUT_MS);
  const access = { credentials, replyBytesMax, databases, configuredDatabases: configuredDatabases(conf), connect };
  const { replication, snapshots, cursors } = forServer(access, parts);
  const datastore = new TcpDataStore(
    server.name,
    {
      address: server,
      kind: datastoreLinks(protocol, credentials, replyBytesMax, databases),
      ratePerSecond: 0,
      timeoutMs: conf.timeoutMs,
      // The time that it takes to detect that a primary's datastore doesn't respond.
      slowMsMax: conf.replication !== "leaderless" ? conf.primaryTimeoutMs / 2 : undefined,
      retryMsMax: conf.serverRetryTimeoutMs,
      pendingMax: conf.maxLinkPending,
      size: conf.datastoreConnections,
      preconnect: conf.preconnect,
      autoEject: conf.autoEjectHosts,
      failureMax: conf.serverFailureLimit,
      retryAfterMs: conf.serverRetryTimeoutMs,
    },
    parts,
    protocol,
    messages && { protocol, messages, credentials, replyBytesMax },
    replication,
  );
  datastore.snapshots = snapshots;
  datastore.cursors = cursors;
  datastore.logDatastore?.syncs?.setLevel(conf.dataStoreSync);
  return datastore;
}

/**
 * Completes `databases: auto` for peers that the configuration doesn't show. Closes the engine and throws if keys would
 * be hidden.
 */
function limitDatabases(engine: Engine, hasSeeds: boolean): void {
  const map = engine.file && readMap(engine.file.logs.map);
  const isInCluster = map !== undefined && map.members.length > 1 && map.node.loneWorkers === undefined;
  if (hasSeeds || (isInCluster && !map.node.hasDatabase15)) engine.databases = COMMON_DATABASES;
  const hidden = engine.datasets.find(({ number }) => number === COMMON_DATABASES && number >= engine.databases);
  if (hidden === undefined || hidden.index.size() === 0) return;
  void engine.close();
  throw new Error(
    "databases: database 15 has keys, but this cluster has only 0 to 14 by default; " +
      "set databases to 16 on all nodes, or to 15 to ignore these keys",
  );
}
