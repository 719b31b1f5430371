/** The Redis protocol of a node, with its datastores: the embedded engine, or a Redis or Valkey server. */
import type { Engine } from "../../core/storage/embedded/mod.ts";
import type { NodeProtocol } from "../../core/storage/node_protocol.ts";
import { SNAPSHOT } from "./commands/rows.ts";
import { RedisExecutor } from "./engine/executor.ts";
import { EmbeddedLogDatastore } from "./engine/replica/embedded_log_datastore.ts";
import { pauseMsOf } from "./engine/scripts/attempt.ts";
import { Snapshots } from "./engine/snapshots.ts";
import { EngineChanges } from "./feed/engine_changes.ts";
import { Feeds } from "./feed/mod.ts";
import { feedOfServer } from "./feed/server_changes.ts";
import { EngineSnapshot } from "./feed/snapshots/engine_snapshot.ts";
import { ServerSnapshot } from "./feed/snapshots/server_snapshot.ts";
import { RedisProtocol } from "./protocol/mod.ts";
import { spanningCodec } from "./protocol/spanning_codec.ts";
import { RedisJournalCodec } from "./server/journal_codec.ts";
import { RedisLogDatastore } from "./server/redis_log_datastore.ts";
import { RedisReplicaCodec, scriptChannel } from "./server/replica_codec.ts";
import { RedisScriptRecorder } from "./server/script_recorder.ts";
import { ServerCursors } from "./server/server_cursors.ts";

export function createRedis(): NodeProtocol {
  const protocol = new RedisProtocol();
  let embedded: Engine | undefined;
  protocol.spanning = spanningCodec(protocol, () => {
    const scratch = new RedisProtocol();
    scratch.effects.logged = protocol.effects;
    scratch.host = protocol.host;
    return scratch;
  }, () => pauseMsOf(embedded));
  const { table, effects } = protocol;
  const snapshotCommand = table.find(SNAPSHOT)!;
  return {
    protocol,
    forEngine(engine, parts) {
      embedded = engine;
      protocol.scriptPermissions.libraries = () => engine.libraries.codes();
      const executor: RedisExecutor = new RedisExecutor(engine, protocol, parts.logger);
      executor.onCaughtDenial = (denial) => protocol.scriptPermissions.noteCaught(denial, engine.clock.now());
      executor.snapshots = new Snapshots(snapshotCommand, () => new EngineSnapshot(engine, executor), parts);
      protocol.feeds = new Feeds(new EngineChanges(engine, executor, table), parts);
      return { executor, replication: (host) => new EmbeddedLogDatastore({ ...host, effects }) };
    },
    forServer({ credentials, replyBytesMax, databases, configuredDatabases, connect }, parts) {
      table.scanAtOneReplica();
      const database = credentials.database ?? 0;
      // With `datastore_database`, a script may select that database by its number.
      const ofScripts = Math.max(configuredDatabases, database + 1);
      const scripts = new RedisScriptRecorder(table, effects, scriptChannel(database), ofScripts);
      const codec = new RedisReplicaCodec(protocol, configuredDatabases);
      const journalCodec = new RedisJournalCodec(protocol, database, configuredDatabases);
      const options = { credentials, replyBytesMax, databases, protocol, codec, journalCodec, effects, scripts };
      protocol.feeds = new Feeds(feedOfServer({ connect, credentials, databases }, table, parts.clock), parts);
      const cursors = new ServerCursors(parts.random);
      return {
        replication: { scripts, open: (host) => new RedisLogDatastore({ ...host, ...options, cursors }, parts) },
        cursors,
        snapshots: new Snapshots(
          snapshotCommand,
          (atOnce) => new ServerSnapshot(connect, credentials, databases, { atOnce }),
          parts,
        ),
      };
    },
  };
}
