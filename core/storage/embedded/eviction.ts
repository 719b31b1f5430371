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
 * With ordered replication, replicas don't evict on their own. The primary does, and logs the deletions, like those of
 * expired keys (expiry.ts).
 */
import type { Clock } from "../../system/clock.ts";
import { SpacedSlices } from "../../system/slices.ts";
import type { Dataset } from "./dataset.ts";
import { type Expiry, ExpiryMode } from "./expiry.ts";
import type { ChangeBuffer } from "./file/change_buffer.ts";
import { makeCold } from "./file/key_state.ts";
import type { Keyspace } from "./keyspace.ts";
import type { Arena } from "./memory/arena.ts";
import type { Usage } from "./memory/usage.ts";
import type { EngineSettings } from "./settings.ts";

const CANDIDATES_MAX = 16;
/** Times that keys are sampled in search of one that may be evicted. */
const ATTEMPTS_MAX = 100;
const SAMPLE_GROWTH = 2;
/** Keys that one request removes at most, and bytes that it may write to the file. The next request continues. */
const EVICTED_AT_ONCE_MAX = 1000;
const WRITTEN_AT_ONCE_MAX = 4 << 20;

interface Candidate {
  readonly dataset: Dataset;
  readonly key: Uint8Array;
  /** Higher is evicted first. */
  readonly score: number;
}

export interface EvictionParts {
  readonly arena: Arena;
  readonly clock: Clock;
  readonly usage: Usage;
  readonly expiry: Expiry;
  readonly settings: EngineSettings;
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
  /** More memory is used than allowed, and nothing can be evicted. */
  isFull = false;
  /** The running command may exceed the limit. */
  isExempt = false;
  /** Number of evicted keys. */
  evicted = 0;
  /** If set, only these keys may be evicted: those of the replica set whose primary this node is. */
  owns: ((key: Uint8Array, database: number) => boolean) | undefined;
  /** Called with every evicted key. `key` is borrowed. */
  onEvicted: ((database: number, key: Uint8Array) => void) | undefined;
  readonly #parts: EvictionParts;
  /** The eviction candidates, best last. */
  readonly #candidates: Candidate[] = [];
  /** When the last search for a value to make cold failed, in `Usage.seconds`. */
  #searchedAt = -1;
  /** The bytes by which memory still exceeded `#limit` after the last request. */
  #backlog = 0;
  #limit = 0;
  readonly #slices: SpacedSlices;

  constructor(parts: EvictionParts) {
    this.#parts = parts;
    this.#slices = new SpacedSlices(parts.clock);
  }

  /** True if values must stay cold: the policy is `noeviction`, and `bytes` more would exceed `maxmemory`. */
  keepsValuesCold(bytes = 0): boolean {
    const { arena, settings: { policy, values: { maxmemory } } } = this.#parts;
    return maxmemory > 0 && policy === "noeviction" && arena.usedBytes + bytes > maxmemory;
  }

  /** True if memory exceeds `maxmemory`, and the policy evicts keys. */
  get isDue(): boolean {
    const { arena, settings: { policy, values: { maxmemory } } } = this.#parts;
    return maxmemory > 0 && policy !== "noeviction" && arena.usedBytes > maxmemory;
  }

  /** To be called before each request of a client. Sets `isFull`. */
  makeRoom(): void {
    const { arena, settings } = this.#parts;
    const limit = settings.values.maxmemory;
    this.isFull = false;
    if (limit !== 0 && arena.usedBytes > limit) this.#shrinkTo(limit);
    else this.#backlog = 0;
    this.#limit = limit;
  }
  /**
   * A request frees what the one before it has added. A backlog, such as that of a lowered limit, is freed in slices.
   */
  #shrinkTo(limit: number): void {
    const { arena, settings, expiry, changes } = this.#parts;
    const removesKeys = settings.policy !== "noeviction";
    if (limit !== this.#limit) this.#backlog = arena.usedBytes - limit;
    if (removesKeys && expiry.mode !== ExpiryMode.Remove) return;
    let steps = 0;
    const step = (): boolean => {
      if (changes.out.length > WRITTEN_AT_ONCE_MAX) return false;
      if (this.#freeRemoved() || (removesKeys ? this.#evictOne() : this.#makeOneCold()) || arena.usedBytes <= limit) {
        return arena.usedBytes > limit && ++steps < EVICTED_AT_ONCE_MAX;
      }
      // A follower applies what its primary has accepted.
      this.isFull = expiry.mode !== ExpiryMode.Ignore && !this.isExempt;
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
        if (this.#remove(next)) return true;
      }
    }
    return false;
  }

  /** Makes an idle value cold. Returns false if there is none. */
  #makeOneCold(): boolean {
    const { usage, settings: { values } } = this.#parts;
    // A search without success isn't repeated in the same second.
    if (!this.#parts.canMakeCold() || this.#searchedAt === usage.seconds) return false;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      for (const { keyspace } of this.#parts.datasets()) {
        let [oldest, idleSeconds] = [0, -1];
        // Later samples are larger: a few long values among many short ones can hold much of the memory.
        keyspace.sample(values["maxmemory-samples"] + SAMPLE_GROWTH * attempt, false, (id) => {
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

  #remove({ dataset: { keyspace, number }, key }: Candidate): boolean {
    // It may have been removed since, or belong to another replica set.
    const id = this.owns?.(key, number) === false ? 0 : keyspace.peek(key);
    if (id === 0) return false;
    keyspace.remove(id);
    this.evicted++;
    this.#parts.expiry.onRemoved?.(number, key, true);
    this.#parts.expiry.onDropped?.(number, key);
    this.onEvicted?.(number, key);
    return true;
  }

  #sample(dataset: Dataset): void {
    const { values, policy } = this.#parts.settings;
    const { keyspace } = dataset;
    keyspace.sample(values["maxmemory-samples"], policy.startsWith("volatile"), (id) => {
      const score = this.#scoreOf(keyspace, id);
      const candidates = this.#candidates;
      if (candidates.length === CANDIDATES_MAX) {
        if (score <= candidates[0]!.score) return;
        candidates.shift();
      }
      let index = candidates.length;
      while (index > 0 && candidates[index - 1]!.score > score) index--;
      candidates.splice(index, 0, { dataset, key: keyspace.records.nameOf(id), score });
    });
  }

  #scoreOf(keyspace: Keyspace, id: number): number {
    const { usage, settings: { policy } } = this.#parts;
    if (policy.endsWith("lru")) return usage.idleSecondsOf(keyspace.records.usageOf(id));
    if (policy.endsWith("lfu")) return -usage.frequencyOf(keyspace.records.usageOf(id));
    return policy === "volatile-ttl" ? -keyspace.expiryOf(id) : 0;
  }
}
