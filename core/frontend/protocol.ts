/**
 * The contract of a wire protocol (protocols/redis, protocols/memcached). The core handles requests and replies; only a
 * Protocol knows their bytes.
 *
 * Parsers keep their position in fields. Input may be split anywhere: `parse` is called again with the same frame and
 * more bytes, and continues where it stopped. It checks a length against its limit before it uses it, and skips over
 * payload bytes without scanning them.
 */
import type { ExclusiveUseCodec } from "../contracts/exclusive_uses.ts";
import type { DefinitionHost, DefinitionKeeper } from "../contracts/cluster_state.ts";
import type { RequestTrace } from "../contracts/tracer.ts";
import type { BlockingCodec } from "../pipeline/blocked_request.ts";
import type { ClientView } from "../contracts/client_view.ts";
import type { ClientAddress, SlotCodec } from "../pipeline/slots.ts";
import type { ByteWriter } from "../lib/bytes.ts";
import type { CopyCodec, ItemCodec, KeyCodec } from "../contracts/copy_codec.ts";
import type { Effect, KeyName } from "../effects/effect.ts";
import type { ConditionCodec } from "../effects/conditions.ts";
import type { PartCodec } from "../effects/parts.ts";
import type { ExpiryCodec } from "../contracts/expiry_codec.ts";
import type { NodeView } from "./node_view.ts";
import type { Outage } from "../contracts/outage.ts";
import type { ChangeCodec } from "../pubsub/key_changes.ts";
import type { TrackingCodec } from "../pubsub/tracking.ts";
import type { Replica } from "../contracts/replica.ts";
import type { Query } from "../contracts/query.ts";
import type { Failure, Reply } from "../pipeline/reply.ts";
import type { ChannelKind, Command, KeyCopies, KeyList, Merge, Request } from "../pipeline/request.ts";
import type { GateCodec } from "./request_gate.ts";
import type { Session } from "../pipeline/session.ts";
import type { SpanningCodec } from "../contracts/spanning.ts";
import type { Connection } from "../system/transport.ts";
import type { UserDirectory } from "../contracts/users.ts";
import type { EngineHost } from "../contracts/engine_host.ts";
import type { MessageCodec } from "../contracts/message_delivery.ts";
import type { DataUsage } from "../contracts/capacity.ts";

/** The frame isn't complete: call again with more bytes. */
export const INCOMPLETE = -1;
/** The frame is malformed: `problem` says why, and the connection is closed. */
export const INVALID = -2;

export interface Parser {
  /** Parses the frame at `bytes[frame, end)`. Returns the offset after it, INCOMPLETE or INVALID. */
  parse(bytes: Uint8Array, frame: number, end: number): number;
  /** After INCOMPLETE: the minimum size of the frame, so that the reader can enlarge its buffer once; 0 if unknown. */
  readonly needed: number;
  /** After INVALID: the protocol's error text without prefix and line end. */
  readonly problem: string;
  /** Discards a frame in progress. */
  reset(): void;
}

export interface RequestParser extends Parser {
  /** The parsed request. If `argCount` is 0, the frame had no request, such as an empty line. */
  readonly request: Request;
  /** Called before each wait for more bytes: frees the memory that a large request needed. */
  shrink?(): void;
}

export interface ReplyParser extends Parser {
  readonly reply: Reply;
}

/** The bytes that a request may need besides its largest value: command, key, options and lengths. */
export const REQUEST_HEAD_BYTES = 64 * 1024;

/** The limit of a reply: `buffer_budget`, but enough for any value. */
export function replyBytesMaxOf(bufferBudgetBytes: number, maxRequestBytes: number): number {
  return Math.max(bufferBudgetBytes, maxRequestBytes + REQUEST_HEAD_BYTES);
}

export interface ParserLimits {
  /** The maximum size of a value or another argument. The whole request can be larger by `REQUEST_HEAD_BYTES`. */
  readonly maxRequestBytes: number;
}

/** What happens after `answer`. */
export const After = {
  Continue: 0,
  /** Send the reply, then close the connection. */
  Close: 1,
  /** Close the connection without a reply. */
  Drop: 2,
  /** The request has joined the client's transaction. Statistics count it when it is executed. */
  Queued: 3,
  /** Nothing was written: the client's transaction must be executed, and provides the reply (TransactionCodec). */
  Execute: 4,
} as const;
export type After = typeof After[keyof typeof After];

/** The first requests on a connection to the datastore. */
export interface Handshake {
  readonly bytes: Uint8Array;
  /** Number of replies. */
  readonly replies: number;
  /** If true, an error reply closes the connection. */
  readonly mustSucceed: boolean;
  /** True if the error means that the datastore doesn't support the reply format. */
  readonly isUnsupported?: ((error: Reply) => boolean) | undefined;
  /** True if the error means that the datastore doesn't have the database, or doesn't let this user select it. */
  readonly isMissing?: ((error: Reply) => boolean) | undefined;
}

export interface Credentials {
  readonly username?: string;
  readonly password?: string;
  /** Number of the database to select. */
  readonly database?: number;
}

/** Reads and writes the cursor of a scan (Merge.Cursor, `Command.cursorArg`). */
export interface ScanCodec {
  /** The cursor of a request; undefined if it is invalid. */
  readCursor(request: Request): bigint | undefined;
  /** Writes the request with another cursor to `out`, and describes it in `target` like `SplitCodec.writePart`. */
  writeCursor(request: Request, cursor: bigint, target: Request, out: ByteWriter): void;
  /** Writes a reply, which isn't an error, with another cursor. */
  writeReply(reply: Reply, replace: (cursor: bigint) => bigint, out: ByteWriter): void;
}

/** What a client has queued between MULTI and EXEC. */
export interface Transaction {
  /** The commands for the datastore, as one request that only `TransactionCodec` reads. It owns its bytes. */
  readonly request: Request;
  /** True if the transaction has no commands for the datastore. */
  readonly isLocal: boolean;
  /** True if the node writes a part of the reply. It does that at the end, with the connection's state at that time. */
  readonly hasOwnReplies: boolean;
  /** True if that part is only the replies to `messages`, which don't depend on the state. */
  readonly onlyCounts: boolean;
  /** The messages that `request` carries, without their payloads. */
  readonly messages: readonly Request[];
  /** What the slow log shows. */
  readonly text: Request;
}

export interface TransactionObserver {
  /** The number of receivers of each of `Transaction.messages`. */
  readonly receivers: readonly number[];
  /**
   * Called for each command with Routing.Subscribers. `[start, end)` locates this node's reply within the transaction's
   * reply.
   */
  onSubscriberCommand(request: Request, start: number, end: number): void;
}

/** A transaction is one request wherever it goes, so that no replica executes only a part of it. */
export interface TransactionCodec {
  /** Makes a datastore forget the keys that a client watches. */
  readonly unwatch: Request;
  /** The reply to a request that watches keys. */
  readonly watchReply: Uint8Array;
  /** Returns a read that shows the state of these keys, which this request watches. */
  findWatched(request: Request, keys: readonly KeyName[]): Request;
  /** Reads the reply to `findWatched`. */
  readWatched(reply: Uint8Array): WatchedState;
  /** The reply to a transaction that wasn't executed, because a watched key has changed. */
  changedReply(replyFormat: number): Uint8Array;
  /** The `Transaction.request` that this request would execute; undefined if it executes none. */
  executedBy(request: Request, session: Session): Request | undefined;
  /** True if the session's transaction reads keys, and has no command that may write. */
  isReadOnly(session: Session): boolean;
  /** Ends the transaction of a session and returns it, to be released when it has its reply. */
  take(session: Session): Transaction;
  /** Recycles a transaction that is no longer referenced. */
  release(transaction: Transaction): void;
  /** Returns the number of commands in a transaction. */
  countCommands(transaction: Request): number;
  /**
   * Describes the command at the argument `index` in `target`. Returns the index of the next one. The first is at
   * `firstCommand`.
   */
  readCommand(transaction: Request, index: number, target: Request): number;
  readonly firstCommand: number;
  /**
   * Writes a transaction as a server expects it, or wraps another request in a transaction, for a link that has
   * selected `linkDatabase`. If the request uses another database, selects that database first and `linkDatabase` again
   * at the end. Returns the number of replies; the last one is the transaction's.
   */
  write(request: Request, linkDatabase: number, out: ByteWriter): number;
  /**
   * Returns `count` elements of the reply to a transaction from `first` on; without `count` the element itself. Returns
   * null unchanged.
   */
  slice(reply: Reply, first: number, count?: number): Reply;
  /** Writes the reply to a transaction that the server has discarded, because its reply to one command was `error`. */
  writeDiscarded(error: Reply, out: ByteWriter): void;
  /**
   * Returns the reply for the client, built from the datastore's reply, which is undefined if `transaction.isLocal`.
   * Runs the commands that this node answers, unless the datastore has discarded the others. Counts all of them. Tells
   * `observer` about those that other nodes answer too.
   */
  finish(
    transaction: Transaction,
    reply: Reply | undefined,
    durationUs: number,
    client: ClientView,
    node: NodeView,
    observer: TransactionObserver,
  ): Reply;
}

/** The messages that are published in a datastore itself, such as those of scripts. */
export interface DatastoreMessages {
  /** The reply format of the connection that gets the messages. */
  readonly replyFormat: number;
  /** Logs in, and subscribes to all messages. */
  handshake(credentials: Credentials): Handshake;
  /** The returned parser treats the confirmation of a `shardRequest` as that request's reply. */
  createParser(bytesMax: number): ReplyParser;
  /** Subscribes to a shard channel, or unsubscribes. Undefined for a channel that nodes use themselves. */
  shardRequest(name: string, isWanted: boolean): Request | undefined;
  /** Recognizes the markers around a script's messages, which tell whether those are in a replication log. */
  markOf(message: Request): "logged" | "unlogged" | "end" | undefined;
  /** Recognizes the markers around the keyspace events of a script that may be undone. */
  tryMarkOf(message: Request): "begun" | "kept" | "undone" | undefined;
  /** The key that a message is about, and its database, if it is a keyspace event. */
  eventOf(message: Request): { readonly database: number; readonly key: Uint8Array } | undefined;
  /** True for the keyspace event of a read that hasn't found its key. */
  isMiss(event: Request): boolean;
  /**
   * Returns the request that publishes the same message, valid until the next call. Undefined if `push` isn't a
   * message.
   */
  read(push: Reply): Request | undefined;
}

/** @internal */
export interface WatchedState {
  /** For each key, true if it doesn't exist. Empty if that isn't known. */
  readonly areMissing: readonly boolean[];
  /** When the first of the keys expires, in wall-clock ms; Infinity for never. */
  readonly expiresAt: number;
}

/** The request that makes the primaries hand over (SENTINEL FAILOVER). Its command needs `asksDatastores`. */
export interface HandoverCodec {
  isRequest(request: Request): boolean;
  /** `begun` of `all` primaries have found a successor. */
  replyFor(begun: number, all: number): Reply;
}

/** Requests that wait until enough replicas have the earlier writes of their client (WAIT). */
export interface CopiesWaitCodec {
  /** `timeoutMs` is 0 for no timeout. Undefined if the request is invalid: then `Protocol.answer` replies. */
  read(request: Request): { readonly copies: number; readonly timeoutMs: number } | undefined;
  writeReply(copies: number, out: ByteWriter): void;
  /**
   * Reads a request that waits for fsyncs. Undefined for other requests, and if `Protocol.answer` has an error for it.
   */
  readSync(request: Request, node: NodeView): SyncRequest | undefined;
}

/** A request that waits until the earlier writes of its client are fsynced (WAITAOF, SAVE). */
export interface SyncRequest {
  /** The number of replicas to wait for. With 0, each replica is tried once. */
  readonly copies: number;
  /** 0 for no timeout. */
  readonly timeoutMs: number;
  /** The fsync counts as a save, whose time clients can query. */
  readonly isSave: boolean;
  /** `copies` of the datacenter's `all` replicas have fsynced the writes. */
  replyFor(copies: number, all: number): Reply;
}

/** Queries a datastore for facts about its version that this program doesn't know. */
export interface DatastoreQuery {
  readonly request: Request;
  /** Processes the reply, which is borrowed. */
  learn(reply: Reply): void;
}

/** Recognizes and writes error replies. */
export interface ErrorCodec {
  /** True if the reply `bytes[start, end)` is an error. */
  readonly isError: (bytes: Uint8Array, start: number, end: number) => boolean;
  /** The first word of an error, under which statistics count it. */
  errorName(bytes: Uint8Array, start: number, end: number): string;
  /** The requests that a datastore can't serve, if it sends an error such as `LOADING`; undefined for other errors. */
  readOutage(error: Reply): Outage | undefined;
  /** The first word of errors after which clients retry (`Failure.canRetry`); undefined if there is none. */
  readonly retryCode?: string;
  /** Writes a failure as an error reply. The text of `FailureKind.Unavailable` is the whole error, in this protocol. */
  writeFailure(failure: Failure, out: ByteWriter): void;
  /** Writes the `problem` of a malformed request as an error reply, before the connection is closed. */
  writeProblem(problem: string, out: ByteWriter): void;
}

/** Splits a request by the owners of its keys (Routing.Split), and merges the replies of several nodes. */
export interface SplitCodec {
  /**
   * Writes a request with only the keys i for which `partOf[i]` is `part` to `out`, which the caller has cleared.
   * Describes it in `target`; the caller sets `target.bytes`.
   */
  writePart(request: Request, keys: KeyList, partOf: Int32Array, part: number, target: Request, out: ByteWriter): void;
  /** True if Merge.KeyOrder needs the keys, because a reply doesn't show which keys are missing. */
  readonly mergesByKey: boolean;
  /**
   * Merges the replies of all parts. Failed parts have an error reply. For Merge.KeyOrder, key i of `keyCount` is in
   * part `partOf[i]`, and `keys` has the keys if `mergesByKey`.
   */
  mergeReplies(
    merge: Merge,
    parts: readonly Reply[],
    partOf: Int32Array,
    keyCount: number,
    out: ByteWriter,
    keys: KeyCopies,
  ): void;
}

/** What a node sends to the server that is its datastore, besides the requests of clients. */
export interface ServerCodec {
  /** The handshake for a connection in this reply format; undefined if it needs none. */
  handshake(replyFormat: number, credentials: Credentials): Handshake | undefined;
  /**
   * Requests that change nothing, with short replies: an error shows that the datastore can't serve. One of them fails
   * like a write that needs memory.
   */
  readonly probes: readonly Uint8Array[];
  /** Queries for each new datastore. Additional commands that it supports are added to `Protocol.commands`. */
  readonly queries: readonly DatastoreQuery[];
  /** The command with which a node forwards a client's change of settings. */
  readonly settingsCommand?: Command;
  /** Asks how full the server is. */
  readonly usage?: { query(): Request; read(reply: Reply): DataUsage };
  /** Asks for the CPU time that the server has used. `readMs` returns NaN if the reply doesn't have it. */
  readonly cpuTime?: { query(): Request; readMs(reply: Reply): number };
  /** Asks whether the server runs in cluster mode. `read` returns why a node can't use it, or undefined. */
  readonly clusterMode?: { readonly query: Request; read(reply: Reply): string | undefined };
}

/** @internal */
export interface ServerSlowEntry {
  readonly id: number;
  /** Wall-clock ms. */
  readonly time: number;
  readonly durationUs: number;
  readonly args: readonly Uint8Array[];
}

/** Lets the slow log time executions. The arguments that it returns are shortened, and have no secrets. */
export interface SlowLogCodec {
  /** The arguments of a request that the embedded engine has executed. */
  argsOf(request: Request): readonly Uint8Array[];
  /** Texts of which a client's request and its execution share one, the most exact first. */
  signaturesOf(args: readonly Uint8Array[], isOfServer: boolean): readonly string[];
  /** The command with its key or script, but without values, for the node log. */
  summarize(args: readonly Uint8Array[]): string;
  askServer(): Request;
  /** Reads the reply to `askServer`, newest entry first. Undefined for any other reply. */
  readServer(reply: Reply): ServerSlowEntry[] | undefined;
  /** True if the server may answer later. */
  isTemporary(error: Reply): boolean;
}

/** The protocol's special cases for requests to peers. */
export interface NodeRequests {
  /** A health check that a node answers itself. A peer receives an error if the node can't serve from its datastore. */
  readonly probe: Uint8Array;
  /** A request without side effects that C Dynomite supports too. */
  readonly legacyProbe: Uint8Array;
  /** False for a request that C Dynomite doesn't support: it would close the connection. */
  isLegacy(request: Request): boolean;
  /** Returns an equivalent request that C Dynomite may support; undefined if there is none. */
  legacyForm?(request: Request): Request | undefined;
}

/** Users, their passwords and their permissions. */
export interface UserCodec {
  createDirectory(password: string | undefined): UserDirectory;
  /** The name of the error for clients that haven't authenticated. */
  readonly unauthenticatedError: string;
  /** Returns a request with `Command.scripts` as a datastore may run it for the client's user: usually unchanged. */
  forUser(request: Request, session: Session, node: NodeView): Request;
  /**
   * Notes the code that a request with `Command.scripts` is about to load or remove, before `forUser`. The result has
   * to be told how the request ends.
   */
  announce(request: Request, session: Session): Pick<RequestTrace, "end"> | undefined;
  /** Returns an error of a datastore as the client gets it: usually unchanged. */
  explainError(error: Reply, client: ClientView, node: NodeView): Reply;
  /** Closes the connections that are no longer authorized after the users were replaced. */
  closeFormerUsers(node: NodeView): void;
  /** Indexes of the arguments that logs must not show, such as passwords. `args` can be shortened. */
  secretArgs(command: Command, args: readonly Uint8Array[]): readonly number[];
}

/** Publish/subscribe, and the invalidations for client-side caching. */
export interface PubSubCodec {
  /**
   * Writes the message of a request (`Command.publishesTo`) as subscribers get it. `pattern` is the one that the client
   * subscribes to; undefined if it subscribes to the channel itself.
   */
  writeMessage(request: Request, pattern: Uint8Array | undefined, replyFormat: number, out: ByteWriter): void;
  /** False if the script that this request runs is known to publish no message. */
  mayPublish(request: Request): boolean;
  /** The messages that announce a failover. `names`: the option sentinel_masters. `isLost`: `from` doesn't serve. */
  switchMessages(from: ClientAddress, to: ClientAddress, names: readonly string[], isLost: boolean): readonly Request[];
  /** False if no keyspace event can match this channel or pattern. */
  mayMatchEvents(name: Uint8Array, kind: ChannelKind): boolean;
  readonly messages: MessageCodec;
  readonly datastoreMessages: DatastoreMessages;
  /** The changes of keys that a datastore reports. */
  readonly datastoreChanges: Pick<DatastoreMessages, "replyFormat" | "handshake" | "read"> & ChangeCodec;
  readonly tracking: TrackingCodec;
}

/** Supports merging an effect that arrives after newer changes of its keys. */
export interface LateEffectCodec {
  /** Returns a form of the effect that doesn't fail because it is late: usually the effect itself. */
  lateForm(effect: Effect): Effect;
  /** All keys that the effect reads or changes. */
  keysOf(effect: Effect): readonly KeyName[];
  readonly parts: PartCodec;
}

export interface Protocol extends ErrorCodec {
  /** Stops the protocol's background work when the node stops. */
  close?(): void;
  readonly name: "redis" | "memcached";
  /**
   * The command table; `commands[i].id` is i. All rows have the same fields in the same order, including fields without
   * a value: every request reads its row, and V8 is fast only with objects of few shapes.
   */
  readonly commands: readonly Command[];
  /** Names of the reply formats. A datastore gets separate connections for each. */
  readonly replyFormats: readonly string[];
  /**
   * Number of formats whose connections are opened at the start. Format `usualFormats + i` is a variant of format i;
   * its connections are opened by the first request.
   */
  readonly usualFormats: number;

  // ---- Connections
  /** Creates a client's parser, with lower limits until it has authenticated. Without `session`, creates a peer's. */
  createRequestParser(limits: ParserLimits, session?: Session): RequestParser;
  /** `maxReplyBytes` limits each reply. */
  createReplyParser(maxReplyBytes: number): ReplyParser;
  /** Wraps a client's connection to translate another variant of the protocol, if clients can speak one. */
  adaptConnection?(connection: Connection, node: NodeView): Connection;
  /** `authenticated` is false for a client that must send a password first. */
  createSession(authenticated: boolean, users?: UserDirectory): Session;

  // ---- Requests
  /**
   * Adds the argument indexes of all keys of a request (Routing.SameOwner and Split), in order. Sets `keys.complete` to
   * false if the request also reads keys that aren't its arguments.
   */
  findKeys(request: Request, keys: KeyList): void;
  /**
   * Slower than `findKeys`: the commands of a transaction, or the request itself, and the keys with their databases.
   */
  extentOf?(request: Request): { readonly commands: readonly Request[]; readonly keys: readonly KeyName[] };
  /** Without it, `status` doesn't say which keys need a home. */
  readonly exclusiveUses?: ExclusiveUseCodec;
  /**
   * Answers a request on this node: Routing.Local and Refused, invalid requests, and all requests while
   * `Session.localOnly` is true. Writes one reply in the reply format of the client's session, or none if the client
   * doesn't want it.
   */
  answer(request: Request, client: ClientView, node: NodeView, out: ByteWriter): After;
  /** Returns the query that must run before the request can be answered; undefined if `answer` needs none. */
  ask?(request: Request, client: ClientView, node: NodeView): Query | undefined;
  /** The other name of a parameter that has two. */
  synonymOf?(name: string): string | undefined;
  /**
   * Sets a parameter of the protocol or the datastore on this node. Resolves with the reason if it is refused.
   * `isRestored`: the value was set earlier, so it must not lower a memory limit that has since been raised at a
   * server. It is undefined for a value that the cluster doesn't have yet.
   */
  setParameter?(
    name: string,
    value: string,
    node: NodeView,
    datastore: Pick<Replica, "send">,
    isRestored?: boolean,
  ): Promise<string | undefined>;
  /** Creates the keeper of a node's definitions, such as function libraries. */
  keepDefinitions?(host: DefinitionHost): DefinitionKeeper;
  /** The command that an invalid request names (`Command.isPlaceholder`); undefined if it is unknown. */
  commandNamedBy(request: Request): Command | undefined;
  /** Returns an administrative request as text for the node log, without passwords. Undefined for other requests. */
  describeAdmin(request: Request): string | undefined;
  /** True if the client doesn't want this reply. Only called if `request.quiet` isn't 0. */
  isSuppressed(quiet: number, reply: Reply): boolean;
  /** Compares two replies with different bytes to a command that is `unordered`, as sets for SMEMBERS. */
  equalUnordered(command: Command, a: Reply, b: Reply): boolean;

  // ---- Features. A protocol implements an optional feature completely, or not at all.
  readonly split: SplitCodec;
  readonly server: ServerCodec;
  readonly peers: NodeRequests;
  readonly users?: UserCodec;
  readonly pubsub?: PubSubCodec;
  readonly transactions?: TransactionCodec;
  readonly blocking?: BlockingCodec;
  readonly spanning?: SpanningCodec | undefined;
  readonly scan?: ScanCodec;
  readonly slots?: SlotCodec;
  readonly expiry?: ExpiryCodec;
  readonly lateEffects?: LateEffectCodec;
  readonly conditions: ConditionCodec;
  readonly copies?: CopyCodec;
  /** For a protocol without `copies`. Only the embedded engine answers its requests. */
  readonly engineKeys?: KeyCodec;
  /** For a protocol with `engineKeys`, in a leaderless cluster. */
  readonly items?: ItemCodec;
  readonly copiesWait?: CopiesWaitCodec;
  readonly handover?: HandoverCodec;
  /** Called once, by the node that uses this protocol. */
  useHost?(host: EngineHost): void;
  readonly gate?: GateCodec;
  readonly slowLog?: SlowLogCodec;
}
