/**
 * Which peers this node exchanges a large message with. It can take longer than all timeouts, and what was sent behind
 * it isn't lost: requests to such a peer wait.
 */
import type { RunningLogsLinks } from "../running_logs_links.ts";

/** A link that only has heartbeats takes less in a heartbeat interval. */
export const IDLE_BYTES = 1024;

type Links = Pick<RunningLogsLinks, "sentBytes" | "unsentBytes">;

export class Transfers {
  /** Peers of which a part of a message has arrived, and since when. */
  readonly #incoming = new Map<number, number>();
  /** What each link had taken at the last heartbeat. */
  readonly #sentBytes = new Map<number, number>();
  readonly #active = new Set<number>();
  readonly #links: Links;

  constructor(links: Links) {
    this.#links = links;
  }

  /** A part of a message has arrived. */
  onPart(peer: number, now: number): void {
    if (!this.#incoming.has(peer)) this.#incoming.set(peer, now);
  }
  /** A whole message has arrived, or the connection has ended. */
  onMessage(peer: number): void {
    if (this.#incoming.size > 0) this.#incoming.delete(peer);
  }
  /** Called every heartbeat interval, `ms`. */
  tick(peers: readonly number[], now: number, ms: number): void {
    for (const peer of peers) {
      const sentBytes = this.#links.sentBytes(peer);
      // The heartbeat of this tick is always unsent.
      const isSending = sentBytes - (this.#sentBytes.get(peer) ?? 0) > IDLE_BYTES &&
        this.#links.unsentBytes(peer) > IDLE_BYTES;
      const isReceiving = now - (this.#incoming.get(peer) ?? now) >= ms;
      this.#sentBytes.set(peer, sentBytes);
      if (isSending || isReceiving) this.#active.add(peer);
      else this.#active.delete(peer);
    }
  }
  has(peer: number): boolean {
    return this.#active.has(peer);
  }
}
