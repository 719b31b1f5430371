/**
 * Commands and effects, as they appear in a replication log. The primary runs a client's command and logs its effects,
 * which are deterministic: a successful `SET k v NX` is logged as `SET k v`.
 */
import { NO_BYTES, sliceBytes } from "../lib/bytes.ts";
import type { Precedence, Request } from "../pipeline/request.ts";

/** The epoch and position at which an entry was first logged. It never changes. */
export interface EntryId {
  readonly epoch: number;
  readonly position: number;
}

/** A key in latin-1 (one character for each byte), with the number of its database. */
export interface KeyName {
  readonly database: number;
  readonly key: string;
}

export const CommandKind = {
  Read: 0,
  /** Any command or transaction that may change something. */
  Write: 1,
  /**
   * WATCH: the reply is empty. The entry that comes with it is the end of the log, for `WatchedKeys.since` of a later
   * transaction. The datastore isn't involved.
   */
  Watch: 2,
  /** Blocks until one of the `awaited` keys can serve the command (BLPOP). */
  Block: 3,
  /** A `Block` that has already waited. It isn't an error if a key has changed its type since. */
  BlockAgain: 4,
  /**
   * Cancels the `Block` with the same request id, because its client has disconnected or timed out. The reply is the
   * command's if it was already served, and otherwise empty.
   */
  Cancel: 5,
  /**
   * WAIT: replies, in decimal, with the number of other replicas whose log reaches `WatchedKeys.since`. The default is
   * the end of the log, which is then returned with the reply, as for `Watch`.
   */
  CountCopies: 6,
  /** The `step` of a cross-shard transaction that locks keys. It changes no data. */
  Lock: 7,
  /** Any other `step` that doesn't wait for a key. */
  Step: 8,
  /** The primary hands its role to another replica. The reply is empty if none is fit. */
  HandOver: 9,
  /** Replies with a `FenceReport`, for a move of a home. */
  Fence: 10,
  /** Deletes the `awaited` key, which a follower's server has evicted, as `KeyRange.evictionOf` says. */
  Discard: 11,
  /** Gives all replicas the primary's value of the `awaited` key, and keeps the writes of other datacenters. */
  Repair: 12,
  /** These two give a new home the keys that it has evicted (replica/eviction/moving_keys.ts). */
  ListMoving: 13,
  FetchMoving: 14,
  /** Deletes the next keys that are barred from this datacenter (node/homes/purge.ts). */
  Purge: 15,
} as const;
export type CommandKind = typeof CommandKind[keyof typeof CommandKind];

export function isBlocking(kind: CommandKind): boolean {
  return kind === CommandKind.Block || kind === CommandKind.BlockAgain;
}

/**
 * A client's command. A batched read or write may be borrowed: it is then valid only until the function that received
 * it returns. Use `copyCommand` to keep it.
 */
export interface ClientCommand {
  readonly kind: CommandKind;
  /** The parsed command, as long as it is borrowed from the client; undefined if the datastore has to parse it. */
  readonly request?: Request | undefined;
  /** A read that any replica with the same data can answer. */
  readonly isRepeatable?: boolean;
  /** Only a batched read keeps it. */
  readonly precedence?: Precedence;
  /** The primary logs its reply even if it changes nothing (pending_order.ts). */
  readonly isRecorded?: boolean;
  /**
   * Identifies the client connection, whose commands must run in order (`clientOf`). Commands without it are ordered
   * among all commands from their node.
   */
  readonly client?: number | undefined;
  /** The client's `host:port`, if it is connected to this node. It isn't sent to other nodes. */
  readonly sender?: string | undefined;
  /** A transaction that can't run before this Unix time in ms, by the datastore's clock, replies with null instead. */
  readonly deadline?: number | undefined;
  /** The embedded engine runs the command as at this Unix time in ms. It isn't sent to other nodes. */
  readonly at?: number | undefined;
  /** The write runs even if the datastore has reached its memory limit. This flag isn't sent to other nodes. */
  readonly exceedsLimit?: boolean | undefined;
  /** A `dc_one` read, which may use the keys of any home. This flag isn't sent to other nodes. */
  readonly readsCopies?: boolean | undefined;
  /**
   * `bytes[start, end)` is one frame of the clients' protocol, as request parsers read it. A whole transaction is one
   * frame, too.
   */
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  readonly database: number;
  /** Form of the reply, an index of `Protocol.replyFormats`. */
  readonly replyFormat: number;
  /**
   * For `Block`: the keys that it waits for. For `Watch`: the watched keys, if `bytes` is a read whose reply tells
   * which of them exist. For a transaction: the watched keys that didn't exist. Otherwise empty.
   */
  readonly awaited: readonly KeyName[];
  /** A transaction isn't run if one of these keys has changed. */
  readonly watched: WatchedKeys | undefined;
  readonly step?: Step | undefined;
  /** Only a batched read can have a condition. */
  readonly condition?: ReadCondition | undefined;
}

/**
 * The primary answers a read only if its keys haven't changed after `since` (replica/transactions/read_validation.ts).
 */
export interface ReadCondition {
  readonly since: EntryId;
  readonly hashes: readonly number[];
}

/** The `client` of a command that needs no ordering. It goes to the primary even if it only reads. */
export const NO_CLIENT = 0;
/** Connections share their numbers beyond this count, so that a number takes at most two bytes. */
const CLIENTS_MAX = 2 ** 14 - 1;

export function clientOf({ affinity }: Pick<Request, "affinity">): number {
  return 1 + affinity % CLIENTS_MAX;
}

/** The steps of a cross-shard transaction's two-phase commit (docs/internals/transactions.md). */
export const StepKind = {
  /** Waits until its keys are free, and locks them. Then runs a read. The entry of the reply is the ticket. */
  Lock: 0,
  /** Stores the commands and the locks in a record. `ranges` names the deciding shard. */
  Prepare: 1,
  /**
   * Executes the commands and unlocks the keys. This is the commit point for the other `ranges`, which are prepared.
   */
  Commit: 2,
  /** Runs the commands that `Prepare` has stored, and unlocks the keys. */
  Finish: 3,
  /** Unlocks the keys and deletes the record. */
  Abort: 4,
  /** Replies with the state of the record. Without one, the transaction can no longer commit. */
  Ask: 5,
  /** With `CommandKind.Block`: waits until its read finds elements, without popping any. */
  Wake: 6,
  /**
   * Like `Lock`, for keys that can't be taken in lock order. It fails if one of them is locked, so it can't deadlock.
   */
  TryLock: 7,
} as const;
export type StepKind = typeof StepKind[keyof typeof StepKind];

export interface Step {
  readonly kind: StepKind;
  /** The transaction id, which all steps of one attempt share. */
  readonly transaction: string;
  /** The keys to lock first. */
  readonly keys: readonly KeyName[];
  /** The ticket from the `Lock` step, which proves that its locks have been held without interruption. */
  readonly ticket: EntryId | undefined;
  /** The other shards that the step refers to, each identified by one of its tokens. */
  readonly ranges: readonly number[];
  /** The Unix time in ms as at which all shards are to see their keys. */
  readonly at?: number | undefined;
  /** For `Commit`, the latest timestamp of a `Prepare`. For `Finish`, that of the transaction. */
  readonly timestamp?: number | undefined;
}

/** A command that concerns only the replication log, and isn't sent to the datastore. */
export function emptyCommand(kind: CommandKind): ClientCommand {
  return plainCommand(kind, NO_BYTES, 0, 0);
}
/** A command that neither waits for keys nor watches any. */
export function plainCommand(
  kind: CommandKind,
  bytes: Uint8Array,
  database: number,
  replyFormat: number,
): ClientCommand {
  return { kind, bytes, start: 0, end: bytes.length, database, replyFormat, awaited: [], watched: undefined };
}

/** Returns a command that owns its bytes. */
export function copyCommand(command: ClientCommand): ClientCommand {
  const { kind, bytes, start, end, database, replyFormat, awaited, watched, client, deadline, exceedsLimit } = command;
  return {
    kind,
    bytes: sliceBytes(bytes, start, end),
    start: 0,
    end: end - start,
    database,
    replyFormat,
    awaited,
    watched,
    client,
    deadline,
    exceedsLimit,
    at: command.at,
    readsCopies: command.readsCopies,
    sender: command.sender,
  };
}

export interface WatchedKeys {
  readonly keys: readonly KeyName[];
  /**
   * What the primary answered to `Watch`: the end of its log at that time. In a later epoch the keys count as changed.
   */
  readonly since: EntryId;
  /** The reply if a key has changed: null. */
  readonly changedReply: Uint8Array;
  /** Replaces `since` if the keys were watched at several positions, or in a log that has ended. */
  readonly byLog?: readonly LogWatch[];
}
/** The keys that were watched in the log with the id `log`. */
export interface LogWatch extends Pick<WatchedKeys, "keys" | "since"> {
  readonly log: number;
}

/** What merging must know of an effect (log/merge.ts). */
export const EffectKind = {
  /** Gives its keys values that don't depend on the previous ones, or deletes them: SET, DEL, RESTORE. */
  Overwrite: 0,
  /**
   * Gives the same result in any order with others of this kind that belong to the same *sum*, a family of commuting
   * changes: INCRBY, SADD, PFADD.
   */
  Commutative: 1,
  /** Adds `elements` to a collection from which clients take them: RPUSH, ZADD. */
  Add: 2,
  /** Removes `elements`: LREM, SREM, ZREM. A pop is logged in this form. */
  Remove: 3,
  /** Any other change. */
  Other: 4,
  /**
   * Sets a key to the exact value that it has on the primary, so that all replicas of this log agree: the digits of a
   * float, or what is left after the key expired. Merging and other datacenters ignore it.
   *
   * With `elements` it is a snapshot for other datacenters, which may have applied the key's changes in a different
   * order. The elements list the entries that the value includes (replication/replica/datacenters/conflicted_keys.ts).
   */
  Exact: 5,
  /** Changes when its keys expire: PEXPIREAT, PERSIST. */
  Expiry: 6,
} as const;
export type EffectKind = typeof EffectKind[keyof typeof EffectKind];

/**
 * A deterministic change: it has the same result on all replicas with the same data. A command has one effect for each
 * key that it changes, as far as they are independent: `MSET a 1 b 2` has two. All effects of an entry are applied
 * atomically.
 */
export interface Effect {
  readonly kind: EffectKind;
  /** A request in the clients' protocol. Owned by the effect, and never changed. */
  readonly bytes: Uint8Array;
  readonly database: number;
  /** Each key that it may change, in latin-1. */
  readonly keys: readonly string[];
  /**
   * The elements of an `Add`, a `Remove` or a snapshot, in latin-1. For `Commutative`, the name of its sum, unless that
   * is empty (but see `continuesKey`). An `Other` names a sum if it adds to one whose order matters, such as that of
   * floats. For `Expiry`, the new time in ms since 1970 or `Infinity`, if other datacenters need it. An effect without
   * keys has the numbers of its databases in one element, unless it changes all of them.
   */
  readonly elements: readonly string[];
  /** The result also depends on other keys, or on several of its own: RENAME, SUNIONSTORE, EVAL. */
  readonly readsOtherKeys: boolean;
}

/** True if the effect can be replayed without regard to other keys. */
export function isAlone({ keys, readsOtherKeys }: Effect): boolean {
  return keys.length === 1 && !readsOtherKeys;
}
export function keysIn({ database, keys }: Effect): KeyName[] {
  return keys.map((key) => ({ database, key }));
}

/** The only element of an increment for which `continuesKey` is true. As the name of its sum, it changes nothing. */
export const CONTINUES_KEY = "";

/**
 * True for an increment that found its counter. Its client didn't create the key, so it has left the expiry time to
 * the client that did.
 */
export function continuesKey({ kind, elements }: Effect): boolean {
  return kind === EffectKind.Commutative && elements[0] === CONTINUES_KEY;
}

/**
 * The element of an effect that removes an expired key (`Overwrite`) or expired fields (`Other`). Another datacenter
 * applies it only to what has expired there, too.
 */
const EXPIRED = "expired";

export function asExpired(removal: Effect): Effect {
  return { ...removal, elements: [EXPIRED] };
}
export function isExpired({ kind, elements }: Effect): boolean {
  return elements.length === 1 && marksExpired(kind, elements[0]!);
}
export function marksExpired(kind: EffectKind, element: string): boolean {
  return element === EXPIRED && (kind === EffectKind.Overwrite || kind === EffectKind.Other);
}

/**
 * The element of an `Exact` effect that deletes an evicted key in this datacenter only, or sets what a server has left of
 * it. Merging doesn't see it (replication/replica/eviction/evicted_keys.ts).
 */
export const EVICTED = "evicted";
/** The first element of an `Exact` effect that requests a snapshot (replication/log/ranks.ts). */
export const SNAPSHOT_REQUEST = "?";
/** The element of an operation that is only the last part of a value (replication/replica/datacenters/large_snapshots.ts). */
export const STAGED = "~";

export function asEvicted(effect: Effect): Effect {
  return { ...effect, kind: EffectKind.Exact, elements: [EVICTED] };
}
export function isEvicted({ kind, elements }: Effect): boolean {
  return kind === EffectKind.Exact && elements[0] === EVICTED;
}
/** True for a value that settles a conflict between datacenters, or a request for one. */
export function isSnapshot({ kind, elements }: Effect): boolean {
  return kind === EffectKind.Exact && elements.length > 0 && elements[0] !== EVICTED;
}
