import type { ShardListener } from "./shard_listener.ts";
import type { LatencySpikes } from "../stats/latency_spikes.ts";
import type { CostMeter } from "../stats/key_costs.ts";
import type { HopStats } from "../stats/hop_stats.ts";
import type { Replica } from "./replica.ts";
import type { LogDatastore } from "../effects/replica_datastore.ts";
import type { Reply } from "../pipeline/reply.ts";
import type { Command, Request } from "../pipeline/request.ts";
import type { DatastoreStats, QueueGauges } from "../stats/upstream_stats.ts";
import type { DataUsage } from "./capacity.ts";
import type { Histogram } from "../stats/histogram.ts";
import type { RequestGuard } from "./request_guard.ts";

/** The kind of a message of `PubSubCodec.datastoreChanges`. */
export const ChangeKind = {
  /** The datastore has changed these keys. */
  Changed: "changed",
  /** The datastore has deleted all keys. */
  Emptied: "emptied",
  /** Messages are missing: any key may have changed. */
  Unknown: "unknown",
  /** A client of the sending node writes these keys. */
  Written: "written",
  /** The message carries changes of users instead of keys (node/settings/user_changes.ts). */
  Users: "users",
  /** The receiving node must write its ACL file. */
  SaveUsers: "save users",
} as const;
export type ChangeKind = typeof ChangeKind[keyof typeof ChangeKind];

/**
 * Serves point-in-time snapshots of a datastore's keys, for backups.
 *
 * @internal
 */
export interface SnapshotService {
  /** The command that the service answers. */
  readonly command: Command;
  /** Set by the node: true if the node owns the key. A datastore can have orphaned keys. */
  owns: (key: Uint8Array, database: number) => boolean;
  /** True while a snapshot is being read. */
  readonly isOpen: boolean;
  answer(request: Request): Reply;
  close(): void;
}

/** @internal */
export interface CacheStats {
  readonly usedBytes: number;
  /** 0 for no limit. */
  readonly limitBytes: number;
  /** Hits, misses and evictions count keys, since the start or `resetStats`. */
  readonly hits: number;
  readonly misses: number;
  readonly evicted: number;
}

/** The local datastore: a Redis or Memcached server behind a pool of links, or the embedded one. */
export interface DataStore
  extends
    Replica,
    RequestMetrics,
    ServerLinks,
    EngineMetrics,
    EngineHooks,
    StorageStatus,
    ReplicationSupport,
    KeyChangeSource,
    MessageSource {
  /**
   * Rejects if the embedded engine can't be opened. An unreachable server isn't an error: it is retried until `close`.
   */
  start(): Promise<void>;
  /** Every request in flight gets its reply or failure before this settles. */
  close(): Promise<void>;
}

/** True for the embedded engine, which is the only datastore that counts its keys. */
export function isEmbedded(dataStore: { readonly keyCount?: unknown } | undefined): boolean {
  return dataStore?.keyCount !== undefined;
}

/**
 * The statistics of the requests to a datastore. Every datastore has them.
 *
 * @internal
 */
export interface RequestMetrics {
  /** Counters of the datastore's requests and connections. */
  readonly stats: DatastoreStats;
  /** Histograms of the datastore's latency and queues. */
  readonly hop: HopStats;
  /** The requests that have no reply yet. */
  queues(): QueueGauges;
}

/**
 * The members that only a datastore with links to a server has.
 *
 * @internal
 */
export interface ServerLinks {
  /** Multiplies the configured timeout by `factor`. The embedded engine has no timeout. */
  scaleTimeout?(factor: number): void;
  /** Increases whenever the server may have restarted or been replaced. */
  readonly sessions?: number;
}

/**
 * The statistics that only the embedded engine has.
 *
 * @internal
 */
export interface EngineMetrics {
  /** The number of keys. */
  keyCount?(): number;
  /**
   * Fsyncs the embedded engine's earlier writes in the background. False if that fails, or if there is no data file.
   */
  sync?(isSave: boolean): Promise<boolean>;
  /** The number of keys that were removed because they had expired. */
  readonly expiredKeys?: number;
  /** The memory of the embedded engine, and its hits, misses and evictions. */
  cacheFigures?(): CacheStats;
  /** Like `cacheFigures`, with figures that take a sample of the keys. */
  usage?(): DataUsage;
  /** The durations of the data file's fsyncs. */
  readonly fsyncUs?: Histogram | undefined;
  /** Resets the embedded engine's keyspace counters. */
  resetStats?(): void;
  /** The slow commands of the embedded engine, for LATENCY. */
  readonly latencySpikes?: LatencySpikes;
  /** The time after which the embedded engine ends a script; 0 for never. */
  readonly scriptLimitMs?: number;
  /** Called once, if the node guards the requests that run in its process. */
  useGuard?(guard: RequestGuard): void;
  /** Measures what keys cost the embedded engine, for HOTKEYS. */
  readonly meter?: CostMeter;
}

/**
 * The hooks into the execution of commands that only the embedded engine has.
 *
 * @internal
 */
export interface EngineHooks {
  /** Pauses active and lazy expiry in the embedded engine. The replication log still removes expired keys. */
  pauseExpiry?(isPaused: boolean): void;
  /** A prefetch hint: a client has sent `bytes[start, end)`, and the requests in those bytes are likely to follow. */
  lookAhead?(bytes: Uint8Array, start: number, end: number, database: number): void;
  /** Called with each command of a script, borrowed. In a try, `index` is the script's position there. */
  onScriptCommand?: ((request: Request, index: number) => void) | undefined;
  /** While this returns true, `onScriptCommand` isn't called for scripts that are undone. */
  isMonitored?: (() => boolean) | undefined;
  /** Decides which keys a try may use while there are no replication logs. */
  ownsKey?: ((key: Uint8Array, database: number) => boolean) | undefined;
}

/**
 * Whether the embedded engine persists its data, and has room for more.
 *
 * @internal
 */
export interface StorageStatus {
  /** True if the data is lost when the process exits: the embedded engine without a data file. */
  readonly isVolatile?: boolean;
  /** Commands that add data are refused, because the disk is full. */
  readonly diskIsFull?: boolean;
  /** The error that a command which adds data would currently fail with. Only the embedded engine implements it. */
  memoryRefusal?(): string | undefined;
}

/**
 * A datastore's support for ordered replication and backups.
 *
 * @internal
 */
export interface ReplicationSupport {
  /** Stores the replicas of ordered replication. Undefined if the datastore doesn't support it. */
  readonly logDatastore?: LogDatastore | undefined;
  /** Undefined if the datastore has no snapshots. */
  readonly snapshots?: SnapshotService | undefined;
  /** Set if only this datastore understands its cursors. */
  readonly cursors?: CursorPeers | undefined;
  /** The classes of keyspace events that the node itself needs, in Redis' form. */
  readonly neededEvents?: string;
}

/**
 * Reports of changed keys, for client-side caching (pubsub/key_changes.ts).
 *
 * @internal
 */
export interface KeyChangeSource {
  /** Starts or stops reporting changed keys to `onChanges`. Undefined if the datastore can't report them. */
  reportChanges?(isWanted: boolean): void;
  /** True while every change is reported. */
  readonly reportsChanges?: boolean;
  /**
   * Set by the node. Called with a borrowed request whose arguments are a `ChangeKind` and the changed keys.
   * `ChangeKind.Unknown` is also sent when reporting starts or was interrupted.
   */
  onChanges?: ((changes: Request) => void) | undefined;
}

/**
 * The messages that are published inside a datastore, such as those of scripts.
 *
 * @internal
 */
export interface MessageSource {
  /**
   * Set by the node. Called with each message that was published in the datastore itself, as a borrowed request
   * (`Command.publishesTo`). `isUnlogged` is true if the message comes from a script, and the other replicas won't
   * publish it.
   */
  onMessage?: ((message: Request, isUnlogged?: boolean) => void) | undefined;
  /** Set by the node. Called when the connection for those messages is lost, and again when there is a new one. */
  onMessagesLost?: (() => void) | undefined;
  /** Subscribes to individual shard channels. Undefined if `onMessage` receives the messages of all of them. */
  readonly shardListener?: ShardListener | undefined;
  /** Set by the node: the reply to a script that publishes this message. Only the embedded engine calls it. */
  countReceivers?: ((message: Request) => number) | undefined;
}

/** What a datastore's cursors depend on. The node sets it. */
export interface CursorPeers {
  /** True if a scan may continue at an embedded engine, which must recognize a server's cursor as foreign. */
  hasEmbeddedPeer: () => boolean;
}
