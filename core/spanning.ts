/**
 * What a protocol knows about requests whose keys are in several ranges (docs/internals/transactions.md). It decides what
 * each range runs; coordinator/spanning/ makes that atomic.
 */
import type { ClientCommand, KeyName } from "./effects/effect.ts";
import type { LockCodec } from "./effects/locks.ts";
import type { Failure, Reply } from "./reply.ts";
import type { Request } from "./request.ts";
import type { Session } from "./session.ts";
import type { Clock } from "./system/clock.ts";
import type { Logger } from "./system/logger.ts";
import type { Random } from "./system/random.ts";

/** One transaction, or its reply, for each range that has something to do. Ranges are the ids of their logs. */
export type ByRange<T> = ReadonlyMap<number, T>;

/** What a request does. It changes nothing itself, so it can be dropped at any point. */
export interface Program {
  /** `ANY_KEY` stands for all keys of all ranges. */
  readonly keys: readonly KeyName[];
  /** They run when their range has locked its keys. */
  readonly reads: ByRange<ClientCommand>;
  /** Settles when other nodes have answered what it has asked them. */
  readonly asked?: Promise<unknown>;
  /** To be called once, with the replies to `reads`. Returns a program if it needs further keys or reads first. */
  decide(replies: ByRange<Uint8Array>): Decision | Program | Failure;
}

export interface Decision {
  /** They use only locked keys. Those of `CommandKind.Write` run everywhere or nowhere. */
  readonly commands: ByRange<ClientCommand>;
  reply(replies: ByRange<Uint8Array>): Reply;
  /** `reply` can do without the reply of a range that has run its commands by itself. */
  readonly needsNoReplies?: boolean;
  /** To be published when the commands have run. */
  readonly messages: readonly Request[];
}

export interface SpanContext {
  readonly ranges: readonly number[];
  readonly rangeOf: (key: KeyName) => number;
  /** Number of databases that clients can select. */
  readonly databases: number;
  readonly clock: Clock;
  readonly random: Random;
  /** How many times the clients of all nodes would get this message now. */
  countReceivers(message: Request): Promise<number>;
  /** A request has locked all keys, and is about to empty a database. */
  onFlush(): void;
}

/** A request that other nodes answer without their datastores. */
export interface PeerQuestion {
  readonly request: Request;
  /** Gets each answer, borrowed. */
  take(answer: Reply): void;
}

/** What gives keys a common owner: see `Partitioner`. */
export interface KeyTags {
  readonly hashTag?: string | undefined;
  readonly rules: readonly { readonly prefix: Uint8Array; readonly isMoving: boolean }[];
  readonly hasDatabaseRule: boolean;
  tagOf(key: Uint8Array, database: number): Uint8Array | undefined;
}

/**
 * Whether a script that sees only one node may use the keys of others. "until upgraded": it may, because the cluster
 * will move these copies to their owners, but not beside C Dynomite.
 */
export type PrivateCopies = "allowed" | "until upgraded" | "refused";

export interface ScriptContext {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tags: KeyTags;
  /** False while scripts get private copies of the keys of other nodes (`ClusterView.keyspace`). */
  hasOneKeyspace(): boolean;
  /** Without one keyspace: such scripts fail instead. */
  refusesPrivateCopies(): boolean;
  /** Sends a write to every datastore. Calls `onSuccess` if all have run it. */
  sendToAll(request: Request, onSuccess: () => void): void;
}

export interface SpanningCodec {
  readonly locks: LockCodec;
  /** For a client's request with `Command.scripts`: the form in which it doesn't matter which owner has seen a script. */
  forAnyOwner(request: Request, session: Session, context: ScriptContext): Request;
  /** For a client's request with `Command.scripts`: asks for the scripts that it names, and that this node doesn't know. */
  askForScripts(request: Request): readonly PeerQuestion[];
  askForReceivers(message: Request, add: (count: number) => void): PeerQuestion;
  /** Takes note of an error for a client, and returns it as if `forAnyOwner` hadn't changed the request. */
  explainError(error: Reply): Reply;
  /** True if a command or a transaction may use keys of any owner, besides those that it names. */
  roams(request: Request, tags: KeyTags): boolean;
  /** `request` is a command or a transaction, and stays valid. */
  programOf(request: Request, context: SpanContext): Program | Failure;
  /** For a valid request that empties databases: its reply. Otherwise undefined. */
  flushReplyOf(request: Request): Reply | undefined;
  /** True for a scan that has each node of a rack begin a snapshot. It can be repeated. */
  beginsSnapshot(request: Request): boolean;
  /** Takes a node's reply to that. False while its snapshot could still get later writes. */
  hasSnapshot(reply: Reply): boolean;
  /** The reply to the client, with the first cursor of each node. */
  snapshotsReply(cursors: readonly bigint[]): Reply;
  /** The outcome of a program as the reply to its request: owners get transactions, also for a single command. */
  replyTo(request: Request, outcome: Reply): Reply;
  /** A request that waits for the same elements as this blocking one, and takes none from a stream. */
  observerOf(request: Request): Request;
  /** For each range, the read that shows whether an observer's keys have elements. `awaited` has these keys. */
  wakeReads(observer: Request, context: SpanContext): ByRange<ClientCommand>;
}
