/**
 * The contract between transactions over several key ranges and the datastores (docs/internals/transactions.md).
 *
 * What a range has promised to such a transaction is a *record*: a field of a hash in a database that clients can't
 * select. So it is logged, copied and stored like any other data, and changes in one piece with the transaction's keys.
 */
import type { ClientCommand, Effect, KeyName } from "./effect.ts";

/** The number of that database in commands and effects. Those of clients are lower. */
export const LOCKS_DATABASE = 1024;

/** The hash with the records of a log. */
export function recordsOf(log: number): KeyName {
  return { database: LOCKS_DATABASE, key: `dynomite:transactions:${log}` };
}

export interface LockCodec {
  /** The keys that a command reads or writes; undefined if it may use any. */
  keysOf(command: ClientCommand): readonly KeyName[] | undefined;
  /** True if the effect only deletes a key. */
  isDeletion(effect: Effect): boolean;
  /** A read of all records. */
  recordsQuery(records: KeyName): ClientCommand;
  /** The records by their names; undefined if the reply to `recordsQuery` is an error. */
  readRecords(reply: Uint8Array): ReadonlyMap<string, Uint8Array> | undefined;
  /**
   * A write that stores a record, or deletes it if there is no `value`. `commands` are a transaction that runs in one
   * piece with that. Their replies are the last elements of its reply.
   */
  withRecord(records: KeyName, name: string, value: Uint8Array | undefined, commands?: ClientCommand): ClientCommand;
  /** True for an error after which the same write can succeed, such as a lack of memory. */
  isTemporary(error: Uint8Array): boolean;
  /** True if the reply to a read of `StepKind.Wake` shows something to pop or to read. */
  hasElements(reply: Uint8Array): boolean;
}
