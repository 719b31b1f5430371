/**
 * The messages of the replication protocol. A shard has the replicas of some keys, one per rack,
 * which share a replication log. A replica's number is its index in `LogReplicaSet.replicas`, and is the same on all
 * nodes of the datacenter. An epoch is the term of one primary: *full* if a majority elected it, and otherwise
 * *degraded*.
 *
 * Numbers are integers below 2 ** 53. `message_codec.ts` defines the wire format.
 */
import type { ByteRange } from "../../lib/bytes.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import type { ClientCommand, Effect, EntryId, KeyName } from "../../effects/effect.ts";
import type { EntryRange } from "../../effects/entry_codec.ts";
import type { Entry, EpochStart, LogBase, RequestId } from "../../effects/log_entry.ts";
import type { ValuePart } from "../../effects/replica_datastore.ts";
import type { KeySample } from "../../effects/replica_memory.ts";
import type { Fault } from "../../reports/health.ts";
import type { ReplicaLag } from "../../frontend/node_view.ts";
import type { Abridged } from "../cluster/abridged.ts";
import type { Announcement } from "../cluster/announcement.ts";
import type { Dependency, Packet } from "./packets.ts";

/** What a replica reports about its log in an election. */
export interface LogSummary {
  readonly canVote: boolean;
  /** The last full epoch that this log followed. */
  readonly fullEpoch: number;
  /**
   * The position up to which the data belongs to `fullEpoch`. It can be past `end` if entries were lost in a restart.
   */
  readonly fullEpochEnd: number;
  readonly end: number;
  /**
   * The highest position that may have been acknowledged to a client at a quorum level. Only the primary of `fullEpoch`
   * knows it; other replicas send undefined.
   */
  readonly acknowledged: number | undefined;
  /**
   * True if the replica should not be the primary, because it is unhealthy, its clock is skewed or its datastore is
   * full. Undefined means false.
   */
  readonly isUnfit: boolean | undefined;
  /** True if the replica's data is exactly the result of its log. */
  readonly isConsistent: boolean;
  /** True if the replica is being resynced, or has never had any keys. Undefined means false. */
  readonly lacksKeys?: boolean | undefined;
  /** True if the replica has no good links to a majority. Undefined means false. */
  readonly isCutOff?: boolean | undefined;
  /** How long a primary may still have a read lease from this replica, in ms. Undefined means 0. */
  readonly leaseMs?: number | undefined;
  /** For a cache in a resync: it has acknowledged nothing after this position of a full epoch. Undefined if unknown. */
  readonly acknowledgedMax?: EntryId | undefined;
}

/**
 * The state of an unfinished resync. The replica's keys are up to date as of the end of its log, except for keys that
 * changed after the position `since`.
 */
export interface PartialCopy {
  readonly since: number;
  /** True if keys that haven't changed since then may be missing, too. */
  readonly lacksKeys: boolean;
}

/** What a joining replica has for other datacenters. */
export interface JoinBacklog {
  /** It has neither the entries up to this position nor their times. 0 if it knows that no datacenter needs them. */
  readonly gapEnd: number;
  /** True if it has only the entries in memory. */
  readonly isEmpty: boolean;
}

/** The part of a `status` message that only a primary sends. */
export interface PrimaryStatus {
  readonly epoch: number;
  readonly isDegraded: boolean;
  /** True if the primary's data is exactly the result of its log. */
  readonly isConsistent: boolean;
  readonly epochs: readonly EpochStart[];
}

/** What a replica reports of its node's embedded engine, in bytes. */
export interface MemoryStatus {
  /** The node's memory limit; 0 if it has none, or evicts no keys. */
  readonly evictsAt: number;
  /** This shard's part of `evictsAt`, if keys are spread evenly over the ring. */
  readonly shardBytes: number;
  /** The memory that clients must free before the node has room for more data. */
  readonly overflowBytes: number;
}

/** Only 0.7 reads it, to keep a node whose clock is far from the others from being the primary. */
export interface ClockReading {
  /** The time of the sender, as `HybridClock.wall`. */
  readonly wall: number;
  /** The receiver's clock was ahead of the sender's by at least this much. */
  readonly receiverAheadMs: number;
}

/**
 * Sent by every node to its peers in the datacenter, up to ten times a second. It concerns the node, not a shard.
 */
export interface Heartbeat {
  readonly type: "heartbeat";
  /** The sender's datastore is unreachable, silent, or refuses everything. */
  readonly isDatastoreDown: boolean;
  readonly clock: ClockReading;
  readonly pace: Pace;
  /** These two fields fill the table of health (health/). */
  readonly echo: Echo;
  /** Undefined if it hasn't changed since the last heartbeat on this connection. */
  readonly report?: HealthReport | undefined;
}

/** Shows the receiver of a heartbeat whether its own messages arrive, and how fast. Times are monotonic ms. */
export interface Echo {
  readonly sentAt: number;
  /** The `sentAt` of the receiver's last heartbeat, plus the time since it arrived. */
  readonly receiverTime: number | undefined;
  /** How long the sender has had no byte from the receiver. */
  readonly silentMs: number;
}

/** What a node knows of its own health and of its links. The lists have the ids of nodes (`HealthNode.idOf`). */
export interface HealthReport {
  readonly speed: Speed;
  /** The bytes that the node sends to the peers of its datacenter per ms. */
  readonly rate: number;
  readonly fault: Fault | undefined;
  readonly unreachable: readonly number[];
  readonly slowLinks: readonly number[];
  readonly unstableLinks: readonly number[];
  /** The followers for which the node's primaries have stopped waiting. */
  readonly leftBehind: readonly number[];
  readonly isPrimary: boolean;
  /** True if its event loop has had more to do in the last heartbeat interval than `speed` says. */
  readonly isBusy: boolean;
}

/** A node's measurements over about the last second. */
export interface Speed {
  /** The delay of its timers, whatever the cause. */
  readonly lagMs: number;
  readonly cpuPercent: number;
  /** The share of the time in which its process should have run, but didn't. */
  readonly stalledPercent: number;
  /** The time of a write to its data file. */
  readonly diskMs: number;
  /** The time of its datastore's fastest answer. */
  readonly datastoreMs: number;
}

/** Lets nodes that don't depend on each other exchange fewer heartbeats (heartbeat_pace.ts). */
export interface Pace {
  /** The sender's next heartbeat comes after this time; 0 for the usual interval. */
  readonly restMs: number;
  readonly attention: Attention;
}
/**
 * With `Watching`, the sender asks for heartbeats at the full rate. With `Alarm`, the receiver should also ask all its
 * peers for the full rate.
 */
export const Attention = { None: 0, Watching: 1, Alarm: 2 } as const;
export type Attention = typeof Attention[keyof typeof Attention];

/** The lag of a follower that is missing entries or keys. */
export interface FollowerLag extends ReplicaLag {
  /** The follower's index in `LogReplicaSet.replicas`. Learners are numbered after the replicas. */
  readonly replica: number;
}

/** A shard that has a lagging follower, or no quorum. */
export interface ReplicaSetProgress {
  /** The id of the shard. */
  readonly replicaSet: number;
  readonly isDegraded: boolean;
  readonly followers: readonly FollowerLag[];
}

/** Sent by a node to all peers: the replication lag in the shards of which it is the primary. */
export interface Progress {
  readonly type: "progress";
  /** The ids of the shards that the sender leads; undefined if unchanged since the last message. */
  readonly led: readonly number[] | undefined;
  /** The sender's shards that have a lagging follower, or no quorum. */
  readonly replicaSets: readonly ReplicaSetProgress[];
}
/** Messages about the sender, not a shard. */
export type NodeMessage =
  | Heartbeat
  | Progress
  /** The sender may be silent for `ms` from now on, because a script keeps it busy. 0 when that has ended. */
  | { readonly type: "pause"; readonly ms: number }
  /** The sender's membership status has changed. The handshake of each connection includes an announcement, too. */
  | { readonly type: "announcement"; readonly value: Announcement }
  /** An announcement that leaves out the cluster configurations which the previous announcement already contained. */
  | { readonly type: "abridged" } & Abridged
  /** Shows that an idle connection for bulk traffic still works (log_links.ts). */
  | { readonly type: "idle" }
  /** An operator wants the receiver to leave the ring. */
  | { readonly type: "leave" }
  /** The receiver's link to the node at `location` has reached the sender instead. */
  | { readonly type: "misdirected"; readonly location: string }
  /** Published messages, and their acknowledgements. */
  | { readonly type: "packet"; readonly packet: Packet }
  /** About the cluster's settings, users and definitions (node/settings/state_calls.ts). */
  | { readonly type: "state"; readonly text: string }
  /** Published messages that precede whatever follows on this link (messages/dependencies.ts). */
  | {
    readonly type: "dependencies";
    readonly dependencies: readonly Dependency[];
    /** True if they come from a home. */
    readonly precedeReply?: boolean | undefined;
  };

/** A command that was cut out of an `appendOwn`: its offset in `rest`, its request number and its length. */
export interface Gap {
  readonly offset: number;
  readonly number: number;
  readonly length: number;
}

/** Messages about one shard. Statuses, requests and replies involve all nodes; the other messages only replicas. */
export type Message =
  /** A replica's status. Sent to the other nodes of its datacenter when it changes, and on each new connection. */
  | {
    readonly type: "status";
    /** The highest epoch that the replica promised. */
    readonly promised: number;
    readonly canVote: boolean;
    /** Undefined if the sender isn't the primary. */
    readonly primary: PrimaryStatus | undefined;
    /**
     * True if the replica should not be the primary, because it is unhealthy, its clock is skewed or its datastore is
     * full. Undefined means false.
     */
    readonly isUnfit: boolean | undefined;
    /** Bytes of new data that the replica's disk can still take. Undefined if there is plenty of space. */
    readonly room: number | undefined;
    /** Undefined if all its fields would be 0. */
    readonly memory?: MemoryStatus | undefined;
    /** What the sender has heard of each replica (replica/follower/witnesses.ts). Undefined without a data file. */
    readonly counts?: readonly number[] | undefined;
    /** The writes that its backlog has room for (`Accepted`). Undefined if that is all. */
    readonly accepted?: number | undefined;
  }
  | RequestAttempt & { readonly type: "request" }
  /**
   * A request that may already have been executed, at any time after `since` (the coordinator's `HybridClock.wall`).
   */
  | RequestAttempt & { readonly type: "retry"; readonly since: number }
  /** A `request` or `retry` whose reply is logged even if the command changes nothing (`ClientCommand.isRecorded`). */
  | RequestAttempt & { readonly type: "recorded"; readonly since: number | undefined }
  /** A `request`, `retry` or `recorded` that also carries the command's client and deadline. */
  | RequestAttempt & {
    readonly type: "detailed";
    readonly since: number | undefined;
    readonly isRecorded: boolean;
    readonly client: number;
    readonly deadline: number | undefined;
  }
  /** A read at `dc_one`, which any replica can serve. The replica first waits until it has the entry `after`. */
  | {
    readonly type: "read";
    readonly id: RequestId;
    readonly attempt: number;
    readonly after: EntryId | undefined;
    readonly command: ClientCommand;
  }
  | {
    readonly type: "reply";
    readonly id: RequestId;
    readonly attempt: number;
    readonly outcome: Outcome;
    /** The number of the replica that is the primary, if the sender knows it. */
    readonly primary: number | undefined;
    readonly ownEntry?: EntryId | undefined;
  }
  /** Batched requests (messages/batched_request.ts) of one tick, with the numbers `first`, `first + 1`, ... */
  | {
    readonly type: "requests";
    readonly origin: number;
    readonly first: number;
    readonly requests: ByteRange;
    /** The number of the sender's oldest request that has no outcome yet. */
    readonly oldest: number;
    /** The `ClientCommand.client` of each request. Undefined unless clients may wait. */
    readonly clients: readonly number[] | undefined;
  }
  /** Replies to batched requests (replica/primary/waiting_replies.ts). */
  | {
    readonly type: "replies";
    /** The origin of the requests. */
    readonly origin: number;
    /** The last entry that these requests logged, if any. */
    readonly entry: EntryId | undefined;
    readonly missingVote: EntryId | undefined;
    readonly replies: ByteRange;
    /** Set if other datacenters don't know `entry` by that id: the last entry that this one has written. */
    readonly ownEntry?: EntryId | undefined;
  }
  /** From a primary that is applying backpressure: the receiver's requests are delayed, not lost, and need no retry. */
  | { readonly type: "busy" }
  // ---- Replication
  | {
    readonly type: "append";
    readonly epoch: number;
    /** `entries` follow this position. They are borrowed. */
    readonly after: number;
    readonly entries: EntryRange;
    /**
     * Sequence number of the primary's broadcasts. An `ack` that echoes it proves that the follower had no newer
     * primary at that time.
     */
    readonly round: number;
    /**
     * True if the primary is waiting for the `ack`. Otherwise the follower acknowledges once per heartbeat interval.
     * The `ack` of a message with entries waits for their fsync.
     */
    readonly isAwaited: boolean;
  }
  /** The primary can't continue the receiver's log, so the receiver has to join again. */
  | { readonly type: "rejoin"; readonly epoch: number; readonly round: number }
  /** An `append` without the large requests that the receiver has sent itself (replica/base/own_values.ts). */
  | {
    readonly type: "appendOwn";
    readonly epoch: number;
    readonly after: number;
    readonly round: number;
    readonly isAwaited: boolean;
    /** The origin of the batched requests that were cut out. */
    readonly origin: number;
    readonly gaps: readonly Gap[];
    /** The encoded entries without those requests. The bytes are borrowed. */
    readonly rest: ByteRange;
  }
  /**
   * Replaces a large reply to a batched quorum read. The receiver has been sent the log up to `end`. It adds its own
   * vote, and reads from its own replica as of the primary's wall-clock time `at`.
   */
  | { readonly type: "readOwn"; readonly id: RequestId; readonly end: EntryId; readonly at: number }
  /** A follower acknowledges `round`, and its log as far as that is durable. Sent at most once per tick. */
  | {
    readonly type: "ack";
    readonly epoch: number;
    readonly end: number;
    readonly round: number;
    readonly canVote: boolean;
    /** True if the follower's log reaches back far enough to deduplicate retries. */
    readonly remembersRequests: boolean;
  }
  /** Asks a follower to help elect no other primary for `ms` (replica/primary/read_lease.ts). 0 releases it. */
  | { readonly type: "lease"; readonly epoch: number; readonly number: number; readonly ms: number }
  /** The follower's promise, which may be shorter. */
  | { readonly type: "leased"; readonly epoch: number; readonly number: number; readonly ms: number }
  // ---- Eviction (replica/eviction/)
  /** From a replica that exceeds its memory limit: the entries that follow `after` should evict `bytes` of keys. */
  | {
    readonly type: "evict";
    readonly epoch: number;
    readonly after: number;
    readonly bytes: number;
    /** Keys with a higher `SampledKey.rank` stay. */
    readonly rankMax: number;
  }
  /** The answer to `evict`, unless the replica already has it: the primary's keys at the position `end`. */
  | KeySample & { readonly type: "sample"; readonly end: number }
  /** The keys that clients have recently read at the sender, as `RangeMemory.listReads` returns them. */
  | { readonly type: "reads"; readonly keys: Uint8Array }
  // ---- Elections
  | { readonly type: "prepare"; readonly epoch: number; readonly fullEpoch: number }
  | { readonly type: "promise"; readonly epoch: number; readonly summary: LogSummary }
  /** Rejects `epoch`, which is that of a candidate or of a stale primary. */
  | {
    readonly type: "refused";
    readonly epoch: number;
    readonly promised: number;
    /** The replica number of a primary that the sender can still reach. */
    readonly primary: number | undefined;
  }
  | {
    readonly type: "elected";
    readonly epoch: number;
    readonly isDegraded: boolean;
    /** True if the receiver coordinates most requests, and should therefore stay the primary. */
    readonly isPreferredPrimary?: boolean | undefined;
    /** True if a majority of the replicas doesn't know what it has acknowledged. */
    readonly mayLackWrites?: boolean | undefined;
  }
  // ---- Catch-up
  | {
    readonly type: "join";
    /**
     * Sequence number of this `join`, echoed in the responses. Accepting a response to an earlier `join` would apply
     * entries twice.
     */
    readonly number: number;
    readonly epoch: number;
    /** Both logs are equal up to this position. */
    readonly shared: number;
    /** The replica's entries after `shared`, or the next batch of them. */
    readonly divergent: readonly Entry[];
    /** False if more divergent entries follow in another `join`. */
    readonly isLast: boolean;
    readonly needsAllKeys: boolean;
    /** Additional keys whose values the replica needs, because unlogged writes may have changed them. */
    readonly uncertainKeys: readonly KeyName[];
    /** True if the replica's datastore deletes expired keys on its own, as a server does. */
    readonly deletesExpired: boolean;
    /**
     * True if the replica has no entries up to `shared`. It is sent the most recent ones, which other datacenters may
     * need from it later.
     */
    readonly needsEarlier: boolean;
    /** Set if a resync was interrupted. The primary resumes it. */
    readonly partial: PartialCopy | undefined;
    /** True if the replica can apply the `parts` of a `copy`. */
    readonly takesParts?: boolean | undefined;
    /** Undefined with one datacenter. */
    readonly backlog?: JoinBacklog | undefined;
  }
  /** The answer to the last part of a `join`. Entries that don't fit into it follow as `append`, keys as `copy`. */
  | {
    readonly type: "catchup";
    readonly number: number;
    readonly epoch: number;
    readonly epochs: readonly EpochStart[];
    /** `entries` follow this position. The replica removes its own entries after it. */
    readonly after: number;
    /** Summary of the entries up to `after`. Undefined if the replica keeps its own entries up to there. */
    readonly base: LogBase | undefined;
    readonly entries: readonly Entry[];
    /**
     * Entries up to this position are logged but not applied, because the copied values already include their effects.
     */
    readonly applyAfter: number;
    /** Values of keys as they are after the last of `entries`. */
    readonly copies: readonly Effect[];
    /** True for a full resync: the replica deletes its data first. */
    readonly hasAllKeys: boolean;
    /** False if more keys follow. Until then the replica's data is incomplete. */
    readonly isLast: boolean;
    /** True if the primary's data is exactly the result of its log. The follower inherits this flag. */
    readonly isConsistent: boolean;
    readonly round: number;
    /** The end of the primary's log. */
    readonly end: number;
    /** The size of the primary's data on disk. Undefined without a disk. */
    readonly dataBytes: number | undefined;
    /** As in `shared`. Undefined with one datacenter. */
    readonly shared?: number | undefined;
    /** True if `base` includes entries that another datacenter may be missing, and that the primary has. */
    readonly omitsBacklog?: boolean | undefined;
  }
  /** The next batch of values in a resync. These messages are interleaved with `append`s. */
  | {
    readonly type: "copy";
    readonly number: number;
    readonly epoch: number;
    /** The values are those that the keys have after the entry at this position, the last one that was sent. */
    readonly after: number;
    readonly copies: readonly Effect[];
    readonly isLast: boolean;
    readonly round: number;
    /** Parts of large values, which are applied before `copies`. */
    readonly parts?: readonly ValuePart[] | undefined;
  }
  /** From a primary to a follower: the other datacenters no longer need the entries up to `position`. */
  | {
    readonly type: "shared";
    readonly epoch: number;
    readonly position: number;
    /** `EntryLog.lastReceived`. */
    readonly received?: number | undefined;
  }
  /** In a resumed resync: names of keys that the primary has. The replica answers with `wanted`. */
  | { readonly type: "offer"; readonly number: number; readonly epoch: number; readonly keys: readonly KeyName[] }
  /** The keys of an `offer` that the replica is missing, as indexes into `offer.keys`. */
  | { readonly type: "wanted"; readonly number: number; readonly epoch: number; readonly indexes: readonly number[] }
  // ---- Other datacenters (datacenters.ts)
  /**
   * From a primary to the primary of another datacenter: acknowledges the entries that the sender has, and requests the
   * rest.
   */
  | {
    readonly type: "pull";
    /**
     * The sender's epoch. Together with `number` it identifies the shipment of entries, and is echoed in the responses.
     */
    readonly epoch: number;
    readonly number: number;
    /** The last entry of each epoch in the sender's log. */
    readonly version: readonly EntryId[];
    /** A majority of the sender's racks has these entries. */
    readonly isCommitted: boolean;
    /** A resync may send large collections in parts. */
    readonly takesParts?: boolean | undefined;
  }
  /** From a primary that forwards the receiver's entries to `datacenter`: the last `pull` of that one's majority. */
  | {
    readonly type: "receipt";
    readonly datacenter: number;
    readonly epoch: number;
    readonly version: readonly EntryId[];
  }
  /** Asks another datacenter's primary which entries it has (read_barriers.ts). `epoch` is the sender's. */
  | { readonly type: "barrier"; readonly epoch: number; readonly number: number }
  /** The answer, with the same `epoch` and `number`. `version` has every write that was acknowledged by then. */
  | {
    readonly type: "barrierEnd";
    readonly epoch: number;
    readonly number: number;
    readonly version: readonly EntryId[];
  }
  /**
   * A resync between datacenters: the values of keys as of `version`, sent because the log has dropped the entries that
   * changed them. The remaining entries follow the last batch.
   */
  | {
    readonly type: "copied";
    readonly epoch: number;
    readonly number: number;
    readonly copies: readonly Effect[];
    /** For each value, the timestamp of the key's last overwrite in the log, or 0. */
    readonly overwrittenAt: readonly number[];
    /** For each value, whether the sender's datacenter has changed the key since the entries that the receiver had. */
    readonly isChanged: readonly (boolean | undefined)[];
    readonly version: readonly EntryId[];
    readonly isLast: boolean;
    /** All keys are copied, not only those that changed in the sender's datacenter. */
    readonly hasAllKeys: boolean;
    /** A timestamp later than every change that the values include. */
    readonly timestamp: number;
    /** For each value, how sure the sender is of that (`Change` in copy_rules.ts). */
    readonly claims: readonly number[];
    /** True if all keys were sent, so that the others are deleted. Undefined from 0.7, which may leave out a flush. */
    readonly needsSweep?: boolean | undefined;
    /** Of large collections, whose last parts are among the `copies` of a later message. */
    readonly parts?: readonly Effect[] | undefined;
  }
  | {
    readonly type: "pulled";
    readonly epoch: number;
    readonly number: number;
    readonly entries: readonly Entry[];
  };

interface RequestAttempt {
  readonly id: RequestId;
  /** Echoed in the reply: only the reply to the latest attempt counts. */
  readonly attempt: number;
  readonly level: Consistency;
  /** True if the request was sent before, so it may already have been executed. */
  readonly isRetry: boolean;
  /** Asks the receiver to forward the request to the primary, which the sender can't reach. */
  readonly isRelayed: boolean;
  readonly command: ClientCommand;
}
/** A `request`, or a `retry`. */
export type LogRequest = RequestAttempt & { readonly type: "request"; readonly since?: number | undefined };

/** The outcome of one attempt of a request. */
export type Outcome =
  | {
    readonly type: "done";
    readonly reply: Uint8Array;
    /**
     * The entry that the command logged, if any; for `CommandKind.Watch`, the last entry of the log. It is given as the
     * primary's epoch and the position in the primary's log.
     */
    readonly entry: EntryId | undefined;
    /**
     * Set if the quorum is one vote short. The coordinator adds the vote of its own replica, once that has the log up
     * to this entry.
     */
    readonly missingVote: EntryId | undefined;
  }
  /** The request may or may not have been executed. The coordinator retries it. */
  | { readonly type: "retry" }
  /** The request is blocked at the primary, like a BLPOP on an empty list. */
  | { readonly type: "waiting" }
  /** The request is so old that the log doesn't reach back far enough to tell whether it was executed. */
  | { readonly type: "unknown" }
  /** Not executed: the consistency level has been unreachable for a while. `unable` lists the unavailable replicas. */
  | { readonly type: "unavailable"; readonly unable: readonly number[] }
  /** This attempt wasn't executed, and never will be. The coordinator resends the request. */
  | { readonly type: "refused" }
  /** Not executed: a cross-shard transaction has held a lock on one of the keys for too long. */
  | { readonly type: "locked" }
  /** The request waits for a locked key or for other datacenters. Those of other clients needn't wait for it. */
  | { readonly type: "queued" }
  /** Not executed: one of the keys has another home, or is moving. The rule has reached the coordinator by now. */
  | { readonly type: "notAtHome" }
  /** Not executed: the backlog for another datacenter has no room for this write to a merged key. */
  | { readonly type: "backlogFull" }
  /** Executed, but the keys were closed before another datacenter had confirmed that. */
  | { readonly type: "unwitnessed" };

/** True for the messages that others may overtake on the way to another datacenter. They keep their own order. */
export function isBulk({ type }: Message): boolean {
  return type === "pulled" || type === "copied";
}
