import type { Blockable } from "./blocked_request.ts";

/** Counts the clients that wait for an element, as in BLPOP, without visiting each of them every time. */
export class BlockedCount {
  /** Clients whose blocking request may still find an element at once. */
  readonly #undecided = new Set<Blockable>();
  readonly #waiting = new Set<Blockable>();

  /** The client has sent a blocking request. */
  add(client: Blockable): void {
    this.#waiting.delete(client);
    this.#undecided.add(client);
  }
  /** The request has been answered, or the client has disconnected. */
  delete(client: Blockable): void {
    if (!this.#undecided.delete(client)) this.#waiting.delete(client);
  }

  get count(): number {
    for (const client of this.#undecided) {
      if (!client.hasWaited) continue;
      this.#undecided.delete(client);
      this.#waiting.add(client);
    }
    return this.#waiting.size;
  }
}
