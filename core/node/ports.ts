/** Binds and serves the client ports and the peer port. */
import type { Coordinator } from "../coordinator/coordinator.ts";
import { ClientListener, type ClientListenerOptions } from "../net/client_listener.ts";
import { clientRole, type InboundRole, peerRole } from "../net/inbound_role.ts";
import { JoinedListener } from "../net/joined_listener.ts";
import type { NodeView } from "../frontend/node_view.ts";
import type { Replication } from "../replication/replication.ts";
import type { RequestSink } from "../frontend/request_sink.ts";
import { clientIds } from "./client_ids.ts";
import { type LargeRequestsNode, prepareLarge } from "./large_requests.ts";
import { inboundPeersMax } from "./options.ts";
import { type PeersNode, receiveReport } from "./peers.ts";
import type { DataStore } from "../contracts/datastore.ts";
import type { InboundMeasures } from "../stats/measures.ts";
import type { Stats } from "../stats/stats.ts";
import { type Address, bind, formatAddress, type Listener } from "../system/transport.ts";
import type { Ends } from "../contracts/client_view.ts";
import { RequestCoalescer } from "../net/request_coalescer.ts";
import type { ClientConnection } from "../net/client_connection.ts";

/** What the ports need of their node. */
type PortsNode = NodeView & PeersNode & LargeRequestsNode & {
  readonly coordinator: Coordinator;
  readonly logs: Pick<Replication, "openInput" | "routing" | "expectWrite">;
  readonly metrics: { readonly peerStats: Stats };
  readonly dataStore: DataStore;
  readonly clusterClients: RequestSink | undefined;
};

/** `cluster` and `clusterTls` are for clients of Redis Cluster (cluster_clients.ts). */
export type ClientPortName = "plain" | "tls" | "cluster" | "clusterTls" | "sentinel" | "sentinelTls";

/** The ports for clients, as one listener. */
interface ClientPort {
  readonly listener: Listener;
  /** The addresses, with the real port where the options have port 0. */
  readonly addresses: Readonly<Partial<Record<ClientPortName, Address>>>;
}

/** The address `offset` ports higher; undefined for the offset 0. */
export function shifted(address: Address | undefined, offset: number): Address | undefined {
  return address?.kind === "tcp" && offset > 0
    ? { ...address, port: address.port && address.port + offset }
    : undefined;
}

export class Ports {
  /** The connections of clients and of peers; undefined until their port is served. */
  clients: ClientListener | undefined;
  peers: ClientListener | undefined;
  /** Undefined without `coalesce_requests`, and until the client port is served. */
  coalescer: RequestCoalescer | undefined;
  isStopping = false;
  readonly #node: PortsNode;
  #clientPort: ClientPort | undefined;
  #peerListener: Listener | undefined;

  constructor(node: PortsNode) {
    this.#node = node;
  }

  async bind(): Promise<void> {
    const { options: { dynListen, backlog }, parts: { transport } } = this.#node;
    this.#clientPort = await bindClients(this.#node);
    this.#peerListener = dynListen && await bind(transport, "dyn_listen", dynListen, backlog);
  }
  servePeers(): void {
    this.peers = this.#peerListener && servePeers(this.#node, this.#peerListener);
  }
  serveClients(): void {
    const { options, clock, parts: { tick } } = this.#node;
    if (options.coalesceRequests) this.coalescer = new RequestCoalescer(clock, tick);
    this.clients = serveClients(this.#node, this.#clientPort!.listener, this.coalescer);
  }
  /** Closes the ports that aren't served yet, after a failed start. */
  unbind(): void {
    this.#clientPort?.listener.close();
    if (this.peers === undefined) this.#peerListener?.close();
  }

  /** The client port is open, and the node isn't stopping. */
  get serving(): boolean {
    return this.clients !== undefined && !this.isStopping;
  }
  /** The addresses of the client ports that are bound. */
  get addresses(): ClientPort["addresses"] {
    return this.#clientPort?.addresses ?? {};
  }
  get listenAddress(): Address {
    return this.#clientPort?.listener.address ?? this.#node.options.listen ?? this.#node.options.listenTls!;
  }
  /** The address that peers connect to, with the port that was actually bound; undefined without a peer port. */
  get peerAddress(): string | undefined {
    const address = this.#peerListener?.address ?? this.#node.options.dynListen;
    return address && formatAddress(address);
  }
  inboundPeers(): readonly ClientConnection[] {
    return this.peers?.clients ?? [];
  }
}

async function bindClients({ options, parts }: PortsNode): Promise<ClientPort> {
  const { listen, listenTls, backlog, sentinelPortOffset = 0, redisCluster: { portOffset = 0 } = {} } = options;
  const { plain, tls } = parts.clientNetworks ?? { plain: parts.transport };
  const wanted = [
    ["plain", plain, "listen", listen],
    ["tls", tls, "listen_tls", listenTls],
    ["cluster", plain, "redis_cluster_port_offset", shifted(listen, portOffset)],
    ["clusterTls", tls, "redis_cluster_port_offset", shifted(listenTls, portOffset)],
    ["sentinel", plain, "sentinel_port_offset", shifted(listen, sentinelPortOffset)],
    ["sentinelTls", tls, "sentinel_port_offset", shifted(listenTls, sentinelPortOffset)],
  ] as const;
  const listeners: Listener[] = [];
  const addresses: Partial<Record<ClientPortName, Address>> = {};
  try {
    for (const [name, transport, option, address] of wanted) {
      if (address === undefined) continue;
      listeners.push(await bind(transport!, option, address, backlog));
      addresses[name] = listeners.at(-1)!.address;
    }
  } catch (error) {
    for (const listener of listeners) listener.close();
    throw error;
  }
  return { listener: listeners.length === 1 ? listeners[0]! : new JoinedListener(listeners), addresses };
}

function serveClients(node: PortsNode, listener: Listener, coalescer: RequestCoalescer | undefined): ClientListener {
  const { commandStats, slowLog, hotKeys, stats, measures } = node.metrics;
  const { maxRequestBytes, clientPendingMax: pendingMax } = node.options;
  const { workers } = node;
  const connectionsMax = () => Math.ceil(node.clients.max / (workers?.count ?? 1));
  const limits = { kind: "client", connectionsMax, pendingMax, idOf: clientIds(node) } as const;
  const requestStats = { protocol: node.parts.protocol, commandStats, slowLog, hotKeys };
  const createRole = (ends: Ends) => clientRole(requestStats, node, { maxRequestBytes }, ends);
  return serve(node, listener, limits, createRole, stats, measures.clients, coalescer);
}

function servePeers(node: PortsNode, listener: Listener): ClientListener {
  const { protocol, peerCodec, gossip } = node.parts;
  const { peers, maxRequestBytes } = node.options;
  const connectionsMax = () => inboundPeersMax(peers, node.topology.nodes.length);
  const limits = { kind: "peer", connectionsMax, pendingMax: peers.pendingMax } as const;
  const openLogInput = () => node.logs.openInput();
  const receive = (bytes: Uint8Array, start: number, end: number) => receiveReport(node, bytes, start, end);
  const createRole = () =>
    peerRole(
      protocol,
      peerCodec,
      { maxRequestBytes },
      node.pubsub.announcer,
      gossip,
      openLogInput,
      receive,
      node.logs.routing.handsOver,
      node.datacenterView,
    );
  return serve(node, listener, limits, createRole, node.metrics.peerStats, node.metrics.measures.inboundPeers);
}

function serve(
  node: PortsNode,
  listener: Listener,
  options: ClientListenerOptions,
  createRole: (ends: Ends) => InboundRole,
  stats: Stats,
  measures: InboundMeasures,
  coalescer?: RequestCoalescer,
): ClientListener {
  const { coordinator, parts: nodeParts } = node;
  const { protocol, tick, backpressure } = nodeParts;
  const { earlyReplies: early, retries } = coordinator;
  const blocked = options.kind === "client" ? node.gate.blocked : undefined;
  const replies = { protocol, measures, time: tick, early, retries, blocked };
  const hasClusterPort = options.kind === "client" && (node.options.redisCluster?.portOffset ?? 0) > 0;
  const sink = hasClusterPort ? node.clusterClients! : coordinator;
  const dataStore = options.kind === "client" ? node.dataStore : undefined;
  const parts = { protocol, createRole, sink, dataStore, coalescer, node, tick, backpressure, stats, replies };
  const large = {
    prepareLarge: options.kind === "client" ? prepareLarge.bind(undefined, node) : undefined,
    expectWrite: node.logs.expectWrite,
  };
  return new ClientListener(listener, options, { ...parts, ...large }, nodeParts);
}
