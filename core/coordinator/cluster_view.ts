/**
 * The cluster as one request sees it: its topology, and a replica for each node. A change of the topology makes a new
 * view. Requests in flight finish with the one that they were planned with.
 */
import type { Protocol } from "../protocol.ts";
import type { ReplyBudget } from "../reply_buffer.ts";
import type { Replica } from "../replica.ts";
import { hasPrimaries } from "./quorum/key_primary.ts";
import type { ReplicaSet } from "../ring/replica_set.ts";
import type { Rack, Topology } from "../ring/topology.ts";
import { RackReplica } from "./rack_replica.ts";
import { type ScannedRack, scannedRacksOf } from "./scan.ts";

export interface ClusterView {
  readonly topology: Topology;
  /** By node index. 0 is the local data store. */
  readonly replicas: readonly Replica[];
  /** Each rack as a replica of all data, for commands without a key. */
  readonly racks: readonly Replica[];
  /** Nodes of each of `racks`, in the order of their lowest tokens. */
  readonly rackNodes: readonly (readonly number[])[];
  /** Each of `racks` as scans visit it. */
  readonly scannedRacks: readonly ScannedRack[];
  /** Keys have different owners, or will have: a rack has several nodes, each with a part of the keys. */
  readonly partitioned: boolean;
  /** Every key has a primary. */
  readonly hasPrimaries: boolean;
  /**
   * The id of each replica set's log, by `ReplicaSet.id` (replication/replication.ts). Empty if replica sets have none:
   * then every replica gets each write.
   */
  readonly logs: readonly number[];
  /** The replica set of commands without a key. Its numbers are indexes of `racks`. */
  readonly everywhere: ReplicaSet;
}

/** `replicas` are by node index. `memory` is for the replies that a rack combines. */
export function createClusterView(
  topology: Topology,
  replicas: readonly Replica[],
  protocol: Protocol,
  memory: ReplyBudget,
  logs: readonly number[] = [],
): ClusterView {
  const racks: Rack[] = [];
  // A node without a token has no keys, or those of others.
  const add = (some: readonly Rack[]) =>
    some.filter(({ ring }) => ring.size > 0)
      .map((rack) => racks.push({ ...rack, nodes: rack.nodes.filter(({ tokens }) => tokens.length > 0) }) - 1);
  const local = add(topology.localRacks);
  const remote = topology.remoteRacks.map(add).filter(({ length }) => length > 0);
  const scannedRacks = scannedRacksOf(racks);
  return {
    topology,
    replicas,
    racks: racks.map(({ name, datacenter, nodes }) =>
      new RackReplica(`${datacenter}/${name}`, nodes.map((node) => replicas[node.index]!), protocol, memory)
    ),
    rackNodes: scannedRacks.map(({ nodes }) => nodes),
    scannedRacks,
    partitioned: topology.replicaSets.sole === undefined,
    hasPrimaries: hasPrimaries(topology),
    logs,
    everywhere: { id: 0, local, remote, nearest: [...local, ...remote.flat()] },
  };
}
