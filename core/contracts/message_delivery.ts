/** The contracts between publish/subscribe and the delivery of its messages (docs/internals/messages.md). */
import type { ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";

/** The outbox for one other node. */
export interface MessageRoute {
  /** True while the node's announced subscriptions may be out of date. */
  readonly wantsAll: boolean;
  /** False while publishers don't wait for the node, because it is down, unhealthy or behind. */
  readonly isAwaited: boolean;
  /**
   * Sends a borrowed message. `sink` gets the number of its receivers, or a failure of the kind `NoQuorum` if the
   * message must not be acknowledged. It gets `estimate` if the node runs, but isn't waited for.
   */
  send(message: Request, sink: ReplySink, target: number, estimate: number): void;
}

/** What a node's own subscribers need of the delivery. */
export interface MessageIntake {
  /** To be called for each new subscription. */
  listen(): void;
  /** Calls `done` once no later message of a replication log can be missed, or after about a second. */
  whenListening(done: () => void): void;
  /** Returns true if the borrowed message has to follow others that haven't arrived. It is then delivered later. */
  holds(message: Request): boolean;
  /** Sends a borrowed message to the nodes outside the ring that have subscribers. */
  sendToGuests(message: Request): void;
  /** Resolves when the healthy nodes have delivered all messages that any of them has sent. */
  drain(): Promise<void>;
  /** True if there are other datacenters, and messages keep their order on the way there. */
  readonly ordersDatacenters: boolean;
  /**
   * To be called, if so, before a write that may publish. Its messages then follow those that are still in transit. If it
   * `hasOwnMessages`, and not just keyspace events, they also follow this node's writes, and that holds at any home.
   */
  precedeWrite(hasOwnMessages: boolean): void;
  /**
   * For messages that are about to be logged, although some of their writes come later. Other datacenters hold them until
   * they have the writes for which this node has replies when it calls the result.
   */
  holdAbroad(messages: readonly Request[]): () => void;
  /** True if the messages of a transaction should be executed with its writes, and so take their order. */
  readonly ordersWrites: boolean;
}

/** What the delivery needs of the protocol. A message travels as the request that publishes it. */
export interface MessageCodec {
  isMessage(bytes: Uint8Array, start: number): boolean;
  /** The result is valid until the next call. Undefined if the bytes aren't a message. */
  read(frame: Uint8Array): Request | undefined;
  /** Returns a message with this payload, which nodes of all versions hide from their clients. */
  hide(payload: Uint8Array): Uint8Array;
  isHidden(message: Request): boolean;
  /** Gives `sink` the reply to a message that has this many receivers. */
  reply(receivers: number, sink: ReplySink, target: number): void;
}
