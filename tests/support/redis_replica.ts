/**
 * A replica that shares a log, on a Redis server.
 *
 *     await using primary = await TestRedisReplica.open(server);
 *     const { reply, effects } = await primary.execute(["SPOP", "set"]);
 */
import type { SyncLevel } from "../../core/contracts/server_sync.ts";
import type { CommandKind, Effect } from "../../core/effects/effect.ts";
import { EffectList } from "../../core/effects/effect_list.ts";
import type { ReplicaDatastore } from "../../core/effects/replica_datastore.ts";
import { Backpressure } from "../../core/net/backpressure.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { Reply } from "../../core/pipeline/reply.ts";
import { HopStats } from "../../core/stats/hop_stats.ts";
import { DatastoreStats } from "../../core/stats/upstream_stats.ts";
import { SystemClock, Tick } from "../../core/system/clock.ts";
import type { Logger } from "../../core/system/logger.ts";
import { systemRandom } from "../../core/system/random.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { RedisJournalCodec } from "../../protocols/redis/server/journal_codec.ts";
import { RedisLogDatastore } from "../../protocols/redis/server/redis_log_datastore.ts";
import { RedisReplicaCodec, scriptChannel } from "../../protocols/redis/server/replica_codec.ts";
import { RedisScriptRecorder } from "../../protocols/redis/server/script_recorder.ts";
import { ServerCursors } from "../../protocols/redis/server/server_cursors.ts";
import type { RealServer } from "./real_servers.ts";
import { RecordingLogger } from "./recording_logger.ts";
import { clientCommand, type Executed } from "./replica.ts";
import { type Args, RespClient } from "./resp_client.ts";

export const DATABASES = 3;

export class TestRedisReplica implements AsyncDisposable {
  readonly engine: RedisLogDatastore;
  readonly replica: ReplicaDatastore;
  readonly effects: RedisProtocol["effects"];
  readonly logger = new RecordingLogger();

  private constructor({ host, port }: RealServer, protocol: RedisProtocol, owns?: (key: Uint8Array) => boolean) {
    const clock = new SystemClock();
    const effects = this.effects = protocol.effects;
    this.engine = new RedisLogDatastore({
      address: { kind: "tcp", host, port },
      retryMsMax: 100,
      protocol,
      codec: new RedisReplicaCodec(protocol),
      journalCodec: new RedisJournalCodec(protocol, 0, DATABASES),
      effects,
      scripts: new RedisScriptRecorder(protocol.table, effects, scriptChannel(0), DATABASES),
      cursors: new ServerCursors(systemRandom()),
      databases: DATABASES,
      credentials: {},
      timeoutMs: 5000,
      replyBytesMax: 1 << 26,
      stats: new DatastoreStats(protocol.commands.length),
      hop: new HopStats(),
      heardAt: () => -Infinity,
      ask: () => Promise.resolve(undefined),
      otherWork: { slowCalls: 0, linearCalls: 0 },
    }, {
      transport: new DenoTransport(),
      clock,
      random: systemRandom(),
      tick: new Tick(clock),
      backpressure: new Backpressure(1 << 26),
      logger: this.logger as Logger,
    });
    this.replica = this.engine.openReplica({
      replicaSet: 77,
      isWhole: owns === undefined,
      owns: owns ?? (() => true),
    });
  }
  static async open(
    server: RealServer,
    owns?: (key: Uint8Array) => boolean,
    level: SyncLevel = "full",
  ): Promise<TestRedisReplica> {
    const protocol = new RedisProtocol();
    using client = await RespClient.connect(server.port);
    for (const { request, learn } of protocol.server.queries) {
      await client.send(request.bytes.slice(request.start, request.end));
      learn(Reply.of((await client.replies(1))[0]!.raw));
    }
    const replica = new TestRedisReplica(server, protocol, owns);
    replica.engine.syncs.setLevel(level);
    await new Promise<void>((resolve) => {
      replica.engine.onAnswers = () => void (replica.engine.isServing && resolve());
    });
    return replica;
  }

  execute(args: Args, kind?: CommandKind, database?: number): Promise<Executed> {
    return new Promise((resolve, reject) =>
      this.replica.execute(clientCommand(args, kind, database), {
        executed: (reply, effects) =>
          resolve({ reply: reply && String.fromCharCode(...reply.copyBytes()), effects: effects.decode() }),
        failed: () => reject(new Error("the server is down")),
      })
    );
  }
  read(...args: Args): Promise<string> {
    return new Promise((resolve, reject) =>
      this.replica.read(clientCommand(args, 0), {
        executed: (reply) => resolve(String.fromCharCode(...reply!.copyBytes())),
        failed: () => reject(new Error("the server is down")),
      })
    );
  }
  /** Returns whether they were refused. */
  apply(effects: readonly Effect[]): Promise<boolean> {
    return new Promise((applied, reject) =>
      this.replica.apply(EffectList.of(effects), { applied, failed: () => reject(new Error("the server is down")) })
    );
  }
  clear(): Promise<boolean> {
    return new Promise((applied, reject) =>
      this.replica.clear({ applied, failed: () => reject(new Error("the server is down")) })
    );
  }
  /**
   * All keys with their values and expiry times, as the effects that create them. Adds the size of each copy to
   * `sizes`.
   */
  async copies(sizes: number[] = []): Promise<Effect[]> {
    const found: Effect[] = [];
    let cursor: string | undefined;
    do {
      cursor = await new Promise((resolve, reject) =>
        this.replica.copyNext(cursor, 100, {
          copied(values, next) {
            sizes.push(values.reduce((sum, { bytes }) => sum + bytes.length, 0));
            found.push(...values);
            resolve(next);
          },
          failed: () => reject(new Error("the server is down")),
        })
      );
    } while (cursor !== undefined);
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.engine.close();
  }
}
