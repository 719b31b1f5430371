/**
 * For each key, the fsync that covers its last change (group_syncs.ts), so that a read waits for no other key. Keys
 * share a slot if their hashes end alike, which only makes a read wait longer.
 */
const SLOTS = 2 ** 14;

export class UnsyncedKeys {
  /** The number of the fsync that will cover the changes that are made now. */
  nextSync = 1;
  /** Undefined while no reply waits for an fsync. */
  #syncs: Float64Array | undefined;
  /** The last fsync that covers a change of any number of keys. */
  #ofAll = 0;

  track(isTracked: boolean): void {
    if (isTracked === (this.#syncs !== undefined)) return;
    this.#syncs = isTracked ? new Float64Array(SLOTS) : undefined;
  }
  /** `hash` is the `hashOf` the key's name. */
  add(hash: number): void {
    if (this.#syncs !== undefined) this.#syncs[hash & SLOTS - 1] = this.nextSync;
  }
  addAll(): void {
    this.#ofAll = this.nextSync;
  }
  syncOf(hash: number): number {
    return this.#syncs === undefined ? this.nextSync : Math.max(this.#ofAll, this.#syncs[hash & SLOTS - 1]!);
  }
}
