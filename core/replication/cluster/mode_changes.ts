/**
 * Decides when this node changes to another mode (log_mode.ts): when all other nodes that are up come to the same
 * result and are ready, or when they have changed while this one was away.
 */
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import type { Place, Topology } from "../../ring/topology.ts";
import {
  type Announcement,
  changeId,
  describeRing,
  findSource,
  fittingPhase,
  type Mode,
  Phase,
  ringId,
} from "./log_mode.ts";
import type { LogPeers } from "./log_peers.ts";

/** Interval at which requests in flight are checked while a change is prepared, and when it is given up. */
const CHECK_MS = 5;
const PREPARE_MS_MAX = 1_000;
/** Until it is tried again; at least, if another node is ready. Without that, nodes could try it in turn forever. */
const PAUSE_MS = 5_000;
const PAUSE_MS_MIN = 2_000;

/** Longest wait until all nodes know if they had keys when they started. Earlier versions never say it. */
const FRESH_MS_MAX = 3_000;

/** Clients wait so long for the first primaries. */
const RESUME_MS_MAX = 500;

export interface ModeParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: LogPeers;
  /** This node can use logs in the latest ring. */
  isPossible(): boolean;
  offersLog(): boolean;
  hasMerged(): boolean;
  /** See Announcement. */
  isFresh(): boolean | undefined;
  /** When this process started, wall ms. */
  readonly startedAt: number;
  /** Makes the copies of all keys equal, with the value that most of them have. Returns false if that has failed. */
  repair(): Promise<boolean>;
  /** After a restart of the whole cluster: how the logs go on that the datastore has stored. */
  storedMode(): Mode | undefined;
  /** Lets clients' next requests wait, or go on. */
  pauseClients(isPaused: boolean): void;
  /** No request of this node's clients is in flight, and its replicas have what the others have. */
  isSettled(): boolean;
  /** Each key has a primary, or there are no logs. */
  hasPrimaries(): boolean;
  /** Calls `decide`, and announces what has changed. */
  update(): void;
  /** The mode has changed. `isPrepared`: no request is in flight, and the replicas that are up have the same data. */
  enter(mode: Mode, last: Phase, isPrepared: boolean): void;
}

/** A change that this node prepares. */
interface Change {
  readonly id: number;
  readonly since: number;
  isReady: boolean;
}

export class ModeChanges {
  mode: Mode = { number: 0, phase: Phase.None, ring: [] };
  /** The latest ring. */
  known: Topology;
  readonly #parts: ModeParts;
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
    this.known = known;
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
    };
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
    const stored = own.mode.number === 0 ? storedMode() : undefined;
    if (stored !== undefined) return this.#enter(stored, false);
    const next = this.#nextMode(own, live);
    // All nodes must come to the same result. A datacenter that is cut off has writes that the others lack.
    const isPossible = live.every((node) => node?.ring === own.ring) && peers.hasAllDatacenters;
    if (next === undefined || !isPossible) return this.#prepare(0);
    const id = changeId(next);
    const isAnyReady = live.some((node) => node!.ready === id);
    if (clock.now() < this.#notBefore - (isAnyReady ? PAUSE_MS - PAUSE_MS_MIN : 0)) return this.#prepare(0);
    this.#prepare(id);
    if (this.#change?.isReady === true && live.every((node) => node!.ready === id)) this.#enter(next, true);
  }
  /** Undefined if the current mode fits. */
  #nextMode(own: Announcement, live: readonly (Announcement | undefined)[]): Mode | undefined {
    const { mode: { number, phase, ring } } = own;
    const hasOutsider = own.hasOutsider || live.some((node) => node?.hasOutsider === true);
    const others = this.known.nodes.slice(1).map((node) => this.#parts.peers.announcementOf(node));
    const all = [own, ...others];
    const areOffered = all.every((node) => node?.offersLog === true);
    const hasSource = phase === Phase.None && areOffered && this.findSource() !== undefined;
    const mustMerge = phase === Phase.None && areOffered && all.some((node) => node?.hasMerged === false);
    if (!mustMerge) this.#mergeSince = Infinity;
    else this.#mergeSince = Math.min(this.#mergeSince, this.#parts.clock.now());
    const areKnown = all.every((node) => node?.isFresh !== undefined);
    const hasWaited = this.#parts.clock.now() - this.#mergeSince > FRESH_MS_MAX;
    if (mustMerge && !hasSource && (areKnown || hasWaited)) this.#repair();
    const fitting = this.#parts.isPossible() && !hasOutsider ? fittingPhase(phase, all, hasSource) : Phase.None;
    if (fitting === phase && (phase === Phase.None || ringId(ring) === own.ring)) return undefined;
    return { number: number + 1, phase: fitting, ring: fitting === Phase.None ? [] : describeRing(this.known) };
  }
  /** The node whose keys the others copy when logs start now. */
  findSource(): Place | undefined {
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
    const last = this.mode.phase;
    this.mode = mode;
    this.#change = undefined;
    this.#hasRepaired = false;
    this.#parts.enter(mode, last, isPrepared);
    this.#resume(this.#parts.clock.now() + RESUME_MS_MAX);
  }
  /** Clients go on when their keys have primaries: requests that are sent again could overtake each other. */
  #resume(deadline: number): void {
    const { clock, hasPrimaries, pauseClients } = this.#parts;
    if (this.#isClosed || this.#change !== undefined) return;
    if (hasPrimaries() || clock.now() >= deadline) return pauseClients(false);
    pauseClients(true);
    this.#cancelResume();
    this.#cancelResume = clock.after(CHECK_MS, () => this.#resume(deadline));
  }

  /**
   * Lets clients wait until the change with this id, and notes when nothing is in flight any more. 0: there is none.
   */
  #prepare(id: number): void {
    const { clock, pauseClients, isSettled, logger } = this.#parts;
    const now = clock.now();
    if ((this.#change?.id ?? 0) !== id) {
      this.#change = id === 0 ? undefined : { id, since: now, isReady: false };
      pauseClients(id !== 0);
      if (this.#change !== undefined) this.#check(this.#change);
    }
    const change = this.#change;
    if (change === undefined) return;
    if (now - change.since > PREPARE_MS_MAX) {
      logger.warn("another node isn't ready for a change of the logs; trying again in {ms} ms", { ms: PAUSE_MS });
      this.#notBefore = now + PAUSE_MS;
      return this.#prepare(0);
    }
    change.isReady ||= isSettled();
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
