/** Health checks based on each node's topology. Each returns the reason to keep waiting, or undefined. */
import { type RingNode, type TopologyBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { grownPlace } from "../../../gossip/join/places.ts";
import { racksOf } from "../../cli/ring/plan.ts";
import { type AdminClient, AdminError } from "../../cli/shared/admin_client.ts";
import type { NodeName } from "./layout.ts";

/** While a replica lags by more than this, it isn't safe to destroy the data of another replica. */
const LAG_MS_MAX = 1_000;

type Nodes = readonly (NodeName & { readonly admin: AdminClient })[];

/** Describes a node that is lagging or disconnected; undefined if there is none. */
export function findLag(nodes: Nodes): Promise<string | undefined> {
  return askAll(nodes, (topology, own) => {
    if (topology.placements?.some(({ primary }) => primary === null) ?? true) return "has no primary";
    for (const { datacenter, rack, state, replicas } of ownersOf(topology, "workers")) {
      if (!nodes.some((node) => node.datacenter === datacenter)) continue;
      // A node knows the replication lag only within its own datacenter.
      const problem = state !== "NORMAL" ? state : datacenter === own.datacenter ? describeLag(replicas) : undefined;
      if (problem !== undefined) return `sees ${datacenter} ${rack} as ${problem}`;
    }
  });
}

/** Why not all of these nodes have a finished ring of `size` nodes. */
export function findRingChange(nodes: Nodes, size: number): Promise<string | undefined> {
  return askAll(nodes, (topology) => {
    const notice = topology.notices.find(({ about }) => about === "ring");
    if (notice !== undefined) return `says: ${notice.text}`;
    const { length } = ownersOf(topology);
    return length === size ? undefined : `has ${length} nodes in its ring, expected ${size}`;
  });
}

/** Which node with `--host` is going to restart with more tokens, because a removal has left its rack uneven. */
export function findUnevenRack(nodes: Nodes): Promise<string | undefined> {
  return askAll(nodes, (topology) => {
    const members = ownersOf(topology, "workers")
      .map((node) => ({ ...node, machinePort: node.machine_port, tokens: node.tokens.map(Number) }));
    const state = { members, downMs: new Map(), activity: undefined, replaced: undefined };
    const growing = members.map(addressOf).find((address) => grownPlace(state, address));
    return growing && `sees ${growing} with too few keys`;
  });
}

/** Which of these nodes hasn't noticed that the node at `address` is down. */
export function findUnaware(nodes: Nodes, address: string): Promise<string | undefined> {
  return askAll(nodes, (topology) => {
    const state = ownersOf(topology).find((node) => addressOf(node) === address)?.state ?? "DOWN";
    return state === "DOWN" ? undefined : `sees ${address} as ${state}`;
  });
}

/** Runs `find` on each node's topology. Returns the first problem, prefixed with the node's name. */
async function askAll(
  nodes: Nodes,
  find: (topology: TopologyBody, node: NodeName) => string | undefined,
): Promise<string | undefined> {
  for (const node of nodes) {
    try {
      const problem = find(await node.admin.getObject("/topology", topologyBody), node);
      if (problem !== undefined) return `${node.name} ${problem}`;
    } catch (error) {
      if (!(error instanceof AdminError)) throw error;
      return error.message;
    }
  }
  return undefined;
}

export function ownersOf(topology: TopologyBody, kind: "nodes" | "workers" = "nodes") {
  return racksOf(topology).flatMap((rack) =>
    rack[kind].map((node) => ({ ...node, datacenter: rack.datacenter, rack: rack.name }))
  );
}

function describeLag(replicas: RingNode["replicas"]): string | undefined {
  if (replicas === null) return "without a replica";
  if (replicas.keys_copied !== null) return "copying keys";
  return replicas.lag_ms > LAG_MS_MAX ? `${replicas.lag_ms} ms behind` : undefined;
}
