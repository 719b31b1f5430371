/**
 * The ports of the demo cluster. All nodes listen on 127.0.0.1, ten ports apart, because macOS and Windows have no
 * 127.0.0.2.
 *
 *     node 1   clients 8102   peers 8101   statistics 8103   proxies 8104, 8105   the network's control 8106
 *     node 2   clients 8112   peers 8111   statistics 8113   proxies 8114, 8115
 */
import { countNodes, type DatacenterLayout } from "../../cluster/layout.ts";
import { type ClusterRequest, planCluster, type PlannedNode } from "../../cluster/plan.ts";
import { tcpAddress } from "../../options/value_types.ts";
import { isTaken } from "../../cli/process/free_ports.ts";

const MAX_ATTEMPTS = 50;
/** Distances from a node's peer port. */
const PROXY_OFFSETS = [3, 4] as const;
const CONTROL_OFFSET = 5;

/** A cluster whose first node serves clients on `port`. */
export function demoRequest(datacenters: readonly DatacenterLayout[], port: number): ClusterRequest {
  return {
    datacenters,
    settings: [
      { key: "listen", value: `{host}:${port}` },
      { key: "dyn_listen", value: `{host}:${port - 1}` },
      { key: "stats_listen", value: `{host}:${port + 1}` },
      { key: "enable_gossip", value: "true" },
      { key: "gos_interval", value: "1000" },
    ],
  };
}

export function portsOf({ values }: PlannedNode): { clients: number; peers: number; stats: number } {
  const port = (key: string) => {
    const address = tcpAddress.parse(String(values[key]));
    return "port" in address ? address.port : 0;
  };
  return { clients: port("listen"), peers: port("dyn_listen"), stats: port("stats_listen") };
}

/** What a node adds to the peer ports of the others, so that it connects to their proxies (network.ts). */
export function proxyOffsetOf({ datacenter }: PlannedNode, [first]: readonly PlannedNode[]): number {
  return PROXY_OFFSETS[datacenter === first!.datacenter ? 0 : 1];
}
export function controlPortOf([first]: readonly PlannedNode[]): number {
  return portsOf(first!).peers + CONTROL_OFFSET;
}

/**
 * The first port, starting at `port`, for which all ports of the cluster are free; undefined if there is none. Each
 * attempt moves on by the ports of the cluster, rounded up to a hundred.
 */
export function findPort(
  datacenters: readonly DatacenterLayout[],
  port: number,
  isFree: (port: number) => boolean,
): number | undefined {
  const nodes = countNodes(datacenters);
  const step = Math.ceil(nodes * 10 / 100) * 100;
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const first = port + attempt * step;
    if (first + 10 * nodes > 65535) break;
    const plans = planCluster(demoRequest(datacenters, first));
    const ports = plans.map(portsOf).flatMap((
      own,
    ) => [...Object.values(own), ...PROXY_OFFSETS.map((n) => own.peers + n)]);
    if ([...ports, controlPortOf(plans)].every(isFree)) return first;
  }
  return undefined;
}

export function isFree(port: number): boolean {
  return !isTaken("127.0.0.1", port);
}
