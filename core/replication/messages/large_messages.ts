/**
 * Tracks the peers with which this node is exchanging a large message. Such a transfer can outlast every timeout. The
 * messages queued after it are delayed rather than lost, so requests to that peer keep waiting.
 */
import type { RunningLogsLinks } from "./links.ts";

/** A link that carries only heartbeats sends fewer bytes than this per heartbeat interval. */
export const IDLE_BYTES = 1024;

type Links = Pick<RunningLogsLinks, "sentBytes" | "unsentBytes">;

export class Transfers {
  /** The peers from which an incomplete message is arriving, and when it began. */
  readonly #incoming = new Map<number, number>();
  /** The bytes that each link had sent by the last heartbeat. */
  readonly #sentBytes = new Map<number, number>();
  /** The peers that have sent a part of a reply since the last heartbeat. */
  readonly #replying = new Set<number>();
  readonly #active = new Set<number>();
  readonly #links: Links;

  constructor(links: Links) {
    this.#links = links;
  }

  /** Called when part of a message has arrived. */
  onPart(peer: number, now: number): void {
    if (!this.#incoming.has(peer)) this.#incoming.set(peer, now);
  }
  onReplyPart(peer: number): void {
    this.#replying.add(peer);
  }
  /** Called when a complete message has arrived, or the connection has closed. */
  onMessage(peer: number): void {
    if (this.#incoming.size > 0) this.#incoming.delete(peer);
  }
  /** Called every heartbeat interval. `ms` is the length of the interval. */
  tick(peers: readonly number[], now: number, ms: number): void {
    for (const peer of peers) {
      const sentBytes = this.#links.sentBytes(peer);
      // The heartbeat of this tick is always unsent.
      const isSending = sentBytes - (this.#sentBytes.get(peer) ?? 0) > IDLE_BYTES &&
        this.#links.unsentBytes(peer) > IDLE_BYTES;
      const isReceiving = this.#replying.delete(peer) || now - (this.#incoming.get(peer) ?? now) >= ms;
      this.#sentBytes.set(peer, sentBytes);
      if (isSending || isReceiving) this.#active.add(peer);
      else this.#active.delete(peer);
    }
  }
  has(peer: number): boolean {
    return this.#active.has(peer);
  }
}
