/** Which other nodes are up, as far as this one knows. A primary asks for each request at a quorum level. */
import type { HeartbeatPace } from "./heartbeat_pace.ts";

interface PeerState {
  /**
   * When it was last heard; -Infinity if it refuses connections or has no datastore. In the future if it has said that
   * it will be silent until then.
   */
  upAt: number;
  hasDatastore: boolean;
}

/** A timer may be this late, in units of the timeout, before the node counts as too busy to hear others. */
const LATE_TIMEOUTS = 1 / 8;

export class PeerStates {
  /** By the number of the node. */
  readonly #peers: (PeerState | undefined)[] = [];
  /** A node that was silent for longer is down, ms. */
  readonly #timeout: number;
  readonly #pace: Pick<HeartbeatPace, "restsUntil">;
  /** Silence from then until the next tick doesn't count: the messages may wait behind the requests of clients. */
  #busyFrom = Infinity;

  constructor(timeout: number, pace: Pick<HeartbeatPace, "restsUntil">) {
    this.#pace = pace;
    this.#timeout = timeout;
  }

  /** From now on it counts as up, until it was silent for too long. Does nothing for a node that is known. */
  add(peer: number, now: number): void {
    this.#peers[peer] ??= { upAt: now, hasDatastore: true };
  }
  isDown(peer: number, now: number): boolean {
    const state = this.#peers[peer];
    if (state === undefined) return true;
    const listenedUntil = Math.min(now, this.#busyFrom);
    if (listenedUntil - state.upAt <= this.#timeout) return false;
    return state.upAt === -Infinity || listenedUntil - this.#pace.restsUntil(peer) > this.#timeout;
  }
  /** The event loop has turned, and this is called again in `ms` unless the node is busy. Returns how long it was. */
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
  /** It has said that it may be silent for `ms`; 0 when that has ended. */
  pauses(peer: number, now: number, ms: number): void {
    const state = this.#peers[peer];
    if (state?.hasDatastore) state.upAt = now + ms;
  }
  /** It refuses connections, until it is heard again. */
  refused(peer: number): void {
    this.add(peer, -Infinity);
    this.#peers[peer]!.upAt = -Infinity;
  }
  /** A node that was just heard said this. Returns true if its datastore has gone down. */
  setDatastore(peer: number, hasDatastore: boolean, now: number): boolean {
    const state = this.#peers[peer]!;
    const isLost = state.hasDatastore && !hasDatastore;
    state.hasDatastore = hasDatastore;
    state.upAt = hasDatastore ? Math.max(state.upAt, now) : -Infinity;
    return isLost;
  }
  /** This process has paused until now, so silence before says nothing. */
  paused(now: number): void {
    for (const state of this.#peers) {
      if (state !== undefined && state.upAt > -Infinity) state.upAt = Math.max(state.upAt, now);
    }
  }
}
