/**
 * How the copies of a key are listed, compared and repaired (core/verify). All requests own their bytes; a read goes to
 * one replica.
 */
import type { Memory } from "./capacity.ts";
import type { Question } from "./question.ts";
import type { Reply } from "./reply.ts";
import type { Request } from "./request.ts";

export interface KeysPage {
  readonly keys: readonly Uint8Array[];
  /** Where the next page begins; undefined after the last one. */
  readonly cursor: string | undefined;
}

/** What is compared of a copy. A large value is read in parts, which no datastore takes long for. */
export interface CopyDigest {
  /** The sum over all parts (`addDigests`) is equal for equal values, whatever datastore has them. */
  readonly value: bigint;
  /** When the key expires, wall ms; 0 for never. */
  readonly expiresAt: number;
  /** Size of the part, about. */
  readonly bytes: number;
  /** Where the next part begins; undefined after the last one. */
  readonly cursor: string | undefined;
}

export interface CopyCodec {
  /** The number of keys in a database. */
  countKeys(): Request;
  /** Reads the reply to a request that counts. */
  readCount(reply: Reply): number;
  /** The next keys of a database, about `count`. */
  listKeys(cursor: string | undefined, count: number): Request;
  readKeys(reply: Reply): KeysPage;

  /** How many of the keys exist. The reply is read with `readCount`. */
  countExisting(keys: readonly Uint8Array[]): Request;
  /**
   * Another node answers it from its datastore, so that the values don't cross the network. `cursor`: the part of the
   * values; undefined for the first.
   */
  digest(keys: readonly Uint8Array[], cursor: string | undefined): Request;
  /** What a node asks its datastore to answer `digest`. */
  questionFor(digest: Request, nowMs: number): Question;
  /** Returns a digest for each key; undefined for one that the node doesn't have. */
  readDigests(reply: Reply): readonly (CopyDigest | undefined)[];
  addDigests(a: bigint, b: bigint): bigint;

  type(key: Uint8Array): Request;
  /** Takes the reply to `type`. False for a type that some versions of the datastore can't store. */
  isCommonType(reply: Reply): boolean;

  /** The value in a form that `restore` takes. */
  dump(key: Uint8Array): Request;
  /** The remaining time of the key. */
  timeToLive(key: Uint8Array): Request;
  /**
   * Gives the key the value of another copy, or deletes it if that has none. The arguments are replies to the reads.
   */
  restore(key: Uint8Array, dump: Reply, timeToLive: Reply, nowMs: number): Request;
  /** Like `restore`, but only if the key doesn't exist. The reply counts the keys created. Undefined without a value. */
  create(key: Uint8Array, dump: Reply, timeToLive: Reply, nowMs: number): Request | undefined;
  /** A write that changes nothing, but whose effect is the key's current value (effects/effect.ts). */
  logAgain(key: Uint8Array): Request;

  /** How much memory a datastore uses, and may use. */
  askMemory(): Request;
  readMemory(reply: Reply): Memory | undefined;

  /** The libraries of functions that a datastore has. */
  dumpLibraries(): Request;
  /** Loads those of a reply to `dumpLibraries`, in place of others with their names. Undefined if it has none. */
  restoreLibraries(dump: Reply): Request | undefined;
}
