/** What replicas need of the Redis protocol, besides effects (core/effects/effect_codec.ts). */
import type { ByteRange, ByteWriter } from "../../../core/lib/bytes.ts";
import type { ClientCommand, Effect, KeyName } from "../../../core/effects/effect.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import type { Credentials, Handshake, ReplyParser } from "../../../core/protocol.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Command, Request } from "../../../core/request.ts";
import type { DatastoreEvents } from "../../../core/storage/datastore_subscription.ts";

/** The cursor at the start of a scan, and at its end. */
export const SCAN_START = "0";

/** Where a scan of all databases continues. */
export interface ScanPosition {
  readonly database: number;
  readonly cursor: string;
}

export interface ReplicaCodec {
  /** The reply format of a link that gets typed replies. */
  readonly replyFormat: number;
  handshake(credentials: Credentials): Handshake;
  createReplyParser(maxReplyBytes: number, onMessage: (message: Reply) => void): ReplyParser;
  /** The commands between which reads don't count as uses of the keys. */
  readonly noTouch: readonly Uint8Array[];
  /** Asks which events the server sends. */
  readonly eventsQuery: Uint8Array;
  /** Returns the command that makes it send those that replicas need, beside the current ones. Undefined if it does. */
  eventsCommand(reply: Reply): Uint8Array | undefined;
  readonly sizeQuery: Uint8Array;
  /** The number of keys in the databases that clients can select. */
  readSize(reply: Reply, databases: number): number;
  /** Asks for the version of the values that the server reads. Until it is known, they get there as they are. */
  readonly payloadQuery: Uint8Array;
  readPayloadVersion(reply: Reply): void;
  /** Returns a write in a form that the server reads: RESTORE can have a value of another version. */
  toServer(write: Request): Request;
  /** Keys since the last call that this server can't store: `writeEffects` or `countRefused` found them. */
  takeUnstorableKeys(): number;
  /** The last `writeEffects` had values that only the server can tell whether it stores them. */
  readonly writesUncheckedValues: boolean;
  /** Counts those that it has refused. `reply` is the last one to what `writeEffects` has written. */
  countRefused(reply: Reply): void;
  /** The connection that gets these events. */
  readonly events: DatastoreEvents<DeletedKey>;

  /** Asks whether the server runs the scripts of `toServerRequest`. `learnCalls` takes the reply. */
  readonly callQuery: Uint8Array;
  learnCalls(reply: Reply): void;
  /**
   * Returns the request as the link needs it: `toClientReply` can't convert the replies of modules, whose forms only
   * the server knows. It is the request itself, or valid until the next call.
   */
  toServerRequest(request: Request): Request;
  /**
   * Returns the reply of the link to a command with `argCount` arguments, in the client's format. It is valid until the
   * next call. `transaction` is the request if it is one.
   */
  toClientReply(command: Command, argCount: number, replyFormat: number, reply: Reply, transaction?: Request): Reply;
  /** OK, or this error. */
  statusReply(error: string | undefined): Reply;

  /** Writes a single effect as it is, and several as a transaction. Returns the number of replies. */
  writeEffects(effects: EffectList, out: ByteWriter): number;
  /** True if the effect is EVAL or FCALL. */
  runsScript(effect: ByteRange): boolean;
  /**
   * The keys that these effects should have changed, but haven't: an expiry time found no key, or a script failed, as it
   * does if the server lacks its function. `reply` is the last one to what `writeEffects` has written. Keys that a
   * later effect replaces are left out.
   */
  findMissed(effects: EffectList, reply: Reply): readonly KeyName[];
  deletionOf(key: KeyName): Effect;
  /** See ReportedKeysParts. */
  expiryOf(effect: ByteRange): number;
  /** Empties databases without other effects: FLUSHALL would also delete what the journal has. */
  flushRequest(databases: readonly number[]): Request;
  deleteRequest(keys: readonly KeyName[]): Request;

  /** Counts those of the keys that exist. They are in the same database. */
  countRequest(keys: readonly KeyName[]): Request;
  readCount(reply: Reply): number;
  /** Reads the values of keys, and the next names of a scan. The request is valid until the next call. */
  copyRequest(keys: readonly KeyName[], scan: ScanPosition | undefined, count: number): Request;
  /** Returns effects that give the keys these values, or delete them. */
  readCopies(keys: readonly KeyName[], scan: ScanPosition | undefined, reply: Reply): Copies;

  /** A read with the reply 1 if the key exists. It counts as a write. */
  existsCommand(key: KeyName): ClientCommand;
  deleteCommand(key: KeyName): ClientCommand;
  /**
   * Reads the reply to `copyRequest([key])`. Returns a write that creates the key with this value, unless it exists.
   */
  readCreation(key: KeyName, reply: Reply): ClientCommand | undefined;
}

/** A key that the server may have deleted because it had expired, or to free memory. */
export interface DeletedKey extends KeyName {
  /** To free memory. */
  readonly isEvicted: boolean;
}

export interface Copies {
  readonly values: readonly Effect[];
  /** The names of the scan, and its next cursor: `0` at the end of the database. */
  readonly names: readonly KeyName[];
  readonly cursor: string;
}
