import type { NodeView } from "../frontend/node_view.ts";
import type { Protocol, Transaction, TransactionObserver } from "../frontend/protocol.ts";
import { type Failure, Reply, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";
import { UNKNOWN_DATABASE } from "../pipeline/session.ts";
import { type Relay, SubscriberAnswers } from "./subscriber_answers.ts";

/** True if the client's later requests needn't wait while the receivers are counted, which may be far away. */
export function countsApart(transaction: Transaction, { pubsub }: NodeView): boolean {
  return transaction.onlyCounts && pubsub.intake?.ordersDatacenters === true;
}

/** Turns the datastore's reply to a transaction into the client's reply. */
export class TransactionReply implements ReplySink, TransactionObserver {
  receivers: readonly number[] = [];
  readonly #transaction: Transaction;
  readonly #protocol: Protocol;
  readonly #client: Client;
  readonly #node: NodeView;
  /** The number of the request that executes the transaction. */
  readonly #number: number;
  readonly #relay: Relay;
  readonly #sentAt: number;
  #answers: SubscriberAnswers | undefined;
  #counting: Promise<void> | undefined;

  constructor(
    transaction: Transaction,
    protocol: Protocol,
    client: Client,
    node: NodeView,
    number: number,
    relay: Relay,
  ) {
    this.#relay = relay;
    this.#transaction = transaction;
    this.#protocol = protocol;
    this.#client = client;
    this.#node = node;
    this.#number = number;
    this.#sentAt = client.replies.now;
  }

  /** Counts before the transaction runs, because many subscribers leave as soon as they have a message. */
  countReceivers(count: (message: Request) => Promise<number>): void {
    this.#counting = Promise.all(this.#transaction.messages.map(count)).then((counts) => {
      this.receivers = counts;
      this.#counting = undefined;
    });
  }
  /** `reply` is undefined if nothing was sent. */
  finish(reply: Reply | undefined): boolean {
    const durationUs = (this.#client.replies.now - this.#sentAt) * 1000;
    const transactions = this.#protocol.transactions!;
    const whole = transactions.finish(this.#transaction, reply, durationUs, this.#client, this.#node, this);
    transactions.release(this.#transaction);
    if (this.#answers === undefined) return this.#client.replies.onReply(this.#number, whole);
    this.#answers.complete(whole, (merged) => this.#client.replies.onReply(this.#number, merged));
    return true;
  }
  onSubscriberCommand(request: Request, start: number, end: number): void {
    (this.#answers ??= new SubscriberAnswers(this.#protocol, this.#relay)).add(request, start, end);
  }
  onReply(_: number, reply: Reply): boolean {
    if (this.#counting === undefined) return this.finish(reply);
    const kept = Reply.of(reply.copyBytes(), reply.kind);
    if (countsApart(this.#transaction, this.#node)) this.#client.replies.onWritten(this.#number);
    this.#counting.then(() => this.finish(kept));
    return true;
  }
  onFailure(_: number, failure: Failure): void {
    const { session } = this.#client;
    if (session.database === UNKNOWN_DATABASE) session.database = this.#transaction.request.database;
    this.#client.replies.onFailure(this.#number, failure);
    this.#protocol.transactions!.release(this.#transaction);
  }
}
