import type { ByteWriter } from "../../../core/lib/bytes.ts";
import { Deque } from "../../../core/lib/deque.ts";
import { type Entry, headerOf, writeDatabase, writeEntry } from "../rdb/rdb_file.ts";

/** A point-in-time view of a datastore's keys. */
export interface Snapshot {
  /** The RDB version that supports the types of the values. */
  readonly version: number;
  /** False while new writes can still end up in the snapshot. Undefined if it is fixed from its creation. */
  readonly isFixed?: boolean;
  /** All keys were read. */
  readonly isDone: boolean;
  /** Why the snapshot can't be completed. */
  readonly problem: string | undefined;
  /** Returns each key once; undefined if none is ready now. */
  next(): Entry | undefined;
  /** Releases the snapshot. May be called more than once. */
  close(): void;
}

/** Size of the keys in one part, without the last one. Clients wait while the embedded engine reads them. */
const PART_BYTES = 256 * 1024;

/** Writes up to `count` of the next keys, as an RDB file without its end. */
export function writePart(
  snapshot: Snapshot,
  count: number,
  owns: (key: Uint8Array, database: number) => boolean,
  out: ByteWriter,
): void {
  out.copy(headerOf(snapshot.version));
  for (let bytes = 0, database = 0; count > 0 && bytes < PART_BYTES; count--) {
    const entry = snapshot.next();
    if (entry === undefined) break;
    bytes += entry.key.length + entry.body.length;
    if (!owns(entry.key, entry.database)) continue;
    if (entry.database !== database) writeDatabase(database = entry.database, out);
    writeEntry(entry, out);
  }
}

/** The keys of a snapshot that wait to be read. */
export class EntryQueue {
  bytes = 0;
  readonly #entries = new Deque<Entry>();

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }
  push(entry: Entry): void {
    this.bytes += bytesOf(entry);
    this.#entries.push(entry);
  }
  shift(): Entry | undefined {
    const entry = this.#entries.shift();
    if (entry !== undefined) this.bytes -= bytesOf(entry);
    return entry;
  }
}

/** Memory of an entry's three objects. */
const ENTRY_BYTES = 300;

function bytesOf({ key, body }: Entry): number {
  return ENTRY_BYTES + key.length + body.length;
}
