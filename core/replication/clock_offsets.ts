/**
 * How far the clocks of other nodes are from this one's. Keys expire by the clock of their primary, so a new primary whose
 * clock is ahead would end locks early.
 *
 * A heartbeat has the time of its sender. If that is later than the receiver's time, the sender is ahead by at least the
 * difference, however long the heartbeat took. The receiver says so in its own heartbeats, and in this way a node learns
 * that another one is behind. So a slow link or a paused process never looks like a wrong clock.
 */
import type { ClockReading } from "./messages/messages.ts";

/** Clocks are far apart above this difference, and until it is below half of it, ms. */
export const CLOCK_OFFSET_MAX = 500;

interface PeerClock {
  /** By at least how much it was ahead of this node's, or behind. One of them is 0. */
  readonly aheadMs: number;
  readonly behindMs: number;
  readonly isFar: boolean;
}

export class ClockOffsets {
  /** What was measured last, also of nodes that are down now. */
  readonly #peers = new Map<number, PeerClock>();
  readonly #onChange: (peer: number, offsetMs: number, isFar: boolean) => void;

  /** `onChange` is called when a clock has become far, or no longer is. `offsetMs` is positive if it is ahead. */
  constructor(onChange: (peer: number, offsetMs: number, isFar: boolean) => void) {
    this.#onChange = onChange;
  }

  /** What a heartbeat to the peer says. `wall`: the time of this node. */
  readingFor(peer: number, wall: number): ClockReading {
    return { wall, receiverAheadMs: this.#peers.get(peer)?.aheadMs ?? 0 };
  }
  receive(peer: number, reading: ClockReading, wall: number): void {
    const aheadMs = Math.max(0, reading.wall - wall);
    const behindMs = aheadMs > 0 ? 0 : reading.receiverAheadMs;
    const wasFar = this.isFar(peer);
    const isFar = aheadMs + behindMs > (wasFar ? CLOCK_OFFSET_MAX / 2 : CLOCK_OFFSET_MAX);
    this.#peers.set(peer, { aheadMs, behindMs, isFar });
    if (isFar !== wasFar) this.#onChange(peer, aheadMs - behindMs, isFar);
  }

  /** False if that isn't known, as for a node of an earlier version. */
  isFar(peer: number): boolean {
    return this.#peers.get(peer)?.isFar === true;
  }
  /** The largest difference to one of these nodes, ms. */
  maxOffset(peers: readonly number[]): number {
    const offsets = peers.flatMap((peer) => this.#peers.get(peer) ?? []).map(({ aheadMs, behindMs }) =>
      aheadMs + behindMs
    );
    return Math.max(0, ...offsets);
  }
}
