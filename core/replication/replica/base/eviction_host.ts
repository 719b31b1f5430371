/** What the logs of a node know of the evictions that stay in a datacenter (docs/internals/eviction.md). */
import type { ClientCommand, Effect, KeyName } from "../../../effects/effect.ts";

export interface EvictionHost {
  /** True if this datacenter may lack keys that others have. It is on the hot path. */
  readonly hasEvicted: boolean;
  /** True while this node's datacenter has no replicas yet, so that its own are learners in another one's logs. */
  readonly isGuest: boolean;
  readonly ownDatacenter: string;
  /** False if every key has a home, so that this datacenter's clients can't write one that it lacks. */
  readonly mergesKeys: boolean;
  /** True if the key may be missing here although it exists elsewhere. */
  mayLack(key: KeyName): boolean;
  /** True if the value, a copy of its key, says that the key is missing, and `mayLack` is true. */
  mayBeEvicted(value: Effect): boolean;
  /** True if an eviction of the key stays in this datacenter. */
  evictsAlone(key: KeyName): boolean;
  /** See `KeyRange.evictionOf`. */
  evictionOf(effect: Effect): Effect;
  /** The keys whose values a write, which is borrowed, may build on. A script can use others too. */
  keysOf(write: ClientCommand): readonly KeyName[];
  /** Called when a guest's server has evicted a key. Returns false if the key must be deleted everywhere. */
  keepsGuestEviction(): boolean;
  /** Called when this datacenter takes its keys from another one, and so inherits what that has evicted. */
  onCopiedFrom(datacenter: string): void;
}
