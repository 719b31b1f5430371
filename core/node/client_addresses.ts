/**
 * Where clients can connect: to this node, and to the others, which tell their ports (peers.ts). When one of them can't
 * serve clients any more, those of this node are told (`Protocol.lostMessages`).
 */
import type { NodeState } from "../node_state.ts";
import type { ClientAddress, NodeView } from "../node_view.ts";
import type { ReportedClientPorts } from "../node_report.ts";
import type { TopologyNode } from "../ring/topology.ts";
import { type Address, formatAddress } from "../system/transport.ts";
import type { PeersNode } from "./peers.ts";
import { tlsAddressOf } from "./ports.ts";

/** A node that can't serve clients for this time counts as lost. */
const LOST_MS = 1_000;

/** What it needs of its node. */
type AddressedNode = Omit<NodeView & PeersNode, "clientAddresses"> & {
  readonly state: NodeState;
  readonly serving: boolean;
};

export class ClientAddresses {
  readonly #node: AddressedNode;
  /** The other nodes that could serve clients, by the `host:port` of their peer ports, and until when: clock ms. */
  readonly #ready = new Map<string, { readonly address: ClientAddress; readonly until: number }>();

  constructor(node: AddressedNode) {
    this.#node = node;
  }

  /** Those of this node. */
  get ports(): Pick<ReportedClientPorts, "plain" | "tls"> {
    const { clientPort, options: { listen } } = this.#node;
    const tls = tlsAddressOf(clientPort);
    const plain = listen?.kind === "tcp" ? portOf(clientPort?.address) ?? listen.port : null;
    return { plain, tls: tls === undefined ? null : Number(tls.slice(tls.lastIndexOf(":") + 1)) };
  }

  /** What the other nodes are told. */
  get reported(): ReportedClientPorts {
    const { ports } = this;
    const { announcedListen: announced } = this.#node.options;
    return announced?.kind === "tcp"
      ? { ...ports, host: announced.host, plain: announced.port }
      : { ...ports, host: null };
  }

  /**
   * Of the nodes that can serve clients, the nearest first. `local` is the address of this node that a client uses: it
   * is told ports of the same kind.
   */
  find(local: string): readonly ClientAddress[] {
    const { nodes, local: self } = this.#node.topology;
    const [, host = self.host, port = this.ports.plain ?? this.ports.tls] = /^\[?([^/]+?)\]?:(\d+)$/.exec(local) ?? [];
    const usesTls = Number(port) === this.ports.tls;
    const own = this.#announced({ host, port: Number(port) }, usesTls);
    return nodes.flatMap((node) => {
      if (node === self) return this.#isServing ? own : [];
      return this.#addressOf(node, usesTls) ?? [];
    });
  }
  get #isServing(): boolean {
    const { state, clientOutage, serving } = this.#node;
    return serving && state === "NORMAL" && clientOutage === undefined;
  }
  #announced(own: ClientAddress, usesTls: boolean): ClientAddress {
    const { announcedListen: announced } = this.#node.options;
    return announced?.kind === "tcp" ? { host: announced.host, port: usesTls ? own.port : announced.port } : own;
  }
  #addressOf({ host, port }: TopologyNode, usesTls: boolean): ClientAddress | undefined {
    const peer = this.#node.peers.find(formatAddress({ kind: "tcp", host, port }));
    const clients = peer?.report?.clients;
    if (peer?.state !== "NORMAL" || clients === undefined) return undefined;
    const clientPort = usesTls ? clients.tls : clients.plain;
    return clientPort === null ? undefined : { host: clients.host ?? host, port: clientPort };
  }

  /** To be called a few times per second. */
  update(): void {
    const { topology: { nodes, local }, parts: { protocol }, pubsub, clock, options: { sentinelMasters = [] } } =
      this.#node;
    if (protocol.lostMessages === undefined) return;
    const now = clock.now();
    for (const node of nodes) {
      const address = node === local ? undefined : this.#addressOf(node, false) ?? this.#addressOf(node, true);
      if (address === undefined) continue;
      this.#ready.set(formatAddress({ kind: "tcp", host: node.host, port: node.port }), { address, until: now });
    }
    for (const [name, { address, until }] of this.#ready) {
      if (now - until < LOST_MS) continue;
      this.#ready.delete(name);
      const { plain, tls } = this.ports;
      const own = this.#announced({ host: local.host, port: plain ?? tls ?? 0 }, plain === null);
      for (const message of protocol.lostMessages(address, own, sentinelMasters)) pubsub.publish(message);
    }
  }
}

function portOf(address: Address | undefined): number | undefined {
  return address?.kind === "tcp" ? address.port : undefined;
}
