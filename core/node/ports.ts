/** Serves the ports for clients and for other nodes, and connects to those. */
import type { Coordinator } from "../coordinator/coordinator.ts";
import { ClientListener, type ClientListenerOptions } from "../net/client_listener.ts";
import { clientRole, type InboundRole, peerRole } from "../net/inbound_role.ts";
import { JoinedListener } from "../net/joined_listener.ts";
import type { NodeView } from "../node_view.ts";
import type { Replication } from "../replication/replication.ts";
import { inboundPeersMax } from "./options.ts";
import { type PeersNode, receiveReport } from "./peers.ts";
import type { InboundMeasures } from "../stats/measures.ts";
import type { Stats } from "../stats/stats.ts";
import { bind, formatAddress, type Listener } from "../system/transport.ts";

/** What the ports need of their node. */
type PortsNode = NodeView & PeersNode & {
  readonly coordinator: Coordinator;
  readonly logs: Pick<Replication, "openInput">;
  readonly peerStats: Stats;
};

/** Listens on the addresses for clients, as one port. The one with TLS is the last of a `JoinedListener`. */
export async function bindClients({ options, parts }: PortsNode): Promise<Listener> {
  const { listen, listenTls, backlog } = options;
  const { plain, tls } = parts.clientNetworks ?? { plain: parts.transport };
  const first = listen && await bind(plain, "listen", listen, backlog);
  if (listenTls === undefined) return first!;
  try {
    const second = await bind(tls!, "listen_tls", listenTls, backlog);
    return new JoinedListener(first === undefined ? [second] : [first, second]);
  } catch (error) {
    first?.close();
    throw error;
  }
}

/** Where a port of `bindClients` accepts clients with TLS. */
export function tlsAddressOf(port: Listener | undefined): string | undefined {
  return port instanceof JoinedListener ? formatAddress(port.lastAddress) : undefined;
}

export async function bindPeers({ options, parts: { transport } }: PortsNode): Promise<Listener | undefined> {
  const { dynListen, backlog } = options;
  return dynListen && await bind(transport, "dyn_listen", dynListen, backlog);
}

export function serveClients(node: PortsNode, listener: Listener): ClientListener {
  const { commandStats, slowLog, hotKeys, stats, measures } = node;
  const { maxRequestBytes, databases, clientPendingMax: pendingMax } = node.options;
  const limits = { kind: "client", connectionsMax: () => node.clientsMax, pendingMax } as const;
  const requestStats = { protocol: node.parts.protocol, commandStats, slowLog, hotKeys };
  const createRole = () => clientRole(requestStats, node, { maxRequestBytes, databases });
  return serve(node, listener, limits, createRole, stats, measures.clients);
}

export function servePeers(node: PortsNode, listener: Listener): ClientListener {
  const { protocol, peerCodec, gossip } = node.parts;
  const { peers, maxRequestBytes } = node.options;
  const connectionsMax = () => inboundPeersMax(peers, node.topology.nodes.length);
  const limits = { kind: "peer", connectionsMax, pendingMax: peers.pendingMax } as const;
  const openLogInput = () => node.logs.openInput();
  const receive = (bytes: Uint8Array, start: number, end: number) => receiveReport(node, bytes, start, end);
  const createRole = () =>
    peerRole(protocol, peerCodec, { maxRequestBytes }, node.pubsub.announcer, gossip, openLogInput, receive);
  return serve(node, listener, limits, createRole, node.peerStats, node.measures.inboundPeers);
}

function serve(
  node: PortsNode,
  listener: Listener,
  options: ClientListenerOptions,
  createRole: () => InboundRole,
  stats: Stats,
  measures: InboundMeasures,
): ClientListener {
  const { coordinator, parts: nodeParts } = node;
  const { protocol, tick, backpressure } = nodeParts;
  const { earlyReplies: early, retries } = coordinator;
  const replies = { protocol, measures, time: tick, early, retries };
  const parts = { protocol, createRole, sink: coordinator, node, tick, backpressure, stats, replies };
  return new ClientListener(listener, options, parts, nodeParts);
}
