/** Three racks with one node each, which share a log at dc_quorum. Each node has a Redis server. */
import { until } from "../program.ts";
import { type RealServer, startRedis } from "../real_servers.ts";
import { RespClient } from "../resp_client.ts";
import { startConfiguredCluster } from "./configured.ts";
import type { RealCluster } from "./real_cluster.ts";

/** The part of /topology with the primary, and the replicas that are getting copies of keys. */
interface Ring {
  readonly placements: readonly { readonly primary: string | null; readonly replicas: readonly { node: string }[] }[];
  readonly datacenters: readonly {
    readonly racks: readonly {
      readonly nodes: readonly {
        readonly replicas: { readonly lag_entries: number; readonly keys_copied: number | null };
      }[];
    }[];
  }[];
}

export interface RedisRacks {
  readonly cluster: RealCluster;
  readonly servers: readonly RealServer[];
  /** Of the servers. */
  readonly engines: readonly RespClient[];
  /** Of the first node. */
  readonly client: RespClient;
  /** The node that is the primary. */
  readonly primary: number;
}

export async function withRedisRacks(body: (racks: RedisRacks) => Promise<void>): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const servers = await Promise.all([1, 2, 3].map(async () => stack.use(await startRedis())));
  const engines = await Promise.all(servers.map(async ({ port }) => stack.use(await RespClient.connect(port))));
  const nodes = servers.map(({ port }, i) => ({ rack: `r${i + 1}`, tokens: [0], redisPort: port }));
  const levels = ["read_consistency: dc_quorum", "write_consistency: dc_quorum"];
  await using cluster = await startConfiguredCluster(nodes, ["replication: ordered", ...levels]);
  const primary = await waitForReplicas(cluster);
  using client = await cluster.node(0).connect();
  await body({ cluster, servers, engines, client, primary });
}

/** True if the node knows the preferred replica of every range as its primary. */
export async function seesPreferredPrimaries(cluster: RealCluster, node: number): Promise<boolean> {
  const { placements = [] } = JSON.parse((await cluster.node(node).fetch("/topology")).body) as Partial<Ring>;
  return placements.length > 0 && placements.every(({ primary, replicas }) => primary === replicas[0]!.node);
}

/**
 * Waits until all replicas of the only log have their first copy of the keys: before that, they don't count for a
 * majority. Also waits until the first primary has handed over to the preferred one, and returns its index.
 */
export async function waitForReplicas(cluster: RealCluster): Promise<number> {
  const ringAt = async (node: number) => JSON.parse((await cluster.node(node).fetch("/topology")).body) as Ring;
  let primary = -1;
  await until("the preferred replica is the primary", async () => {
    const stats = await Promise.all(cluster.nodes.map((_, node) => cluster.node(node).stats()));
    primary = stats.findIndex(({ placements_led }) => placements_led === 1);
    const log = primary < 0 ? undefined : (await ringAt(primary)).placements[0];
    return log !== undefined && log.primary === log.replicas[0]!.node;
  });
  using client = await cluster.node(0).connect();
  // A write shows which ones have joined.
  await client.pipeline([["SET", "first", ""], ["DEL", "first"]]);
  await until("all replicas are complete", async () => {
    const { datacenters } = await ringAt(primary);
    const all = datacenters.flatMap(({ racks }) => racks.flatMap(({ nodes }) => nodes));
    return all.every(({ replicas }) => replicas.lag_entries === 0 && replicas.keys_copied === null);
  });
  return primary;
}

/** True if all servers have the same data: `size` keys, which include `keys`. */
export async function areEqual(
  engines: readonly RespClient[],
  keys: readonly string[],
  size: number,
): Promise<boolean> {
  const digests = await Promise.all(engines.map(async (engine) => {
    const commands = keys.flatMap((key) => [["DUMP", key], ["PEXPIRETIME", key]]);
    const replies = await engine.pipeline([["DBSIZE"], ...commands]);
    return replies.map(({ text }) => text).join(" ");
  }));
  return digests.every((digest) => digest === digests[0] && digest.startsWith(`${size} `));
}
