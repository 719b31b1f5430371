import type { ShardListener } from "./shard_listener.ts";
import type { LatencySpikes } from "./stats/latency_spikes.ts";
import type { CostMeter } from "./stats/key_costs.ts";
import type { HopStats } from "./stats/hop_stats.ts";
import type { Replica } from "./replica.ts";
import type { LogDatastore } from "./effects/replica_datastore.ts";
import type { Reply } from "./reply.ts";
import type { Command, Request } from "./request.ts";
import type { DatastoreStats, QueueGauges } from "./stats/upstream_stats.ts";

/** What a message of `PubSubCodec.datastoreChanges` says. */
export const ChangeKind = {
  /** The datastore has changed these keys. */
  Changed: "changed",
  /** It has deleted all keys. */
  Emptied: "emptied",
  /** Messages are missing: any key may have changed. */
  Unknown: "unknown",
  /** A client of the sending node writes these keys. */
  Written: "written",
  /** The message has no keys, but what clients have changed of the users (node/user_changes.ts). */
  Users: "users",
  /** The node is to write its ACL file. */
  SaveUsers: "save users",
} as const;
export type ChangeKind = typeof ChangeKind[keyof typeof ChangeKind];

/**
 * Hands out the keys of a datastore as they were at one moment, for backups.
 *
 * @internal
 */
export interface SnapshotService {
  /** The command that it answers. */
  readonly command: Command;
  /** Set by the node. A datastore can have keys that belong to other nodes. */
  owns: (key: Uint8Array, database: number) => boolean;
  answer(request: Request): Reply;
  close(): void;
}

/** @internal */
export interface CacheFigures {
  readonly usedBytes: number;
  /** 0 for none. */
  readonly limitBytes: number;
  /** Numbers of keys, since the start or `resetStats`. */
  readonly hits: number;
  readonly misses: number;
  readonly evicted: number;
}

/** The local datastore: a Redis or Memcached server behind a pool of links, or the embedded one. */
export interface DataStore extends Replica {
  /** Rejects if the embedded engine can't be opened. An unreachable server is no error: it is retried until `close`. */
  start(): Promise<void>;
  /** Every request in flight gets its reply or failure before this settles. */
  close(): Promise<void>;
  /** Counters of its requests and connections. */
  readonly stats: DatastoreStats;
  /** Histograms of its latency and queues. */
  readonly hop: HopStats;
  /** The requests that have no reply yet. */
  queues(): QueueGauges;
  /** Multiplies the configured timeout by `factor`. The embedded engine has no timeout. */
  scaleTimeout?(factor: number): void;
  /** Its data ends with the process: the embedded engine without a file. */
  readonly isVolatile?: boolean;
  /** Rises whenever a server may be another process. */
  readonly sessions?: number;
  /** Number of keys; the embedded engine alone knows it. */
  keyCount?(): number;
  /** Number of keys that were removed because they had expired; the embedded engine alone knows it. */
  readonly expiredKeys?: number;
  /** Keeps the embedded engine from removing expired keys on its own, or for a read. A log still removes them. */
  pauseExpiry?(isPaused: boolean): void;
  /** A client has sent `bytes[start, end)`, and the requests in them are likely to follow. */
  lookAhead?(bytes: Uint8Array, start: number, end: number, database: number): void;
  /** The memory of the embedded engine, and its hits, misses and evictions. */
  cacheFigures?(): CacheFigures;
  /** Sets the embedded engine's counters of keys to 0. */
  resetStats?(): void;
  /** The slow commands of the embedded engine, for LATENCY. */
  readonly latencySpikes?: LatencySpikes;
  /** Measures what keys cost the embedded engine, for HOTKEYS. */
  readonly meter?: CostMeter;
  /** Stores replicas that share a log. Undefined if the datastore can't have them. */
  readonly logDatastore?: LogDatastore | undefined;
  /** Undefined if the datastore has no snapshots. */
  readonly snapshots?: SnapshotService | undefined;
  /** The classes of keyspace events that the node itself needs, in Redis' form. */
  readonly neededEvents?: string;
  /** Commands that add data are refused, because the disk is full. */
  readonly diskIsFull?: boolean;
  /** The error for a command that adds data now; the embedded engine alone knows it. */
  memoryRefusal?(): string | undefined;
  /** Begins or ends to report which keys change. Undefined if the datastore can't. */
  reportChanges?(isWanted: boolean): void;
  /** No change is missed now. */
  readonly reportsChanges?: boolean;
  /**
   * Set by the node. Called with a borrowed request whose arguments are changed keys. Without arguments any key may
   * have changed, also when reports begin or were interrupted.
   */
  onChanges?: ((changes: Request) => void) | undefined;
  /**
   * Set by the node. Called with each message that was published in the datastore itself, as a borrowed request
   * (`Command.publishesTo`). `isUnlogged`: it is from a script, and the other replicas won't publish it.
   */
  onMessage?: ((message: Request, isUnlogged?: boolean) => void) | undefined;
  /** Undefined if `onMessage` gets the messages of all shard channels. */
  readonly shardListener?: ShardListener | undefined;
  /** Set by the node: the reply to a script that publishes this message. Only the embedded engine calls it. */
  countReceivers?: ((message: Request) => number) | undefined;
  /** Gets each command of a script, borrowed. Only the embedded engine calls it. */
  onScriptCommand?: ((request: Request) => void) | undefined;
}
