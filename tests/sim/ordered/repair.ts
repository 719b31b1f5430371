/** Stands in for the pass of core/verify/auto_repair.ts, which finds the keys that differ between datacenters. */
import type { Cluster } from "./cluster.ts";
import { format } from "./data.ts";

export function repairDatacenters(cluster: Cluster, replicaSet: number): void {
  const primaries = cluster.replicaSets.map((logs) =>
    logs[replicaSet]!.replicas.find((node) => cluster.nodes.get(node)!.replicaOf(replicaSet).isPrimary)
  );
  if (primaries.includes(undefined)) return;
  const copies = primaries.map((node) => cluster.datastoreOf(node!).storedOf(replicaSet).data);
  const first = cluster.nodes.get(primaries[0]!)!;
  first.runningLogs.wake();
  for (const key of new Set(copies.flatMap((data) => [...data.keys()]))) {
    const texts = copies.map((data) => format(new Map(data.has(key) ? [[key, data.get(key)!]] : [])));
    if (new Set(texts).size === 1) continue;
    first.replicaOf(replicaSet).datacenters.conflicts.repair({ database: 0, key }, {
      followers: false,
      datacenters: true,
    });
  }
}
