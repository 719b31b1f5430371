/** A client that measures availability: it stays at one node, and sends at a fixed rate, whatever the replies do. */
import type { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import type { TimedRequest } from "./availability.ts";
import { call } from "./client.ts";
import type { Dialect } from "./dialect.ts";
import { outcomeOf } from "./ledger.ts";
import { REQUEST_MS_MAX } from "./waits.ts";

const INTERVAL_MS = 100;
/** Enough keys to reach every shard. */
const KEYS = 16;
/** Only connections that hang while opening can fill this. Requests beyond it count as failed. */
const IN_FLIGHT_MAX = 2 * REQUEST_MS_MAX / INTERVAL_MS;

export class Probe {
  readonly attempts: TimedRequest[] = [];
  readonly #connect: () => Promise<Connection | undefined>;
  readonly #idle: Connection[] = [];
  readonly #inFlight = new Set<Promise<unknown>>();
  readonly #timer = setInterval(() => this.#begin(), INTERVAL_MS);

  constructor(connect: () => Promise<Connection | undefined>, readonly dialect: Pick<Dialect, "get" | "set">) {
    this.#connect = connect;
  }

  /** Returns when the last request has ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight);
    for (const client of this.#idle.splice(0)) client.close();
  }

  #begin(): void {
    const attempt = { startMs: performance.now(), successMs: Infinity };
    const number = this.attempts.push(attempt);
    if (this.#inFlight.size >= IN_FLIGHT_MAX) return;
    const key = `probe:${(number >> 1) % KEYS}`;
    const request = this.#send(
      number % 2 === 0 ? this.dialect.get(key) : this.dialect.set(key, String(number)),
      attempt,
    )
      .finally(() => this.#inFlight.delete(request));
    this.#inFlight.add(request);
  }
  async #send(command: readonly string[], attempt: TimedRequest): Promise<void> {
    const client = this.#idle.pop() ?? await this.#connect();
    if (client === undefined) return;
    if (outcomeOf(await call(client, command, REQUEST_MS_MAX)) !== "acknowledged") return client.close();
    attempt.successMs = performance.now();
    this.#idle.push(client);
  }
}
