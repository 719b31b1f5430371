/**
 * Publishes a message once the earlier writes of its connection have their replies, so that subscribers can read them.
 * The connection's later requests run meanwhile.
 */
import type { Protocol } from "../frontend/protocol.ts";
import type { ReplyQueue } from "../frontend/reply_queue.ts";
import type { Client } from "../frontend/request_sink.ts";
import { SendFlags } from "../contracts/replica.ts";
import type { Pool } from "../lib/pool.ts";
import { type Request, Scope } from "../pipeline/request.ts";
import type { PubSub } from "../pubsub/pubsub.ts";
import type { ClusterView } from "./cluster_view.ts";
import type { MergedReply } from "./merged_reply.ts";

export class HeldMessages {
  readonly #protocol: Protocol;
  readonly #pubsub: PubSub;
  readonly #merged: Pool<MergedReply>;
  readonly #cluster: () => ClusterView;

  constructor(protocol: Protocol, pubsub: PubSub, merged: Pool<MergedReply>, cluster: () => ClusterView) {
    this.#protocol = protocol;
    this.#pubsub = pubsub;
    this.#merged = merged;
    this.#cluster = cluster;
  }

  /** Returns false if the borrowed message has no write to wait for, or only joins a transaction. */
  take(borrowed: Request, { replies, replies: { order }, session }: Client): boolean {
    if (!order.hasWrite || session.localOnly || borrowed.scope !== Scope.Ring) return false;
    order.beginMessage();
    const [message, number] = [borrowed.copy(), replies.push(borrowed.quiet)];
    order.hold(number, message.end, () => this.#publish(message, replies, number));
    return true;
  }
  /** The client's session may have changed by now, so the protocol isn't asked to answer the request. */
  #publish(message: Request, replies: ReplyQueue, number: number): void {
    const others = this.#cluster().replicas.filter((replica) => replica.wants?.(message));
    const merged = this.#merged.acquire();
    merged.beginOptional(replies, number, message, 1 + others.length);
    this.#protocol.pubsub!.messages.reply(this.#pubsub.publish(message), merged, 0);
    for (const [i, replica] of others.entries()) replica.send(message, merged, 1 + i, SendFlags.Subscribers);
  }
}
