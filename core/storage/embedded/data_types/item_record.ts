/** How the record of a key holds a Memcached item: as a string with a head. */
import { readFixed } from "../../../lib/binary_codec.ts";
import type { Changes } from "../file/changes.ts";
import type { KeyRecords } from "../memory/key_records.ts";

/** The size of the flags and the CAS value, which are stored in front of the value. */
export const HEAD_BYTES = 14;
export const CAS_AT = 7;
/** A record's form has the marks, and above them the number of fetches since the item was stored. */
const MARK_BITS = 3;
export const MARKS_MASK = (1 << MARK_BITS) - 1;
/** Fetches are counted up to this number. With more, items stay too long after the hot set has changed (eviction.ts). */
export const FETCHES_MAX = 2;

export function fetchesOf(id: number, records: KeyRecords): number {
  return records.formOf(id) >>> MARK_BITS;
}
export function setItemForm(id: number, marks: number, fetches: number, records: KeyRecords): void {
  records.setForm(id, marks | Math.min(fetches, FETCHES_MAX) << MARK_BITS);
}

/** Writes the full state of an item to `changes`. */
export function recordItem(id: number, expiresAt: number, records: KeyRecords, changes: Changes): void {
  // While the file is loading, nothing is recorded, but `item` must note that the item's segment is still needed.
  if (!changes.hasFile) return void changes.count();
  const bytes = records.stringBytes(id);
  const start = records.stringStart(id);
  const value = bytes.subarray(start + HEAD_BYTES, start + records.sizeOf(id));
  const [flags, cas] = [readFixed(bytes, start), readFixed(bytes, start + CAS_AT)];
  changes.item(id, flags, records.formOf(id) & MARKS_MASK, cas, expiresAt, value);
}
