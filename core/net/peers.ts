/**
 * The other nodes, each as a `Peer`. A node that stays in the next topology keeps its links. A node that has left gets
 * no more requests, and its links close when it has replied to the last one. Contacts are nodes outside the ring that
 * stay connected.
 */
import { type Clock, within } from "../system/clock.ts";
import type { NodeState } from "../contracts/node_state.ts";
import type { Replica } from "../contracts/replica.ts";
import { type QueueGauges, sumQueues, UpstreamStats } from "../stats/upstream_stats.ts";
import type { Peer } from "./peer.ts";

/** A node of the ring, as far as its links depend on it. */
export interface PeerNode {
  readonly host: string;
  readonly port: number;
  readonly rack: string;
  readonly datacenter: string;
}

export class Peers {
  /** This node's own datastore. `replicasOf` returns the current one. */
  local: Replica;
  readonly #create: (node: PeerNode) => Peer;
  readonly #byKey = new Map<string, Peer>();
  /** The peers by `host:port`. */
  readonly #byAddress = new Map<string, Peer>();
  /** What is known of addresses: down by gossip, disabled by an operator, and states other than NORMAL. */
  readonly #down = new Set<string>();
  readonly #disabled = new Set<string>();
  readonly #states = new Map<string, NodeState>();
  /** Peers that have left, and the monotonic ms at which they are closed at the latest. */
  readonly #leaving = new Map<Peer, number>();
  readonly #closing = new Set<Promise<void>>();
  /** Counters of closed peers, by datacenter: totals never decrease. */
  readonly #closedStats = { local: new UpstreamStats(), remote: new UpstreamStats() };

  #isStarted = false;

  /** `create` must not connect yet. */
  constructor(local: Replica, create: (node: PeerNode) => Peer) {
    this.local = local;
    this.#create = create;
  }

  list(): readonly Peer[] {
    return [...this.#byKey.values()];
  }
  /** The peer at `host:port`. */
  find(address: string): Peer | undefined {
    return this.#byAddress.get(address);
  }

  /** Counters of all peers in this datacenter, or in the others, including those that have left. */
  totals(sameDatacenter: boolean): UpstreamStats {
    const total = new UpstreamStats();
    total.add(sameDatacenter ? this.#closedStats.local : this.#closedStats.remote);
    for (const peer of [...this.list(), ...this.#leaving.keys()]) {
      if (peer.sameDatacenter === sameDatacenter) total.add(peer.pool.stats);
    }
    return total;
  }
  queues(sameDatacenter: boolean): QueueGauges {
    const peers = this.list().filter((peer) => peer.sameDatacenter === sameDatacenter);
    return sumQueues(peers.map(({ pool }) => pool.queues()));
  }
  clearStats(): void {
    for (const stats of [this.#closedStats.local, this.#closedStats.remote]) stats.clear();
    for (const { pool } of this.list()) pool.stats.clear();
  }

  /** The replicas of a topology by node index. Creates missing peers. */
  replicasOf({ nodes, local }: { readonly nodes: readonly PeerNode[]; readonly local: PeerNode }): readonly Replica[] {
    return nodes.map((node) => node === local ? this.local : this.#findOrCreate(node));
  }
  /** Creates peers for nodes outside the ring. */
  addContacts(contacts: readonly PeerNode[]): void {
    for (const contact of contacts) this.#findOrCreate(contact);
  }
  #findOrCreate(node: PeerNode): Peer {
    const key = keyOf(node);
    let peer = this.#byKey.get(key);
    if (peer === undefined) {
      this.#byKey.set(key, peer = this.#create(node));
      this.#byAddress.set(peer.name, peer);
      peer.down = this.#down.has(peer.name);
      peer.disabled = this.#disabled.has(peer.name);
      peer.state = this.#states.get(peer.name) ?? "NORMAL";
      if (this.#isStarted) peer.start();
    }
    return peer;
  }

  /** While an address is down, requests to it fail at once, even if its links are up. */
  setDown(address: string, down: boolean): void {
    if (down) this.#down.add(address);
    else this.#down.delete(address);
    const peer = this.find(address);
    if (peer === undefined) return;
    peer.down = down;
    if (!down) peer.pool.reconnectNow();
  }
  /** Disables or re-enables requests to this address, on an operator's command. */
  setDisabled(address: string, disabled: boolean): void {
    if (disabled) this.#disabled.add(address);
    else this.#disabled.delete(address);
    const peer = this.find(address);
    if (peer === undefined) return;
    peer.disabled = disabled;
    if (!disabled) peer.pool.reconnectNow();
  }
  /** The node at this address announced a state. */
  setState(address: string, state: NodeState): void {
    if (state === "NORMAL") this.#states.delete(address);
    else this.#states.set(address, state);
    const peer = this.find(address);
    if (peer !== undefined) peer.state = state;
  }

  /** Removes all peers except `nodes`. The removed ones have until `deadline` (monotonic ms) to reply. */
  retire(nodes: readonly PeerNode[], deadline: number): void {
    const keys = new Set(nodes.map(keyOf));
    for (const [key, peer] of this.#byKey) {
      if (keys.has(key)) continue;
      this.#byKey.delete(key);
      if (this.find(peer.name) === peer) this.#byAddress.delete(peer.name);
      this.#leaving.set(peer, deadline);
    }
  }

  /** Closes removed peers that have replied to everything. To be called a few times per second. */
  sweep(now: number): void {
    for (const [peer, deadline] of this.#leaving) {
      if (peer.pool.busyLinks.length > 0 && now < deadline) continue;
      this.#leaving.delete(peer);
      const closed = peer.close().finally(() => {
        (peer.sameDatacenter ? this.#closedStats.local : this.#closedStats.remote).add(peer.pool.stats);
        this.#closing.delete(closed);
      });
      this.#closing.add(closed);
    }
  }

  /** Settles when each link has made one attempt to connect, or after `limitMs`. */
  async start(clock: Clock, limitMs: number): Promise<void> {
    this.#isStarted = true;
    const connected = Promise.all(this.list().map((peer) => peer.start()));
    if (this.list().length > 0) await within(connected, limitMs, clock);
  }
  async close(): Promise<void> {
    await Promise.all([...this.list(), ...this.#leaving.keys()].map((peer) => peer.close()));
    await Promise.all(this.#closing);
    this.#byKey.clear();
    this.#byAddress.clear();
    this.#leaving.clear();
  }
}

/** The datacenter is part of the key: it decides the number of links and their timeouts. */
function keyOf({ host, port, datacenter }: PeerNode): string {
  return `${datacenter}/${host}:${port}`;
}
