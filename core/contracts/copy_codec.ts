/**
 * How keys are listed, and compared and repaired across replicas (core/verify). All requests own their bytes; a read
 * goes to one replica.
 */
import type { Memory } from "./capacity.ts";
import type { Query } from "./query.ts";
import type { Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";

export interface KeysPage {
  readonly keys: readonly Uint8Array[];
  /** Where the next page begins; undefined after the last one. */
  readonly cursor: string | undefined;
}

/**
 * The digest of a key at one replica. A large value is read in parts, so that no read blocks the datastore for long.
 */
export interface CopyDigest {
  /** The sum over all parts (`addDigests`) is equal for equal values, whatever datastore has them. */
  readonly value: bigint;
  /** When the key expires, wall ms; 0 for never. */
  readonly expiresAt: number;
  /** Equal expiry times can appear this far apart. Default: a second, by which the nodes' times may differ. */
  readonly toleranceMs?: number;
  /** The approximate size of the part. */
  readonly bytes: number;
  /** Where the next part begins; undefined after the last one. */
  readonly cursor: string | undefined;
}

/**
 * Whether a node's replica can fetch a key from its primary again (verify/refetch.ts). It is `busy` while it or another
 * replica is catching up. A primary is `settling` while it exchanges the key with other datacenters.
 */
export type RefetchState = "primary" | "settling" | "ready" | "busy" | "unable";

/** Enough to list, measure and compare keys, and to repair them through a replication log. */
export interface KeyCodec {
  /** Returns a request for the number of keys in a database. */
  countKeys(): Request;
  /** Reads the reply to a request that counts. */
  readCount(reply: Reply): number;
  /** Returns a request for approximately the next `count` keys of a database. */
  listKeys(cursor: string | undefined, count: number): Request;
  readKeys(reply: Reply): KeysPage;

  /** Returns a request that counts how many of the keys exist. `readCount` reads the reply. */
  countExisting(keys: readonly Uint8Array[]): Request;
  /**
   * Returns a request for the digests of keys. A peer computes them from its datastore, so that the values don't cross
   * the network. `cursor` selects the part of the values; undefined for the first part.
   */
  digest(keys: readonly Uint8Array[], cursor: string | undefined): Request;
  /** The query that a node sends to its datastore to answer `digest`. */
  queryFor(digest: Request, nowMs: number): Query;
  /** Returns a digest for each key; undefined for one that the node doesn't have. */
  readDigests(reply: Reply): readonly (CopyDigest | undefined)[];
  addDigests(a: bigint, b: bigint): bigint;

  /** Returns a request for the approximate memory of a key. */
  askSize(key: Uint8Array): Request;
  /** Reads the reply to `askSize`, in bytes; 0 if there is no such key. */
  readSize(reply: Reply): number;
  /** A write that changes nothing, but whose effect is the key's current value. See `Feature.RepairRequests`. */
  logAgain(key: Uint8Array): Request;
}

/** Compares and copies the small values of a cache, which are read whole. */
export interface ItemCodec {
  read(key: Uint8Array): Request;
  /** Reads the reply to `read`; undefined if the replica doesn't have the key. */
  digestOf(item: Reply, nowMs: number): Omit<CopyDigest, "cursor"> | undefined;
  /** Returns a write that gives a replica the same reply to `read`. */
  restore(key: Uint8Array, item: Reply, nowMs: number): Request;
}

/** Also copies values from one datastore to another. */
export interface CopyCodec extends KeyCodec {
  type(key: Uint8Array): Request;
  /** Reads the reply to `type`. False for a type that some versions of the datastore can't store. */
  isCommonType(reply: Reply): boolean;

  /** Returns a request for the value, in the format that `restore` accepts. */
  dump(key: Uint8Array): Request;
  /** Returns a request for the key's TTL. */
  timeToLive(key: Uint8Array): Request;
  /**
   * Returns a write that sets the key to another replica's value, or deletes it if that replica doesn't have the key.
   * `dump` and `timeToLive` are that replica's replies.
   */
  restore(key: Uint8Array, dump: Reply, timeToLive: Reply, nowMs: number): Request;
  /**
   * Like `restore`, but only if the key doesn't exist. The reply counts the keys created. Undefined without a value.
   */
  create(key: Uint8Array, dump: Reply, timeToLive: Reply, nowMs: number): Request | undefined;
  /** Asks a peer for its `RefetchState`. With `starts`, a peer that is ready also begins to fetch the key. */
  refetch(key: Uint8Array, starts: boolean): Request;
  readRefetchState(reply: Reply): RefetchState;

  /** Returns a request for a datastore's memory usage and limit. */
  askMemory(): Request;
  readMemory(reply: Reply): Memory | undefined;

  /** Returns a request for a datastore's function libraries. */
  dumpLibraries(): Request;
  /**
   * Returns a request that loads the libraries from `dumpLibraries`, replacing those with the same names. Undefined if
   * the dump is empty.
   */
  restoreLibraries(dump: Reply): Request | undefined;
}
