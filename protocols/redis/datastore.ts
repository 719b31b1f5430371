/** The Redis protocol of a node, with its datastores: the embedded engine, or a Redis or Valkey server. */
import { ByteWriter } from "../../core/lib/bytes.ts";
import type { NodeProtocol } from "../../core/storage/node_protocol.ts";
import { SNAPSHOT } from "./commands/rows.ts";
import { LoggedEffects } from "./effects/logged_effects.ts";
import { payloadConverter } from "./engine/dump/conversion.ts";
import { RedisExecutor } from "./engine/executor.ts";
import { EmbeddedLogDatastore } from "./engine/replica/embedded_log_datastore.ts";
import { RedisProtocol } from "./mod.ts";
import { RedisJournalCodec } from "./server/journal_codec.ts";
import { RedisLogDatastore } from "./server/redis_log_datastore.ts";
import { RedisReplicaCodec, scriptChannel } from "./server/replica_codec.ts";
import { RedisScriptRecorder } from "./server/script_recorder.ts";
import { ServerCursors } from "./server/server_cursors.ts";
import { EngineSnapshot } from "./snapshots/engine_snapshot.ts";
import { ServerSnapshot } from "./snapshots/server_snapshot.ts";
import { Snapshots } from "./snapshots/snapshots.ts";
import { ReplyFormat, RespWriter } from "./wire/encode.ts";

export function createRedis(): NodeProtocol {
  const protocol = new RedisProtocol();
  protocol.payloads = payloadConverter;
  const { table } = protocol;
  const snapshotCommand = table.find(SNAPSHOT)!;
  return {
    protocol,
    forEngine(engine, parts) {
      const writer = () => new RespWriter(new ByteWriter(), ReplyFormat.Resp2);
      protocol.guard.libraries = () => engine.libraries.codes();
      const executor: RedisExecutor = new RedisExecutor(engine, protocol, writer(), parts.logger);
      executor.snapshots = new Snapshots(snapshotCommand, () => new EngineSnapshot(engine, executor), parts);
      return {
        executor,
        replication: (host) =>
          new EmbeddedLogDatastore({ ...host, effects: new LoggedEffects(table, protocol.effects), writer: writer() }),
      };
    },
    forServer({ credentials, replyBytesMax, databases, configuredDatabases, connect }, parts) {
      table.scanAtOneReplica();
      const database = credentials.database ?? 0;
      const effects = new LoggedEffects(table, protocol.effects);
      const scripts = new RedisScriptRecorder(table, protocol.effects, effects, scriptChannel(database));
      const codec = new RedisReplicaCodec(protocol);
      const journalCodec = new RedisJournalCodec(protocol, database, configuredDatabases);
      const options = { credentials, replyBytesMax, databases, protocol, codec, journalCodec, effects, scripts };
      return {
        replication: { scripts, open: (host) => new RedisLogDatastore({ ...host, ...options }, parts) },
        cursors: new ServerCursors(parts.random),
        snapshots: new Snapshots(snapshotCommand, () => new ServerSnapshot(connect, credentials, databases), parts),
      };
    },
  };
}
