/**
 * The replies to `Finish` that a coordinator may still ask for: recovery has sent the step in its place, or its own
 * request has timed out.
 */

const BYTES_MAX = 4 * 2 ** 20;
/** The memory of an entry without its reply. */
const ENTRY_BYTES = 256;

export class FinishReplies {
  /** By transaction id, oldest first. */
  readonly #replies = new Map<string, Uint8Array>();
  #byteCount = 0;

  get(transaction: string): Uint8Array | undefined {
    return this.#replies.get(transaction);
  }
  add(transaction: string, reply: Uint8Array): void {
    this.#replies.set(transaction, reply);
    this.#byteCount += ENTRY_BYTES + reply.length;
    for (const [oldest, { length }] of this.#replies) {
      if (this.#byteCount <= BYTES_MAX) return;
      this.#replies.delete(oldest);
      this.#byteCount -= ENTRY_BYTES + length;
    }
  }
}
