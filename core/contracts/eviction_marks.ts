/**
 * A datacenter's *mark* says that it may lack keys which others have, because it has evicted some
 * (docs/internals/eviction.md). Marks are definitions in the cluster's state, and travel with the rules for homes.
 */
import type { Definition } from "./cluster_state.ts";

/** The `Definition.kind` of a mark. Its name is the datacenter. */
export const EVICTED = "evicted";

/** All nodes make the same definition, and none removes it, so it needs no time. */
export function markOf(datacenter: string): Definition {
  return { kind: EVICTED, name: datacenter, value: "", at: 0 };
}

export interface EvictionMarks {
  /** True if no member can lack the cluster's state. */
  readonly isSettled: boolean;
  hasEvicted(datacenter: string): boolean;
  /** Peers learn of the mark before any later message of this node. It may be called in the middle of a command. */
  markEvicted(datacenter: string): void;
}
