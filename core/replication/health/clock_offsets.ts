/**
 * Measures the clock skew between this node and its peers. Keys expire by the clock of their primary, so a new primary
 * whose clock is ahead would expire locks early.
 *
 * A heartbeat carries its sender's time. If that is later than the receiver's time, the sender is ahead by at least the
 * difference, however long the heartbeat took. The receiver returns this result in its own heartbeats, which is how a
 * node learns that a peer is behind. So a slow link or a paused process never looks like a wrong clock.
 */
import type { ClockReading } from "../messages/messages.ts";

/**
 * The clock offset, in ms, above which a peer's clock counts as too *far* from this node's. To avoid flapping, the
 * clock then stays far until the offset has fallen to half of this limit.
 */
export const CLOCK_OFFSET_MAX = 500;

interface PeerClock {
  /** A lower bound on how far the peer's clock is ahead. Either this or `behindMs` is 0. */
  readonly aheadMs: number;
  readonly behindMs: number;
  readonly isFar: boolean;
}

export class ClockOffsets {
  /** The last measurement for each peer, including peers that are down now. */
  readonly #peers = new Map<number, PeerClock>();
  readonly #onChange: (peer: number, offsetMs: number, isFar: boolean) => void;

  /** `onChange` is called when a clock has become far, or no longer is. `offsetMs` is positive if it is ahead. */
  constructor(onChange: (peer: number, offsetMs: number, isFar: boolean) => void) {
    this.#onChange = onChange;
  }

  /** The clock fields of the next heartbeat to the peer. `wall` is this node's time. */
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

  /** True if the peer's clock is too far from this node's. False if unknown. */
  isFar(peer: number): boolean {
    return this.#peers.get(peer)?.isFar === true;
  }
  /** The largest clock offset to any of these peers, in ms. */
  maxOffset(peers: readonly number[]): number {
    const offsets = peers.flatMap((peer) => this.#peers.get(peer) ?? []).map(({ aheadMs, behindMs }) =>
      aheadMs + behindMs
    );
    return Math.max(0, ...offsets);
  }
}
