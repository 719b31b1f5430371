/** What a node has of each placement when all nodes have changed to new logs together (log_mode.ts). */
import type { Placement } from "../../ring/replica_set.ts";
import type { Topology } from "../../ring/topology.ts";
import type { Agreement } from "../running_logs.ts";
import { Phase, ringId } from "./log_mode.ts";
import type { InitialKeys } from "../log_node.ts";

/** The log is new, so this node can't have promised anything to other replicas. */
export const NO_KEYS: InitialKeys = { type: "none" };

/** What was used until now. `ids`: the logs by `Placement.id`. */
export interface FormerLogs {
  readonly phase: Phase;
  readonly topology: Topology;
  readonly ids: readonly number[];
}

/** `agreement`: that of the former logs; undefined if there were none. */
export function findInitialKeys(
  now: Topology,
  { phase, topology, ids }: FormerLogs,
  agreement: Agreement | undefined,
  tokenOf: (key: Uint8Array) => number,
): (placement: Placement) => InitialKeys | undefined {
  const isComplete = ({ id, local }: Placement) =>
    local.includes(topology.local.index) && agreement?.isComplete(ids[id]!) !== false;
  const { all: kept, some } = keptPlacements(now, topology, isComplete);
  if (phase !== Phase.Merging) {
    const former = new Set(topology.placements.placements.filter(isComplete));
    const isGained = (key: Uint8Array) => !former.has(topology.placementOf(tokenOf(key)));
    return (placement) =>
      kept.has(placement) ? { type: "shared" } : some.has(placement) ? { type: "part", isGained } : NO_KEYS;
  }
  // Only the preferred replica has all keys. The others have given it theirs.
  const changed = ids.map((id) => agreement!.changedKeys(id));
  const isSameRing = ringId(now.nodes) === ringId(topology.nodes);
  return (placement) => {
    if (kept.has(placement)) return { type: "only", changed: isSameRing ? changed[placement.id] : undefined };
    return isSameRing ? { type: "merged" } : undefined;
  };
}

/**
 * The placements of the ring `now` of which this node has all keys, or some: it had them in the ring `before`, on
 * placements that `isComplete` is true for.
 */
function keptPlacements(
  now: Topology,
  before: Topology,
  isComplete: (placement: Placement) => boolean,
): { readonly all: ReadonlySet<Placement>; readonly some: ReadonlySet<Placement> } {
  const all = new Set(now.placements.placements);
  const some = new Set<Placement>();
  for (const end of [...now.placements.ends, ...before.placements.ends]) {
    const placement = now.placementOf(end);
    if (isComplete(before.placementOf(end))) some.add(placement);
    else all.delete(placement);
  }
  return { all, some };
}
