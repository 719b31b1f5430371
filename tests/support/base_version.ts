/** Simulated clusters in an unfinished upgrade from 0.5. */
import { ClusterVersion } from "../../core/replication/membership/cluster_version.ts";
import type { SimCluster } from "./sim_cluster.ts";

/** Founds a cluster as 0.5 did, without a vote on its version. With `holdUpgrade`, it stays at the base version. */
export async function foundAtBaseVersion(start: () => Promise<SimCluster>): Promise<SimCluster> {
  const { prototype } = ClusterVersion;
  const { onFounded } = prototype;
  prototype.onFounded = () => {};
  try {
    const cluster = await start();
    await cluster.ready();
    await cluster.clock.run(1_000);
    return cluster;
  } finally {
    prototype.onFounded = onFounded;
  }
}
