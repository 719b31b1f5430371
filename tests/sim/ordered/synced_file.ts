/** The data file of a node with `data_store_sync: full`: its fsyncs run in the background, and take their time. */
import { type SyncProgress, WITHOUT_VOTE } from "../../../core/effects/replica_datastore.ts";
import type { Stored } from "./datastore.ts";

/** What a file has of each replica set. */
export type FileContent = ReadonlyMap<number, Stored>;

/** The node that has the file open. */
export interface FileOwner {
  after(ms: number, run: () => void): void;
  syncMs(): number;
  onSynced(): void;
}

function copyOf(content: FileContent): FileContent {
  const copy = (stored: Stored) => ({ ...stored, data: new Map(stored.data), entries: [...stored.entries] });
  return new Map([...content].map(([replicaSet, stored]) => [replicaSet, copy(stored)]));
}

export class SyncedFile implements SyncProgress {
  readonly isRequired = true;
  next = 1;
  done = 0;
  /** What a power failure leaves at least. */
  durable: FileContent = new Map();
  /** No fsync ends while this is set. */
  isStalled = false;
  readonly #current: Map<number, Stored>;
  /** The fsync that covers each key's last change. */
  readonly #keys = new Map<string, number>();
  #ofAll = 0;
  #owner: FileOwner | undefined;
  #hasChanges = false;
  #isSyncing = false;

  constructor(current: Map<number, Stored>) {
    this.#current = current;
  }

  open(owner: FileOwner): void {
    this.#owner = owner;
    this.#isSyncing = false;
  }
  /** `keys` is undefined if all have changed. */
  changed(keys: readonly string[] | undefined): void {
    if (keys === undefined) this.#ofAll = this.next;
    for (const key of keys ?? []) this.#keys.set(key, this.next);
    this.#hasChanges = true;
    if (this.#isSyncing) return;
    this.#isSyncing = true;
    this.#owner!.after(0, () => this.#begin());
  }
  syncOf(keys: readonly string[]): number {
    return Math.max(this.#ofAll, ...keys.map((key) => this.#keys.get(key) ?? 0));
  }
  /** A blocking fsync. */
  syncNow(): void {
    this.durable = copyOf(this.#current);
    this.done = this.next++;
    this.#hasChanges = false;
    this.#owner!.after(0, () => this.#owner!.onSynced());
  }
  #begin(): void {
    if (!this.#hasChanges) return void (this.#isSyncing = false);
    const [number, content, owner] = [this.next++, copyOf(this.#current), this.#owner!];
    this.#hasChanges = false;
    const end = () => {
      if (this.isStalled) return owner.after(1, end);
      if (number > this.done) [this.done, this.durable] = [number, content];
      this.#begin();
      owner.onSynced();
    };
    owner.after(owner.syncMs(), end);
  }

  /** The machine starts with this content, which the node can't tell from an older snapshot. */
  reboot(content: FileContent = this.durable): void {
    this.durable = content;
    const copy = copyOf(content);
    this.#current.clear();
    for (const [replicaSet, stored] of copy) {
      const { state } = stored;
      if (state?.canVote) stored.state = { ...state, ...WITHOUT_VOTE, isSuspended: true };
      this.#current.set(replicaSet, stored);
    }
  }
  /** What is left if the power fails, and all writes happen to have reached the disk. */
  get written(): FileContent {
    return copyOf(this.#current);
  }
}
