/**
 * The timeout-based failure detector of the replication logs. It is on the hot path: a primary consults it for quorum
 * requests.
 */
import type { HeartbeatPace } from "./heartbeat_pace.ts";

interface PeerState {
  /**
   * When the peer was last heard from; -Infinity if it refuses connections or its datastore is down. In the future if
   * it has announced a pause.
   */
  upAt: number;
  hasDatastore: boolean;
  /** When it last announced a pause. */
  pausedAt?: number;
  /** Until then, it may be busy with work that this node has sent it. */
  busyUntil?: number;
}

/** A timer may be late by this fraction of the timeout before this node counts as too busy to hear its peers. */
const LATE_TIMEOUTS = 1 / 8;

export class PeerStates {
  /** Indexed by peer number. */
  readonly #peers: (PeerState | undefined)[] = [];
  /** A peer that has been silent for longer than this is down, in ms. */
  readonly #timeout: number;
  readonly #pace: Pick<HeartbeatPace, "restsUntil">;
  /**
   * Silence between this time and the next tick is ignored, because peers' messages may be queued behind client
   * requests.
   */
  #busyFrom = Infinity;

  constructor(timeout: number, pace: Pick<HeartbeatPace, "restsUntil">) {
    this.#pace = pace;
    this.#timeout = timeout;
  }

  /** Registers a peer, which counts as up until it times out. Does nothing if the peer is already known. */
  add(peer: number, now: number): void {
    this.#peers[peer] ??= { upAt: now, hasDatastore: true };
  }
  isDown(peer: number, now: number): boolean {
    const state = this.#peers[peer];
    if (state === undefined) return true;
    const listenedUntil = Math.min(now, this.#busyFrom);
    if (listenedUntil - state.upAt <= this.#timeout) return false;
    const excusedUntil = Math.max(this.#pace.restsUntil(peer), state.busyUntil ?? -Infinity);
    return state.upAt === -Infinity || listenedUntil - excusedUntil > this.#timeout;
  }
  /** Excuses the peer's silence for `ms`. One that is already overdue gets no more time. */
  expectSilence(peer: number, now: number, ms: number): void {
    const state = this.#peers[peer];
    if (state === undefined || Math.min(now, this.#busyFrom) - state.upAt > this.#timeout) return;
    state.busyUntil = Math.max(state.busyUntil ?? now, now + ms);
  }
  /**
   * Called from a timer that should fire again in `ms`. Returns how long this node was stalled since the last call, and
   * doesn't count that time as silence.
   */
  expectTick(now: number, ms: number): number {
    const busyMs = now - this.#busyFrom;
    this.#busyFrom = now + ms + LATE_TIMEOUTS * this.#timeout;
    if (busyMs <= 0) return 0;
    for (const [peer, state] of this.#peers.entries()) {
      if (state === undefined || state.upAt === -Infinity) continue;
      const silentFrom = Math.max(state.upAt, this.#pace.restsUntil(peer));
      if (silentFrom < now) state.upAt = Math.min(silentFrom + busyMs, now);
    }
    return busyMs;
  }
  heard(peer: number, now: number): void {
    this.add(peer, now);
    const state = this.#peers[peer]!;
    if (state.hasDatastore) state.upAt = Math.max(state.upAt, now);
  }
  /** Records that the peer may be silent for `ms`. 0 ends the pause. */
  pauses(peer: number, now: number, ms: number): void {
    const state = this.#peers[peer];
    if (state?.hasDatastore) [state.upAt, state.pausedAt] = [now + ms, now];
  }
  /** True if the peer's process is blocked. One that only waits for its server repeats the announcement at each tick. */
  isPaused(peer: number, now: number): boolean {
    const { upAt = now, pausedAt = now } = this.#peers[peer] ?? {};
    return upAt > now && now - pausedAt > this.#timeout / 3;
  }
  /** Marks a peer that refuses connections as down, until it is heard from again. */
  refused(peer: number): void {
    this.add(peer, -Infinity);
    this.#peers[peer]!.upAt = -Infinity;
  }
  /** Records the state of a peer's datastore, from its heartbeat. Returns true if the datastore has just gone down. */
  setDatastore(peer: number, hasDatastore: boolean, now: number): boolean {
    const state = this.#peers[peer]!;
    const isLost = state.hasDatastore && !hasDatastore;
    state.hasDatastore = hasDatastore;
    state.upAt = hasDatastore ? Math.max(state.upAt, now) : -Infinity;
    return isLost;
  }
  /** Restarts the timeouts after a pause of this process, during which it couldn't hear its peers. */
  paused(now: number): void {
    for (const state of this.#peers) {
      if (state !== undefined && state.upAt > -Infinity) state.upAt = Math.max(state.upAt, now);
    }
  }
}
