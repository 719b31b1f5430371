/**
 * Selects the peers of each gossip round and sends to them:
 *
 *     syn         to a random live peer; sometimes also to a peer that is down, and to a seed, so that a healed partition is
 *                 noticed (the same selection as Cassandra's)
 *     syn         to a seed that gossip hasn't reported yet
 *     syn         to a few suspects: an answer clears them before they count as down
 *     heartbeat   to this node's monitors: five random live peers, the same ones as long as they live
 *
 * Monitors keep failure detection fast in large clusters. All other nodes get a node's heartbeat through gossip, which
 * takes longer the larger the cluster is, because the size of a message is bounded. A monitor needn't know that it is
 * one.
 */
import type { Random } from "../core/system/random.ts";
import type { GossipMessage } from "./messages.ts";

export interface GossipLinks {
  /** Sends to the node at `address`. False if no link to it is up. Must not block. */
  send(address: string, message: GossipMessage): boolean;
}

/** Addresses of the other nodes by liveness. */
export interface PeerLists {
  /** Includes the suspects. */
  readonly live: readonly string[];
  readonly suspect: readonly string[];
  readonly down: readonly string[];
}

/** With five monitors, one of them almost always survives even the loss of half of the cluster. */
const MONITORS = 5;
/** Suspects contacted per round. */
const PROBES_MAX = 3;
/** Peers tried before a message is dropped because no link is up. */
const ATTEMPTS_MAX = 3;

export class PeerSelector {
  readonly #links: GossipLinks;
  readonly #random: Random;
  readonly #monitors = new Set<string>();

  constructor(links: GossipLinks, random: Random) {
    this.#links = links;
    this.#random = random;
  }

  /** Sends the syn of this round. */
  gossip({ live, down }: PeerLists, seeds: readonly string[], syn: GossipMessage): void {
    const random = this.#random;
    const peer = this.#sendToOne(live, syn);
    if (random.next() < down.length / (live.length + 1)) this.#sendToOne(down, syn);
    // Otherwise two groups of seeds that have only heard of themselves would never meet.
    const known = new Set([...live, ...down]);
    const unheard = this.#sendToOne(seeds.filter((seed) => !known.has(seed)), syn);
    if (unheard !== undefined || (peer !== undefined && seeds.includes(peer))) return;
    const isIsolated = live.length < seeds.length || live.length === 0;
    if (isIsolated || random.next() < seeds.length / (live.length + down.length)) this.#sendToOne(seeds, syn);
  }

  /** Sends a message made by `synFor` to a few suspects. */
  probeSuspects({ suspect }: PeerLists, synFor: (address: string) => GossipMessage): void {
    const left = [...suspect];
    for (let probes = 0; probes < PROBES_MAX && left.length > 0; probes++) {
      const [address] = left.splice(this.#random.below(left.length), 1);
      this.#links.send(address!, synFor(address!));
    }
  }

  /** Sends this node's heartbeat to its monitors, after replacing those that aren't live any more. */
  sendHeartbeats({ live }: PeerLists, isLive: (address: string) => boolean, heartbeat: GossipMessage): void {
    const monitors = this.#monitors;
    for (const monitor of monitors) if (!isLive(monitor)) monitors.delete(monitor);
    let attempts = ATTEMPTS_MAX * MONITORS;
    while (attempts-- > 0 && monitors.size < MONITORS && live.length > 0) {
      monitors.add(live[this.#random.below(live.length)]!);
    }
    for (const monitor of monitors) if (!this.#links.send(monitor, heartbeat)) monitors.delete(monitor);
  }

  /** Sends to a random one of `addresses` whose link is up. Returns its address. */
  #sendToOne(addresses: readonly string[], message: GossipMessage): string | undefined {
    for (let attempts = Math.min(ATTEMPTS_MAX, addresses.length); attempts > 0; attempts--) {
      const address = addresses[this.#random.below(addresses.length)]!;
      if (this.#links.send(address, message)) return address;
    }
    return undefined;
  }
}
