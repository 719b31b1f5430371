/**
 * Gossip rounds: nodes exchange endpoint states with random peers until all know the same.
 *
 *     every interval:   heartbeat  -->  monitors         (peer_selector.ts)
 *                       syn        -->  a live peer      then ack and ack2 (digest.ts)
 *
 * The size of a message doesn't grow with the cluster. A syn carries at most DIGESTS_MAX digests. In a larger cluster
 * it carries those of suspects and of recent changes first, so changes still reach all nodes in O(log n) rounds; the
 * rest is one range of the sorted addresses, the next range in the next round. Within the range both sides find
 * everything that either misses, nodes unknown to the sender included.
 *
 * Reports of nodes that are down travel in the same messages (membership.ts).
 *
 * No I/O here: messages leave through GossipLinks and arrive through `receive`.
 */
import { assert } from "../core/lib/assert.ts";
import type { Clock } from "../core/system/clock.ts";
import type { Logger } from "../core/system/logger.ts";
import type { NodeState } from "../core/contracts/node_state.ts";
import type { Random } from "../core/system/random.ts";
import { apply, type Delta, type Digest, digestOf, reconcile } from "./digest.ts";
import {
  ApplicationState,
  changesSince,
  type EndpointState,
  type EndpointStates,
  maxVersion,
  Status,
  type VersionedValue,
} from "./endpoint_state.ts";
import type { Membership } from "./membership.ts";
import { deltaBytes, digestBytes, DOWN_MAX, GossipKind, type GossipMessage } from "./messages.ts";
import { parseAddress } from "./node_description.ts";
import { type GossipLinks, PeerSelector } from "./peer_selector.ts";
import { RecentChanges } from "./recent_changes.ts";
import { type AddressRange, SortedAddresses } from "./sorted_addresses.ts";

export interface GossiperOptions {
  readonly cluster: string;
  readonly address: string;
  readonly generation: number;
  readonly values: ReadonlyMap<number, VersionedValue>;
}

export interface GossiperParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly links: GossipLinks;
  readonly membership: Membership;
}

/** Digests in one syn. In a cluster up to this size, every syn covers all nodes. */
export const DIGESTS_MAX = 128;
const DIGESTS_BYTES_MAX = 16 * 1024;
const MESSAGE_BYTES_MAX = 48 * 1024;
/** More nodes than any cluster has. Bounds the memory that forged messages can take. */
const NODES_MAX = 4096;
/** A generation further ahead of this node's clock is rejected: no restart could ever exceed it. */
const CLOCK_SKEW_MS_MAX = 365 * 24 * 3600 * 1000;
/** Recently changed nodes that an ack includes although the syn didn't mention them. */
const UNREQUESTED_MAX = 16;
/** Shares of a syn's digests: for suspects, and for suspects and recent changes together. */
const SUSPECTS_SHARE = 0.25;
const PRIORITY_SHARE = 0.5;
/** Added to the version of a dead node's status: other nodes may have seen later heartbeats than this one. */
const UNHEARD_VERSIONS = 100;

export class Gossiper {
  readonly #options: GossiperOptions;
  readonly #parts: GossiperParts;
  readonly #states = new Map<string, EndpointState>();
  /** The keys of `#states`. */
  readonly #addresses = new SortedAddresses();
  /** Where the next syn's range starts. Nodes start at their own address, so that their ranges differ. */
  #rangeStart: string;
  readonly #recentChanges = new RecentChanges();
  readonly #peerSelector: PeerSelector;
  /** The highest version of this node's own state. */
  #version: number;
  /** The highest version at which a peer reported this node as down. */
  #reportedDownVersion = 0;
  /** True once this node knows at least as many nodes as a peer that has answered it. */
  joined = false;

  constructor(options: GossiperOptions, parts: GossiperParts) {
    this.#options = options;
    this.#parts = parts;
    this.#peerSelector = new PeerSelector(parts.links, parts.random);
    const { address, generation, values } = options;
    const own = { generation, heartbeat: 0, values };
    this.#version = maxVersion(own);
    this.#states.set(address, own);
    this.#addresses.add(address);
    this.#rangeStart = address;
  }

  /** All known states, this node's own included. */
  get states(): EndpointStates {
    return this.#states;
  }

  /** Runs one round. Must be called every interval. */
  round(): void {
    this.#lowerGeneration();
    const { address } = this.#options;
    const { membership } = this.#parts;
    assert(this.#addresses.size === this.#states.size, "the sorted addresses are the keys of the endpoint states");
    const own = { ...this.#states.get(address)!, heartbeat: ++this.#version };
    this.#states.set(address, own);
    for (const down of membership.checkPeers()) this.#markChanged(down);
    const peers = membership.peerLists();
    const syn = this.#makeSyn(peers.suspect);
    this.#peerSelector.sendHeartbeats(peers, (peer) => membership.isLive(peer), this.#makeHeartbeat(own));
    this.#peerSelector.gossip(peers, membership.seeds, syn);
    this.#peerSelector.probeSuspects(peers, (suspect) => {
      const digests = [address, suspect].map((one) => digestOf(one, this.#states.get(one)!));
      return this.#makeMessage(GossipKind.Syn, { digests });
    });
    this.#recentChanges.endRound();
  }

  /** Announces this node's state to all live peers at once; gossip carries it to the rest. */
  announceState(value: NodeState): void {
    this.announce(ApplicationState.Status, value);
  }
  /** Changes an application state of this node, and tells all live nodes at once. */
  announce(key: number, value: string): void {
    const { address } = this.#options;
    const { membership, links } = this.#parts;
    const own = this.#states.get(address)!;
    const state = { ...own, values: new Map(own.values).set(key, { version: ++this.#version, value }) };
    this.#states.set(address, state);
    const message = this.#makeMessage(GossipKind.Ack2, { deltas: [{ address, since: 0, state }] });
    for (const peer of membership.peerLists().live) links.send(peer, message);
  }

  /**
   * Announces LEAVING on behalf of a node that is down. If that node is restarted, it rejoins. Returns false if the
   * address is unknown.
   */
  announceLeft(address: string): boolean {
    const { membership, links } = this.#parts;
    // A member in the cluster map may have been down since the whole cluster restarted, so gossip has no state for it.
    // Generation 1 is lower than that of its next start.
    const unheard = membership.seeds.includes(address) ? { generation: 1, heartbeat: 0, values: new Map() } : undefined;
    const known = this.#states.get(address) ?? unheard;
    if (known === undefined) return false;
    const version = Math.max(maxVersion(known), membership.downDigest(address)?.version ?? 0) + UNHEARD_VERSIONS;
    const values = new Map(known.values).set(ApplicationState.Status, { version, value: Status.Leaving });
    const delta = { address, since: 0, state: { ...known, values } };
    this.#applyDelta(delta);
    membership.publishRing();
    const message = this.#makeMessage(GossipKind.Ack2, { deltas: [delta] });
    for (const peer of membership.peerLists().live) links.send(peer, message);
    return true;
  }

  /** Handles a message from a peer. `answer` sends back to it. */
  receive(message: GossipMessage, answer: (message: GossipMessage) => void): void {
    const { address, cluster } = this.#options;
    if (message.from === address) return;
    if (message.cluster !== cluster) {
      return this.#parts.logger.warn("gossip from {peer} ignored: its pool is {pool}, this node's is {own}", {
        peer: message.from,
        pool: message.cluster,
        own: cluster,
      });
    }
    const { membership } = this.#parts;
    for (const delta of message.deltas) this.#applyDelta(delta);
    for (const digest of message.down) this.#onDownReport(digest);
    membership.publishRing();
    if (message.kind === GossipKind.Ack2) return;
    const digests = message.digests.filter((digest) =>
      digest.address === address
        ? !this.#raiseGeneration(digest)
        : this.#states.has(digest.address) || membership.accepts(digest)
    );
    const { requests, deltas } = reconcile(this.#states, digests);
    if (message.kind === GossipKind.Ack) {
      if (this.#states.size >= message.knownNodes) this.joined = true;
      if (deltas.length > 0) answer(this.#makeMessage(GossipKind.Ack2, { deltas }));
      return;
    }
    const mentioned = new Set(message.digests.map((digest) => digest.address));
    for (const missing of this.#findMissing(mentioned, message.range)) {
      deltas.push({ address: missing, since: 0, state: this.#states.get(missing)! });
    }
    answer(this.#makeMessage(GossipKind.Ack, { digests: requests, deltas, reportDown: mentioned }));
  }

  /** Drops the state of a node that Membership has forgotten. */
  forget(address: string): void {
    this.#states.delete(address);
    this.#recentChanges.delete(address);
    this.#addresses.delete(address);
  }

  #applyDelta(delta: Delta): void {
    const { address, state: received } = delta;
    if (address === this.#options.address) return;
    const known = this.#states.get(address);
    if (known?.generation !== received.generation && !this.#acceptsGeneration(address, received, known)) return;
    const state = apply(known, delta);
    if (state === undefined || state === known) return;
    this.#states.set(address, state);
    if (known === undefined) this.#addresses.add(address);
    // While joining, the next syn asks for the nodes after the ones just learned.
    if (known === undefined && !this.joined) this.#rangeStart = address;
    const isUpAgain = this.#parts.membership.onState(address, state);
    if (isUpAgain || known?.values !== state.values || known.generation !== state.generation) {
      this.#markChanged(address);
    }
  }

  /** Validates the first state of an unknown or restarted node. */
  #acceptsGeneration(address: string, received: EndpointState, known: EndpointState | undefined): boolean {
    const { membership, clock, logger } = this.#parts;
    if (known === undefined && !membership.accepts(digestOf(address, received))) return false;
    if (received.generation === 0 || parseAddress(address) === undefined) {
      logger.warn("gossip about {peer} ignored: expected host:port", { peer: JSON.stringify(address) });
    } else if (received.generation > clock.wall() + CLOCK_SKEW_MS_MAX) {
      logger.warn("gossip about {peer} ignored: its start time is over a year ahead; check its clock", {
        peer: address,
      });
    } else if (known === undefined && this.#states.size >= NODES_MAX) {
      logger.warn("gossip about {peer} ignored: {max} nodes are known already", { max: NODES_MAX, peer: address });
    } else return true;
    return false;
  }

  #onDownReport(digest: Digest): void {
    const { address } = this.#options;
    if (digest.address !== address) {
      if (this.#parts.membership.onDownReport(digest)) this.#markChanged(digest.address);
      return;
    }
    // The report is about this node, whose next heartbeats will refute it.
    const { generation } = this.#states.get(address)!;
    if (digest.generation !== generation || digest.version <= this.#reportedDownVersion) return;
    this.#reportedDownVersion = digest.version;
    this.#parts.logger.warn("other nodes reported this node as down: it was paused or unreachable");
  }

  #markChanged(address: string): void {
    this.#recentChanges.add(address, this.#states.size);
  }

  /**
   * Raises this node's generation above that of `digest`: the digest is from before a restart, when this node's clock
   * was ahead. Returns false if the generation is high enough.
   */
  #raiseGeneration({ generation }: Digest): boolean {
    const { address } = this.#options;
    const own = this.#states.get(address)!;
    if (generation <= own.generation || generation > this.#parts.clock.wall() + CLOCK_SKEW_MS_MAX) return false;
    this.#setGeneration(generation + 1);
    return true;
  }
  /** A node takes its generation before it knows the cluster's time, and the others reject one that is far ahead. */
  #lowerGeneration(): void {
    const time = Math.floor(this.#parts.clock.wall());
    if (this.#states.get(this.#options.address)!.generation > time + CLOCK_SKEW_MS_MAX) this.#setGeneration(time);
  }
  #setGeneration(generation: number): void {
    const { address } = this.#options;
    this.#states.set(address, { ...this.#states.get(address)!, generation });
    this.#parts.membership.onOwnGeneration(generation);
  }

  /** Digests of this node, of suspects, of recently changed nodes, and of the next range of addresses. */
  #makeSyn(suspects: readonly string[]): GossipMessage {
    const digests = new Map<string, Digest>();
    let bytes = 0;
    /** False if `share` of the message is full. */
    const add = (address: string, share: number): boolean => {
      if (digests.has(address)) return true;
      if (digests.size >= DIGESTS_MAX * share || bytes >= DIGESTS_BYTES_MAX * share) return false;
      const digest = digestOf(address, this.#states.get(address)!);
      digests.set(address, digest);
      bytes += digestBytes(digest);
      return true;
    };
    add(this.#options.address, 1);
    for (const suspect of suspects) if (!add(suspect, SUSPECTS_SHARE)) break;
    for (const address of this.#recentChanges.latestFirst()) if (!add(address, PRIORITY_SHARE)) break;
    const after = this.#rangeStart;
    for (const address of this.#addresses.startingAfter(after)) {
      if (!add(address, 1)) break;
      this.#rangeStart = address;
    }
    const range = { after, upTo: this.#rangeStart };
    return this.#makeMessage(GossipKind.Syn, { digests: [...digests.values()], range, reportDown: digests.keys() });
  }

  /**
   * Nodes that the sender of a syn may not know: all in its range, and the latest changes, except those it mentioned.
   */
  #findMissing(mentioned: ReadonlySet<string>, range: AddressRange | undefined): Set<string> {
    const changed = this.#recentChanges.latestFirst().slice(0, UNREQUESTED_MAX);
    const inRange = range === undefined ? [] : this.#addresses.inRange(range);
    return new Set([...changed, ...inRange].filter((address) => !mentioned.has(address)));
  }

  /** This node's heartbeat without its other values, which the receivers know. */
  #makeHeartbeat(own: EndpointState): GossipMessage {
    const { address } = this.#options;
    const since = maxVersion({ ...own, heartbeat: 0 });
    return this.#makeMessage(GossipKind.Ack2, { deltas: [{ address, since, state: changesSince(own, since) }] });
  }

  /** Recent changes; from a random start if they don't fit into one message, so that each is sent sometimes. */
  #recentChangesRotated(): string[] {
    const latest = this.#recentChanges.latestFirst();
    if (latest.length <= DOWN_MAX * PRIORITY_SHARE) return latest;
    const start = this.#parts.random.below(latest.length);
    return [...latest.slice(start), ...latest.slice(0, start)];
  }

  /** A message with as many of the deltas as fit, and with reports of nodes that are down. */
  #makeMessage(kind: GossipKind, parts: MessageParts): GossipMessage {
    const { cluster, address } = this.#options;
    const { digests = [], deltas = [], reportDown = [], range } = parts;
    const down = new Map<string, Digest>();
    let bytes = 0;
    const report = (node: string, max: number): void => {
      const digest = down.size < max ? this.#parts.membership.downDigest(node) : undefined;
      if (digest === undefined || down.has(node)) return;
      down.set(node, digest);
      bytes += digestBytes(digest);
    };
    for (const node of this.#recentChangesRotated()) report(node, DOWN_MAX * PRIORITY_SHARE);
    for (const node of reportDown) report(node, DOWN_MAX);
    for (const digest of digests) bytes += digestBytes(digest);
    const fitting: Delta[] = [];
    for (const delta of deltas) {
      const size = deltaBytes(delta);
      if (bytes + size > MESSAGE_BYTES_MAX) continue;
      bytes += size;
      fitting.push(delta);
      if (delta.since === 0) report(delta.address, DOWN_MAX);
    }
    const knownNodes = this.#states.size;
    return { kind, cluster, from: address, knownNodes, range, digests, deltas: fitting, down: [...down.values()] };
  }
}

interface MessageParts {
  readonly digests?: readonly Digest[];
  readonly deltas?: readonly Delta[];
  readonly range?: AddressRange;
  /** Nodes to report if they are down. Recent changes, and nodes whose whole state is sent, are always reported. */
  readonly reportDown?: Iterable<string>;
}
