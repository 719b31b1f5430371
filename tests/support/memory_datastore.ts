/** A `ReplicaDatastore` that runs nothing, and keeps the log in memory. */
import type { ReplicaDatastore, ReplicaState, StoredReplica } from "../../core/effects/replica_datastore.ts";

export class MemoryDatastore implements ReplicaDatastore {
  state: ReplicaState | undefined;
  after = 0;
  entries: Uint8Array[] = [];

  execute(): never {
    throw new Error("this engine runs no commands");
  }
  read = this.execute;
  apply = this.execute;
  copyKeys = this.execute;
  copyNext = this.execute;
  clear = this.execute;

  load(): StoredReplica | undefined {
    const { state, after, entries } = this;
    return state === undefined ? undefined : { state, after, entries };
  }
  saveState(state: ReplicaState): void {
    this.state = state;
  }
  saveEntry(_position: number, bytes: Uint8Array, start: number, end: number): void {
    this.entries = [...this.entries, bytes.slice(start, end)];
  }
  trimEntries(after: number, end: number): void {
    this.entries = this.entries.slice(after - this.after, end - this.after);
    this.after = after;
  }
}
