/**
 * What replication needs of a datastore that never evicts on its own, to keep every node within its memory limit
 * (docs/internals/eviction.md). All calls are synchronous, and sizes are in bytes.
 */
import type { EffectList } from "./effect_list.ts";

/** The memory that all replicas of a node share. */
export interface DatastoreMemory {
  /** `maxmemory`; 0 for no limit. */
  readonly limitBytes: number;
  readonly usedBytes: number;
  /** The size above which the node needs evictions; 0 if it never does. */
  readonly evictsAt: number;
  /** True if it may evict any key. */
  readonly isCache?: boolean;
  /** True if the last command would have been refused for lack of memory, here or on another replica. */
  readonly isRefusing: boolean;
  /** Makes the datastore evict above this size too, for the sake of smaller replicas. Infinity for no such limit. */
  setPeerLimit(bytes: number): void;
  /** While true, the datastore acts as with `noeviction`. */
  postponeEvictions(arePostponed: boolean): void;
  /** Forgets the noted reads. If `isWanted` and the policy ranks keys by their use, notes reads from now on. */
  noteReads(isWanted: boolean): void;
  /** The memory that evictions should free. */
  measureExcess(): number;
  /** The memory above `limitBytes` that neither evictions nor cold values can free. */
  measureOverflow(): number;
  /** Makes values cold if the limit is exceeded. Returns true if there are changes to commit. */
  relieve(): boolean;
}

export interface SampledKey {
  /** Lower ranks are evicted first. Ranks of different nodes and times are comparable. */
  readonly rank: number;
  readonly bytes: number;
}
/** Random keys among those of a shard that the policy may evict. */
export interface KeySample {
  readonly keys: readonly SampledKey[];
  /** The estimated number of all such keys. */
  readonly keyCount: number;
}

/** The keys of one shard in that memory. */
export interface RangeMemory {
  /** True if the node has no other keys. Its commands then evict as they run. */
  readonly isWhole: boolean;
  /** The fraction of the node's keys that the ring assigns to this shard. */
  readonly share: number;
  /** The total size of the keys that this replica has evicted as a primary. */
  readonly evictedBytes: number;
  /** The size of the node's data, including cold values. */
  readonly dataBytes: number;
  /** Refuses the shard's writes that add data while `dataBytes` exceeds `bytes`, or until `maxmemory` changes. */
  setCeiling(bytes: number): void;
  /** The shard's reads since `noteReads`, for `countReads` of other replicas. Undefined unless reads are noted. */
  listReads(): Uint8Array | undefined;
  countReads(reads: Uint8Array): void;
  /** Ranks are multiplied by `scale`, and rounded down. */
  sample(scale: number): KeySample;
  /**
   * Does one short step toward evicting `bytes` of keys with ranks up to `rankMax`. Returns the effects, which are
   * borrowed and must be logged. They are empty if no such key was found.
   */
  evict(bytes: number, rankMax: number, scale: number): EffectList;
}
