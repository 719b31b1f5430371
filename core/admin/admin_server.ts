/**
 * The stats port: an HTTP server on `stats_listen`. The paths are in routes.ts.
 *
 * `Deno.serve` isn't used because it limits neither the number of connections nor the time for a request, and stops
 * when it can't accept a connection. `node:http` refuses a new connection at its limit where this server closes an idle
 * one, enforces no deadline on connections that it hasn't accepted itself, and refuses lines that end without CR, as
 * scripts send them.
 */
import { AcceptLoop, type AcceptParts } from "../system/accept_loop.ts";
import type { InboundPort } from "../system/descriptor_reserve.ts";
import { messageOf } from "../system/logger.ts";
import { type Address, bind, type Connection, formatAddress, type Transport } from "../system/transport.ts";
import type { Guard } from "./access.ts";
import { HttpConnection } from "./http_connection.ts";
import type { HttpRequest } from "./http_request.ts";
import { text } from "./responses.ts";
import { type AdminRequest, type AdminTarget, respond } from "./router.ts";
import { routes } from "./routes.ts";

/** At this limit, a new connection replaces an idle one. */
const CONNECTIONS_MAX = 64;

export type Responder = (request: AdminRequest) => Promise<Response>;

export interface AdminOptions extends AdminTarget {
  /** The host of `stats_listen`. */
  readonly host: string;
  readonly guard: Guard;
  /** The configured secret, which a cluster with `host` may have changed since. */
  readonly secret: string | undefined;
}

/** Answers requests about one node. */
export function responderOf({ host, guard, secret, ...target }: AdminOptions): Responder {
  const hostNames = [host, target.node.processInfo.hostname];
  return (request) => {
    const secrets = secret === undefined ? [] : target.node.settings.credentials?.secrets ?? [secret];
    return respond(request, { ...target, table: routes, rules: { guard, secrets, hostNames } });
  };
}

export interface AdminParts extends AcceptParts {
  readonly transport: Transport;
}

export class AdminServer implements InboundPort {
  readonly #parts: AdminParts;
  readonly #responder: Responder;
  /** The address, with the real port once it listens. */
  #address: Address & { kind: "tcp" };
  #accepting: AcceptLoop | undefined;
  /** The open connections, least recently used first. */
  readonly #connections = new Set<HttpConnection>();

  constructor(address: Address & { kind: "tcp" }, responder: Responder, parts: AdminParts) {
    this.#address = address;
    this.#parts = parts;
    this.#responder = responder;
  }

  /** `host:port` it listens on. */
  get address(): string {
    return formatAddress(this.#address);
  }

  /** Throws if the address can't be bound. */
  async start(): Promise<void> {
    const { transport, descriptors } = this.#parts;
    const listener = await bind(transport, "stats_listen", this.#address);
    this.#address = listener.address as Address & { kind: "tcp" };
    this.#accepting = new AcceptLoop(listener, this.#parts, (connection) => this.#open(connection));
    descriptors.addPort(this);
  }

  /** Closes every connection. Responses are produced at once, so only slow clients lose theirs. */
  async close(): Promise<void> {
    await this.#accepting?.close();
    for (const connection of this.#connections) connection.close();
  }

  /** A response takes no time unless the client is slow to read it, so any connection may be closed. */
  closeUnused(keep: number): boolean {
    if (this.#connections.size <= keep) return false;
    const connections = [...this.#connections];
    const oldest = connections.find(({ isAnswering }) => !isAnswering) ?? connections[0]!;
    this.#connections.delete(oldest);
    oldest.close();
    return true;
  }

  #open(connection: Connection): void {
    if (this.#connections.size >= CONNECTIONS_MAX) this.closeUnused(0);
    this.#parts.descriptors.makeRoom();
    const served: HttpConnection = new HttpConnection(connection, {
      clock: this.#parts.clock,
      respond: (request, remote) => this.#respond(request, remote),
      onAnswered: () => {
        // Moves the connection to the end, unless it was closed.
        if (this.#connections.delete(served)) this.#connections.add(served);
      },
    });
    this.#connections.add(served);
    served.run().then(() => this.#connections.delete(served));
  }

  async #respond({ method, url, headers }: HttpRequest, remote: string): Promise<Response> {
    // Without the port, and without the brackets of IPv6.
    const callerAddress = remote.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
    try {
      return await this.#responder({ method, url, headers, callerAddress });
    } catch (error) {
      this.#parts.logger.error("stats port: request failed: {reason}", { category: "admin", reason: messageOf(error) });
      return text("internal error\n", 500);
    }
  }
}
