/**
 * A transport that looks up host names itself, and connects to their IP addresses.
 *
 * The system's resolver blocks a thread for each lookup, and can't be cancelled. Deno has 32 such threads, which also
 * run the fsyncs. So each name has at most one lookup in flight, and few run at once. A lookup outlives the connection
 * attempt that started it, and a later attempt uses its result. While name servers are slow or silent, a name keeps
 * its last addresses. Nothing is looked up while no connection is opened.
 */
import { isIP } from "node:net";
import { Deque } from "../lib/deque.ts";
import { type Clock, within } from "../system/clock.ts";
import { messageOf } from "../system/logger.ts";
import type { Address, Connection, Descriptor, Listener, Transport } from "../system/transport.ts";

/** How long addresses are used without another lookup, unless connecting to them fails. */
const FRESH_MS = 1_000;
/** A lookup that takes longer continues in the background, and the previous addresses are used meanwhile. */
const RENEWAL_WAIT_MS = 100;
/** With less time left, the next address of a name waits for the next attempt. */
const ATTEMPT_MS_MIN = 20;
const LOOKUPS_MAX = 8;
/** Twice the length of the longest seed list. */
const NAMES_MAX = 8_192;

interface Name {
  readonly host: string;
  /** In the order in which they are tried. */
  addresses: readonly string[];
  freshUntil: number;
  /** Why there are no addresses. */
  problem: string;
  /** The lookup that is queued or running. `ended` never rejects. */
  lookup?: { readonly begunAt: number; readonly ended: Promise<void> } | undefined;
}

/** `transport` behind a `NameCache`; unchanged if it has no `lookUp`, and so resolves names itself. */
export function withNameCache(transport: Transport, clock: Clock): Transport {
  return transport.lookUp === undefined ? transport : new NameCache(transport, clock);
}

export class NameCache implements Transport {
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #names = new Map<string, Name>();
  /** Each starts a lookup that waits for its turn. */
  readonly #queued = new Deque<() => void>();
  #runningCount = 0;

  /** `transport` must have `lookUp`. */
  constructor(transport: Transport, clock: Clock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  listen(address: Address, options?: { readonly backlog?: number }): Listener | Promise<Listener> {
    return this.#transport.listen(address, options);
  }
  holdDescriptor(): Descriptor | undefined {
    return this.#transport.holdDescriptor?.();
  }

  /** Waits up to `timeoutMs` for the first addresses of a name, and then as long for the connection. */
  connect(address: Address, timeoutMs: number): Promise<Connection> {
    if (address.kind === "unix" || isIP(address.host)) return this.#transport.connect(address, timeoutMs);
    return this.#connectByName(address.host, address.port, timeoutMs);
  }

  /** Waits for a lookup, however long it takes. If it fails, returns the last addresses, or none. */
  async lookUp(host: string): Promise<readonly string[]> {
    if (isIP(host)) return [host];
    const name = this.#find(host);
    await this.#renew(name).ended;
    return name.addresses;
  }

  async #connectByName(host: string, port: number, timeoutMs: number): Promise<Connection> {
    const clock = this.#clock;
    const name = this.#find(host);
    if (clock.now() >= name.freshUntil) {
      const { begunAt, ended } = this.#renew(name);
      const waitMs = name.addresses.length === 0 ? timeoutMs : begunAt + RENEWAL_WAIT_MS - clock.now();
      if (waitMs > 0) await within(ended, waitMs, clock);
    }
    const { addresses, lookup } = name;
    if (addresses.length === 0) throw new Error(`failed to look up ${host}: ${name.problem}`);
    const deadline = clock.now() + timeoutMs;
    for (let i = 0, leftMs = timeoutMs;; i++) {
      const ip = addresses[i]!;
      try {
        const connection = await this.#transport.connect({ kind: "tcp", host: ip, port }, leftMs);
        // The previous address may belong to another machine by now.
        void lookup?.ended.then(() => name.addresses.includes(ip) || connection.close());
        return connection;
      } catch (error) {
        // A silent address takes all the time, so the next attempt begins with another one.
        name.addresses = name.addresses.toSorted((a, b) => Number(a === ip) - Number(b === ip));
        leftMs = Math.floor(deadline - clock.now());
        if (leftMs > ATTEMPT_MS_MIN && i + 1 < addresses.length) continue;
        name.freshUntil = -Infinity;
        throw error;
      }
    }
  }

  #find(host: string): Name {
    const names = this.#names;
    const known = names.get(host);
    if (known !== undefined) return known;
    if (names.size >= NAMES_MAX) {
      const oldest = names.values().find(({ lookup }) => lookup === undefined);
      if (oldest === undefined) throw new Error(`failed to look up ${host}: ${NAMES_MAX} lookups are waiting`);
      names.delete(oldest.host);
    }
    const name = { host, addresses: [], freshUntil: -Infinity, problem: "no answer yet" };
    names.set(host, name);
    return name;
  }

  #renew(name: Name): NonNullable<Name["lookup"]> {
    return name.lookup ??= {
      begunAt: this.#clock.now(),
      ended: this.#runLookup(name).then(() => name.lookup = undefined),
    };
  }

  async #runLookup(name: Name): Promise<void> {
    if (this.#runningCount < LOOKUPS_MAX) this.#runningCount++;
    else await new Promise<void>((start) => this.#queued.push(start));
    try {
      const found = await this.#transport.lookUp!(name.host);
      name.addresses = [...new Set([...name.addresses.filter((ip) => found.includes(ip)), ...found])];
      name.freshUntil = found.length > 0 ? this.#clock.now() + FRESH_MS : -Infinity;
      name.problem = "unknown host";
    } catch (error) {
      name.problem = messageOf(error);
    }
    const startNext = this.#queued.shift();
    if (startNext === undefined) this.#runningCount--;
    else startNext();
  }
}
