/**
 * Removes keys when the memory reaches `maxmemory`, as Redis does.
 *
 *     allkeys-lru, allkeys-lfu, allkeys-random      any key
 *     volatile-lru, volatile-lfu, volatile-random   a key with an expiry
 *     volatile-ttl                                  the key that expires next
 *     noeviction                                    none
 *
 * With `noeviction` and a file, idle values become cold: they leave memory and stay in the file, so the data can be
 * larger than the memory. When no such value is left, commands that add data are refused. A value is written again when
 * it leaves, so a string takes the place of another one only if it is used twice within a short time.
 *
 * For LRU and LFU, a few keys are sampled, and the best candidates are kept for the next time. That comes close to the
 * exact order without the memory that it needs (`maxmemory-samples`).
 *
 * Memcached's LRU protects items that are fetched repeatedly, so that a scan doesn't displace them. Here, such an item
 * ages more slowly: its idle time is divided by 1 plus the number of its fetches.
 *
 * With ordered replication, replicas don't evict on their own. The primary does, and logs the deletions, like those of
 * expired keys (expiry.ts). If the node has several shards, a command evicts nothing, because the coldest keys may be in
 * another shard: replication asks each shard's primary for its part (replica/engine_memory.ts).
 */
import type { Clock } from "../../system/clock.ts";
import type { Random } from "../../system/random.ts";
import { runSlice, SpacedSlices } from "../../system/slices.ts";
import { fetchesOf } from "./data_types/item_record.ts";
import type { Dataset } from "./dataset.ts";
import { type Expiry, ExpiryMode } from "./expiry.ts";
import type { ChangeBuffer } from "./file/change_buffer.ts";
import { makeCold } from "./file/key_state.ts";
import type { Keyspace } from "./keyspace.ts";
import type { Arena } from "./memory/arena.ts";
import type { Usage } from "./memory/usage.ts";
import { KeyType } from "./schema.ts";
import type { EngineSettings } from "./settings.ts";

const CANDIDATES_MAX = 16;
/** Times that keys are sampled in search of one that may be evicted. */
const ATTEMPTS_MAX = 100;
const SAMPLE_GROWTH = 2;
/** Keys that one request removes at most, and bytes that it may write to the file. The next request continues. */
const EVICTED_AT_ONCE_MAX = 1000;
const WRITTEN_AT_ONCE_MAX = 4 << 20;
/** A search visits this many neighbors at a time, and each key this many times at most, on average. */
const SEARCHED_AT_ONCE = 8;
const VISITS_PER_KEY = 4;
/** The sizes of samples: the elements of a collection, and the keys with an expiry. */
const SAMPLED_ELEMENTS = 5;
const SAMPLED_KEYS = 256;
/** Keys with an expiry may be this much larger than their sample suggests. */
const ESTIMATE_MARGIN = 2;
/** Memory that was full is reported as full for this long, unless it falls below this share of `maxmemory`. */
const FULL_MS = 10_000;
const FULL_SHARE = 0.99;

interface Candidate {
  readonly dataset: Dataset;
  readonly key: Uint8Array;
  readonly rank: number;
}

/** While the limit is `maxmemory`, memory is already freed above `bytes`. */
export interface SoftLimit {
  readonly maxmemory: number;
  readonly bytes: number;
}

/** The range whose primary evicts. */
export interface EvictionScope {
  /** True if the range has all keys of the engine. */
  readonly isWhole: boolean;
  /** True if another replica of the range has no room for more data. */
  readonly hasFullReplica: boolean;
  evictedBytes: number;
}

/** Estimates the memory that removing a key frees. */
export function memoryOf({ keyspace: { records }, encodings }: Dataset, id: number): number {
  if (records.isCold(id)) return records.arena.sizeOf(id);
  return Math.ceil(encodings.bytesOf(id, records.typeOf(id), SAMPLED_ELEMENTS));
}

export interface EvictionParts {
  readonly arena: Arena;
  readonly clock: Clock;
  readonly random: Random;
  readonly usage: Usage;
  readonly expiry: Expiry;
  readonly settings: EngineSettings;
  readonly softLimit: SoftLimit | undefined;
  /** What the tick will write to the file. */
  readonly changes: ChangeBuffer;
  /** One step of freeing removed keys and values. Returns false if there were none. */
  freeSome(): boolean;
  /** Values can be moved to the file. */
  canMakeCold(): boolean;
  /** Every database that may have keys. */
  datasets(): readonly Dataset[];
}

export class Eviction {
  /** The running command must not add data: this node or another replica is over its limit, and can free nothing. */
  isFull = false;
  /** The last `makeRoom` had to free memory, and found nothing. */
  foundNothing = false;
  /** The running command may exceed the limit. */
  isExempt = false;
  /** While true, `makeRoom` does nothing, and its last result stays. */
  isSuspended = false;
  /** While true, no key is evicted, and values become cold instead. */
  isPostponed = false;
  /** Number of evicted keys. */
  evicted = 0;
  /** Set while a primary runs a command. */
  scope: EvictionScope | undefined;
  /** Keys are evicted above this size too, for the sake of smaller replicas. It never refuses a write. */
  peerLimit = Infinity;
  /** Called with every evicted key. `key` is borrowed. */
  onEvicted: ((database: number, key: Uint8Array) => void) | undefined;
  readonly #parts: EvictionParts;
  /** The eviction candidates, best last. */
  readonly #candidates: Candidate[] = [];
  /** When the last search for a value to make cold failed, in `Usage.seconds`. */
  #searchedAt = -1;
  #fullAt = -Infinity;
  /** The bytes by which memory still exceeded `#limit` after the last request. */
  #backlog = 0;
  #limit = 0;
  /** The mean size of the keys with an expiry, and when it was sampled, in `Usage.seconds`. */
  #meanBytes = 0;
  #measuredAt = -1;
  readonly #slices: SpacedSlices;

  constructor(parts: EvictionParts) {
    this.#parts = parts;
    this.#slices = new SpacedSlices(parts.clock);
  }

  get #removesKeys(): boolean {
    return this.#parts.settings.policy !== "noeviction" && !this.isPostponed;
  }
  /** True if values must stay cold: the policy is `noeviction`, and `bytes` more would exceed `maxmemory`. */
  keepsValuesCold(bytes = 0): boolean {
    return !this.#removesKeys && this.#parts.arena.usedBytes + bytes > this.ownLimit;
  }

  /** The size above which this node frees memory for its own sake; Infinity if there is none. */
  get ownLimit(): number {
    const { softLimit, settings: { values: { maxmemory } } } = this.#parts;
    // If keys without an expiry filled the soft limit, a volatile policy would evict every other key at once.
    return maxmemory === softLimit?.maxmemory && !this.#isVolatile ? softLimit.bytes : maxmemory || Infinity;
  }
  get #target(): number {
    return this.#removesKeys ? Math.min(this.ownLimit, this.peerLimit) : this.ownLimit;
  }
  /** True if memory exceeds `maxmemory`, and neither evictions nor cold values can change that. */
  get isExhausted(): boolean {
    const { arena, settings } = this.#parts;
    const { maxmemory } = settings.values;
    if (maxmemory === 0 || arena.usedBytes <= maxmemory) return false;
    if (!this.#removesKeys) return this.foundNothing;
    // Under a stream of writes, a few keys with an expiry are always waiting for their primaries to evict them.
    return this.#isVolatile && arena.usedBytes - maxmemory > ESTIMATE_MARGIN * this.#estimateEvictable() &&
      !this.#freeRemoved();
  }
  /**
   * For reports. Samples find the last few values that can become cold only now and then. Each makes room for a
   * moment, which must not clear an alert while most writes fail.
   */
  get wasRecentlyFull(): boolean {
    const { arena, clock, settings } = this.#parts;
    return clock.now() - this.#fullAt < FULL_MS && !this.#removesKeys && this.#parts.canMakeCold() &&
      arena.usedBytes > FULL_SHARE * (settings.values.maxmemory || Infinity);
  }
  #estimateEvictable(): number {
    const { evictableCount } = this;
    const { seconds } = this.#parts.usage;
    if (evictableCount > 0 && this.#measuredAt !== seconds) {
      let [bytes, count] = [0, 0];
      this.search(SAMPLED_KEYS, (dataset, id) => {
        if (!dataset.keyspace.isPinned(id)) bytes += memoryOf(dataset, id);
        count++;
        return true;
      });
      this.#meanBytes = count && bytes / count;
      this.#measuredAt = seconds;
    }
    return evictableCount * this.#meanBytes;
  }
  /** The bytes that evictions should free. It is 0 until the memory of removed keys has been freed. */
  measureExcess(): number {
    const { arena } = this.#parts;
    if (!this.#removesKeys || arena.usedBytes <= this.#target || this.evictableCount === 0) return 0;
    return this.#freeSlice() ? 0 : Math.max(0, arena.usedBytes - this.#target);
  }
  /** Returns true if more memory of removed keys may be left. */
  #freeSlice(): boolean {
    const { arena, clock } = this.#parts;
    return runSlice(() => arena.usedBytes > this.#target && this.#freeRemoved(), clock);
  }

  /** To be called before each request of a client. Sets `isFull`. */
  makeRoom(): void {
    if (this.isSuspended) return;
    const { arena, expiry } = this.#parts;
    const { scope } = this;
    const limit = this.#target;
    this.isFull = this.foundNothing = false;
    if (arena.usedBytes <= limit) this.#backlog = 0;
    else if (!this.#removesKeys || (expiry.mode === ExpiryMode.Remove && scope?.isWhole !== false)) {
      this.#shrinkTo(limit);
    } else {
      this.#backlog = arena.usedBytes - limit;
      this.isFull = expiry.mode === ExpiryMode.Remove && !this.isExempt && this.isExhausted;
    }
    this.#limit = limit;
    if (scope?.hasFullReplica && !this.isExempt && !this.#freeRemoved()) this.isFull = true;
  }
  /**
   * A request frees what the one before it has added. A backlog, such as that of a lowered limit, is freed in slices.
   */
  #shrinkTo(limit: number): void {
    const { arena, settings, expiry, changes } = this.#parts;
    if (limit !== this.#limit) this.#backlog = arena.usedBytes - limit;
    let steps = 0;
    const step = (): boolean => {
      if (changes.out.length > WRITTEN_AT_ONCE_MAX) return false;
      if (
        this.#freeRemoved() || (this.#removesKeys ? this.#evictOne() : this.#makeOneCold()) || arena.usedBytes <= limit
      ) {
        return arena.usedBytes > limit && ++steps < EVICTED_AT_ONCE_MAX;
      }
      this.foundNothing = true;
      // A follower applies what its primary has accepted.
      this.isFull = arena.usedBytes > (settings.values.maxmemory || Infinity) && expiry.mode !== ExpiryMode.Ignore &&
        !this.isExempt;
      if (this.isFull) this.#fullAt = this.#parts.clock.now();
      return false;
    };
    let hasMore = step();
    while (hasMore && arena.usedBytes > limit + this.#backlog) hasMore = step();
    if (hasMore) this.#slices.run(step);
    this.#backlog = Math.max(0, arena.usedBytes - limit);
  }
  /** Returns false if no memory of removed keys was found. */
  #freeRemoved(): boolean {
    const { arena } = this.#parts;
    const { usedBytes } = arena;
    return this.#parts.freeSome() && arena.usedBytes < usedBytes;
  }

  /** Returns false if it has found no key that may be evicted. */
  #evictOne(): boolean {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      for (const dataset of this.#parts.datasets()) this.#sample(dataset);
      for (let next = this.#candidates.pop(); next !== undefined; next = this.#candidates.pop()) {
        // It may have been removed or used since.
        const id = next.dataset.keyspace.peek(next.key);
        if (id === 0 || (this.#isVolatile && next.dataset.keyspace.expiresAt === 0)) continue;
        if (this.rankOf(next.dataset, id) > next.rank || next.dataset.keyspace.isPinned(id)) continue;
        this.evict(next.dataset, id, this.scope, next.key);
        return true;
      }
      if (this.evictableCount === 0) break;
    }
    return false;
  }

  /** Makes an idle value cold. Returns false if there is none. */
  #makeOneCold(): boolean {
    const { usage, settings: { values } } = this.#parts;
    // A search without success isn't repeated in the same second.
    if (!this.#parts.canMakeCold() || this.#searchedAt === usage.seconds) return false;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      for (const { keyspace, listing } of this.#parts.datasets()) {
        let [oldest, idleSeconds] = [0, -1];
        // Later samples are larger: a few long values among many short ones can hold much of the memory.
        listing.sample(values["maxmemory-samples"] + SAMPLE_GROWTH * attempt, false, (id) => {
          const idle = usage.idleSecondsOf(keyspace.records.usageOf(id));
          if (idle <= idleSeconds || keyspace.readers.of(id) !== undefined) return;
          if (keyspace.records.canBecomeCold(id)) [oldest, idleSeconds] = [id, idle];
        });
        if (oldest === 0) continue;
        makeCold(keyspace, oldest);
        return true;
      }
    }
    this.#searchedAt = usage.seconds;
    return false;
  }

  /** Evicts the key `id`, whose name is `key`, and counts its size for `scope`. */
  evict(
    dataset: Dataset,
    id: number,
    scope: EvictionScope | undefined,
    key: Uint8Array = dataset.keyspace.records.nameOf(id),
  ): void {
    const { keyspace, number } = dataset;
    if (scope !== undefined) scope.evictedBytes += memoryOf(dataset, id);
    keyspace.remove(id);
    this.evicted++;
    this.#parts.expiry.onRemoved?.(number, key, true);
    this.#parts.expiry.onDropped?.(number, key);
    this.onEvicted?.(number, key);
  }

  #sample(dataset: Dataset): void {
    const { keyspace, listing } = dataset;
    listing.sample(this.#parts.settings.values["maxmemory-samples"], this.#isVolatile, (id) => {
      if (keyspace.isPinned(id)) return;
      const rank = this.rankOf(dataset, id);
      const candidates = this.#candidates;
      if (candidates.length === CANDIDATES_MAX) {
        if (rank >= candidates[0]!.rank) return;
        candidates.shift();
      }
      let index = candidates.length;
      while (index > 0 && candidates[index - 1]!.rank < rank) index--;
      candidates.splice(index, 0, { dataset, key: keyspace.records.nameOf(id), rank });
    });
  }

  /** A non-negative number. Keys with lower ranks are evicted first. */
  rankOf({ keyspace: { records }, index }: Dataset, id: number): number {
    const { usage, settings: { policy } } = this.#parts;
    if (usage.countsUses) return usage.frequencyOf(records.usageOf(id));
    if (!this.ranksByUse) return policy === "volatile-ttl" ? index.expiryOf(id) : 0;
    return usage.lastUseOf(records.usageOf(id), records.typeOf(id) === KeyType.Item ? 1 + fetchesOf(id, records) : 1);
  }
  /** True for LRU and LFU. */
  get ranksByUse(): boolean {
    const { usage, settings: { policy } } = this.#parts;
    return usage.countsUses || policy === "allkeys-lru" || policy === "volatile-lru";
  }

  get #isVolatile(): boolean {
    // The first letter is enough, and this is checked for each command.
    return this.#parts.settings.policy[0] === "v";
  }
  /** The number of keys that the policy may evict. */
  get evictableCount(): number {
    return this.#parts.datasets().reduce((sum, { keyspace }) => sum + this.#countEvictable(keyspace), 0);
  }
  #countEvictable(keyspace: Keyspace): number {
    if (!this.#removesKeys) return 0;
    return this.#isVolatile ? keyspace.index.countExpiring() : keyspace.index.size();
  }
  /** Visits up to about `countMax` random keys that the policy may evict, until `visit` returns false. It may evict. */
  search(countMax: number, visit: (dataset: Dataset, id: number) => boolean): void {
    const datasets = this.#parts.datasets();
    const counts = datasets.map(({ keyspace }) => this.#countEvictable(keyspace));
    const total = counts.reduce((sum, count) => sum + count, 0);
    const isVolatile = this.#isVolatile;
    let continues = true;
    for (let left = Math.min(countMax, VISITS_PER_KEY * total); left > 0 && continues; left -= SEARCHED_AT_ONCE) {
      let index = this.#parts.random.below(total);
      const dataset = datasets[counts.findIndex((count) => (index -= count) < 0)]!;
      dataset.listing.sample(SEARCHED_AT_ONCE, isVolatile, (id) => void (continues &&= visit(dataset, id)));
    }
  }
}
