/** The changes that belong to no key: libraries of functions, facts about Memcached items, and logs of replicas. */
import type { BinaryReader } from "../../../lib/binary_codec.ts";
import { integer } from "../../../lib/binary_codec.ts";
import { decode, encode } from "../../../lib/bytes.ts";
import type { Engine } from "../engine.ts";
import type { StoredLogs } from "./stored_logs.ts";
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

/** Makes one of these changes again. `place`: that of the first byte of `input`, see `DataFile.placeOf`. */
export function readNodeChange(
  kind: number,
  input: BinaryReader,
  { libraries, items }: Engine,
  logs: StoredLogs,
  place: number,
): void {
  const number = () => integer.read(input);
  const bytes = () => {
    const length = input.count();
    const start = input.take(length);
    return input.bytes.subarray(start, start + length);
  };
  switch (kind) {
    case ChangeKind.Library:
      return libraries.put(decode(bytes()), bytes());
    case ChangeKind.RemoveLibrary:
      return libraries.delete(decode(bytes()));
    case ChangeKind.ItemMetadata:
      return items.restoreMetadata(number(), number());
    case ChangeKind.LogState:
      return logs.restoreState(number(), number(), bytes());
    case ChangeKind.LogEntry: {
      const [replicaSet, position] = [number(), number()];
      const start = input.offset;
      input.take(input.count());
      return logs.restoreEntry(replicaSet, position, place + start);
    }
    case ChangeKind.TrimLog:
      return logs.trim(number(), number(), number());
    case ChangeKind.RemoveLog:
      return logs.delete(number());
    default:
      throw new Error(`unknown change ${kind}`);
  }
}
