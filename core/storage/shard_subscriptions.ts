/** A server has no pattern for shard channels, so its node subscribes there to each one that a client of any node has. */
import type { ShardListener } from "../shard_listener.ts";
import { ReplyKind, type ReplySink } from "../reply.ts";

/** Subscriptions that are asked for at a time. */
export const SUBSCRIBING_MAX = 1_000;

/** Returns false if the channel is none for clients. */
type Send = (name: string, isWanted: boolean, sink: ReplySink) => boolean;

export class ShardSubscriptions implements ShardListener {
  readonly #send: Send;
  /** How many nodes want each. */
  readonly #counts = new Map<string, number>();
  readonly #unsent = new Set<string>();
  /** By a server that is busy, for example. */
  readonly #refused = new Set<string>();
  readonly #waiting: (() => void)[] = [];
  #pending = 0;
  #isConnected = false;

  constructor(send: Send) {
    this.#send = send;
  }

  listen(name: string, isWanted: boolean): void {
    const count = (this.#counts.get(name) ?? 0) + (isWanted ? 1 : -1);
    if (count > 0) this.#counts.set(name, count);
    else this.#counts.delete(name);
    if (count !== Number(isWanted) || !this.#isConnected) return;
    this.#unsent.add(name);
    this.#sendMore();
  }
  whenListening(done: () => void): void {
    if (this.#pending === 0) done();
    else this.#waiting.push(done);
  }

  /** The link has begun or ended. */
  reset(isConnected: boolean): void {
    this.#isConnected = isConnected;
    this.#unsent.clear();
    this.#refused.clear();
    for (const name of isConnected ? this.#counts.keys() : []) this.#unsent.add(name);
    this.#sendMore();
  }
  /** To be called from time to time. */
  retry(): void {
    for (const name of this.#refused.values().take(SUBSCRIBING_MAX)) {
      this.#refused.delete(name);
      if (this.#counts.has(name)) this.#unsent.add(name);
    }
    this.#sendMore();
  }

  /** Sends one batch at a time. `whenListening` doesn't wait for changes that arrive after its batch. */
  #sendMore(): void {
    if (this.#pending > 0) return;
    const names = [...this.#unsent.values().take(SUBSCRIBING_MAX)];
    const served = names.length === this.#unsent.size ? this.#waiting.splice(0) : [];
    const settle = () => {
      if (--this.#pending > 0) return;
      for (const done of served) done();
      if (this.#unsent.size + this.#waiting.length > 0) this.#sendMore();
    };
    this.#pending = names.length + 1;
    for (const name of names) {
      this.#unsent.delete(name);
      const onFailure = () => (this.#refused.add(name), settle());
      const sink: ReplySink = {
        onFailure,
        onReply: (_, { kind }) => (kind === ReplyKind.Error ? onFailure() : settle(), true),
      };
      if (!this.#send(name, this.#counts.has(name), sink)) settle();
    }
    settle();
  }
}
