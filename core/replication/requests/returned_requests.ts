/**
 * Keeps pipelined commands in order when a replica becomes the primary in the middle of a pipeline. Suppose that it
 * refuses request 1 as a follower, wins an election, and then receives request 2. If it executed request 2, that would
 * run before the resent request 1.
 *
 * So for each coordinator, this node remembers the last batched request that it has *returned*: refused, or asked to be
 * retried. It also returns all requests that the coordinator sent before learning of that.
 */
import type { RequestId } from "../../effects/log_entry.ts";

export class ReturnedRequests {
  readonly #last = new Map<number, RequestId>();

  add(peer: number, { origin, number }: RequestId): void {
    // Only batched requests have an odd origin.
    if (origin % 2 === 0) return;
    const last = this.#last.get(peer);
    if (last === undefined || (last.origin === origin && last.number < number)) {
      this.#last.set(peer, { origin, number });
    }
  }
  /**
   * True if the peer sent a batch before learning that an earlier request was returned. `oldest` is the oldest request
   * that it was still waiting for at that time.
   */
  isUnknownTo(peer: number, origin: number, oldest: number): boolean {
    const last = this.#last.size === 0 ? undefined : this.#last.get(peer);
    if (last === undefined) return false;
    if (last.origin === origin && last.number >= oldest) return true;
    this.#last.delete(peer);
    return false;
  }
}
