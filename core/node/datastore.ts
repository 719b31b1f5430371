/** Opens the datastore of a node, which the option `servers` names. */
import type { Conf } from "../../conf/schema.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { DataStore } from "../datastore.ts";
import type { NodeParts } from "./options.ts";
import type { UpstreamParts } from "../net/upstream_options.ts";
import { type Credentials, type Protocol, REQUEST_HEAD_BYTES } from "../protocol.ts";
import { EmbeddedDataStore, Engine } from "../storage/embedded/mod.ts";
import { MemcachedExecutor } from "../../protocols/memcached/engine/executor.ts";
import { ItemLogs } from "../../protocols/memcached/log/engine_replica.ts";
import { ServerLogs } from "../../protocols/memcached/log/server_logs.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { payloadConverter } from "../../protocols/redis/engine/dump/conversion.ts";
import type { ReplicaHost } from "../storage/embedded/embedded_datastore.ts";
import { EmbeddedLogDatastore } from "../../protocols/redis/engine/replica/embedded_log_datastore.ts";
import { RedisLogDatastore } from "../../protocols/redis/server/redis_log_datastore.ts";
import { datastoreLinks, type ReplicationOptions, TcpDataStore } from "../storage/tcp_datastore.ts";
import { TextWriter } from "../../protocols/memcached/encode.ts";
import { ReplyFormat, RespWriter } from "../../protocols/redis/wire/encode.ts";
import { RedisJournalCodec } from "../../protocols/redis/server/journal_codec.ts";
import { LoggedEffects } from "../../protocols/redis/effects/logged_effects.ts";
import { RedisProtocol } from "../../protocols/redis/mod.ts";
import { RedisReplicaCodec, scriptChannel } from "../../protocols/redis/server/replica_codec.ts";
import { RedisScriptRecorder } from "../../protocols/redis/server/script_recorder.ts";
import { SNAPSHOT } from "../../protocols/redis/commands/rows.ts";
import { EngineSnapshot } from "../../protocols/redis/snapshots/engine_snapshot.ts";
import { ServerSnapshot } from "../../protocols/redis/snapshots/server_snapshot.ts";
import type { Snapshot } from "../../protocols/redis/snapshots/snapshot.ts";
import { Snapshots } from "../../protocols/redis/snapshots/snapshots.ts";
import { CONNECT_TIMEOUT_MS } from "../net/upstream_connection.ts";

/** Number of databases that clients can select. */
export function databasesOf({ dataStore, datastoreDatabase, databases }: Conf): number {
  return dataStore === "memcached" || datastoreDatabase > 0 ? 1 : databases;
}

/** Redis' limit for one string, and room for its header. */
export const DATASTORE_REPLY_BYTES_MAX = 512 * 1024 * 1024 + 64;

function redisReplication(
  { datastoreDatabase, databases }: Conf,
  protocol: RedisProtocol,
  link: { readonly credentials: Credentials; readonly replyBytesMax: number; readonly databases: number },
  parts: UpstreamParts,
): ReplicationOptions {
  const effects = new LoggedEffects(protocol.table, protocol.effects);
  const scripts = new RedisScriptRecorder(protocol.table, protocol.effects, effects, scriptChannel(datastoreDatabase));
  const codec = new RedisReplicaCodec(protocol);
  const journalCodec = new RedisJournalCodec(protocol, datastoreDatabase, databases);
  const options = { ...link, protocol, codec, journalCodec, effects, scripts };
  return { scripts, open: (host) => new RedisLogDatastore({ ...host, ...options }, parts) };
}

const respWriter = () => new RespWriter(new ByteWriter(), ReplyFormat.Resp2);

/** Creates the engine of the option `servers`. */
export function openDataStore(
  conf: Conf,
  protocol: Protocol,
  parts: Omit<NodeParts, "protocol" | "peerCodec" | "dataStore" | "processInfo" | "tracer">,
): DataStore {
  const { server } = conf;
  if (protocol instanceof RedisProtocol) protocol.payloads = payloadConverter;
  const snapshotsOf = (open: () => Snapshot) =>
    protocol instanceof RedisProtocol ? new Snapshots(protocol.table.find(SNAPSHOT)!, open, parts) : undefined;
  if (server.kind === "embedded") {
    const { clock, tick, random, logger, backpressure } = parts;
    const replyBytesMax = Math.max(backpressure.limitBytes, conf.maxRequestBytes + REQUEST_HEAD_BYTES);
    const engine = new Engine({
      path: server.path ?? ":memory:",
      synchronous: conf.dataStoreSync,
      databases: databasesOf(conf),
      maxMemoryBytes: conf.maxMemoryBytes,
      maxMemoryPolicy: conf.maxMemoryPolicy,
      clock,
      random,
      logger,
    });
    if (protocol instanceof RedisProtocol) protocol.guard.libraries = () => engine.libraries.codes();
    const executor = protocol instanceof RedisProtocol
      ? new RedisExecutor(engine, protocol, respWriter(), logger)
      : new MemcachedExecutor(engine, {
        commands: protocol.commands,
        writer: new TextWriter(new ByteWriter()),
      });
    if (executor instanceof RedisExecutor) executor.snapshots = snapshotsOf(() => new EngineSnapshot(engine, executor));
    const replication = (host: ReplicaHost) =>
      protocol instanceof RedisProtocol
        ? new EmbeddedLogDatastore({
          ...host,
          effects: new LoggedEffects(protocol.table, protocol.effects),
          writer: respWriter(),
        })
        : new ItemLogs(host);
    const common = { protocol, clock, tick, logger, backpressure, replyBytesMax };
    return new EmbeddedDataStore({ engine, executor, replication, ...common });
  }
  const credentials = {
    ...(conf.datastoreUser === undefined ? {} : { username: conf.datastoreUser }),
    ...(conf.datastorePassword === undefined ? {} : { password: conf.datastorePassword }),
    database: conf.datastoreDatabase,
  };
  const replyBytesMax = Math.max(conf.maxRequestBytes, DATASTORE_REPLY_BYTES_MAX);
  const { datastoreMessages: messages } = protocol;
  const databases = databasesOf(conf);
  const datastore = new TcpDataStore(
    server.name,
    {
      address: server,
      kind: datastoreLinks(protocol, credentials, replyBytesMax, databases),
      ratePerSecond: 0,
      timeoutMs: conf.timeoutMs,
      // As long as it takes to find that the engine of a primary is silent.
      slowMsMax: conf.replication === "ordered" ? conf.primaryTimeoutMs / 2 : undefined,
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
    protocol instanceof RedisProtocol
      ? redisReplication(conf, protocol, { credentials, replyBytesMax, databases }, parts)
      : { open: (host) => new ServerLogs(host, parts) },
  );
  const connect = () => parts.transport.connect(server, CONNECT_TIMEOUT_MS);
  datastore.snapshots = snapshotsOf(() => new ServerSnapshot(connect, credentials, databases));
  return datastore;
}
