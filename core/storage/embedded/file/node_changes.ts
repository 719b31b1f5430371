/** The changes that belong to no key: libraries of functions, facts about Memcached items, and logs of replicas. */
import { encode } from "../../../lib/bytes.ts";
import { type ChangeBuffer, ChangeKind } from "./change_buffer.ts";

export class NodeChanges {
  readonly #buffer: ChangeBuffer;

  constructor(buffer: ChangeBuffer) {
    this.#buffer = buffer;
  }

  library(name: string, code: Uint8Array): void {
    if (!this.#begin(ChangeKind.Library)) return;
    this.#buffer.bytes(encode(name));
    this.#buffer.bytes(code);
  }
  removeLibrary(name: string): void {
    if (this.#begin(ChangeKind.RemoveLibrary)) this.#buffer.bytes(encode(name));
  }

  /** No CAS value above `casLimit` was used. `flushAt`: wall ms of a scheduled `flush_all`; 0 for none. */
  itemMetadata(casLimit: number, flushAt: number): void {
    if (!this.#begin(ChangeKind.ItemMetadata)) return;
    this.#buffer.number(casLimit);
    this.#buffer.number(flushAt);
  }

  // ---- Logs: see stored_logs.ts. `replicaSet` is the id.
  logState(replicaSet: number, after: number, state: Uint8Array): void {
    if (!this.#begin(ChangeKind.LogState)) return;
    this.#buffer.number(replicaSet);
    this.#buffer.number(after);
    this.#buffer.bytes(state);
  }
  /** Returns the index of the entry's length in the buffer. */
  logEntry(replicaSet: number, position: number, entry: Uint8Array): number {
    if (!this.#begin(ChangeKind.LogEntry)) return 0;
    this.#buffer.number(replicaSet);
    this.#buffer.number(position);
    const index = this.#buffer.out.length;
    this.#buffer.bytes(entry);
    return index;
  }
  /** Only the entries behind `after` and up to `end` stay. */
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
