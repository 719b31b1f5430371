/** A node that is one of the workers of a machine (conf/setup/workers/supervisor.ts), and its links to the others. */
import type { Peer } from "../net/peer.ts";
import type { WorkersView } from "../frontend/node_view.ts";
import { type Replica, SendFlags } from "../contracts/replica.ts";
import type { NodeDescription } from "../ring/topology.ts";
import { addressOf, type Transport } from "../system/transport.ts";

/** With 128 workers, ids stay below 2^53. */
const IDS_PER_PROCESS = 2 ** 32;
const RESTARTS_WITH_OWN_IDS = 2 ** 13;

/**
 * What a worker gets from its process.
 *
 * @internal
 */
export interface WorkerRole {
  /** The worker's number, from 1. */
  readonly number: number;
  /** The workers as nodes of the ring, in the order of their numbers. */
  readonly nodes: readonly NodeDescription[];
  /** When the machine started, wall ms. */
  readonly startedAt: number;
  /** How many times this worker has been restarted. */
  readonly restarts: number;
  /** Returns the transport to all nodes. `machines` is the transport to other machines. */
  peerNetwork(machines: Transport): Transport;
}

interface WorkerNode {
  readonly peers: { find(address: string): Peer | undefined };
  readonly settings: { readonly users: { readonly digest: string } };
}

export class Workers implements WorkersView {
  readonly number: number;
  readonly count: number;
  readonly #role: WorkerRole;
  readonly #addresses: readonly string[];
  readonly #node: WorkerNode;

  constructor(role: WorkerRole, node: WorkerNode) {
    this.number = role.number;
    this.count = role.nodes.length;
    this.#addresses = role.nodes.map(addressOf);
    this.#role = role;
    this.#node = node;
  }

  get others(): readonly Peer[] {
    return this.#addresses.flatMap((address) => this.#node.peers.find(address) ?? []);
  }
  /** The id of this worker's nth client. No other worker uses it, and no later process of this one. */
  readonly clientId = (n: number): number =>
    (this.#role.restarts % RESTARTS_WITH_OWN_IDS * IDS_PER_PROCESS + n - 1) * this.count + this.number;
  readonly holderOf = (clientId: number): Pick<Replica, "send"> | undefined => {
    const peer = clientId < 1 ? undefined : this.#node.peers.find(this.#addresses[(clientId - 1) % this.count]!);
    return peer && { send: (request, sink, target) => peer.send(request, sink, target, SendFlags.Subscribers) };
  };
  /** Whether the node at `host:port` is a worker of this machine. */
  has(address: string): boolean {
    return this.#addresses.includes(address);
  }
  /** True if this worker and all others have connected to each other, and have the same users. */
  get areLinked(): boolean {
    return this.others.every(({ up, report }) => up && report?.users === this.#node.settings.users.digest);
  }
}
