/** The replicas of ordered replication, as operators see them: by node, and by shard. */
import type { NodeReplicas } from "../reports/admin_bodies.ts";
import type { LogReport, ReplicaLag, ReplicaSetReport } from "../frontend/node_view.ts";

/**
 * Returns a function that describes the replicas of a node, by its index. Lag is measured against the primary, so it
 * isn't known if the primary may be behind itself: it has no majority, or `isCurrent` is false for it.
 */
export function replicasByNode(
  { replicaSets }: LogReport,
  isCurrent: (node: number) => boolean,
): (node: number) => NodeReplicas {
  const byNode = Map.groupBy(
    replicaSets.flatMap(({ primary, isDegraded, replicas }) =>
      replicas.map(({ node, lag }) => ({
        node,
        lag,
        isPrimary: node === primary,
        isKnown: primary !== undefined && !isDegraded && isCurrent(primary) &&
          (lag === undefined ? isCurrent(node) : lag.entries > 0 || lag.copied !== undefined),
      }))
    ),
    ({ node }) => node,
  );
  return (node) => {
    const replicas = byNode.get(node) ?? [];
    const lags = replicas.map(({ lag }) => lag).filter((lag) => lag !== undefined);
    const rates = lags.flatMap(({ rate }) => rate ?? []);
    return {
      placements: replicas.length,
      primaries: replicas.filter(({ isPrimary }) => isPrimary).length,
      lag_entries: Math.max(0, ...lags.map(({ entries }) => entries)),
      lag_ms: Math.max(0, ...lags.map(({ ms }) => ms)),
      keys_copied: sumOf(lags, ({ copied }) => copied),
      keys_left: sumOf(lags, ({ left }) => left),
      ...rates.length > 0 && {
        keys_per_second: rates.reduce((sum, { keys }) => sum + keys, 0),
        bytes_per_second: rates.reduce((sum, { bytes }) => sum + bytes, 0),
      },
      lag_known: replicas.every(({ isKnown }) => isKnown),
    };
  };
}

/** Sums one field of the lags; null if none of them has it. */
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
