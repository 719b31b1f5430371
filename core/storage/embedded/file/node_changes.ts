/** The changes that belong to no key: libraries of functions, metadata of Memcached items, and replication logs. */
import { encode } from "../../../lib/bytes.ts";
import { type ChangeBuffer, ChangeKind } from "./change_buffer.ts";

export class NodeChanges {
  readonly #buffer: ChangeBuffer;

  constructor(buffer: ChangeBuffer) {
    this.#buffer = buffer;
  }

  library(name: string, code: Uint8Array): void {
    if (!this.#begin(ChangeKind.Library)) return;
    this.#buffer.unsharedBytes(encode(name));
    this.#buffer.unsharedBytes(code);
  }
  removeLibrary(name: string): void {
    if (this.#begin(ChangeKind.RemoveLibrary)) this.#buffer.unsharedBytes(encode(name));
  }

  /** No CAS value above `casLimit` was used. `flushAt`: wall ms of a scheduled `flush_all`; 0 for none. */
  itemMetadata(casLimit: number, flushAt: number): void {
    if (!this.#begin(ChangeKind.ItemMetadata)) return;
    // A scheduled flush hides all items.
    if (flushAt !== 0) this.#buffer.keys.addAll();
    this.#buffer.number(casLimit);
    this.#buffer.number(flushAt);
  }

  // ---- Replication logs (stored_logs.ts). `replicaSet` is the id of the shard.
  logState(replicaSet: number, after: number, state: Uint8Array): void {
    if (!this.#begin(ChangeKind.LogState)) return;
    this.#buffer.number(replicaSet);
    this.#buffer.number(after);
    this.#buffer.unsharedBytes(state);
  }
  /** Returns the index of the entry's length in the buffer, negated if it refers to values (shared_values.ts). */
  logEntry(replicaSet: number, position: number, bytes: Uint8Array, start: number, end: number): number {
    const buffer = this.#buffer;
    const kindIndex = buffer.out.length;
    if (!this.#begin(ChangeKind.LogEntry)) return 0;
    buffer.number(replicaSet);
    buffer.number(position);
    const index = buffer.out.length;
    if (!buffer.values.writeEntry(bytes, start, end, buffer.out)) {
      buffer.unsharedBytes(bytes, start, end);
      return index;
    }
    buffer.out.bytes[kindIndex] = ChangeKind.SharedLogEntry;
    return -index;
  }
  /** Keeps only the entries at positions `(after, end]`. */
  trimLog(replicaSet: number, after: number, end: number): void {
    if (!this.#begin(ChangeKind.TrimLog)) return;
    this.#buffer.number(replicaSet);
    this.#buffer.number(after);
    this.#buffer.number(end);
  }
  removeLog(replicaSet: number): void {
    if (this.#begin(ChangeKind.RemoveLog)) this.#buffer.number(replicaSet);
  }

  #begin(kind: ChangeKind): boolean {
    const buffer = this.#buffer;
    if (!buffer.isRecording) return false;
    buffer.out.byte(kind);
    return true;
  }
}
