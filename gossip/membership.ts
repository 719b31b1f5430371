/**
 * Which nodes are members of the cluster, and which of them are down. Membership decides; the node acts on it through
 * MembershipObserver.
 *
 *     alive   -> suspect     phi above half of the threshold
 *     suspect -> down        phi above the threshold
 *     any     -> alive       a newer heartbeat, or a byte over its link
 *     any     -> down        a peer reports it as down, and no newer version is known here
 *     any     -> left        it announced LEAVING
 *     down, left -> forgotten    after a timeout
 *
 * Peers share what they detect, as in SWIM (Das et al., "SWIM: scalable weakly-consistent infection-style process group
 * membership protocol", 2002). A report "down at version v" is refuted by any version above v, so the triple
 * (generation, version, is down) only grows, and all nodes converge whatever the order of the messages.
 *
 * A node that is down keeps its tokens; one that left loses them at once. A forgotten node leaves a tombstone, so that
 * an old copy of its state doesn't bring it back. The nodes that it had replaced are forgotten with it.
 */
import { isRival, type Standing } from "../core/contracts/gossip_port.ts";
import type { Clock } from "../core/system/clock.ts";
import type { Logger } from "../core/system/logger.ts";
import { type NodeState, readState } from "../core/contracts/node_state.ts";
import { isContact, type NodeDescription } from "../core/ring/topology.ts";
import { addressOf } from "../core/system/transport.ts";
import type { Digest } from "./digest.ts";
import { ApplicationState, type EndpointState, maxVersion, Status, valueOf } from "./endpoint_state.ts";
import type { FailureDetector } from "./failure_detector.ts";
import { toNodeDescription } from "./node_description.ts";
import type { PeerLists } from "./peer_selector.ts";
import type { RackClaim } from "./rack_workers.ts";
import { type RingObserver, RingPublisher } from "./ring_publisher.ts";

export const Liveness = { Alive: "alive", Suspect: "suspect", Down: "down", Left: "left" } as const;
export type Liveness = typeof Liveness[keyof typeof Liveness];

/** Receives membership events. Its methods must not throw. */
export interface MembershipObserver extends RingObserver {
  /** The node went down, or is up again. No request waits for a node that is down. */
  onDown(address: string, down: boolean): void;
  /** The node announced this state. */
  onState(address: string, state: NodeState): void;
  onForgotten(address: string): void;
  /** The node has just started, so its links should be retried now instead of after their backoff. */
  onStarted(address: string): void;
  /** Looks up in the roster the standing of a node that claims this place with the member id `id`. */
  standingOf?(node: NodeDescription, id: string | undefined): Standing;
  /** True if the member that holds this place is connected. Links detect a failure much sooner than gossip. */
  isRunning?(node: NodeDescription): boolean;
}

export interface MembershipOptions {
  readonly self: NodeDescription;
  readonly generation: number;
  /** The nodes of `dyn_seeds`. They are in the ring until gossip reports them or a node replaces them. */
  readonly seeds: readonly NodeDescription[];
  /** The other workers of this machine. They are always among the seeds. */
  readonly siblings?: readonly NodeDescription[] | undefined;
  /** A digest of the workers that this node expects in its rack (rack_workers.ts). */
  readonly rackWorkers?: string | undefined;
  /** How long a node can be down before it is forgotten; 0 for never. */
  readonly forgetAfterMs: number;
  /** How long the state of a node that left is kept, so that gossip carries it to all nodes. */
  readonly keepLeftMs: number;
}

export interface MembershipParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly detector: FailureDetector;
  readonly observer: MembershipObserver;
  /** When the link to this address last delivered a byte, monotonic ms; -Infinity if it isn't up. */
  readonly lastReceivedAt: (address: string) => number;
}

interface Member {
  readonly address: string;
  state: EndpointState;
  /** Undefined if it left, or announced an invalid rack, datacenter or token. */
  node: NodeDescription | undefined;
  liveness: Liveness;
  /** Monotonic ms of the last change of `liveness`. */
  livenessSince: number;
  /** While alive: no check is needed before this time, monotonic ms. */
  nextCheckAt: number;
  /** While down: the version at which it was down. A higher one proves that it is alive. */
  downVersion: number;
}

/** What remains of a forgotten node: states up to this version are ignored until `expiresAt`. */
interface Tombstone {
  readonly generation: number;
  readonly version: number;
  readonly expiresAt: number;
}

const TOMBSTONES_MAX = 4096;

export class Membership {
  /** The member id that this node announces. */
  ownId: string | undefined;
  readonly #options: MembershipOptions;
  readonly #parts: MembershipParts;
  readonly #address: string;
  readonly #members = new Map<string, Member>();
  readonly #down = new Set<string>();
  readonly #tombstones = new Map<string, Tombstone>();
  #seeds: readonly NodeDescription[] = [];
  /** The seeds whose state isn't known through gossip yet, by address. */
  #unconfirmedSeeds = new Map<string, NodeDescription>();
  #generation: number;
  #isJoining = true;
  /** Something changed since the ring was computed. */
  #isRingStale = false;
  readonly #ring: RingPublisher;

  constructor(options: MembershipOptions, parts: MembershipParts) {
    this.#options = options;
    this.#parts = parts;
    this.#address = addressOf(options.self);
    this.#generation = options.generation;
    this.#ring = new RingPublisher(options.self, parts.logger, parts.observer);
    this.resetSeeds(options.seeds);
  }

  /**
   * Replaces the seeds before gossip starts. The node builds its first ring from the same seeds, so nothing is
   * published.
   */
  resetSeeds(seeds: readonly NodeDescription[]): void {
    this.#setSeeds(seeds);
    this.#ring.reset([...this.#unconfirmedSeeds.values()]);
  }

  /** Replaces the seeds while gossip runs. Nodes known through gossip stay members, listed or not. */
  updateSeeds(seeds: readonly NodeDescription[]): void {
    this.#setSeeds(seeds);
    this.#isRingStale = true;
    this.publishRing();
  }

  #setSeeds(seeds: readonly NodeDescription[]): void {
    const others = seeds.filter((seed) => addressOf(seed) !== this.#address && !this.#isSibling(addressOf(seed)));
    this.#seeds = [...this.#options.siblings ?? [], ...others];
    this.#unconfirmedSeeds = new Map();
    for (const seed of this.#seeds) {
      const address = addressOf(seed);
      if (!this.#members.has(address) && !this.#tombstones.has(address)) this.#unconfirmedSeeds.set(address, seed);
    }
  }

  /**
   * This node has learned the ring: from now on a difference is a change of the cluster, and logged with its effect on
   * the data.
   */
  onJoined(): void {
    this.#ring.logsMissingData = true;
    this.#isJoining = false;
    this.#isRingStale = true;
  }
  /** Why this node is excluded from the ring: it disagrees with its rack about the workers. Otherwise undefined. */
  get contradiction(): string | undefined {
    return this.#ring.contradiction;
  }

  /** The addresses of the seeds. Only this machine's first worker is included, so remote seeds are tried often. */
  get seeds(): readonly string[] {
    const siblings = this.#options.siblings ?? [];
    return this.#seeds.filter((seed) => seed.worker === 1 || !siblings.includes(seed)).map(addressOf);
  }
  /** True if there are seeds on other machines, but gossip has so far reported only this machine's workers. */
  get knowsOnlySiblings(): boolean {
    const isSibling = (address: string) => this.#isSibling(address);
    return !this.seeds.every(isSibling) && this.#members.keys().every(isSibling);
  }
  #isSibling(address: string): boolean {
    return this.#options.siblings?.some((sibling) => addressOf(sibling) === address) === true;
  }

  /** Undefined for a node that isn't known through gossip. */
  livenessOf(address: string): Liveness | undefined {
    return this.#members.get(address)?.liveness;
  }
  /** True for a node that is alive or suspect. */
  isLive(address: string): boolean {
    const liveness = this.livenessOf(address);
    return liveness === Liveness.Alive || liveness === Liveness.Suspect;
  }
  peerLists(): PeerLists {
    const live: string[] = [];
    const suspect: string[] = [];
    for (const { address, liveness } of this.#members.values()) {
      if (liveness === Liveness.Alive || liveness === Liveness.Suspect) live.push(address);
      if (liveness === Liveness.Suspect) suspect.push(address);
    }
    return { live, suspect, down: [...this.#down] };
  }
  /** The version at which this node is down; undefined if it isn't down. */
  downDigest(address: string): Digest | undefined {
    // The set makes the usual case cheap: this is called for every node in every message.
    if (!this.#down.has(address)) return undefined;
    const member = this.#members.get(address)!;
    return { address, generation: member.state.generation, version: member.downVersion };
  }

  /** False for an old state of a forgotten node. */
  accepts({ address, generation, version }: Digest): boolean {
    const tombstone = this.#tombstones.get(address);
    if (tombstone === undefined) return true;
    const isNewer = generation > tombstone.generation ||
      (generation === tombstone.generation && version > tombstone.version);
    if (!isNewer && this.#parts.clock.now() < tombstone.expiresAt) return false;
    this.#tombstones.delete(address);
    return true;
  }

  /** This node's own generation was raised. */
  onOwnGeneration(generation: number): void {
    this.#generation = generation;
    this.#isRingStale = true;
  }

  /** Called when the roster, and so the standing of some nodes, may have changed. */
  onRoster(ownId: string): void {
    this.ownId = ownId;
    this.#isRingStale = true;
    if (!this.#isJoining) this.publishRing();
  }

  /** A newer state of a node arrived. Returns true if the node was down and is up again. */
  onState(address: string, state: EndpointState): boolean {
    const { clock, detector, logger, observer } = this.#parts;
    const now = clock.now();
    const known = this.#members.get(address);
    this.#unconfirmedSeeds.delete(address);
    const member: Member = known ?? {
      address,
      state,
      node: undefined,
      liveness: Liveness.Alive,
      livenessSince: now,
      nextCheckAt: now,
      downVersion: 0,
    };
    const previous = member.state;
    const wasDown = member.liveness === Liveness.Down;
    member.state = state;
    if (known === undefined) this.#members.set(address, member);
    const isRestarted = previous.generation !== state.generation;
    if (isRestarted) logger.notice("node {peer} restarted", { peer: address });
    const isLeaving = valueOf(state, ApplicationState.Status) === Status.Leaving;
    if (isLeaving) {
      if (member.liveness !== Liveness.Left) this.#markLeft(member, now);
    } else if (isRestarted || !wasDown || maxVersion(state) > member.downVersion) {
      if (isRestarted || wasDown) detector.onRecovery(address, now);
      else detector.onHeartbeat(address, now);
      member.nextCheckAt = detector.suspectAt(address, now);
      if (member.liveness !== Liveness.Alive) this.#markAlive(member, now, "its heartbeats arrive again");
      if (isRestarted || known === undefined) observer.onStarted(address);
    }
    const isUpAgain = wasDown && member.liveness !== Liveness.Down;
    if (known !== undefined && previous.values === state.values && !isRestarted) return isUpAgain;
    observer.onState(address, readState(valueOf(state, ApplicationState.Status)));
    member.node = isLeaving ? undefined : toNodeDescription(address, state);
    if (member.node === undefined && member.liveness !== Liveness.Left) {
      logger.warn("node {peer} announces an invalid rack, datacenter or token; it isn't added to the ring", {
        peer: address,
      });
    }
    this.#isRingStale = true;
    return isUpAgain;
  }

  /**
   * A peer reports that a node is down. Returns true if that is new. The report is ignored if a newer version is known
   * here, or if the node's link delivered a byte within the second half of the time that the detection took.
   */
  onDownReport({ address, generation, version }: Digest): boolean {
    const { clock, detector, lastReceivedAt, logger } = this.#parts;
    const member = this.#members.get(address);
    if (member === undefined || member.liveness === Liveness.Left) return false;
    if (member.state.generation !== generation || maxVersion(member.state) > version) return false;
    if (member.liveness === Liveness.Down) {
      if (version <= member.downVersion) return false;
      member.downVersion = version;
      return true;
    }
    const now = clock.now();
    if (now - lastReceivedAt(address) < detector.detectionMs / 2) return false;
    this.#markDown(member, version, now);
    logger.warn(`${subjectOf(member)} is down: reported by other nodes`, { peer: address, ...rackOf(member) });
    return true;
  }

  /** Updates the liveness of all members. Must be called every round. Returns the addresses of those that went down. */
  checkPeers(): string[] {
    const { clock, detector, lastReceivedAt, logger } = this.#parts;
    const now = clock.now();
    detector.tick(now);
    const { keepLeftMs } = this.#options;
    const wentDown: string[] = [];
    for (const member of this.#members.values()) {
      const { address, liveness, livenessSince } = member;
      if (liveness === Liveness.Alive && now < member.nextCheckAt) continue;
      if (liveness === Liveness.Left) {
        if (now - livenessSince >= keepLeftMs) this.#forget(member, now);
        continue;
      }
      const receivedAt = lastReceivedAt(address);
      if (liveness === Liveness.Down) {
        this.#checkDown(member, receivedAt, now);
        continue;
      }
      const phi = detector.phi(address, now, receivedAt);
      if (phi > detector.threshold) {
        this.#markDown(member, maxVersion(member.state), now);
        const metadata = { peer: address, phi: phi.toFixed(1), ...rackOf(member) };
        logger.warn(`${subjectOf(member)} is down: no heartbeats (phi {phi})`, metadata);
        wentDown.push(address);
      } else if (phi > detector.suspectThreshold) this.#setLiveness(member, Liveness.Suspect, now);
      else {
        this.#setLiveness(member, Liveness.Alive, now);
        member.nextCheckAt = detector.suspectAt(address, now, receivedAt);
      }
    }
    this.publishRing();
    return wentDown;
  }

  #checkDown(member: Member, receivedAt: number, now: number): void {
    const { detector, logger } = this.#parts;
    const { forgetAfterMs } = this.#options;
    const downMs = now - member.livenessSince;
    if (receivedAt > member.livenessSince) {
      detector.onRecovery(member.address, now);
      this.#markAlive(member, now, "it answers again");
    } else if (this.#ring.leftOut.has(member.address)) {
      // Otherwise the excluded node would regain its tokens when the rest of its rack leaves.
      this.#forget(member, now);
    } else if (forgetAfterMs > 0 && downMs >= forgetAfterMs) {
      const metadata = { peer: member.address, ms: Math.round(downMs), ...rackOf(member) };
      logger.error(
        `${subjectOf(member)} was down for {ms} ms and is removed from the ring (gos_forget_after)`,
        metadata,
      );
      this.#forget(member, now);
    }
  }

  /**
   * Computes the ring if something changed. The caller applies a whole message first, so that one message makes one
   * ring.
   */
  publishRing(): void {
    if (!this.#isRingStale) return;
    this.#isRingStale = false;
    const { self, rackWorkers } = this.#options;
    const { standingOf, isRunning } = this.#parts.observer;
    const standing = standingOf?.(self, this.ownId);
    const candidates: RackClaim[] = [
      { node: self, generation: this.#generation, rackWorkers, isJoining: this.#isJoining, standing },
    ];
    for (const seed of this.#unconfirmedSeeds.values()) candidates.push({ node: seed, generation: 0 });
    for (const { node, state, liveness } of this.#members.values()) {
      if (node === undefined) continue;
      const standing = standingOf?.(node, valueOf(state, ApplicationState.MemberId));
      // Skip a replaced node whose successor has left the ring, or it would regain its tokens.
      if (standing === "replaced" && standingOf!(node, "") === "unlisted") continue;
      candidates.push({
        node,
        generation: state.generation,
        rackWorkers: valueOf(state, ApplicationState.RackWorkers),
        standing,
        isDown: liveness === Liveness.Down,
        isJoining: valueOf(state, ApplicationState.Status) === Status.Joining,
      });
    }
    // While a node asks for the place of a member, the ring also depends on the links.
    this.#isRingStale = candidates.some(({ standing, isDown }) => isRival(standing) && !isDown);
    const claims = this.#isRingStale
      ? candidates.map((one) => ({ ...one, isRunning: isRunning!(one.node) }))
      : candidates;
    this.#ring.update(claims, this.#seeds);
  }

  #setLiveness(member: Member, liveness: Liveness, now: number): void {
    if (member.liveness === liveness) return;
    if (member.liveness === Liveness.Down || liveness === Liveness.Down) this.#isRingStale = true;
    member.liveness = liveness;
    member.livenessSince = now;
    if (liveness === Liveness.Down) this.#down.add(member.address);
    else this.#down.delete(member.address);
  }

  #markDown(member: Member, version: number, now: number): void {
    this.#setLiveness(member, Liveness.Down, now);
    member.downVersion = version;
    this.#parts.observer.onDown(member.address, true);
  }

  #markAlive(member: Member, now: number, reason: string): void {
    const wasDown = member.liveness === Liveness.Down;
    this.#setLiveness(member, Liveness.Alive, now);
    if (!wasDown) return;
    const metadata = { peer: member.address, reason, ...rackOf(member) };
    this.#parts.logger.notice(`${subjectOf(member)} is up: {reason}`, metadata);
    this.#parts.observer.onDown(member.address, false);
  }

  #markLeft(member: Member, now: number): void {
    const wasDown = member.liveness === Liveness.Down;
    this.#setLiveness(member, Liveness.Left, now);
    this.#parts.logger.notice(`${subjectOf(member)} left the cluster`, { peer: member.address, ...rackOf(member) });
    if (wasDown) this.#parts.observer.onDown(member.address, false);
    this.#forgetReplaced(member, now);
  }

  /**
   * Forgets the nodes that a departing member had replaced, which would otherwise regain their tokens. A node that is
   * still running reappears with its next heartbeat.
   */
  #forgetReplaced({ node: successor, state: { generation } }: Member, now: number): void {
    if (successor === undefined) return;
    const isReplaced = (node: NodeDescription | undefined) =>
      node?.datacenter === successor.datacenter && node.rack === successor.rack && !isContact(node) &&
      node.tokens.every((token) => successor.tokens.includes(token));
    for (const [address, seed] of this.#unconfirmedSeeds) {
      if (!isReplaced(seed)) continue;
      this.#unconfirmedSeeds.delete(address);
      this.#bury(address, 0, 0, now);
    }
    for (const other of this.#members.values()) {
      if (other.state.generation < generation && isReplaced(other.node)) this.#forget(other, now);
    }
  }
  #bury(address: string, generation: number, version: number, now: number): void {
    const { keepLeftMs, forgetAfterMs } = this.#options;
    if (this.#tombstones.size >= TOMBSTONES_MAX) this.#tombstones.delete(this.#tombstones.keys().next().value!);
    this.#tombstones.set(address, { generation, version, expiresAt: now + Math.max(keepLeftMs, forgetAfterMs) });
  }

  #forget(member: Member, now: number): void {
    const { address, state, liveness, downVersion } = member;
    const { detector, observer } = this.#parts;
    this.#members.delete(address);
    this.#down.delete(address);
    const version = liveness === Liveness.Down ? Math.max(maxVersion(state), downVersion) : maxVersion(state);
    this.#bury(address, state.generation, version, now);
    if (!this.#ring.leftOut.has(address)) this.#forgetReplaced(member, now);
    detector.remove(address);
    observer.onForgotten(address);
    if (liveness === Liveness.Down) observer.onDown(address, false);
    observer.onState(address, Status.Normal);
    this.#isRingStale = true;
  }
}

/** The part of a log template that names a node. `rackOf` supplies its fields. */
function subjectOf({ node }: Member): string {
  return node === undefined ? "node {peer}" : "node {peer} ({datacenter}/{rack})";
}
function rackOf({ node }: Member): { readonly rack?: string; readonly datacenter?: string } {
  return node === undefined ? {} : { rack: node.rack, datacenter: node.datacenter };
}
