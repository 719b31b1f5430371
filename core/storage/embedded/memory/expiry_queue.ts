/**
 * The keys of a database that expire, the next one first: a binary heap of times and keys. The record of each key has
 * its index (`KeyWord.Expiry`), so that a key can be removed or get another time without a search.
 */
import type { Arena } from "./arena.ts";
import { KeyWord } from "./key_records.ts";

/** The heap grows in chunks of `2 ** CHUNK_BITS` entries, so growing copies nothing. */
const CHUNK_BITS = 12;
const CHUNK_MASK = (1 << CHUNK_BITS) - 1;
const ENTRY_BYTES = 12;
const TTL_SAMPLES = 256;

export class ExpiryQueue {
  /** Number of keys. Their indexes are 1 to `size`. */
  size = 0;
  readonly #arena: Arena;
  /** The expiry times, in Unix ms. */
  readonly #times: Float64Array[] = [];
  readonly #keys: Int32Array[] = [];
  /** Counts the calls of `before` that have reached their limit. */
  #turn = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  /** When the key at `index` expires, in wall ms. */
  timeAt(index: number): number {
    return this.#times[index >>> CHUNK_BITS]![index & CHUNK_MASK]!;
  }
  keyAt(index: number): number {
    return this.#keys[index >>> CHUNK_BITS]![index & CHUNK_MASK]!;
  }

  /** The average time that the keys have left, in ms, from a sample across all levels of the heap. 0 without keys. */
  averageTtl(now: number): number {
    const count = Math.min(this.size, TTL_SAMPLES);
    let sum = 0;
    for (let i = 0; i < count; i++) sum += Math.max(0, this.timeAt(Math.ceil((i + 0.5) * this.size / count)) - now);
    return count === 0 ? 0 : Math.round(sum / count);
  }

  /**
   * Up to `limit` keys that expire before `time`, beginning with the next one. If there are more, each call returns
   * others: the caller can remove only the keys whose primary it is.
   */
  before(time: number, limit: number): number[] {
    const keys: number[] = [];
    // Children expire no earlier than their parent, so the expired keys form a subtree at the root.
    for (let indexes = [1]; indexes.length > 0 && keys.length < limit;) {
      const found = indexes.filter((index) => index <= this.size && this.timeAt(index) < time);
      for (const index of found) keys.push(this.keyAt(index));
      indexes = found.flatMap((index) => [2 * index, 2 * index + 1]);
    }
    return keys.length < limit ? keys : this.#branchBefore(time, limit, this.#turn++);
  }
  /** Searches depth first. The bits of `path` choose the side at each level. */
  #branchBefore(time: number, limit: number, path: number): number[] {
    const keys: number[] = [];
    for (const indexes = [1]; indexes.length > 0 && keys.length < limit;) {
      const index = indexes.pop()!;
      if (index > this.size || this.timeAt(index) >= time) continue;
      keys.push(this.keyAt(index));
      const side = path >>> 31 - Math.clz32(index) & 1;
      indexes.push(2 * index + 1 - side, 2 * index + side);
    }
    return keys;
  }

  /** Sets when a key expires; 0 for never. */
  set(key: number, time: number): void {
    const index = this.#arena.get(key, KeyWord.Expiry);
    if (time === 0) {
      if (index !== 0) this.#remove(key, index);
      return;
    }
    if (index !== 0) return this.#place(index, key, time);
    this.size++;
    this.#arena.outsideBytes += ENTRY_BYTES;
    if (this.size >>> CHUNK_BITS === this.#times.length) {
      this.#times.push(new Float64Array(CHUNK_MASK + 1));
      this.#keys.push(new Int32Array(CHUNK_MASK + 1));
    }
    this.#place(this.size, key, time);
  }

  /** To be called with the new id of a key whose record has moved. */
  onMoved(key: number): void {
    const index = this.#arena.get(key, KeyWord.Expiry);
    if (index !== 0) this.#write(index, key, this.timeAt(index));
  }

  /** Forgets all keys. Doesn't touch their records. */
  clear(): void {
    this.#arena.outsideBytes -= ENTRY_BYTES * this.size;
    this.size = 0;
    this.#times.length = 0;
    this.#keys.length = 0;
  }

  #remove(key: number, index: number): void {
    const last = this.size--;
    this.#arena.outsideBytes -= ENTRY_BYTES;
    if (index !== last) this.#place(index, this.keyAt(last), this.timeAt(last));
    this.#arena.set(key, KeyWord.Expiry, 0);
    // One empty chunk is kept.
    if (this.size >>> CHUNK_BITS < this.#times.length - 2) {
      this.#times.pop();
      this.#keys.pop();
    }
  }

  /** Puts a key at `index`, or where it belongs above or below. */
  #place(index: number, key: number, time: number): void {
    for (let parent = index >>> 1; parent > 0 && this.timeAt(parent) > time; parent = index >>> 1) {
      this.#write(index, this.keyAt(parent), this.timeAt(parent));
      index = parent;
    }
    for (let child = 2 * index; child <= this.size; child = 2 * index) {
      if (child < this.size && this.timeAt(child + 1) < this.timeAt(child)) child++;
      if (this.timeAt(child) >= time) break;
      this.#write(index, this.keyAt(child), this.timeAt(child));
      index = child;
    }
    this.#write(index, key, time);
  }

  #write(index: number, key: number, time: number): void {
    this.#times[index >>> CHUNK_BITS]![index & CHUNK_MASK] = time;
    this.#keys[index >>> CHUNK_BITS]![index & CHUNK_MASK] = key;
    this.#arena.set(key, KeyWord.Expiry, index);
  }
}
