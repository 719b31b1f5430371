/** The other nodes as this one sees them, and the admin commands for them, which affect this node alone. */
import type { PeersBody } from "../reports/admin_bodies.ts";
import type { GossipDescription } from "../contracts/gossip_port.ts";
import type { PeerAction } from "../frontend/node_view.ts";
import { addressOf } from "../system/transport.ts";
import type { AdminNode, RingNode } from "./admin_node.ts";
import { ringOf } from "./cluster.ts";
import { badValue, OK, text } from "./responses.ts";

/** `/peers`: one object for each other node of the ring, in the ring's order. */
export function describePeers(node: AdminNode): PeersBody {
  const { topology, stateOf, problemOf, missedWritesOf } = ringOf(node);
  return topology.nodes.filter((one) => one !== topology.local).map((one) => {
    const gossip: GossipDescription | undefined = node.parts.gossip?.describe(addressOf(one));
    const peer = node.peers.find(addressOf(one));
    const pool = peer?.pool;
    const stats = pool?.stats;
    const missedWrites = missedWritesOf(one);
    return {
      name: one.name,
      host: one.host,
      port: one.port,
      datacenter: one.datacenter,
      rack: one.rack,
      state: stateOf(one),
      phi: gossip === undefined ? null : Number(gossip.phi.toFixed(3)),
      software_version: gossip?.version ?? null,
      last_error: problemOf(one) ?? null,
      last_heard_ms_ago: pool === undefined || pool.lastByteAt === -Infinity
        ? null
        : Math.round(node.clock.now() - pool.lastByteAt),
      links: pool?.links.flat().map((link) => ({ connected: link.up, ...link.queues() })) ?? [],
      requests: (stats?.read_requests ?? 0) + (stats?.write_requests ?? 0),
      responses: (stats?.read_responses ?? 0) + (stats?.write_responses ?? 0),
      timeouts: stats?.server_timedout_requests ?? 0,
      missed_writes: missedWrites,
      failures: missedWrites + (stats?.server_eof ?? 0) + (stats?.server_err ?? 0) + (stats?.server_timedout ?? 0),
    };
  });
}

const actions: readonly PeerAction[] = ["up", "down", "reset"];

/** `/peer/<action>/<name|all>`. C Dynomite treated every action for `all` as `reset`. */
export function controlPeer(node: Pick<AdminNode, "topology" | "peers" | "states">, action: string, name: string) {
  const known = actions.find((one) => one === action);
  if (known === undefined) return badValue("action", action, `one of ${actions.join(", ")}`);
  const addresses = name === "all" ? node.peers.list().map((peer) => peer.name) : findPeer(node, name);
  if (addresses instanceof Response) return addresses;
  for (const address of addresses) node.states.setPeer(address, known);
  return text(OK);
}

/** The address of the peer that an operator calls `name`, or an error response if there isn't exactly one. */
function findPeer(
  { topology: { nodes, local }, peers }: Pick<AdminNode, "topology" | "peers">,
  name: string,
): readonly string[] | Response {
  if (peers.find(name) !== undefined) return [name];
  const refuse = (reason: string) => text(`${reason}\n`, 400);
  const found = nodesNamed(nodes, name);
  if (found.length === 0) return refuse(`peer: expected a name, host or host:port of /cluster_describe, got ${name}`);
  if (found.length > 1) return refuse(`${name} matches ${found.map(addressOf).join(", ")}: use the address`);
  return found[0] === local ? refuse(`${name} is this node: use /state`) : [addressOf(found[0]!)];
}

/** The node at the address `host:port`, else all nodes with this name or host. */
export function nodesNamed(nodes: readonly RingNode[], name: string): readonly RingNode[] {
  const exact = nodes.filter((node) => addressOf(node) === name);
  return exact.length > 0 ? exact : nodes.filter((node) => node.name === name || node.host === name);
}
