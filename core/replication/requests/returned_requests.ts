/**
 * For each node, the last of its batched requests that this one has returned to be sent again. What the node has sent
 * before it knew that must be returned, too, even if this replica has become the primary in between. Otherwise it would
 * overtake the earlier commands of a pipeline.
 */
import type { RequestId } from "../../effects/log_entry.ts";

export class ReturnedRequests {
  readonly #last = new Map<number, RequestId>();

  add(peer: number, { origin, number }: RequestId): void {
    // See `LogNode.batchedOrigin`.
    if (origin % 2 === 0) return;
    const last = this.#last.get(peer);
    if (last === undefined || (last.origin === origin && last.number < number)) {
      this.#last.set(peer, { origin, number });
    }
  }
  /** `oldest`: when the node sent its next requests, it still waited for this one, and for none before it. */
  isUnknownTo(peer: number, origin: number, oldest: number): boolean {
    const last = this.#last.size === 0 ? undefined : this.#last.get(peer);
    if (last === undefined) return false;
    if (last.origin === origin && last.number >= oldest) return true;
    this.#last.delete(peer);
    return false;
  }
}
