/**
 * How often this node sends heartbeats to each other one. Nodes that share a log get one in every interval. In a large
 * datacenter the others take turns, so that a resting node does the same work however many there are. Their heartbeat
 * says when the next one comes, and the sender counts as up until then.
 *
 * A node *watches* another one for a few seconds after a message about a log, and then both send every heartbeat. One
 * that has lost a node that it watches raises an alarm, after which all watch each other. So a failure is known
 * everywhere within twice `primary_timeout`.
 */
import type { LogTimings } from "../log_node.ts";
import { Attention, type Pace } from "./messages.ts";

/** With up to this many other nodes in the datacenter, all get every heartbeat. */
const PEERS_WITHOUT_REST = 8;
/** In units of `primaryTimeout`. */
const WATCH_TIMEOUTS = 3;
const ASKED_TIMEOUTS = 1;

const ANSWER: Pace = { restMs: 0, attention: Attention.None };
const WATCH: Pace = { restMs: 0, attention: Attention.Watching };
const ALARM: Pace = { restMs: 0, attention: Attention.Alarm };

class PeerPace {
  /** Its heartbeats have a pace, so it understands ours. */
  canRest = false;
  /** Its next heartbeat is due at this time, and ours. */
  restsUntil = -Infinity;
  dueAt = -Infinity;
  watchedUntil = -Infinity;
  askedUntil = -Infinity;
  wasDown = false;
}

export class HeartbeatPace {
  /** The nodes that have a replica of the same log as this one. */
  neighbors: ReadonlySet<number> = new Set();
  readonly #timings: LogTimings;
  /** By the number of the node. */
  readonly #peers: (PeerPace | undefined)[] = [];
  #alarmUntil = -Infinity;
  #watchesAllUntil = -Infinity;

  constructor(timings: LogTimings) {
    this.#timings = timings;
  }
  #of(peer: number): PeerPace {
    return this.#peers[peer] ??= new PeerPace();
  }

  /** The peer's silence means nothing until this time. */
  restsUntil(peer: number): number {
    return this.#peers[peer]?.restsUntil ?? -Infinity;
  }
  /** This node depends on the peer now. */
  watch(peer: number, now: number): void {
    const state = this.#of(peer);
    state.watchedUntil = now + WATCH_TIMEOUTS * this.#timings.primaryTimeout;
    if (state.restsUntil > now) state.restsUntil = now;
  }
  /** The peer has a new connection, or none: what it has said no longer holds. */
  forget(peer: number): void {
    const state = this.#of(peer);
    state.canRest = false;
    state.restsUntil = -Infinity;
  }

  /** A heartbeat has arrived. Returns true if the sender waits for one that isn't due yet. */
  receive(peer: number, pace: Pace | undefined, now: number): boolean {
    const state = this.#of(peer);
    const { primaryTimeout } = this.#timings;
    state.canRest = pace !== undefined;
    if (pace === undefined) return false;
    state.restsUntil = now + pace.restMs;
    // It doesn't know yet that it is watched.
    if (pace.restMs > 0 && this.#watches(peer, now)) this.watch(peer, now);
    if (pace.attention === Attention.None) return false;
    if (pace.attention === Attention.Alarm) this.#watchAll(now);
    state.askedUntil = now + ASKED_TIMEOUTS * primaryTimeout;
    return state.dueAt > now;
  }
  #watchAll(now: number): void {
    if (now >= this.#watchesAllUntil) {
      for (const state of this.#peers) if (state !== undefined && state.restsUntil > now) state.restsUntil = now;
    }
    this.#watchesAllUntil = now + WATCH_TIMEOUTS * this.#timings.primaryTimeout;
  }
  #watches(peer: number, now: number): boolean {
    return now < this.#watchesAllUntil || now < this.#of(peer).watchedUntil || this.neighbors.has(peer);
  }

  /** To be called every heartbeat interval, before `next`. */
  findLosses(peers: readonly number[], isDown: (peer: number) => boolean, now: number): void {
    for (const peer of peers) {
      const state = this.#of(peer);
      const { wasDown } = state;
      state.wasDown = isDown(peer);
      // The losses that an alarm brings to light need no further one.
      if (wasDown || !state.wasDown || now < this.#watchesAllUntil) continue;
      this.#alarmUntil = now + this.#timings.heartbeatInterval * 2;
    }
    if (now < this.#alarmUntil) this.#watchAll(now);
  }
  /** The pace of the heartbeat that the peer gets now; undefined if it gets none. `count`: of all peers. */
  next(peer: number, count: number, now: number, isUrgent: boolean): Pace | undefined {
    const state = this.#of(peer);
    const isWatched = this.#watches(peer, now);
    if (isWatched || now < state.askedUntil || !state.canRest || count <= PEERS_WITHOUT_REST) {
      state.dueAt = now;
      return now < this.#alarmUntil ? ALARM : isWatched ? WATCH : ANSWER;
    }
    if (now < state.dueAt && !isUrgent) return undefined;
    const restMs = count * this.#timings.heartbeatInterval;
    state.dueAt = now + restMs;
    return { restMs, attention: Attention.None };
  }
}
