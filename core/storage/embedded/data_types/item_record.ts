/** How the record of a key holds a Memcached item: as a string with a head. */
import { readFixed } from "../../../lib/binary_codec.ts";
import type { Changes } from "../file/changes.ts";
import type { KeyRecords } from "../memory/key_records.ts";

/** The size of the flags and the CAS value, which are stored in front of the value. */
export const HEAD_BYTES = 14;
export const CAS_AT = 7;
/** A bit stored next to the marks in a record's form: the item was fetched since it was stored. */
export const FETCHED = 8;

/** Writes the full state of an item to `changes`. */
export function recordItem(id: number, expiresAt: number, records: KeyRecords, changes: Changes): void {
  if (!changes.count()) return;
  const bytes = records.stringBytes(id);
  const start = records.stringStart(id);
  const value = bytes.subarray(start + HEAD_BYTES, start + records.sizeOf(id));
  const [flags, cas] = [readFixed(bytes, start), readFixed(bytes, start + CAS_AT)];
  changes.item(id, flags, records.formOf(id) & ~FETCHED, cas, expiresAt, value);
}
