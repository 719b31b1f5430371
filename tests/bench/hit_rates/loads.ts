/** Sequences of keys for a cache that holds about `CACHED_KEYS`. They are the same in every run. */
import { SeededRandom } from "../../../core/system/random.ts";

export const VALUE_BYTES = 1_000;
export const MEMORY_MB = 8;
const CACHED_KEYS = 7_000;
const ZIPF_KEYS = 10 * CACHED_KEYS;
const ZIPF_EXPONENT = 0.99;
/** The hot set changes this many times in a load. */
const HOT_SETS = 3;
const HOT_KEYS = CACHED_KEYS / 2;

/** Returns the next key. `progress` goes from 0 to 1. */
export type Load = (progress: number) => string;

/** Returns a function that draws the rank of a key. */
export function zipf(random: SeededRandom): () => number {
  let sum = 0;
  const sums = Float64Array.from({ length: ZIPF_KEYS }, (_, i) => sum += (i + 1) ** -ZIPF_EXPONENT);
  return () => {
    const point = random.next() * sum;
    let [low, high] = [0, ZIPF_KEYS - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (sums[middle]! < point) low = middle + 1;
      else high = middle;
    }
    return low;
  };
}

/** In the order in which they run, on one cache. The last one is short, so that a loss isn't averaged away. */
export function createLoads(): readonly (readonly [title: string, reads: number, Load])[] {
  const random = new SeededRandom(1);
  const rank = zipf(random);
  const popular = () => `zipf:${rank()}`;
  let coldKeys = 0;
  const cold = () => `cold:${coldKeys++}`;
  const hot = (set: number) => `hot${set}:${random.below(HOT_KEYS)}`;
  return [
    [WARM_UP, 30_000, popular],
    ["Zipf", 20_000, popular],
    ["Zipf and a scan", 30_000, () => random.next() < 0.5 ? cold() : popular()],
    ["changing hot set", 45_000, (progress) => random.next() < 0.1 ? cold() : hot(Math.floor(progress * HOT_SETS))],
    [WARM_UP, 30_000, popular],
    [AFTER_FAILOVER, 15_000, popular],
  ];
}
export const WARM_UP = "warm-up";
export const AFTER_FAILOVER = "Zipf, just after a failover";
