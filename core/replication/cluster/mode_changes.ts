/**
 * Decides when this node changes to another mode (log_mode.ts): when all other nodes that are up come to the same
 * result and are ready, or when they have changed while this one was away.
 */
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import { isSamePlace, type NodeDescription, type Place, sharesToken, type Topology } from "../../ring/topology.ts";
import { addressOf } from "../../system/transport.ts";
import { ProtocolLevel } from "../messages/protocol_level.ts";
import { DIRECT, Handover, type HandoverParts, modeWith } from "./handover.ts";
import {
  type Announcement,
  changeId,
  describeRing,
  findSource,
  fittingPhase,
  type Mode,
  Phase,
  ringId,
  type RingNode,
  topologyOf,
  withoutLeaving,
} from "./log_mode.ts";
import type { LogPeers } from "./log_peers.ts";
import { isOneRack } from "./ring_moves.ts";

/** Interval at which requests in flight are checked while a change is prepared, and when it is given up. */
const CHECK_MS = 5;
const PREPARE_MS_MAX = 1_000;
/** Until it is tried again; at least, if another node is ready. Without that, nodes could try it in turn forever. */
const PAUSE_MS = 5_000;
const PAUSE_MS_MIN = 2_000;

/** Longest wait of clients for a node that may have ended a handover. Then it counts as lost. */
const DOUBT_MS_MAX = 60_000;

/** Longest wait for a node that only forwards its clients' requests. */
const OUTSIDE_MS_MAX = 500;

/** Longest wait until all nodes know if they had keys when they started. Earlier versions never say it. */
const FRESH_MS_MAX = 3_000;

/** Clients wait so long for the first primaries. */
const RESUME_MS_MAX = 500;

export interface ModeParts extends HandoverParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: LogPeers;
  /** This node can use logs in the latest ring. */
  isPossible(): boolean;
  offersLog(): boolean;
  /** Its options and its datastore allow handovers. */
  readonly handsOver: boolean;
  isLeaving(): boolean;
  /** See HandoverState. */
  isComplete(): boolean;
  entered(): number;
  /** See Announcement. */
  hasAllKeys(): boolean;
  hasMerged(): boolean;
  cluster(): string | undefined;
  /** See Announcement. */
  isFresh(): boolean | undefined;
  /** When this process started, wall ms. */
  readonly startedAt: number;
  /** Makes the copies of all keys equal, with the value that most of them have. Returns false if that has failed. */
  repair(): Promise<boolean>;
  /** After a restart of the whole cluster: how to resume the logs that the datastore has stored. */
  storedMode(): Mode | undefined;
  /** Lets clients' next requests wait, or continue. */
  pauseClients(isPaused: boolean): void;
  /** No request of this node's clients is in flight. */
  isIdle(): boolean;
  /** Its replicas have what the others have. */
  isSettled(): boolean;
  /** Each key has a primary, or there are no logs. */
  hasPrimaries(): boolean;
  /** Calls `decide`, and announces what has changed. */
  update(): void;
  /** The mode and the topology have changed. */
  enter(transition: Transition): void;
}

export interface Transition {
  /** The former mode, and its ring. */
  readonly last: Mode;
  readonly before: Topology;
  /** No request is in flight, and the replicas that are up have the same data. */
  readonly isPrepared: boolean;
  /** The node whose keys the others copy, if logs start with one. */
  readonly source: Place | undefined;
}

/** A change that this node prepares. */
interface Change {
  readonly id: number;
  readonly since: number;
  /** False if other nodes want it, and this one only lets its clients wait: it leaves, or knows another ring. */
  isOwn: boolean;
  isIdle: boolean;
  isReady: boolean;
  /** It has waited for a node that may have made the change. */
  wasInDoubt: boolean;
}

/** The announcements of the nodes that a change waits for; undefined for one that has said nothing. */
interface Participants {
  readonly needed: readonly (Announcement | undefined)[];
  /** They have no keys that it concerns. */
  readonly outside: readonly Announcement[];
}

export class ModeChanges {
  mode: Mode = { number: 0, phase: Phase.None, ring: [] };
  /** The latest ring of the seeds, and that without the nodes that leave. */
  listed: Topology;
  known: Topology;
  /** The ring that requests use. */
  topology: Topology;
  readonly handover: Handover;
  readonly #parts: ModeParts;
  /** This node as its configuration describes it. */
  readonly #self: NodeDescription;
  /** Without logs, requests use these nodes. Empty: all of `listed`. */
  #held: readonly RingNode[] = [];
  /** What `topology` was made of. */
  #source: readonly unknown[] = [];
  #leaving = "";
  #isInterrupted = false;
  #change: Change | undefined;
  #notBefore = -Infinity;
  #isClosed = false;
  #cancelResume = () => {};
  #cancelCheck = () => {};
  #hasRepaired = false;
  /** Since when nodes have keys that may have to be merged. */
  #mergeSince = Infinity;
  #isRepairing = false;

  constructor(parts: ModeParts, known: Topology) {
    this.#parts = parts;
    this.listed = this.known = this.topology = known;
    this.#self = known.local;
    this.handover = new Handover(parts);
    this.handover.held.presume(describeRing(known));
  }
  close(): void {
    this.#isClosed = true;
    this.#cancelResume();
    this.#cancelCheck();
  }

  get announcement(): Announcement {
    const { peers, offersLog, hasMerged, isPossible } = this.#parts;
    return {
      offersLog: offersLog() && isPossible(),
      hasMerged: hasMerged(),
      hasRepaired: this.#hasRepaired,
      hasOutsider: peers.hasOutsider,
      ring: ringId(this.known.nodes),
      mode: this.mode,
      ready: this.#change?.isReady ? this.#change.id : 0,
      isFresh: this.#parts.isFresh(),
      level: ProtocolLevel.Current,
      hasAllKeys: this.#parts.hasAllKeys(),
      cluster: this.#parts.cluster(),
      handover: !this.handsOver ? undefined : {
        isLeaving: this.#parts.isLeaving(),
        hasOwnKeys: this.handover.ownKeys.exist,
        isComplete: this.#parts.isComplete(),
        isInterrupted: this.#isInterrupted,
        proposed: this.#change?.isOwn ? this.#change.id : 0,
        idle: this.#change?.isIdle ? this.#change.id : 0,
        entered: this.#parts.entered(),
      },
    };
  }
  /** This node takes part in handovers. It can't if another one has taken its place. */
  get handsOver(): boolean {
    return this.#parts.handsOver && !this.#isDisplaced;
  }
  get #isDisplaced(): boolean {
    const { local, nodes } = this.listed;
    if (isSamePlace(local, this.#self)) return false;
    return local.tokens.length > 0 || nodes.some((node) => sharesToken(node, this.#self));
  }
  /** All nodes do. */
  get canHandOver(): boolean {
    return this.handsOver && this.#parts.peers.allHandOver;
  }

  /** The seeds have changed. */
  list(listed: Topology): void {
    this.listed = this.known = listed;
    this.#leaving = "";
  }
  /** Finds the rings that requests use, and should use. To be called before `decide`. */
  updateRings(): void {
    const { peers, isLeaving } = this.#parts;
    const { listed, handover, canHandOver } = this;
    const leaving = listed.nodes.filter((node) =>
      canHandOver && (node.index === 0 ? isLeaving() : peers.announcementOf(node)?.handover?.isLeaving)
    );
    const indexes = leaving.map(({ index }) => index).join();
    if (indexes !== this.#leaving) this.known = withoutLeaving(listed, (node) => leaving.includes(node));
    this.#leaving = indexes;
    if (this.mode.phase === Phase.None) {
      this.#held = handover.findHeld(this.#state, listed, canHandOver);
      const ring = handover.held.nodes;
      if (ring !== this.mode.ring && ring.length + this.mode.ring.length > 0) this.mode = { ...this.mode, ring };
    }
    // The logs of a displaced node know the other one by this one's number.
    if (this.mode.phase === Phase.None || !this.#isDisplaced) this.#updateTopology();
  }
  get #state() {
    return { own: this.announcement, topology: this.topology, known: this.known };
  }
  #updateTopology(): void {
    const { listed, known, mode: { phase, next } } = this;
    const ring = phase === Phase.None ? this.#held : this.mode.ring;
    const source = [listed, known, phase, ringId(ring), next];
    if (source.every((part, i) => part === this.#source[i])) return;
    this.#source = source;
    const isKnown = next === undefined && ringId(ring) === ringId(known.nodes);
    const self = this.#isDisplaced ? listed.local : this.#self;
    const topology = ring.length === 0 ? listed : isKnown ? known : topologyOf({ ...this.mode, ring }, known, self);
    if (topology.nodes === this.topology.nodes) return;
    const wasOwner = this.topology.local.tokens.length > 0;
    // One change of the seeds can have several steps.
    this.topology = topology.withVersion(Math.max(topology.version, this.topology.version + 1));
    if (wasOwner && this.topology.local.tokens.length === 0) this.handover.ownKeys.forget();
  }

  /** To be called when something has changed, and a few times per second. */
  decide(): void {
    const { peers, clock, storedMode } = this.#parts;
    const live = peers.liveOf(this.known);
    const own = this.announcement;
    const latest = peers.live.reduce(
      (mode, node) => node && node.mode.number > mode.number ? node.mode : mode,
      own.mode,
    );
    // Another node has seen that all are ready, or this node was away.
    if (latest !== own.mode) return this.#enter(latest, own.ready === changeId(latest));
    if (this.#waitsInDoubt()) return;
    const stored = own.mode.number === 0 ? storedMode() : undefined;
    if (stored !== undefined) return this.#enter(stored, false);
    const step = this.handover.nextMode(this.#state, this.canHandOver);
    const isOutside = this.canHandOver && (this.known.local.tokens.length === 0 || this.#parts.isLeaving());
    const next = isOutside ? undefined : step === DIRECT ? this.#nextMode(own, live) : step;
    // All nodes must come to the same result. A datacenter that is cut off has writes that the others lack.
    const isPossible = live.every((node) => node?.ring === own.ring) && peers.hasAllDatacenters;
    const isOwn = next !== undefined && isPossible;
    const present = peers.present.filter(({ mode, handover }) => handover && mode.number === own.mode.number);
    const proposer = present.find(({ ring, handover }) => handover!.proposed !== 0 && (isOutside || ring !== own.ring));
    const id = isOwn ? changeId(next) : this.handsOver ? proposer?.handover?.proposed ?? 0 : 0;
    const isWanted = [...live, ...present].some((node) => node?.ready === id || node?.handover?.proposed === id);
    if (id === 0 || clock.now() < this.#notBefore - (isWanted ? PAUSE_MS - PAUSE_MS_MIN : 0)) return this.#prepare(0);
    const members = isOwn && step === DIRECT ? [] : this.topology.nodes.filter(({ tokens }) => tokens.length > 0);
    const needed = [...isOwn ? live : [], ...members.flatMap((node) => peers.presentAnnouncementOf(node) ?? [])];
    const participants = { needed, outside: present.filter((node) => !needed.includes(node)) };
    this.#prepare(id, isOwn);
    this.#advance(participants);
    if (isOwn && this.#change?.isReady && this.#haveAll(participants, ({ ready }) => ready === id)) {
      this.#enter(next, true);
    }
  }
  /**
   * This node has said that it is ready for the end of a handover, and no longer hears another one. That one may have
   * changed, and own keys that this one would still write. So clients wait until it is heard again.
   */
  #waitsInDoubt(): boolean {
    const { peers, clock, logger } = this.#parts;
    const [change, { number, next }] = [this.#change, this.mode];
    if (!change?.isReady || next === undefined || clock.now() - change.since > DOUBT_MS_MAX) return false;
    if (change.id !== changeId(modeWith(number + 1, next))) return false;
    const silent = this.topology.nodes.slice(1).find((node) => !peers.isHeard(node));
    if (silent === undefined) return false;
    if (!change.wasInDoubt) {
      const fields = { peer: addressOf(silent), seconds: DOUBT_MS_MAX / 1000 };
      logger.warn("{peer} is silent at the end of a move of keys; clients wait for it up to {seconds} s", fields);
    }
    return change.wasInDoubt = true;
  }
  /** Its replicas have all writes only when the clients of all nodes have paused. */
  #advance(participants: Participants): void {
    const change = this.#change;
    if (change === undefined || change.isReady) return;
    const { isIdle, isSettled } = this.#parts;
    change.isIdle ||= isIdle();
    const areIdle = !this.handsOver ||
      this.#haveAll(participants, ({ handover }) => handover === undefined || handover.idle === change.id);
    change.isReady = change.isIdle && areIdle && isIdle() && isSettled();
  }
  #haveAll({ needed, outside }: Participants, has: (node: Announcement) => boolean): boolean {
    const isPatient = this.handsOver && this.#parts.clock.now() - this.#change!.since < OUTSIDE_MS_MAX;
    return needed.every((node) => node !== undefined && has(node)) && (!isPatient || outside.every(has));
  }
  /** Undefined if the current mode fits. */
  #nextMode(own: Announcement, live: readonly (Announcement | undefined)[]): Mode | undefined {
    const { mode: { number, phase, ring } } = own;
    const hasOutsider = own.hasOutsider || live.some((node) => node?.hasOutsider === true);
    const others = this.known.nodes.slice(1).map((node) => this.#parts.peers.announcementOf(node));
    const all = [own, ...others];
    const areOffered = all.every((node) => node?.offersLog === true);
    const hasSource = phase === Phase.None && areOffered && this.#findSource() !== undefined;
    const mustMerge = phase === Phase.None && areOffered && all.some((node) => node?.hasMerged === false);
    if (!mustMerge) this.#mergeSince = Infinity;
    else this.#mergeSince = Math.min(this.#mergeSince, this.#parts.clock.now());
    const areKnown = all.every((node) => node?.isFresh !== undefined);
    const hasWaited = this.#parts.clock.now() - this.#mergeSince > FRESH_MS_MAX;
    if (mustMerge && !hasSource && (areKnown || hasWaited)) this.#repair();
    const fitting = this.#parts.isPossible() && !hasOutsider ? fittingPhase(phase, all, hasSource) : Phase.None;
    if (fitting === phase && (phase === Phase.None || ringId(ring) === own.ring)) return undefined;
    const next = describeRing(this.known);
    const hasRing = fitting !== Phase.None || (phase === Phase.Running && this.canHandOver && isOneRack(next));
    return { number: number + 1, phase: fitting, ring: hasRing ? next : [] };
  }
  /** The node whose keys the others copy when logs start now. */
  #findSource(): Place | undefined {
    const { peers, startedAt } = this.#parts;
    const [self, ...others] = this.known.nodes;
    return findSource([
      { place: self!, announcement: this.announcement, startedAt },
      ...others.map((place) => ({
        place,
        announcement: peers.announcementOf(place),
        startedAt: peers.startOf(place),
      })),
    ])?.place;
  }
  /** One node does it for all. */
  #repair(): void {
    const { repair, peers, update } = this.#parts;
    // What a node misses while it is down has to be repaired.
    if (!peers.areAllUp) this.#hasRepaired = false;
    if (this.#hasRepaired || this.#isRepairing || !peers.areAllUp || !peers.isFirst(this.known)) return;
    this.#isRepairing = true;
    repair().then((isRepaired) => {
      this.#isRepairing = false;
      this.#hasRepaired = isRepaired;
      if (!this.#isClosed) update();
    });
  }
  #enter(mode: Mode, isPrepared: boolean): void {
    const last = this.mode;
    const before = this.topology;
    const source = isPrepared && last.phase === Phase.None && last.ring.length === 0 && mode.phase === Phase.Running
      ? this.#findSource()
      : undefined;
    this.mode = mode;
    this.#held = mode.phase === Phase.None && this.handsOver ? mode.ring : [];
    this.handover.held.set(this.#held);
    this.#updateTopology();
    this.#isInterrupted = !isPrepared && mode.next !== undefined &&
      this.topology.replicaSets.replicaSets.some(({ local }) => local.length === 1 && local[0] === 0);
    this.#change = undefined;
    this.#hasRepaired = false;
    this.#parts.enter({ last, before, isPrepared, source });
    this.#resume(this.#parts.clock.now() + RESUME_MS_MAX);
  }
  /** All owners have changed to this mode. Until then, one that still has logs refuses writes without them. */
  get haveAllEntered(): boolean {
    const { peers, entered } = this.#parts;
    const { number } = this.mode;
    return entered() === number && this.topology.nodes.every((node) => {
      const handover = node.tokens.length === 0 ? undefined : peers.presentAnnouncementOf(node)?.handover;
      return handover === undefined || handover.entered >= number;
    });
  }
  /** Clients continue when their keys have primaries: requests that are sent again could overtake each other. */
  #resume(deadline: number): void {
    const { clock, hasPrimaries, pauseClients } = this.#parts;
    if (this.#isClosed || this.#change !== undefined) return;
    const canServe = this.#held.length > 0 ? this.haveAllEntered : hasPrimaries();
    if (canServe || clock.now() >= deadline) return pauseClients(false);
    pauseClients(true);
    this.#cancelResume();
    this.#cancelResume = clock.after(CHECK_MS, () => this.#resume(deadline));
  }

  /** Lets clients wait until the change with this id. 0: there is none. */
  #prepare(id: number, isOwn = false): void {
    const { clock, pauseClients, logger } = this.#parts;
    const now = clock.now();
    if (this.#change?.id === id) this.#change.isOwn = isOwn;
    else if (this.#change !== undefined || id !== 0) {
      this.#change = id === 0 ? undefined : { id, since: now, isOwn, isIdle: false, isReady: false, wasInDoubt: false };
      pauseClients(id !== 0);
      if (this.#change !== undefined) this.#check(this.#change);
    }
    const change = this.#change;
    if (change === undefined) return;
    // A node that isn't ready gives up first: it must not find the others ready when their clients continue.
    if (now - change.since > PREPARE_MS_MAX * (change.isReady && this.canHandOver ? 2 : 1)) {
      logger.warn("another node isn't ready for a change of the logs; trying again in {ms} ms", { ms: PAUSE_MS });
      this.#notBefore = now + PAUSE_MS;
      this.#prepare(0);
    }
  }
  #check(change: Change): void {
    if (this.#isClosed) return;
    this.#cancelCheck();
    this.#cancelCheck = this.#parts.clock.after(CHECK_MS, () => {
      if (this.#change !== change) return;
      this.#check(change);
      this.#parts.update();
    });
  }
}
