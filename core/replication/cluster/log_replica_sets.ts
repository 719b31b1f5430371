/** Which replica sets share a log, and its id and replicas: the same on all nodes. */
import type { ReplicaSet } from "../../ring/replica_set.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import type { LogReplicaSet } from "../log_node.ts";
import { RACKS_MAX } from "../epochs.ts";
import { hash48, identityOf, locationOf } from "./locations.ts";

/** Every key has several copies, and one of them in each datacenter. */
export function canShareLogs({ datacenters }: Topology): boolean {
  const owners = datacenters.map(({ racks }) => racks.filter(({ ring }) => ring.size > 0).length);
  const isCounted = owners.length <= RACKS_MAX && owners.every((count) => count > 0 && count <= RACKS_MAX);
  return isCounted && owners.reduce((sum, count) => sum + count) > 1;
}

/** Ids are below 2 ** 48. Their last bits count how often the logs were started. */
const START_COUNT = 2 ** 16;

/**
 * The log of a replica set in this datacenter. `start` is the number of the mode (log_mode.ts) that it begins with.
 * `onlyPreferred`: each datacenter has only its preferred replica.
 */
export function logReplicaSetOf(
  { nearest, learners: next = [] }: ReplicaSet,
  { nodes, local }: Topology,
  numberOf: (node: TopologyNode) => number,
  start: number,
  onlyPreferred = false,
): LogReplicaSet {
  const [owners, learners] = [nearest, next].map((some) =>
    some.map((node) => nodes[node]!).sort((a, b) => compare(a.datacenter, b.datacenter) || compare(a.rack, b.rack))
  ) as [TopologyNode[], TopologyNode[]];
  const hash = Math.floor(hash48([...owners.map(locationOf), ...learners.map(identityOf)].join(";")) / START_COUNT);
  const datacenters = [...new Set(owners.map(({ datacenter }) => datacenter))].map((name) => {
    const replicas = owners.filter(({ datacenter }) => datacenter === name);
    // The first replica is the preferred primary: another one for each replica set.
    const first = hash % replicas.length;
    const ordered = [...replicas.slice(first), ...replicas.slice(0, first)];
    return { name, peers: (onlyPreferred ? ordered.slice(0, 1) : ordered).map(numberOf) };
  });
  const datacenter = datacenters.findIndex(({ name }) => name === local.datacenter);
  const remote = datacenters.flatMap(({ peers }, index) => peers.map((peer) => ({ peer, datacenter: index })))
    .filter((replica) => replica.datacenter !== datacenter);
  const id = hash * START_COUNT + start % START_COUNT;
  const here = learners.filter(({ datacenter }) => datacenter === local.datacenter).map(numberOf);
  const replicas = datacenters[datacenter]?.peers ?? [];
  return { id, replicas, datacenter, remote, ...here.length > 0 ? { learners: here } : {} };
}

/** For each replica set that this node owns, by its id: the share of the node's keys that it has. */
export function ownShares({ replicaSets }: Topology): ReadonlyMap<number, number> {
  const ends = [...replicaSets.ends];
  const sizes = new Map<number, number>();
  for (const [i, end] of ends.entries()) {
    const { id, local } = replicaSets.at(end);
    if (local.includes(0)) sizes.set(id, (sizes.get(id) ?? 0) + end - (ends[i - 1] ?? ends.at(-1)! - 2 ** 32));
  }
  const total = sizes.values().reduce((sum, size) => sum + size, 0);
  return new Map([...sizes].map(([id, size]) => [id, size / total]));
}

/** The number of the mode that a log began with. */
export function startOf(id: number): number {
  return id % START_COUNT;
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
