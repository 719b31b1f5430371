/**
 * Decides how often this node sends heartbeats to each peer. Peers that share a replication log with it receive one
 * every interval. In a large datacenter the remaining peers take turns, so that an idle node's work doesn't grow with
 * the cluster. Such a heartbeat announces a *rest*: the time until the next one, during which the sender counts as up.
 *
 * A node *watches* a peer for a few seconds after a replication message, and both then send heartbeats at the full
 * rate. A node that loses a watched peer raises an *alarm*, which makes all nodes watch each other. A failure is
 * therefore known everywhere within twice `primary_timeout`.
 *
 * Peers in other datacenters rest unless they are watched, because that traffic costs money and no election depends on
 * it. Their rests are never cut short: asking for an earlier heartbeat can take longer than the timeout.
 */
import type { LogTimings } from "../cluster/log_types.ts";
import { Attention, type Pace } from "../messages/messages.ts";

/** With up to this many peers in the datacenter, all of them receive heartbeats at the full rate. */
const PEERS_WITHOUT_REST = 8;
/** The rest for a peer in another datacenter, in heartbeat intervals. */
const REMOTE_REST_INTERVALS = 10;
/** How long a peer stays watched, in units of `primaryTimeout`. */
const WATCH_TIMEOUTS = 3;
const ASKED_TIMEOUTS = 1;

const ANSWER: Pace = { restMs: 0, attention: Attention.None };
const WATCH: Pace = { restMs: 0, attention: Attention.Watching };
const ALARM: Pace = { restMs: 0, attention: Attention.Alarm };

class PeerPace {
  /** True once a heartbeat of the peer has arrived on the current connection. */
  canRest = false;
  /** When the peer's next heartbeat is due. `dueAt` is when this node's next heartbeat to the peer is due. */
  restsUntil = -Infinity;
  dueAt = -Infinity;
  watchedUntil = -Infinity;
  askedUntil = -Infinity;
  wasDown = false;
}

export class HeartbeatPace {
  /** The peers that share a replication log with this node. */
  neighbors: ReadonlySet<number> = new Set();
  /** The neighbors in other datacenters. */
  remote: ReadonlySet<number> = new Set();
  readonly #timings: LogTimings;
  /** Indexed by peer number. */
  readonly #peers: (PeerPace | undefined)[] = [];
  #alarmUntil = -Infinity;
  #watchesAllUntil = -Infinity;

  constructor(timings: LogTimings) {
    this.#timings = timings;
  }
  #of(peer: number): PeerPace {
    return this.#peers[peer] ??= new PeerPace();
  }

  /** Until this time, the peer's silence is expected and doesn't indicate a failure. */
  restsUntil(peer: number): number {
    return this.#peers[peer]?.restsUntil ?? -Infinity;
  }
  /** Starts or keeps watching a peer, because this node now depends on it. */
  watch(peer: number, now: number): void {
    const state = this.#of(peer);
    state.watchedUntil = now + WATCH_TIMEOUTS * this.#timings.primaryTimeout;
    this.#endRest(peer, now);
  }
  #endRest(peer: number, now: number): void {
    const state = this.#peers[peer];
    if (state !== undefined && state.restsUntil > now && !this.remote.has(peer)) state.restsUntil = now;
  }
  /** Forgets the peer's announced pace, because its connection was closed or replaced. */
  forget(peer: number): void {
    const state = this.#of(peer);
    state.canRest = false;
    state.restsUntil = -Infinity;
  }

  /** Handles a heartbeat. Returns true if the sender wants a heartbeat sooner than the next one is due. */
  receive(peer: number, pace: Pace, now: number): boolean {
    const state = this.#of(peer);
    const { primaryTimeout } = this.#timings;
    state.canRest = true;
    state.restsUntil = now + pace.restMs;
    // The peer has announced a rest because it doesn't know yet that this node is watching it. Ignore the rest, so that
    // a failure of the peer is still detected in time.
    if (pace.restMs > 0 && this.#watches(peer, now)) this.watch(peer, now);
    if (pace.attention === Attention.None) return false;
    if (pace.attention === Attention.Alarm) this.#watchAll(now);
    state.askedUntil = now + ASKED_TIMEOUTS * primaryTimeout;
    return state.dueAt > now;
  }
  #watchAll(now: number): void {
    if (now >= this.#watchesAllUntil) {
      for (const peer of this.#peers.keys()) this.#endRest(peer, now);
    }
    this.#watchesAllUntil = now + WATCH_TIMEOUTS * this.#timings.primaryTimeout;
  }
  #watches(peer: number, now: number): boolean {
    return now < this.#watchesAllUntil || now < this.#of(peer).watchedUntil ||
      (this.neighbors.has(peer) && !this.remote.has(peer));
  }

  /** Raises an alarm if a peer has just gone down. Call this every heartbeat interval, before `next`. */
  findLosses(peers: readonly number[], isDown: (peer: number) => boolean, now: number): void {
    for (const peer of peers) {
      const state = this.#of(peer);
      const { wasDown } = state;
      state.wasDown = isDown(peer);
      // Failures that are discovered during an alarm don't raise another alarm.
      if (wasDown || !state.wasDown || now < this.#watchesAllUntil) continue;
      this.#alarmUntil = now + this.#timings.heartbeatInterval * 2;
    }
    if (now < this.#alarmUntil) this.#watchAll(now);
  }
  /** The pace for the heartbeat to send to the peer now; undefined if none is due. `count` is the number of peers. */
  next(peer: number, count: number, now: number, isUrgent: boolean): Pace | undefined {
    const state = this.#of(peer);
    const isWatched = this.#watches(peer, now);
    const isRemote = this.remote.has(peer);
    if (isWatched || now < state.askedUntil || !state.canRest || (!isRemote && count <= PEERS_WITHOUT_REST)) {
      state.dueAt = now;
      return now < this.#alarmUntil ? ALARM : isWatched ? WATCH : ANSWER;
    }
    if (now < state.dueAt && !isUrgent) return undefined;
    const restMs = (isRemote ? REMOTE_REST_INTERVALS : count) * this.#timings.heartbeatInterval;
    state.dueAt = now + restMs;
    return { restMs, attention: Attention.None };
  }
}
