/**
 * Where clients can connect: to this node, and to the others, which report their addresses and whether they are ready
 * (peers.ts). This node's subscribers are notified when a node can't serve clients any more, and when another node
 * becomes the preferred one (`PubSubCodec.switchMessages`).
 */
import type { DataStore } from "../contracts/datastore.ts";
import { Kinds, type NodeState } from "../contracts/node_state.ts";
import type { ClientAddress } from "../pipeline/slots.ts";
import type { NodeView } from "../frontend/node_view.ts";
import type { ReportedClientPorts } from "../reports/node_report.ts";
import { identityOf } from "../replication/cluster/locations.ts";
import type { TopologyNode } from "../ring/topology.ts";
import { type Address, addressOf, isLocal, isWildcard } from "../system/transport.ts";
import type { PeersNode } from "./peers.ts";
import type { ClientPortName, Ports } from "./ports.ts";

/** A node that can't serve clients for this time counts as lost. */
const LOST_MS = 1_000;

/** What the local address of a client's connection reveals about that client. */
export interface ClientEnd {
  /** Undefined for a unix socket. */
  readonly host: string | undefined;
  readonly usesTls: boolean;
  /** Undefined for the regular client ports. The cluster ports are advertised only in the slot map. */
  readonly kind?: "cluster" | "sentinel" | undefined;
}

/** The parts of a node that `ClientAddresses` uses. */
type AddressedNode = Pick<NodeView, "pubsub" | "ring" | "clients"> & Omit<PeersNode, "clientAddresses"> & {
  readonly states: { readonly own: NodeState };
  readonly dataStore: Pick<DataStore, "outage">;
  readonly ports: Pick<Ports, "addresses">;
  tellPeers(): void;
};

export class ClientAddresses {
  readonly #node: AddressedNode;
  /** The nodes that were ready, by the `host:port` of their peer ports, and when they last were: clock ms. */
  readonly #seen = new Map<
    string,
    { readonly address: ClientAddress; readonly at: number; readonly isWorker: boolean }
  >();
  /** The node that subscribers take for the master, by the `host:port` of its peer port. */
  #master: string | undefined;
  #wasReady = false;

  constructor(node: AddressedNode) {
    this.#node = node;
  }

  /** This node's client addresses, for its report to peers. */
  get reported(): ReportedClientPorts {
    const { options: { listen, listenTls, announcedListen, announcedListenTls, redisCluster } } = this.#node;
    const portOf = (name: ClientPortName) => tcpOf(this.#node.ports.addresses[name])?.port ?? null;
    const plain = listen?.kind === "tcp" ? tcpOf(announcedListen)?.port ?? portOf("plain") : null;
    const tls = listenTls === undefined ? null : tcpOf(announcedListenTls)?.port ?? portOf("tls");
    const shifted = (name: "cluster" | "sentinel", offset: number) => ({
      plain: plain !== null && announcedListen !== undefined ? plain + offset : portOf(name) ?? plain,
      tls: tls !== null && announcedListenTls !== undefined ? tls + offset : portOf(`${name}Tls`) ?? tls,
    });
    const { sentinelPortOffset } = this.#node.options;
    return {
      host: hostOf(announcedListen) ?? hostOf(listen) ?? null,
      plain,
      tls,
      tlsHost: hostOf(announcedListenTls) ?? hostOf(announcedListen) ?? hostOf(listenTls) ?? null,
      cluster: redisCluster && shifted("cluster", redisCluster.portOffset),
      sentinel: sentinelPortOffset ? shifted("sentinel", sentinelPortOffset) : undefined,
      isReady: this.isReady(this.#node.topology.local),
    };
  }

  /** Classifies a client by `local`, the node's end of its connection. */
  endOf(local: string): ClientEnd {
    const [, host, port] = /^\[?([^/]+?)\]?:(\d+)$/.exec(local) ?? [];
    const is = (name: ClientPortName) => {
      const address = tcpOf(this.#node.ports.addresses[name]);
      return address !== undefined && address.port === Number(port);
    };
    const kind = (["cluster", "sentinel"] as const).find((kind) => is(kind) || is(`${kind}Tls`));
    return { host, usesTls: is(kind === undefined ? "tls" : `${kind}Tls`), kind };
  }

  /** Whether a node of the topology serves all requests, as far as this one knows. Its replicas needn't be complete. */
  isReady(other: TopologyNode): boolean {
    const { topology: { local }, ports, states, dataStore, ring, peers, datacenters, logs } = this.#node;
    if (other === local) {
      return ports.serving && states.own === "NORMAL" && dataStore.up && dataStore.outage === undefined &&
        ring.clientOutage === undefined && logs.status.ownFault === undefined;
    }
    const name = addressOf(other);
    const peer = peers.find(name);
    if (peer?.state !== "NORMAL" || peer.report?.clients?.isReady !== true) return false;
    if (!peer.sameDatacenter) return !datacenters.isCutOff(name);
    // The links to a frozen or unplugged node stay open, but its heartbeats end.
    return (logs.status.contactWith(other) ?? "working") === "working";
  }

  /**
   * The address of a node for a client of the kind that `end` describes; undefined if it has none, or hasn't reported
   * it.
   */
  addressOf(other: TopologyNode, end: ClientEnd, kind?: ClientEnd["kind"]): ClientAddress | undefined {
    const isSelf = other === this.#node.topology.local;
    const reported = isSelf ? this.reported : this.#node.peers.find(addressOf(other))?.report?.clients;
    const port = (kind === undefined ? reported : reported?.[kind])?.[end.usesTls ? "tls" : "plain"] ?? null;
    if (port === null) return undefined;
    const isHere = isSelf || this.#node.workers?.has(addressOf(other)) === true;
    const host = (end.usesTls ? reported!.tlsHost : reported!.host) ?? (isHere ? end.host : undefined) ?? other.host;
    // A loopback address of another machine is unreachable for this client.
    if (!isHere && isLoopback(host) && !isLoopback(other.host)) return undefined;
    return { host, port };
  }

  /** Returns the addresses of the ready nodes, preferred first, for a client that is connected to `local`. */
  find(local: string): readonly ClientAddress[] {
    return this.#readyFor(this.endOf(local));
  }
  /** The sentinel ports of the other nodes; undefined unless `local` is this node's sentinel port. */
  otherSentinels(local: string): readonly ClientAddress[] | undefined {
    const end = this.endOf(local);
    if (end.kind !== "sentinel") return undefined;
    const own = addressOf(this.addressOf(this.#node.topology.local, end, end.kind)!);
    return this.#readyFor(end, end.kind).filter((address) => addressOf(address) !== own);
  }
  #readyFor(end: ClientEnd, kind?: "sentinel"): readonly ClientAddress[] {
    const { topology: { localRacks, remoteRacks }, options, logs } = this.#node;
    for (const racks of [localRacks, ...remoteRacks]) {
      const ready = racks.flatMap(({ nodes }) => nodes).filter((node) => this.isReady(node));
      const found = (options.sentinelSpread ? ready : inCommonOrder(ready, logs.status.firstPrimary))
        .flatMap((node) => this.addressOf(node, end, kind) ?? []);
      // The workers of a machine have the same address.
      if (found.length > 0) return [...new Map(found.map((address) => [addressOf(address), address])).values()];
    }
    const own = this.isLastResort ? this.addressOf(this.#node.topology.local, end, kind) : undefined;
    return own === undefined ? [] : [own];
  }
  /** True if clients are sent here when no node is ready. If all nodes are full, they can still read and delete. */
  get isLastResort(): boolean {
    const { ports: { serving }, ring: { clientOutage } } = this.#node;
    return serving && ((clientOutage?.kinds ?? Kinds.None) & Kinds.Reads) === 0;
  }

  /** Tells the other nodes if this one has become ready, or no longer is. */
  reportChange(): void {
    const isReady = this.isReady(this.#node.topology.local);
    if (isReady === this.#wasReady) return;
    this.#wasReady = isReady;
    this.#node.tellPeers();
  }

  /** To be called a few times per second. */
  update(): void {
    this.reportChange();
    const { topology: { localRacks, local }, parts: { protocol }, logs, clock, options } = this.#node;
    if (protocol.pubsub === undefined) return;
    const now = clock.now();
    const usesTls = options.listen?.kind !== "tcp";
    for (const node of localRacks.flatMap(({ nodes }) => nodes)) {
      const address = this.isReady(node) ? this.addressOf(node, { host: local.host, usesTls }) : undefined;
      const isWorker = node.worker !== undefined;
      if (address !== undefined) this.#seen.set(addressOf(node), { address, at: now, isWorker });
    }
    for (const [name, { address, at, isWorker }] of this.#seen) {
      if (now - at < LOST_MS) continue;
      this.#seen.delete(name);
      const isShared = [...this.#seen.values()].some((other) => addressOf(other.address) === addressOf(address));
      if (isShared && isWorker) continue;
      if (name === this.#master) {
        const ready = localRacks.flatMap(({ nodes }) => nodes).filter((node) => this.isReady(node));
        const [next] = inCommonOrder(ready, logs.status.firstPrimary);
        this.#master = next && addressOf(next);
      }
      this.#announce(address, this.#readyFor(this.#subscriberEnd)[0], true);
    }
    if (!options.sentinelSpread) this.#followPrimary();
  }
  /** Announces that the primary has moved away from a node that still serves, as after SENTINEL FAILOVER. */
  #followPrimary(): void {
    const { topology: { nodes }, logs: { status: { firstPrimary: primary } } } = this.#node;
    if (primary === undefined || addressOf(primary) === this.#master || !this.isReady(primary)) return;
    const former = nodes.find((node) => addressOf(node) === this.#master);
    const isServing = former !== undefined && this.isReady(former);
    // Within `LOST_MS`, the former master is either back, or announced as lost.
    if (!isServing && this.#master !== undefined && this.#seen.has(this.#master)) return;
    this.#master = addressOf(primary);
    if (!isServing) return;
    const end = this.#subscriberEnd;
    const [from, to] = [this.addressOf(former, end), this.addressOf(primary, end)];
    // The workers of a machine have the same address.
    if (from !== undefined && to !== undefined && addressOf(from) !== addressOf(to)) this.#announce(from, to, false);
  }
  /** A message is the same for all subscribers, so it uses the addresses that suit the newest one. */
  get #subscriberEnd(): ClientEnd {
    const { clients, pubsub, topology: { local }, options } = this.#node;
    const subscriber = [...clients.list()].findLast((client) => pubsub.isSubscriber(client));
    return subscriber ? this.endOf(subscriber.local) : { host: local.host, usesTls: options.listen?.kind !== "tcp" };
  }
  #announce(from: ClientAddress, to: ClientAddress | undefined, isLost: boolean): void {
    const { parts: { protocol }, pubsub, options: { sentinelMasters = [] } } = this.#node;
    if (to === undefined) return;
    for (const message of protocol.pubsub!.switchMessages(from, to, sentinelMasters, isLost)) {
      pubsub.deliver(message, true);
    }
  }
}

function tcpOf(address: Address | undefined): ClientAddress | undefined {
  return address?.kind === "tcp" ? address : undefined;
}

/** Returns the host; undefined for a wildcard address, to which no client can connect. */
function hostOf(address: Address | undefined): string | undefined {
  const host = tcpOf(address)?.host;
  return host === undefined || isWildcard(host) ? undefined : host;
}

/**
 * Sorts nodes in the same order everywhere. Requests at the primary save a hop, and a node without tokens has no keys.
 */
function inCommonOrder(nodes: readonly TopologyNode[], primary: TopologyNode | undefined): TopologyNode[] {
  const rankOf = (node: TopologyNode) => node === primary ? 0 : node.tokens.length > 0 ? 1 : 2;
  return nodes.toSorted((a, b) => rankOf(a) - rankOf(b) || (identityOf(a) < identityOf(b) ? -1 : 1));
}

function isLoopback(host: string): boolean {
  return isLocal({ kind: "tcp", host, port: 0 });
}
