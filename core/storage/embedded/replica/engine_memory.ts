/** The memory of an engine as replication sees it (core/effects/replica_memory.ts). */
import type { EffectList } from "../../../effects/effect_list.ts";
import type { KeyRange } from "../../../effects/replica_datastore.ts";
import type { DatastoreMemory, KeySample, RangeMemory, SampledKey } from "../../../effects/replica_memory.ts";
import type { Dataset } from "../dataset.ts";
import type { ReplicaHost } from "../embedded_datastore.ts";
import type { Engine } from "../engine.ts";
import { type EvictionScope, memoryOf } from "../eviction.ts";
import { countReads, encodeReads } from "./shared_reads.ts";

/** A sample has about this many keys of its shard, unless they are too rare among the node's keys. */
const SAMPLED_KEYS = 96;
const SEEN_KEYS_MAX = 1024;
/** One step evicts this many keys at most, and looks at this many. */
const EVICTED_KEYS_MAX = 256;
const SEARCHED_KEYS_MAX = 8192;

type Host = Pick<ReplicaHost, "engine" | "onFailure">;

export class EngineMemory implements DatastoreMemory {
  readonly #host: Host;
  readonly #engine: Engine;
  /** The memory in use after the last `relieve`. */
  #leftBytes = 0;

  constructor(host: Host) {
    this.#host = host;
    this.#engine = host.engine;
  }

  get limitBytes(): number {
    return this.#engine.settings.values.maxmemory;
  }
  get usedBytes(): number {
    return this.#engine.arena.usedBytes;
  }
  get evictsAt(): number {
    const { settings: { policy }, eviction: { ownLimit } } = this.#engine;
    return policy === "noeviction" || ownLimit > Number.MAX_SAFE_INTEGER ? 0 : ownLimit;
  }
  get isCache(): boolean {
    return this.evictsAt > 0 && this.#engine.settings.policy.startsWith("allkeys");
  }
  get isRefusing(): boolean {
    return this.#engine.eviction.isFull;
  }
  setPeerLimit(bytes: number): void {
    this.#engine.eviction.peerLimit = bytes;
  }
  postponeEvictions(arePostponed: boolean): void {
    this.#engine.eviction.isPostponed = arePostponed;
  }
  noteReads(isWanted: boolean): void {
    this.#engine.usage.reads.restart(isWanted && this.#engine.eviction.ranksByUse);
  }
  measureExcess(): number {
    return this.#engine.eviction.measureExcess();
  }
  measureOverflow(): number {
    const { eviction, isFull } = this.#engine;
    // A replica with a full disk falls behind instead, and stops no writes.
    return eviction.isExhausted && !isFull ? this.usedBytes - this.limitBytes : 0;
  }
  relieve(): boolean {
    const { eviction } = this.#engine;
    if (!eviction.keepsValuesCold()) return false;
    if (eviction.foundNothing && this.usedBytes === this.#leftBytes) return false;
    try {
      eviction.makeRoom();
    } catch (error) {
      this.#host.onFailure(error);
    }
    this.#leftBytes = this.usedBytes;
    return this.#engine.hasChanges;
  }
}

export class EngineRangeMemory implements RangeMemory, EvictionScope {
  evictedBytes = 0;
  readonly #engine: Engine;
  readonly #range: KeyRange;
  readonly #record: (evict: () => void) => EffectList;
  #ceiling = Infinity;
  /** `maxmemory` when the ceiling was set. A new limit has probably reached the other replicas too. */
  #limitOfCeiling = 0;

  /** `record` calls its argument, and returns the effects of the evictions. */
  constructor(engine: Engine, range: KeyRange, record: (evict: () => void) => EffectList) {
    this.#engine = engine;
    this.#range = range;
    this.#record = record;
  }

  get isWhole(): boolean {
    return this.#range.isWhole;
  }
  get share(): number {
    return this.#range.share || 1;
  }
  get dataBytes(): number {
    return this.#engine.dataBytes;
  }
  setCeiling(bytes: number): void {
    this.#ceiling = bytes;
    this.#limitOfCeiling = this.#engine.settings.values.maxmemory;
  }
  get hasFullReplica(): boolean {
    if (this.#ceiling === Infinity) return false;
    const { values, policy } = this.#engine.settings;
    return this.dataBytes > this.#ceiling && values.maxmemory === this.#limitOfCeiling && !policy.startsWith("allkeys");
  }

  listReads(): Uint8Array | undefined {
    return this.#engine.usage.reads.isOn ? encodeReads(this.#engine, this.#range) : undefined;
  }
  countReads(reads: Uint8Array): void {
    countReads(this.#engine, reads);
  }

  sample(scale: number): KeySample {
    const { eviction } = this.#engine;
    const keys: SampledKey[] = [];
    let seen = 0;
    eviction.search(SEEN_KEYS_MAX, (dataset, id) => {
      seen++;
      if (this.#owns(dataset, id)) keys.push({ rank: this.#rankOf(dataset, id, scale), bytes: memoryOf(dataset, id) });
      return keys.length < SAMPLED_KEYS;
    });
    return { keys, keyCount: seen && Math.ceil(eviction.evictableCount * keys.length / seen) };
  }
  evict(bytes: number, rankMax: number, scale: number): EffectList {
    const { eviction } = this.#engine;
    const goal = this.evictedBytes + bytes;
    let count = 0;
    return this.#record(() =>
      eviction.search(SEARCHED_KEYS_MAX, (dataset, id) => {
        if (this.#rankOf(dataset, id, scale) > rankMax || !this.#owns(dataset, id)) return true;
        eviction.evict(dataset, id, this);
        return this.evictedBytes < goal && ++count < EVICTED_KEYS_MAX;
      })
    );
  }
  #rankOf(dataset: Dataset, id: number, scale: number): number {
    return Math.min(Math.floor(scale * this.#engine.eviction.rankOf(dataset, id)), Number.MAX_SAFE_INTEGER);
  }
  #owns({ keyspace, number }: Dataset, id: number): boolean {
    return this.#range.owns(keyspace.records.nameOf(id), number) && !keyspace.isPinned(id);
  }
}
