/**
 * The contract between cross-shard transactions and the datastores (docs/internals/transactions.md).
 *
 * What a shard has promised to such a transaction is a *record*: a field of a hash in a database that clients can't
 * select. So it is logged, copied and stored like any other data, and changes atomically with the transaction's keys.
 */
import type { ByteRange } from "../lib/bytes.ts";
import type { ClientCommand, Effect, KeyName } from "./effect.ts";

/** The number of the hidden database with the transaction records. Clients' databases have lower numbers. */
export const LOCKS_DATABASE = 1024;

/** What a transaction may read from one shard, and write there, however low `max_request_bytes` is. */
export const STEP_BYTES = 32 * 2 ** 20;
/** The limit for what a transaction reads from one shard, and for what it writes there: any request's value fits. */
export function stepBytesMaxOf(maxRequestBytes: number): number {
  return Math.max(STEP_BYTES, maxRequestBytes + 128 * 1024);
}

/** A step of this size can block its nodes for longer than the usual timeouts allow. */
export const LARGE_STEP_BYTES = 256 * 1024;
/** How slowly a busy node restores a collection of small elements. */
const SLOW_BYTES_PER_MS = 2048;
/** The time that a step of this size may take beyond the usual timeouts, in ms. */
export function extraMsOf(byteCount: number): number {
  return byteCount < LARGE_STEP_BYTES ? 0 : byteCount / SLOW_BYTES_PER_MS;
}

/** The hash with the records of a log. Those of transactions with a tag have one for each tag. */
export function recordsOf(log: number, tag?: string): KeyName {
  return { database: LOCKS_DATABASE, key: `dynomite:transactions:${log}${tag === undefined ? "" : `@${tag}`}` };
}
/**
 * The id of a transaction whose keys can fail over. Its records go to the other datacenters, and belong to the one that
 * serves the rule with this `tag` (docs/internals/failover.md). `datacenter` is where it begins.
 */
export function withTag(transaction: string, tag: string, datacenter: number): string {
  return `${transaction}/${datacenter}@${tag}`;
}
/** The tag of a transaction's id, or of the key of its record. */
export function tagIn(name: string): string | undefined {
  const at = name.indexOf("@");
  return at < 0 ? undefined : name.slice(at + 1);
}
export function isBegunIn(transaction: string, datacenter: number): boolean {
  return transaction.includes(`/${datacenter}@`);
}
/** True if the effect changes the record of a transaction with a tag. */
export function isSharedRecord({ database, keys, elements }: Effect): boolean {
  return database === LOCKS_DATABASE && elements.length === 0 && tagIn(keys[0]!) !== undefined;
}

export interface ExpiringKey extends KeyName {
  /** Unix time in ms. */
  readonly expiresAt: number;
}

/** A change to a record, and the other changes that are applied atomically with it. */
export interface RecordChange {
  /** The hash with the records. `name` is the field. */
  readonly records: KeyName;
  readonly name: string;
  /** Undefined deletes the record. With `commands`, that finishes the transaction, which the log must show. */
  readonly value: Uint8Array | undefined;
  /** The expiry times to set; Infinity removes a key's expiry time. */
  readonly times: readonly ExpiringKey[];
  /** A transaction, or a flush, that runs after the other changes. Its replies are the last elements of the reply. */
  readonly commands: ClientCommand | undefined;
}

export interface LockCodec {
  /** False if the commands only read, or free space. */
  mayAddData(command: ClientCommand): boolean;
  /** The keys that a command reads or writes; undefined if it may use any. */
  keysOf(command: ClientCommand): readonly KeyName[] | undefined;
  /** A command without keys whose reply says that the script's try `command` was undone; undefined if it is no try. */
  undoneTry(command: ClientCommand): ClientCommand | undefined;
  /** True if the effect only deletes a key. */
  isDeletion(effect: Effect): boolean;
  /** True if the effect aborts no transaction that watches its key. `wasMissing`: the WATCH didn't find the key. */
  isUnwatched(effect: Effect, wasMissing: boolean): boolean;
  /** A read of all records. */
  recordsQuery(records: KeyName): ClientCommand;
  /** The records by their names; undefined if the reply to `recordsQuery` is an error. */
  readRecords(reply: Uint8Array): ReadonlyMap<string, Uint8Array> | undefined;
  withRecord(change: RecordChange): ClientCommand;
  /** The keys that a command names, each once. `skipsReplaced`: without those that it first replaces or deletes. */
  namedKeysOf(command: ClientCommand, skipsReplaced: boolean): readonly KeyName[];
  /** A transaction that reads when the keys expire. */
  expiryQuery(keys: readonly KeyName[]): ClientCommand;
  /** The times in the reply to `expiryQuery`, with Infinity for never. None if it is an error. */
  readExpiryTimes(reply: Uint8Array): readonly number[];
  /** True for the reply to a transaction that has missed its `ClientCommand.deadline`. */
  isLate(reply: ByteRange): boolean;
  /** True for an error after which the same write can succeed, such as a lack of memory. */
  isTemporary(error: Uint8Array): boolean;
  /** True if the reply to a read of `StepKind.Wake` shows something to pop or to read. */
  hasElements(reply: Uint8Array): boolean;
}
