/** The replicas that share logs, as operators see them: by node, and by replica set. */
import type { LogReport, ReplicaLag, ReplicaSetReport } from "../node_view.ts";

/** Of all replicas of a node. */
export interface NodeReplicas {
  /** Replica sets of which it has a replica, and those of which that is the primary. */
  readonly placements: number;
  readonly primaries: number;
  /** Of the replica that is furthest behind its primary. */
  readonly lag_entries: number;
  readonly lag_ms: number;
  /** While keys are copied to it: how many it got, and how many are left. */
  readonly keys_copied: number | null;
  readonly keys_left: number | null;
  /** False if no primary is known that could tell what a replica lacks. The lag is 0 then. */
  readonly lag_known: boolean;
}

/** By node index. */
export function replicasByNode({ replicaSets }: LogReport): (node: number) => NodeReplicas {
  const byNode = Map.groupBy(
    replicaSets.flatMap(({ primary, replicas }) =>
      replicas.map(({ node, lag }) => ({ node, lag, isPrimary: node === primary, isKnown: primary !== undefined }))
    ),
    ({ node }) => node,
  );
  return (node) => {
    const replicas = byNode.get(node) ?? [];
    const lags = replicas.map(({ lag }) => lag).filter((lag) => lag !== undefined);
    return {
      placements: replicas.length,
      primaries: replicas.filter(({ isPrimary }) => isPrimary).length,
      lag_entries: Math.max(0, ...lags.map(({ entries }) => entries)),
      lag_ms: Math.max(0, ...lags.map(({ ms }) => ms)),
      keys_copied: sumOf(lags, ({ copied }) => copied),
      keys_left: sumOf(lags, ({ left }) => left),
      lag_known: replicas.every(({ isKnown }) => isKnown),
    };
  };
}

/** Null if none of them has the number. */
function sumOf(lags: readonly ReplicaLag[], number: (lag: ReplicaLag) => number | undefined): number | null {
  const known = lags.map(number).filter((value) => value !== undefined);
  return known.length === 0 ? null : known.reduce((sum, value) => sum + value, 0);
}

/** `nameOf`: `host:port` of a node index. */
export function describeReplicaSet(
  { primary, isDegraded, replicas }: ReplicaSetReport,
  nameOf: (node: number) => string,
) {
  return {
    primary: primary === undefined ? null : nameOf(primary),
    degraded: isDegraded,
    replicas: replicas.map(({ node, lag }) => ({
      node: nameOf(node),
      lag_entries: lag?.entries ?? 0,
      lag_ms: lag?.ms ?? 0,
      keys_copied: lag?.copied ?? null,
      keys_left: lag?.left ?? null,
    })),
  };
}
