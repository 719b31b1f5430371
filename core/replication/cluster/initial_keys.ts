/** What a node has of each replica set when all nodes have changed to new logs together (log_mode.ts). */
import type { ReplicaSet } from "../../ring/replica_set.ts";
import type { Topology } from "../../ring/topology.ts";
import type { RunningLogs } from "../running_logs.ts";
import { Phase, ringId } from "./log_mode.ts";
import type { InitialKeys } from "../log_node.ts";

/** The log is new, so this node can't have promised anything to other replicas. */
export const NO_KEYS: InitialKeys = { type: "none" };

/** What was used until now. `ids`: the logs by `ReplicaSet.id`. */
export interface FormerLogs {
  readonly phase: Phase;
  readonly topology: Topology;
  readonly ids: readonly number[];
}

/** `runningLogs`: that of the former logs; undefined if there were none. */
export function findInitialKeys(
  now: Topology,
  { phase, topology, ids }: FormerLogs,
  runningLogs: RunningLogs | undefined,
  tokenOf: (key: Uint8Array) => number,
): (replicaSet: ReplicaSet) => InitialKeys | undefined {
  const isComplete = ({ id, local, learners = [] }: ReplicaSet) =>
    [...local, ...learners].includes(topology.local.index) && runningLogs?.isComplete(ids[id]!) !== false;
  const { all: kept, some } = keptReplicaSets(now, topology, isComplete);
  if (phase !== Phase.Merging) {
    const former = new Set(topology.replicaSets.replicaSets.filter(isComplete));
    const isGained = (key: Uint8Array) => !former.has(topology.replicaSetOf(tokenOf(key)));
    return (replicaSet) =>
      kept.has(replicaSet) ? { type: "shared" } : some.has(replicaSet) ? { type: "part", isGained } : NO_KEYS;
  }
  // Only the preferred replica has all keys. The others have given it theirs.
  const changed = ids.map((id) => runningLogs!.changedKeys(id));
  const isSameRing = ringId(now.nodes) === ringId(topology.nodes);
  return (replicaSet) => {
    if (kept.has(replicaSet)) return { type: "only", changed: isSameRing ? changed[replicaSet.id] : undefined };
    return isSameRing ? { type: "merged" } : undefined;
  };
}

/**
 * The replica sets of the ring `now` of which this node has all keys, or some: it had them in the ring `before`, on
 * replica sets that `isComplete` is true for.
 */
function keptReplicaSets(
  now: Topology,
  before: Topology,
  isComplete: (replicaSet: ReplicaSet) => boolean,
): { readonly all: ReadonlySet<ReplicaSet>; readonly some: ReadonlySet<ReplicaSet> } {
  const all = new Set(now.replicaSets.replicaSets);
  const some = new Set<ReplicaSet>();
  for (const end of [...now.replicaSets.ends, ...before.replicaSets.ends]) {
    const replicaSet = now.replicaSetOf(end);
    if (isComplete(before.replicaSetOf(end))) some.add(replicaSet);
    else all.delete(replicaSet);
  }
  return { all, some };
}
