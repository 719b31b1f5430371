/**
 * The resource usage and the rate limit of each client. A client is all connections with the same name, user or
 * address. Each connection has its own counters, which are added here when it closes, and when the list is read.
 */
import type { Session } from "../pipeline/session.ts";
import type { Clock } from "../system/clock.ts";
import { Pacer } from "../lib/pacer.ts";

/** Clients beyond this number are counted together, as `OTHERS`. */
export const CLIENTS_MAX = 100;
export const OTHERS = "(others)";
/** A client without a request for this long can be replaced by a new one. */
const IDLE_MS = 10 * 60_000;
const NAME_LENGTH_MAX = 100;
/** A client that was below its rate limit may send this much time's worth of requests in a burst. */
const BURST_MS = 1000;
const RATES_MIN = 1024;

/** What identifies a client. If a connection has no such name, the next one in this list is used. */
export type ClientIdentity = "name" | "user" | "address";

export interface Usage {
  requests: number;
  received_bytes: number;
  sent_bytes: number;
  errors: number;
  slow_requests: number;
}
export const usageFields = ["requests", "received_bytes", "sent_bytes", "errors", "slow_requests"] as const;

/** An element of the body of `/clients`. */
export interface ClientUsageJson extends Usage {
  readonly client: string;
  connections: number;
}

export interface CountedConnection {
  /** `host:port` of the client. */
  readonly remote: string;
  readonly session: Pick<Session, "name" | "userName">;
  /** The usage since the connection was opened. */
  readonly usage: Readonly<Usage>;
  /** The part of `usage` that has already been added to a client's totals. */
  counted: Readonly<Usage> | undefined;
}

export class ClientUsage {
  identity: ClientIdentity = "name";
  /** The maximum requests per second of each client. */
  rateLimit = Infinity;
  readonly #clock: Pick<Clock, "now">;
  /** The clients by name, least recently active first. */
  readonly #clients = new Map<string, { readonly usage: ClientUsageJson; activeAt: number }>();
  readonly #others = noUsage(OTHERS);
  readonly #pacers = new Map<string, Pacer>();
  #ratesMax = RATES_MIN;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Adds what a connection has used since the last call. Returns the totals of its client. */
  count(connection: CountedConnection): ClientUsageJson {
    const { usage, counted } = connection;
    const total = this.#find(this.#nameOf(connection), usage.requests > (counted?.requests ?? 0));
    for (const field of usageFields) total[field] += usage[field] - (counted?.[field] ?? 0);
    connection.counted = usage;
    return total;
  }
  /** The clients with the most requests come first. */
  list(connections: Iterable<CountedConnection>): ClientUsageJson[] {
    const all = () => [...[...this.#clients.values()].map(({ usage }) => usage), this.#others];
    for (const usage of all()) usage.connections = 0;
    for (const connection of connections) this.count(connection).connections++;
    return all().filter(({ requests, connections }) => requests + connections > 0)
      .map((usage) => ({ ...usage })).sort((a, b) => b.requests - a.requests);
  }
  #find(name: string, isActive: boolean): ClientUsageJson {
    const now = this.#clock.now();
    const client = this.#clients.get(name);
    if (client !== undefined && !isActive) return client.usage;
    if (client === undefined && (name === OTHERS || !this.#makeRoom(now))) return this.#others;
    const usage = client?.usage ?? noUsage(name);
    this.#clients.delete(name);
    this.#clients.set(name, { usage, activeAt: now });
    return usage;
  }
  #makeRoom(now: number): boolean {
    if (this.#clients.size < CLIENTS_MAX) return true;
    const [name, { usage, activeAt }] = this.#clients.entries().next().value!;
    if (now - activeAt < IDLE_MS) return false;
    for (const field of usageFields) this.#others[field] += usage[field];
    return this.#clients.delete(name);
  }
  #nameOf({ session: { name, userName }, remote }: Pick<CountedConnection, "session" | "remote">): string {
    const given = (this.identity === "name" && name) || (this.identity !== "address" && userName);
    if (given) return given.slice(0, NAME_LENGTH_MAX);
    const colon = remote.lastIndexOf(":");
    return colon < 0 ? remote : remote.slice(0, colon);
  }

  /** Counts a request against the limit, and returns 0; or returns how long it has to wait, ms. */
  waitMs(connection: Pick<CountedConnection, "session" | "remote">): number {
    const now = this.#clock.now();
    const name = this.#nameOf(connection);
    const pacer = this.#pacers.get(name) ?? new Pacer(BURST_MS, -Infinity);
    const ms = pacer.admit(1, this.rateLimit, now);
    if (ms > 0) return Math.ceil(ms);
    this.#pacers.set(name, pacer);
    if (this.#pacers.size > this.#ratesMax) {
      for (const [other, itsPacer] of this.#pacers) if (itsPacer.isIdle(now)) this.#pacers.delete(other);
      this.#ratesMax = Math.max(RATES_MIN, 2 * this.#pacers.size);
    }
    return 0;
  }
}

function noUsage(client: string): ClientUsageJson {
  return { client, connections: 0, requests: 0, received_bytes: 0, sent_bytes: 0, errors: 0, slow_requests: 0 };
}
