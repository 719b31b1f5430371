import { decode } from "../../core/lib/bytes.ts";
import type { Subscriber } from "../../core/pubsub/channels.ts";

/** A subscriber that keeps its messages. */
export class TestSubscriber implements Subscriber {
  readonly session: { replyFormat: number };
  readonly messages: string[] = [];

  constructor(replyFormat = 0) {
    this.session = { replyFormat };
  }
  push(message: Uint8Array, length: number): void {
    this.messages.push(decode(message, 0, length));
  }
}
