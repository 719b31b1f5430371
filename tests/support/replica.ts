/** The embedded engine as the storage of a replica set's replica, in memory or in a file. */
import { type ClientCommand, CommandKind, type Effect } from "../../core/effects/effect.ts";
import { EffectList } from "../../core/effects/effect_list.ts";
import type { LogDatastore, ReplicaDatastore } from "../../core/effects/replica_datastore.ts";
import { decode, decodeLatin1 } from "../../core/lib/bytes.ts";
import { Backpressure } from "../../core/net/backpressure.ts";
import type { Reply } from "../../core/pipeline/reply.ts";
import { DatastoreStats } from "../../core/stats/upstream_stats.ts";
import { ExpiryMode } from "../../core/storage/embedded/expiry.ts";
import { EmbeddedDataStore, Engine } from "../../core/storage/embedded/mod.ts";
import { Tick } from "../../core/system/clock.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { LoggedEffects } from "../../protocols/redis/effects/logged_effects.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { EmbeddedLogDatastore } from "../../protocols/redis/engine/replica/embedded_log_datastore.ts";
import { EmbeddedReplica } from "../../protocols/redis/engine/replica/embedded_replica.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { readPayload } from "../../protocols/redis/rdb/payload.ts";
import { ReplyFormat } from "../../protocols/redis/wire/encode.ts";
import { type Args, encodeCommand, joined } from "./resp_client.ts";
import { SimClock } from "./sim_clock.ts";

const protocol = new RedisProtocol();

/** The embedded engine as a data store that can have replicas. */
export function openStore(path = ":memory:") {
  const clock = new SimClock();
  const engine = new Engine({ path, clock, random: new SeededRandom(1), synchronous: "off" });
  const store = new EmbeddedDataStore({
    engine,
    executor: new RedisExecutor(engine, protocol),
    protocol,
    clock,
    tick: new Tick(clock),
    logger: silentLogger,
    backpressure: new Backpressure(16 << 20),
    replyBytesMax: 1 << 20,
    replication: (host) =>
      new EmbeddedLogDatastore({
        ...host,
        effects: protocol.effects,
      }),
  });
  const logDatastore: LogDatastore = store.logDatastore!;
  return { clock, engine, store, logDatastore, [Symbol.asyncDispose]: () => store.close() };
}

export interface Executed {
  /** In latin-1; undefined for a command that has to wait. */
  readonly reply: string | undefined;
  readonly effects: readonly Effect[];
}

function withoutSeenTimes(effect: Uint8Array): string {
  const parser = protocol.createRequestParser({ maxRequestBytes: Infinity });
  parser.parse(effect, 0, effect.length);
  const { request } = parser;
  const value = request.command.name === "restore" ? readPayload(request.arg(3)) : undefined;
  if (value?.stream === undefined) return decodeLatin1(effect);
  const groups = value.stream.groups.map((group) => ({
    ...group,
    consumers: group.consumers.map((consumer) => ({ ...consumer, seenAt: 0, activeAt: 0 })),
  }));
  return Deno.inspect([decode(request.arg(1)), decode(request.arg(2)), { ...value.stream, groups }], { depth: 9 });
}

export function clientCommand(args: Args, kind: CommandKind = CommandKind.Write, database = 0): ClientCommand {
  const bytes = joined(encodeCommand(args));
  return {
    kind,
    bytes,
    start: 0,
    end: bytes.length,
    database,
    replyFormat: ReplyFormat.Resp2,
    awaited: [],
    watched: undefined,
  };
}

export class TestReplica implements Disposable {
  readonly clock: SimClock;
  readonly engine: Engine;
  readonly replica: ReplicaDatastore;
  readonly failures: unknown[] = [];
  readonly effects = new LoggedEffects(protocol.table);
  /** Called before a script that can take long, which runs in `run`. */
  onPause = (run: () => void): void => run();

  constructor(clock = new SimClock(), path = ":memory:", owns?: (key: Uint8Array) => boolean) {
    this.clock = clock;
    const random = new SeededRandom(1);
    this.engine = new Engine({ path, clock, random, synchronous: "off", databases: 2 });
    this.engine.expiry.mode = ExpiryMode.Hide;
    this.replica = new EmbeddedReplica({
      engine: this.engine,
      executor: new RedisExecutor(this.engine, protocol),
      protocol,
      effects: this.effects,
      stats: new DatastoreStats(protocol.commands.length),
      budget: { spend() {}, watch() {}, isOverdue: false },
      replyBytesMax: Infinity,
      inNextTurn: (run) => run(),
      pause: (_ms, run) => this.onPause(run),
      onFailure: (error) => void this.failures.push(error),
    }, { replicaSet: 77, isWhole: owns === undefined, owns: owns ?? (() => true) });
  }

  execute(args: Args, kind?: CommandKind, database?: number): Executed {
    let result: Executed | undefined;
    this.replica.execute(clientCommand(args, kind, database), {
      executed: (reply, effects) => {
        result = { reply: reply && String.fromCharCode(...reply.copyBytes()), effects: effects.decode() };
      },
      failed: () => {},
    });
    if (result === undefined) throw this.failures[0] ?? new Error("the engine didn't answer");
    return result;
  }
  read(...args: Args): string {
    let result: Uint8Array | undefined;
    const task = { executed: (reply: Reply | undefined) => void (result = reply!.copyBytes()), failed: () => {} };
    this.replica.read(clientCommand(args, CommandKind.Read), task);
    return String.fromCharCode(...result!);
  }
  apply(effects: readonly Effect[]): void {
    let isDone = false;
    this.replica.apply(EffectList.of(effects), {
      applied: (isRefused) => void (isDone = !isRefused),
      failed: () => {},
    });
    if (!isDone) throw this.failures[0] ?? new Error("the effects were refused");
  }
  /**
   * All keys with their values and expiry times, as the effects that create them. Without the times at which a replica
   * has seen the consumers of streams, because each replica uses its own clock for them.
   */
  contents(): string[] {
    const found: string[] = [];
    let cursor: string | undefined;
    do {
      this.replica.copyNext(cursor, 100, {
        copied: (values, next) => {
          for (const { database, bytes } of values) found.push(`${database} ${withoutSeenTimes(bytes)}`);
          cursor = next;
        },
        failed: () => {},
      });
    } while (cursor !== undefined);
    return found.sort();
  }

  /** Enough for an engine in memory. One with a file needs `await using`. */
  [Symbol.dispose](): void {
    void this.engine.close();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.engine.close();
  }
}
