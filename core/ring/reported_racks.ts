/** The racks and machines in the body of `/topology`. */
import type { RingNode, TopologyBody } from "../reports/admin_bodies.ts";
import { machineOf } from "./worker_tokens.ts";

export interface Rack {
  readonly datacenter: string;
  readonly name: string;
  /** One entry for each machine. */
  readonly nodes: readonly RingNode[];
  readonly workers: readonly RingNode[];
}

/** The racks of the cluster, with only the machines that own keys. */
export function racksOf({ datacenters }: TopologyBody): Rack[] {
  return datacenters.flatMap(({ name: datacenter, racks }) =>
    racks.map(({ name, nodes }) => {
      const workers = nodes.filter(({ tokens }) => tokens.length > 0);
      return { datacenter, name, nodes: machinesOf(workers), workers };
    })
  ).filter(({ nodes }) => nodes.length > 0);
}
/** Merges each machine's workers into one entry: the first worker's address and tokens, and any worker's problems. */
function machinesOf(nodes: readonly RingNode[]): RingNode[] {
  return [...Map.groupBy(nodes, machineOf).values()].map((workers) => {
    const first = workers.find(({ worker }) => worker === 1) ?? workers[0]!;
    const { state } = workers.find(({ state }) => state !== "NORMAL") ?? first;
    const { replicas } = workers.find(({ replicas }) => typeof replicas?.keys_copied === "number") ?? first;
    const { loss } = workers.find(({ loss }) => loss !== undefined) ?? first;
    return { ...first, state, replicas, loss };
  });
}
