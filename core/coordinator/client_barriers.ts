/**
 * Holds a client's requests until something has happened in their logs. A barrier counts for all requests that the node
 * had received before it began, so a pipeline waits once.
 */
import type { Client } from "../frontend/request_sink.ts";
import { Failure, Reply } from "../pipeline/reply.ts";

const NO_REPLY = new Reply();

/** Begins the barrier of a log. `end` gets undefined when it has passed. */
export type BeginBarrier = (log: number, end: (failure: Failure | undefined) => void) => void;

/** The barriers for the requests in a client's first `receivedBytes`. */
class Barriers {
  /** By log. */
  readonly outcomes = new Map<number, "waiting" | "passed" | Failure>();
  /** Set while a request waits. */
  onOutcome: (() => void) | undefined;

  constructor(readonly receivedBytes: number) {}
}

export class ClientBarriers {
  readonly #barriers = new WeakMap<Client, Barriers>();

  /**
   * Returns true if the client's next request has to wait for `logs`, as `RequestSink.awaitsDatacenters` does. If one of
   * them has no barrier yet, those of `begun` begin.
   */
  awaits(client: Client, logs: readonly number[], begun: readonly number[], begin: BeginBarrier): boolean | Failure {
    if (logs.length === 0) return false;
    const barriers = this.#barriersOf(client);
    const { outcomes } = barriers;
    for (const log of logs.every((log) => outcomes.has(log)) ? [] : begun.filter((log) => !outcomes.has(log))) {
      outcomes.set(log, "waiting");
      begin(log, (failure) => {
        outcomes.set(log, failure ?? "passed");
        barriers.onOutcome?.();
      });
    }
    const outcomeOfAll = () =>
      logs.map((log) => outcomes.get(log)).find((outcome) => outcome instanceof Failure) ??
        logs.some((log) => outcomes.get(log) === "waiting");
    const outcome = outcomeOfAll();
    if (outcome !== true) return outcome;
    const number = client.replies.pushBarrier();
    barriers.onOutcome = () => {
      if (outcomeOfAll() === true) return;
      barriers.onOutcome = undefined;
      client.replies.onReply(number, NO_REPLY);
    };
    return true;
  }
  /** The client's later requests need barriers of their own. */
  forget(client: Client): void {
    this.#barriers.delete(client);
  }
  #barriersOf(client: Client): Barriers {
    let barriers = this.#barriers.get(client);
    if (barriers?.receivedBytes !== client.receivedBytes) {
      this.#barriers.set(client, barriers = new Barriers(client.receivedBytes));
    }
    return barriers;
  }
}
