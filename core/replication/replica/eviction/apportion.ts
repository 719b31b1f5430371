/** Decides which shards give up the memory that a node must free: those that have its coldest keys. */
import type { KeySample } from "../../../effects/replica_memory.ts";

/** Victims come from this fraction of the keys. A smaller one would make them slower to find. */
const COLDEST_PART = 1 / 8;
/** A large excess widens the fraction up to this. The rest waits for new samples, because sizes are estimates. */
const COLDEST_PART_MAX = 1 / 2;

export interface Apportionment {
  /** No key of a higher rank is evicted. */
  readonly rankMax: number;
  /** The bytes to evict, for each sample. */
  readonly bytes: readonly number[];
}

/** The samples of all shards of a node, merged into one order. */
export class ColdestKeys {
  readonly #keys: readonly { shard: number; rank: number; count: number; bytes: number }[];
  readonly #keyCount: number;

  constructor(readonly samples: readonly KeySample[]) {
    this.#keys = samples.flatMap(({ keys, keyCount }, shard) => {
      const count = keyCount / keys.length;
      return keys.map(({ rank, bytes }) => ({ shard, rank, count, bytes: count * bytes }));
    }).sort((a, b) => a.rank - b.rank);
    this.#keyCount = this.#keys.reduce((sum, { count }) => sum + count, 0);
  }

  /** Divides `excessBytes` among the shards, in proportion to the sizes of their coldest keys. */
  apportion(excessBytes: number): Apportionment {
    const coldBytes = this.samples.map(() => 0);
    let [rankMax, count, total] = [0, 0, 0];
    for (const key of this.#keys) {
      const part = total >= excessBytes ? COLDEST_PART : COLDEST_PART_MAX;
      if (count >= part * this.#keyCount && key.rank > rankMax) break;
      rankMax = key.rank;
      count += key.count;
      total += key.bytes;
      coldBytes[key.shard]! += key.bytes;
    }
    return { rankMax, bytes: coldBytes.map((bytes) => Math.ceil(bytes * Math.min(1, excessBytes / total))) };
  }
}
