/**
 * The full state of a key, as the file has it: a sequence of changes that create the key. While the memory is full, a
 * value stays only there, and is read when it is needed:
 *
 *     value in memory  -- makeCold -->  state in the file  -- restore -->  value in memory
 */
import { NO_BYTES } from "../../../lib/bytes.ts";
import { recordItem } from "../data_types/item_record.ts";
import type { KeyIndex } from "../keys/key_index.ts";
import type { KeyRecords } from "../memory/key_records.ts";
import type { ValueType } from "../memory/value_type.ts";
import { KeyType } from "../schema.ts";
import type { UndoLog } from "../undo_log.ts";
import type { Changes } from "./changes.ts";

/** The part of `Keyspace` that has the state of a key. */
export interface KeyStates {
  readonly records: KeyRecords;
  readonly changes: Changes;
  readonly undo: UndoLog;
  readonly types: readonly (ValueType | undefined)[];
  readonly index: KeyIndex;
  valueOf(id: number): number;
  setValue(id: number, value: number): void;
}

/** Writes the full state of a key to `changes`. */
export function recordKey(keyspace: KeyStates, id: number): void {
  const { records, changes, types } = keyspace;
  const type = records.typeOf(id);
  const expiresAt = keyspace.index.expiryOf(id);
  if (type === KeyType.Item) return recordItem(id, expiresAt, records, changes);
  if (type === KeyType.String) return recordString(id, expiresAt, records, changes);
  if (records.isCold(id)) {
    const state = records.readState(id);
    const index = changes.state(id, state);
    records.setState(id, records.file!.addressOf(index), state.length);
    // The state may have an earlier expiry.
    return changes.expire(id, expiresAt);
  }
  changes.create(id, type, expiresAt);
  types[type]?.record(id, records.sizeOf(id));
}

/** Writes the value of a key to the file, and removes it from the memory. */
export function makeCold(keyspace: KeyStates, id: number): void {
  const { records, changes } = keyspace;
  if (records.isString(id)) return makeStringCold(id, keyspace.index.expiryOf(id), records, changes);
  const start = changes.state(id, NO_BYTES);
  recordKey(keyspace, id);
  leaveInFile(keyspace, id, records.file!.addressOf(start), changes.state(id, NO_BYTES) - start);
}

/** Removes the value of a collection from the memory. The file has the key's state at `address`, in this many bytes. */
export function leaveInFile(keyspace: KeyStates, id: number, address: number, bytes: number): void {
  const { records, types } = keyspace;
  types[records.typeOf(id)]!.free(keyspace.valueOf(id));
  keyspace.setValue(id, 0);
  records.setState(id, address, bytes);
}

/** Reads the value of a collection back. */
export function restore(keyspace: KeyStates, id: number, database: number): void {
  const { records, types } = keyspace;
  const state = records.readState(id);
  records.freeString(id);
  keyspace.setValue(id, types[records.typeOf(id)]!.create());
  // Reading a value doesn't change it.
  const { undo, undo: { isActive } } = keyspace;
  undo.isActive = false;
  try {
    records.addElements!(database, id, state);
  } finally {
    undo.isActive = isActive;
  }
}

/** Writes a string as a change. */
function recordString(id: number, expiresAt: number, records: KeyRecords, changes: Changes): void {
  if (records.isCold(id)) return makeStringCold(id, expiresAt, records, changes);
  const start = records.stringStart(id);
  const end = start + records.sizeOf(id);
  changes.string(id, records.formOf(id), expiresAt, records.stringBytes(id), start, end);
}
/** Writes a string to the file, and removes it from memory if it is there: see `KeyRecords`. */
function makeStringCold(id: number, expiresAt: number, records: KeyRecords, changes: Changes): void {
  const isCold = records.isCold(id);
  const bytes = isCold ? records.readCold(id) : records.stringBytes(id);
  const start = isCold ? 0 : records.stringStart(id);
  const index = changes.string(id, records.formOf(id), expiresAt, bytes, start, start + records.sizeOf(id));
  records.makeCold(id, records.file!.addressOf(index));
}
