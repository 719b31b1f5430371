/**
 * A handover moves keys before their owners give them up. It is needed when a change of the ring would leave a range
 * without a majority of complete replicas: always with one rack, with two, and if several racks change at once.
 *
 *     ring A            requests use the ring A, whatever the seeds say
 *     ring A, next B    the same, with logs. The next owners are learners: they get a copy, and each write
 *     ring B            when all learners are complete. The former owners then delete their copies
 *
 * Each step is a mode, to which all nodes change together (log_mode.ts). A single rack has logs only in the second one.
 * If the seeds change meanwhile, the nodes go back to the first.
 */
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import { isSamePlace, type Place, sharesToken, type Topology, type TopologyNode } from "../../ring/topology.ts";
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import { addressOf } from "../../system/transport.ts";
import { HeldRing } from "./held_ring.ts";
import { identityOf } from "./locations.ts";
import { type Announcement, describeRing, type Mode, Phase, ringId, type RingNode } from "./log_mode.ts";
import type { LogPeers } from "./log_peers.ts";
import { OwnKeys } from "./own_keys.ts";
import { changedRanges, haveSameDatacenters, isOneRack, keepsMajority } from "./ring_moves.ts";

/** The keys of a node that is down and out of the seeds are given up after this time; later if they were moving. */
const LOST_MS = 10_000;
const LOST_WHILE_MOVING_MS = 60_000;
/** What the nodes wait for is logged when it has lasted this long. */
const REPORT_MS = 3_000;

export interface HandoverParts {
  readonly clock: Pick<Clock, "now">;
  readonly logger: Logger;
  readonly peers: LogPeers;
  readonly datastore: LogDatastore | undefined;
  /** With gossip, a node that has just started may not know all others. So they leave only if they say so. */
  readonly hasGossip: boolean;
  update(): void;
}

/** The cluster as this node sees it. */
export interface RingState {
  readonly own: Announcement;
  /** The ring that requests use, and the one that they should use. */
  readonly topology: Topology;
  readonly known: Topology;
}

/** The change needs no handover. */
export const DIRECT = "direct";

/** The mode in which requests use this ring, and no keys move. */
export function modeWith(number: number, ring: readonly RingNode[]): Mode {
  return { number, phase: isOneRack(ring) ? Phase.None : Phase.Running, ring };
}

export class Handover {
  readonly held: HeldRing = new HeldRing();
  readonly ownKeys: OwnKeys;
  /** False while the node starts: the others may know better which ranges it has. */
  hasMetOthers = false;
  /** Why the ring doesn't change yet; undefined if there is no reason. */
  obstacle: string | undefined;
  readonly #parts: HandoverParts;
  #reportAt = Infinity;
  /** Since when owners are down that aren't in the seeds. */
  #downSince = new Map<string, number>();
  #hasNewKeys = false;

  constructor(parts: HandoverParts) {
    this.#parts = parts;
    this.ownKeys = new OwnKeys(parts.datastore, parts.clock, (areNew) => {
      this.#hasNewKeys ||= areNew;
      parts.update();
    });
  }

  /**
   * Without logs: returns the ring that requests have to use, or none for that of the seeds. `listed`: that one, with the
   * nodes that are leaving.
   */
  findHeld({ own, topology }: RingState, listed: Topology, isPossible: boolean): readonly RingNode[] {
    const { held, ownKeys } = this;
    const { peers } = this.#parts;
    const ring = describeRing(listed);
    const nodes = listed.nodes.filter(({ tokens }) => tokens.length > 0)
      .map((node) => ({ node, announcement: node.index === 0 ? own : peers.announcementOf(node) }));
    const hasNewKeys = this.#hasNewKeys;
    this.#hasNewKeys = false;
    if (!isPossible) return this.#release(ring);
    held.learn(nodes, own.mode.number);
    const isHeld = (node: Place) => held.nodes.some((other) => sharesToken(node, other));
    if (!isOneRack(ring)) {
      // Other rules cover these: a copy of the first rack, or a merge (log_mode.ts).
      const isCovered = held.nodes.length === 0 || (held.nodes.length === 1 && held.isOpen) ||
        !haveSameDatacenters(held.nodes, ring) ||
        nodes.some(({ node, announcement }) => !isHeld(node) && announcement?.handover?.hasOwnKeys === true);
      if (isCovered) return this.#release(ring);
    } else if (hasNewKeys && held.nodes.length === 0) held.add(describeRing(topology));
    else if (this.hasMetOthers) held.infer(nodes);
    if (isHeld(listed.local)) ownKeys.forget();
    else if (listed.nodes.length > 1 || peers.hasGuests) ownKeys.check();
    return held.nodes.length === 0 && ownKeys.exist === undefined ? held.presumed : held.used;
  }
  #release(ring: readonly RingNode[]): readonly RingNode[] {
    if (this.held.nodes.length > 0 && isOneRack(ring) && ringId(this.held.nodes) !== ringId(ring)) {
      this.#parts.logger.warn(
        "the ring changes without its keys: a node has an earlier version, or replication: leaderless",
        {},
      );
    }
    this.held.set([]);
    this.held.presume(ring);
    return [];
  }

  /** The next step towards the ring `known`; undefined if there is none yet. */
  nextMode(state: RingState, isPossible: boolean): Mode | typeof DIRECT | undefined {
    const step = this.#nextStep(state, isPossible);
    const obstacle = step instanceof Obstacle ? step.reason : undefined;
    const now = this.#parts.clock.now();
    if (obstacle !== this.obstacle) this.#reportAt = obstacle === undefined ? Infinity : now + REPORT_MS;
    this.obstacle = obstacle;
    if (now >= this.#reportAt) {
      this.#reportAt = Infinity;
      this.#parts.logger.warn("the ring doesn't change yet: {reason}", { reason: obstacle });
    }
    return step instanceof Obstacle ? undefined : step;
  }
  #nextStep(state: RingState, isPossible: boolean): Mode | typeof DIRECT | Obstacle | undefined {
    const { own, topology, known } = state;
    const { number, phase, ring, next } = own.mode;
    const modeOf = (ring: readonly RingNode[], next?: readonly RingNode[]): Mode =>
      next === undefined ? modeWith(number + 1, ring) : { number: number + 1, phase: Phase.Running, ring, next };
    if (!isPossible) return next === undefined ? DIRECT : modeOf(ring);
    if (ring.length === 0 || phase === Phase.Merging) return DIRECT;
    const target = describeRing(known);
    const said = (node: Place) =>
      (isSamePlace(node, topology.local) ? own : this.#parts.peers.presentAnnouncementOf(node))?.handover;
    const owners = topology.nodes.filter(({ tokens }) => tokens.length > 0);
    const leaving = owners.filter((node) => !target.some((other) => isSamePlace(node, other)));
    const down = leaving.filter((node) => said(node) === undefined);
    const downMs = this.#noteDown(down);
    if (next === undefined && ringId(topology.nodes) === own.ring) return phase === Phase.None ? undefined : DIRECT;
    const unknown = this.#parts.hasGossip && leaving.find((node) => said(node)?.isLeaving === false);
    if (unknown) return new Obstacle(unknown, "isn't known through gossip yet");

    const isComplete = (node: Place) => said(node)?.isComplete === true;
    if (next === undefined && phase === Phase.Running) {
      const ranges = changedRanges(ring, target);
      const isSafe = ranges.every((range) =>
        range.staying.some(isComplete) &&
        (down.length > 0 || keepsMajority(range, (node) => said(node)?.isComplete !== false))
      );
      if (isSafe || !haveSameDatacenters(ring, target)) return DIRECT;
    }
    const joining = known.nodes.filter((node) =>
      node.tokens.length > 0 && !owners.some((other) => isSamePlace(node, other))
    );
    const filled = phase === Phase.None && joining.find((node) => said(node)?.hasOwnKeys === true);
    if (filled) return new Obstacle(filled, "has keys of its own; expected an empty datastore");
    if (down.length > 0) {
      if (downMs < (next === undefined ? LOST_MS : LOST_WHILE_MOVING_MS)) {
        return new Obstacle(down[0]!, "is down, and has keys that no other node has");
      }
      const rest = ring.filter((node) => !down.some((other) => sharesToken(node, other)));
      return modeOf(rest.length > 0 && haveSameDatacenters(rest, ring) ? rest : target);
    }
    const isInterrupted = owners.some((node) => said(node)?.isInterrupted);
    if (next !== undefined && (isInterrupted || ringId(next) !== own.ring)) return modeOf(ring);

    const all = [...owners, ...joining];
    const absent = all.find((node) => said(node) === undefined);
    if (absent !== undefined) return new Obstacle(absent, "is down");
    if (next !== undefined) return all.every(isComplete) ? modeOf(target) : undefined;
    if (phase === Phase.Running) return modeOf(ring, target);
    const unready = all.find((node) => !isComplete(node)) ?? joining.find((node) => said(node)!.hasOwnKeys !== false);
    if (unready !== undefined) return new Obstacle(unready, "has an unavailable datastore");
    return ringId(ring) === ringId(topology.nodes) ? modeOf(ring, target) : undefined;
  }
  /** Returns for how long all of them have been down. */
  #noteDown(nodes: readonly TopologyNode[]): number {
    const now = this.#parts.clock.now();
    this.#downSince = new Map(nodes.map(identityOf).map((name) => [name, this.#downSince.get(name) ?? now]));
    return now - Math.max(...this.#downSince.values());
  }
}

class Obstacle {
  readonly reason: string;

  constructor(node: TopologyNode, problem: string) {
    this.reason = `${addressOf(node)} ${problem}`;
  }
}
