import type { Dataset } from "./dataset.ts";
import { hashOf } from "./memory/hash.ts";
import { prefetch, PREFETCHED_MAX } from "./memory/prefetch.ts";

/** The keys of upcoming commands. Prefetching them together overlaps their cache misses (memory/prefetch.ts). */
export class UpcomingKeys {
  readonly #hashes = new Uint32Array(PREFETCHED_MAX);
  #count = 0;

  get isFull(): boolean {
    return this.#count === PREFETCHED_MAX;
  }
  /** Adds the key `bytes[start, end)`, if there is room. */
  add(bytes: Uint8Array, start: number, end: number): void {
    if (this.#count < PREFETCHED_MAX) this.#hashes[this.#count++] = hashOf(bytes, start, end);
  }
  /** Brings the records of the keys into the processor's cache, and forgets the keys. */
  prefetch({ keyspace, index }: Dataset): void {
    if (this.#count > 1) prefetch(keyspace.records.arena, index.table, this.#hashes, this.#count);
    this.#count = 0;
  }
}
