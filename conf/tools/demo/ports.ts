/**
 * The ports of the demo cluster. All nodes listen on 127.0.0.1, ten ports apart, because macOS and Windows have no
 * 127.0.0.2.
 *
 *     node 1   clients 8102   peers 8101   statistics 8103
 *     node 2   clients 8112   peers 8111   statistics 8113
 */
import { countNodes, type DatacenterLayout } from "../../cluster/layout.ts";
import { type ClusterRequest, planCluster, type PlannedNode } from "../../cluster/plan.ts";
import { tcpAddress } from "../../options/value_types.ts";
import { isTaken } from "../../cli/process/free_ports.ts";

const MAX_ATTEMPTS = 50;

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
    const ports = planCluster(demoRequest(datacenters, first)).flatMap((node) => Object.values(portsOf(node)));
    if (ports.every(isFree)) return first;
  }
  return undefined;
}

export function isFree(port: number): boolean {
  return !isTaken("127.0.0.1", port);
}
