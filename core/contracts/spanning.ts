/**
 * What a protocol knows about cross-shard requests (docs/internals/transactions.md). It decides what each shard runs;
 * coordinator/spanning/ makes that atomic.
 */
import type { ClientCommand, KeyName } from "../effects/effect.ts";
import type { LockCodec } from "../effects/locks.ts";
import type { AwayKeys } from "../effects/replica_datastore.ts";
import type { Failure, Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";
import type { Clock } from "../system/clock.ts";
import type { Logger } from "../system/logger.ts";
import type { Random } from "../system/random.ts";

/** One transaction, or its reply, for each shard that has something to do. The keys are replication log ids. */
export type ByRange<T> = ReadonlyMap<number, T>;

/** The logic of a cross-shard request. A program has no side effects, so it can be dropped at any point. */
export interface Program {
  /** True if the reads may fetch large values or many keys. */
  readonly mayTakeLong?: boolean;
  /** True if no key's outcome depends on another key. The keys may then expire meanwhile, and needn't be together. */
  readonly isBlind?: boolean;
  /** The keys to lock. `ANY_KEY` stands for all keys of all shards. */
  readonly keys: readonly KeyName[];
  /** The reads that each shard runs once it has locked its keys. */
  readonly reads: ByRange<ClientCommand>;
  /** Settles when the peers have answered the program's queries, or its pause has ended. */
  readonly asked?: Promise<unknown>;
  /** To be called once, with the replies to `reads`. Returns a program if it needs additional keys or reads first. */
  decide(replies: ByRange<Uint8Array>): Decision | Program | Failure;
}

export interface Decision {
  /** The commands to run, which use only locked keys. Those of `CommandKind.Write` run in all shards or in none. */
  readonly commands: ByRange<ClientCommand>;
  reply(replies: ByRange<Uint8Array>): Reply;
  /** True if `reply` doesn't need the reply of a shard that has run its commands on its own. */
  readonly needsNoReplies?: boolean;
  /** The messages to publish once the commands have run. */
  readonly messages: readonly Request[];
  /** Returns the commands with the messages added to those of this shard. */
  withMessages?(range: number): ByRange<ClientCommand>;
}

/** Requests with `Routing.Split` or `Routing.Owner`, divided among their shards. */
export interface SplitProgram {
  readonly keys: readonly KeyName[];
  readonly commands: ByRange<ClientCommand>;
  /** Returns the reply to each request. */
  repliesOf(replies: ByRange<Uint8Array>): Reply[];
}

/** The most keys that a cross-shard request can name, and the most that it can discover while running. */
export const SPANNED_KEYS_MAX = 100_000;

export interface SpanContext {
  /** The keys that the datacenter of the shards may not use. */
  readonly away?: AwayKeys | undefined;
  readonly ranges: readonly number[];
  /** See `ClusterView.ringNumber`. */
  readonly ringNumber?: number | undefined;
  readonly rangeOf: (key: KeyName) => number;
  /** Like `rangeOf`, for the key `bytes[start, end)`. */
  readonly rangeAt: (bytes: Uint8Array, start: number, end: number, database: number) => number;
  /** Number of databases that clients can select. */
  readonly databases: number;
  /** The limit of a reply. */
  readonly replyBytesMax: number;
  readonly clock: Clock;
  readonly random: Random;
  /** Returns how many deliveries this message would currently have, across the clients of all nodes. */
  countReceivers(message: Request): Promise<number>;
  /** Tells the peers that this node may be silent for `ms`, which also keeps its locks, and then calls `run`. */
  pause(ms: number, run: () => void): Promise<void>;
  /** A request has locked all keys, and is about to empty a database. */
  onFlush(): void;
}

/** A request that other nodes answer without their datastores. */
export interface PeerQuery {
  readonly request: Request;
  /** Receives each answer, borrowed. */
  take(answer: Reply): void;
}

/** Describes keys that have the same owners as some others. The first list that matches a key decides. */
export interface Neighbors {
  /** The prefixes of keys that may be elsewhere, and of those that aren't. */
  readonly excluded: readonly Uint8Array[];
  readonly prefixes: readonly Uint8Array[];
  /** Hash tags. A key without one is its own tag. */
  readonly tags: readonly Uint8Array[];
  /** The prefixes of tags that may be elsewhere, and of those that aren't. */
  readonly excludedStems: readonly Uint8Array[];
  readonly stems: readonly Uint8Array[];
}

/** The hash tags and rules that give keys a common owner. `Partitioner` implements this interface. */
export interface KeyTags {
  readonly hashTag?: string | undefined;
  neighborsOf(keys: readonly Uint8Array[], database: number): Neighbors;
  readonly hasDatabaseRule: boolean;
  tagOf(key: Uint8Array, database: number): Uint8Array | undefined;
}

/**
 * Whether a script that sees only one node may use private copies of other nodes' keys. "until upgraded": it may,
 * because the cluster will move these copies to their owners, unless the cluster has C Dynomite nodes.
 */
export type PrivateCopies = "allowed" | "until upgraded" | "refused";

export interface ScriptContext {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tags: KeyTags;
  /** The keys at which a guard has to stop because of their homes. */
  away?(): AwayKeys | undefined;
  /** True if every node has all keys, so that a guard checks only their homes. */
  hasOneRange?(): boolean;
  /** False while scripts get private copies of the keys of other nodes (`ClusterView.keyspace`). */
  hasOneKeyspace(): boolean;
  /** True if scripts fail instead of using private copies, while `hasOneKeyspace` is false. */
  refusesPrivateCopies(): boolean;
  /** Sends a write to every datastore. Calls `onSuccess` if all have run it. */
  sendToAll(request: Request, onSuccess: () => void): void;
}

export type TryOutcome =
  /** The replies to the requests, which are borrowed like the try's. */
  | { readonly type: "done"; readonly replies: readonly Reply[] }
  /** Nothing has changed. The request at `index` has met `key`, or a command for all keys. */
  | { readonly type: "undone"; readonly index: number; readonly key: Uint8Array | undefined }
  /** Nothing has run, but another try of each request alone may. */
  | { readonly type: "refused" };

/** Runs requests at one owner, and undoes all of them if a script needs another one. */
export interface Try {
  readonly request: Request;
  read(reply: Reply): TryOutcome;
}

export interface TryContext {
  /** True if the datastore undoes a try by itself. Otherwise the request brings the code for that. */
  readonly hasRollback: boolean;
  /** Undeclared keys of the same owner, which that code may not recognize. */
  readonly keys: readonly Uint8Array[];
  readonly scripts: ScriptContext;
}

export interface TryCodec {
  /** Names the first script or function of a request; undefined if it has none. */
  scriptOf(request: Request): string | undefined;
  /** True for a try that several requests share. Their keys needn't belong together. */
  isShared(request: Request): boolean;
  /** True if a script, or a command with one key, can share the try of `first`. */
  combines(first: Request, next: Request, hasRollback: boolean): boolean;
  /** Takes one transaction, or commands that `combines` accepts. Returns undefined if they can't be undone. */
  build(requests: readonly Request[], context: TryContext): Try | undefined;
}

export interface SpanningCodec {
  readonly locks: LockCodec;
  /** The number of client requests that a primary's command carries: several if they share a try. */
  countRequests(request: Request): number;
  readonly tries: TryCodec;
  readonly keyLists: KeyListCodec;
  /**
   * Rewrites a client's request with `Command.scripts` so that it runs at any owner, whichever has cached the script.
   */
  forAnyOwner(request: Request, session: Session, context: ScriptContext): Request;
  /** The part of `forAnyOwner` that a cluster with a single shard needs. */
  forAnyPrimary(request: Request, session: Session): Request;
  /**
   * For a client's request with `Command.scripts`: asks for the scripts that it names, and that this node doesn't know.
   */
  askForScripts(request: Request): readonly PeerQuery[];
  askForReceivers(message: Request, add: (count: number) => void): PeerQuery;
  /** Inspects an error for a client, and returns it as if `forAnyOwner` hadn't changed the request. */
  explainError(error: Reply): Reply;
  /** True if a command or a transaction may use keys of any owner, besides those that it names. */
  runsAtCoordinator(request: Request, tags: KeyTags): boolean;
  /** True if a request has a known script that publishes a message, and uses the number of its receivers. */
  countsReceivers(request: Request): boolean;
  /** Returns the program for a command or a transaction. The bytes of `request` must stay valid. */
  programOf(request: Request, context: SpanContext): Program | Failure;
  /** Takes well-formed requests with the same database and reply format. They run in order. */
  splitProgramOf(requests: readonly Request[], context: SpanContext): SplitProgram;
  /** For a valid request that empties or swaps databases: its reply. Otherwise undefined. */
  flushReplyOf(request: Request): Reply | undefined;
  /** True for a scan that makes each node of a rack begin a snapshot. It can be repeated. */
  beginsSnapshot(request: Request): boolean;
  /**
   * Reads a node's reply to a scan that begins a snapshot. False while the snapshot could still include later writes.
   */
  hasSnapshot(reply: Reply): boolean;
  /** The reply to the client, with the first cursor of each node. */
  snapshotsReply(cursors: readonly bigint[]): Reply;
  /** Converts a program's outcome to the reply to its request. Owners run transactions, even for a single command. */
  replyTo(request: Request, outcome: Reply): Reply;
  /** A request that waits for the same elements as this blocking one, and takes none from a stream. */
  observerOf(request: Request): Request;
  /** For each shard, the read that shows whether an observer's keys have elements. `awaited` has these keys. */
  wakeReads(observer: Request, context: SpanContext): ByRange<ClientCommand>;
}

/** The commands that count or list the keys of a database. */
export interface KeyListCodec {
  /** Undefined for other requests. */
  kindOf(request: Request): "count" | "list" | undefined;
  /** Returns a request that lists the keys which `request` counts. */
  listAll(request: Request): Request;
  /** Returns a request that lists about `count` of them. The first cursor is "0", and so is the one after the end. */
  listPage(request: Request, cursor: string, count: number): Request;
  /** The keys are borrowed from the reply. */
  readPage(reply: Reply): { readonly cursor: string; readonly keys: Uint8Array[] };
  readCount(reply: Reply): number;
  /** The keys are borrowed from the reply. */
  readList(reply: Reply): Uint8Array[];
  replyOf(result: number | readonly Uint8Array[]): Reply;
}
