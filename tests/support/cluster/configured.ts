/**
 * A cluster with one process per node, on the addresses 127.0.0.1, 127.0.0.2, ... The configuration files list all
 * nodes as seeds, and differ only in the addresses, rack, datacenter and tokens of the node.
 *
 *     await using cluster = await startConfiguredCluster([{ rack: "r1", tokens: [0] }, { rack: "r2", tokens: [0] }]);
 *     using client = await cluster.node(1).connect();
 */
import { dcOneUnlessNamed } from "../levels.ts";
import { type Launch, until } from "../program.ts";
import { RealCluster } from "./real_cluster.ts";

export interface NodeLocation {
  readonly datacenter?: string;
  readonly rack: string;
  readonly tokens: readonly number[];
  /** Port of the node's Redis server. Default: the embedded engine. */
  readonly redisPort?: number;
  /** The embedded engine stores its data in a file. */
  readonly isDurable?: boolean;
  /** The host of `dyn_listen`. Default: the node's address. */
  readonly dynListenHost?: string;
  /** Added to its configuration file. */
  readonly lines?: readonly string[];
}

/**
 * Starts the nodes and waits until they are connected. `lines` are added to every configuration file, and replace those of
 * `DC_ONE_OPTIONS`. `release` starts the nodes of another release.
 */
export function startConfiguredCluster(
  locations: readonly NodeLocation[],
  lines: readonly string[] = [],
  release?: Pick<Launch, "program">,
): Promise<RealCluster> {
  return new RealCluster().setUp(async (cluster) => {
    const nodes = locations.map((_, i) => cluster.add({ host: `127.0.0.${i + 1}` }));
    const seeds = locations.map(({ datacenter = "dc1", rack, tokens }, i) =>
      `${nodes[i]!.peerAddress}:${rack}:${datacenter}:${tokens.join(",")}`
    );
    await Promise.all(locations.map((location, i) => {
      const node = nodes[i]!;
      const embedded = location.isDurable ? `embedded:${node.disk}/node.db` : "embedded";
      const added = [...lines, ...location.lines ?? []];
      return node.configure({
        ...dcOneUnlessNamed(added),
        dyn_listen: `${location.dynListenHost ?? node.host}:${node.peerPort}`,
        servers: `[${location.redisPort === undefined ? embedded : `127.0.0.1:${location.redisPort}:1`}]`,
        datacenter: location.datacenter ?? "dc1",
        rack: location.rack,
        tokens: `"${location.tokens.join(",")}"`,
        dyn_seeds: JSON.stringify(seeds),
      }, added).startFromFile(release);
    }));
    for (const node of nodes) {
      const isLinked = async () => (await node.stats()).peer_connections === nodes.length - 1;
      await until(`${node.host} is connected to all other nodes`, isLinked);
    }
  });
}
