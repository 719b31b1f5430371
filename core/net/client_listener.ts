/**
 * Accepts connections from clients, or from peers, and lists the open ones. At the limit, or when file descriptors are
 * scarce (descriptor_reserve.ts), a new connection replaces an unused one. If there is none, a client gets an error.
 */
import { AcceptLoop, type AcceptParts } from "../system/accept_loop.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { InboundPort } from "../system/descriptor_reserve.ts";
import { CHECK_UNITS } from "../system/time_budget.ts";
import type { Connection, Listener } from "../system/transport.ts";
import { ClientConnection } from "./client_connection.ts";
import { isUnused } from "./connection_sweep.ts";
import type { ClientParts, InboundRole } from "./inbound_role.ts";

/** The same text as in Redis. */
const TOO_MANY_CLIENTS = "max number of clients reached";
/** The minimum time between two searches of all clients for unused ones. */
const SEARCH_MS = 250;

export interface ClientListenerOptions {
  /** The maximum number of unanswered requests of one client. */
  readonly pendingMax: number;
  /** Peers may use the reserve of file descriptors. */
  readonly kind: InboundRole["kind"];
  /** Maximum number of open connections; 0 for no limit. Called at every accept. */
  connectionsMax(): number;
  /** Returns the id of the nth connection, which no other node or worker uses. Default: n. */
  readonly idOf?: ((n: number) => number) | undefined;
}

export class ClientListener implements InboundPort {
  /**
   * Open connections by id, in order of arrival. A slot is emptied when its connection closes: a Map links each of its
   * rehashed tables to the next, so after one table reached the old generation, closed clients would survive
   * collections of the young one. With short-lived clients those took 10 ms instead of 1.
   */
  readonly #slots = new Map<number, { client: ClientConnection | undefined }>();
  /** The ids of the connections that were unused at `#searchedAt`, or have arrived since; the first is closed first. */
  #unused = new Set<number>();
  #searchedAt = -Infinity;
  readonly #options: ClientListenerOptions;
  readonly #parts: ClientParts;
  readonly #acceptParts: AcceptParts;
  readonly #accepting: AcceptLoop;
  /** Like `count`, without the closed connections. */
  openCount = 0;
  readonly #onClose = () => void this.openCount--;
  #accepted = 0;
  #onEmpty: (() => void) | undefined;

  constructor(listener: Listener, options: ClientListenerOptions, parts: ClientParts, acceptParts: AcceptParts) {
    this.#options = options;
    this.#parts = parts;
    this.#acceptParts = acceptParts;
    acceptParts.descriptors.addPort(this);
    parts.backpressure.eviction.ports.push({ [Symbol.iterator]: () => this.clients.values() });
    this.#accepting = new AcceptLoop(listener, acceptParts, (connection) => this.#open(connection));
  }

  /** A list of the connections, in order of arrival. A closed one is listed until its last read has ended. */
  get clients(): ClientConnection[] {
    const clients: ClientConnection[] = [];
    for (const { client } of this.#slots.values()) clients.push(client!);
    return clients;
  }
  get count(): number {
    return this.#slots.size;
  }
  /** The open connection with this id. */
  find(id: number): ClientConnection | undefined {
    const client = this.#slots.get(id)?.client;
    return client?.isClosed ? undefined : client;
  }

  /** Stops accepting, and closes each connection when its replies are sent, or after `patienceMs`. */
  async close(patienceMs: number): Promise<void> {
    await this.#accepting.close();
    for (const client of this.clients) client.drain();
    if (this.count === 0) return;
    const emptied = new Promise<void>((resolve) => this.#onEmpty = resolve);
    const cancel = this.#acceptParts.clock.after(patienceMs, () => {
      for (const client of this.clients) client.close();
    });
    await emptied;
    cancel();
  }

  closeUnused(keep: number): boolean {
    const now = this.#acceptParts.clock.now();
    if (this.#options.kind === "peer" || now - this.#searchedAt >= SEARCH_MS) {
      this.#searchedAt = now;
      const unused = this.clients.filter((client) => isUnused(client, now));
      this.#unused = new Set(
        unused.sort((a, b) => Number(a.isIdentified) - Number(b.isIdentified)).map(({ id }) => id),
      );
    }
    const found: ClientConnection[] = [];
    for (const id of this.#unused) {
      const client = this.find(id);
      if (client === undefined || !isUnused(client, now)) this.#unused.delete(id);
      else if (found.push(client) > keep) break;
    }
    if (found.length <= keep) return false;
    found[0]!.evict("it was unused, and a new connection needed its slot");
    return true;
  }

  #open(connection: Connection): void | Promise<void> {
    this.#parts.tick.begin();
    // Many refused connections at the same time would use up the reserve of file descriptors.
    if (!this.#makeRoom()) return this.#refuse(connection);
    const { protocol, node } = this.#parts;
    if (this.#options.kind === "client") connection = protocol.adaptConnection?.(connection, node) ?? connection;
    const { idOf, pendingMax } = this.#options;
    const n = ++this.#accepted;
    const client = new ClientConnection(idOf?.(n) ?? n, connection, pendingMax, this.#parts, n);
    this.openCount++;
    client.onClose = this.#onClose;
    this.#slots.set(client.id, { client });
    if (!client.isIdentified) this.#unused.add(client.id);
    this.#parts.stats.client_accepted++;
    this.#onCount(client, "connected");
    client.run().then(() => {
      this.#slots.get(client.id)!.client = undefined;
      this.#slots.delete(client.id);
      this.#unused.delete(client.id);
      this.#onCount(client, "disconnected");
      if (this.count === 0) this.#onEmpty?.();
    });
    // Connections in the backlog are accepted without a turn of the event loop.
    const { budget } = this.#parts.tick;
    budget.spend(CHECK_UNITS);
    if (budget.isOverdue) return new Promise((resolve) => budget.inNextTurn(resolve));
  }

  /** Returns false if the new connection has to be refused. */
  #makeRoom(): boolean {
    const { descriptors } = this.#acceptParts;
    const connectionsMax = this.#options.connectionsMax();
    if (connectionsMax > 0 && this.count >= connectionsMax && !this.closeUnused(0)) return false;
    if (descriptors.makeRoom() || this.#options.kind === "peer") return true;
    descriptors.onRefused();
    return false;
  }

  #onCount({ kind, remote }: ClientConnection, change: "connected" | "disconnected"): void {
    const count = this.#parts.stats.client_connections = this.count;
    const { logger } = this.#acceptParts;
    logger.debug(`${kind} {${kind}} ${change}; {count} open`, { category: `${kind}s`, [kind]: remote, count });
  }

  async #refuse(connection: Connection): Promise<void> {
    this.#parts.stats.client_rejected++;
    if (this.#options.kind === "peer") {
      const fields = { category: "peers", peer: connection.remote, count: this.count };
      this.#acceptParts.logger.warn("peer {peer} refused: too many peer connections ({count} open)", fields);
    } else if (!connection.isOpening) {
      const out = new ByteWriter();
      this.#parts.protocol.writeProblem(TOO_MANY_CLIENTS, out);
      // The write fails if the client has closed the connection itself.
      await connection.write(out.take()).catch(() => {});
    }
    connection.close();
  }
}
