import { encode } from "../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../core/pipeline/reply.ts";
import type { ReplyQueue } from "../../core/frontend/reply_queue.ts";

/** A request in a reply queue, which the test answers. */
export class QueuedRequest {
  readonly #queue: ReplyQueue;
  readonly #number: number;

  constructor(queue: ReplyQueue, quiet?: number) {
    this.#queue = queue;
    this.#number = queue.push(quiet);
  }

  /** A text that begins like an error of Redis or of the line protocol is one. */
  reply(text: string): void {
    const bytes = encode(text);
    const kind = /^[-!]/.test(text) ? ReplyKind.Error : ReplyKind.Value;
    this.#queue.onReply(this.#number, new Reply().set(bytes, 0, bytes.length, kind));
    // The bytes are borrowed for the call alone.
    bytes.fill(0);
  }
}
