/** A simulated cluster whose nodes have Redis servers, which can refuse requests. */
import { type NodeLocation, SimCluster, type SimClusterOptions } from "./sim_cluster.ts";
import { SimRedis } from "./sim_redis.ts";

export interface RedisCluster extends AsyncDisposable {
  readonly cluster: SimCluster;
  /** By node. */
  readonly engines: readonly SimRedis[];
}

export async function startRedisCluster(
  locations: readonly NodeLocation[],
  options: SimClusterOptions = {},
): Promise<RedisCluster> {
  const servers = locations.map((
    _,
    i,
  ) => ({ kind: "tcp", host: `10.0.0.${i + 1}`, port: 6379, name: "redis" } as const));
  const located = locations.map((location, i) => ({ ...location, server: servers[i]! }));
  const cluster = await SimCluster.leaderless(located, { delayMs: 1, ...options });
  const engines = servers.map((server) => new SimRedis(cluster.network, cluster.clock, server));
  await cluster.clock.until(() => cluster.nodes.every(({ running }) => running.node.dataStore.up));
  // The nodes have probed each other before their servers were up.
  await cluster.clock.run(2_000);
  return {
    cluster,
    engines,
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      for (const engine of engines) engine.stop();
    },
  };
}
