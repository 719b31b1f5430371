/**
 * A network for peers that don't authenticate, which closes the connections of other machines before any byte passes.
 * It guards both directions: a node that only refused inbound links would send its writes, and miss those of its peers.
 */
import type { Logger } from "../system/logger.ts";
import {
  type Address,
  type Connection,
  type Descriptor,
  isLoopback,
  type Listener,
  type Transport,
} from "../system/transport.ts";

export interface Guard {
  /** False to refuse the programs of this machine, too. */
  readonly admitsLocal: boolean;
  /** Why a connection is refused, and the way out. */
  readonly reason: string;
}

export class GuardedTransport implements Transport {
  readonly #transport: Transport;
  readonly #guard: Guard;
  readonly #logger: Logger;

  constructor(transport: Transport, guard: Guard, logger: Logger) {
    this.#transport = transport;
    this.#guard = guard;
    this.#logger = logger;
  }

  listen(address: Address, options?: { readonly backlog?: number }): Listener | Promise<Listener> {
    const listener = this.#transport.listen(address, options);
    return listener instanceof Promise ? listener.then((bound) => this.#guarded(bound)) : this.#guarded(listener);
  }
  #guarded(listener: Listener): Listener {
    const accept = async () => {
      for (;;) {
        const connection = await listener.accept();
        if (this.#admits(connection)) return connection;
        connection.close();
        const fields = { host: hostOf(connection), reason: this.#guard.reason };
        this.#logger.warn("connection from {host} refused: {reason}", fields);
      }
    };
    return { address: listener.address, accept, close: () => listener.close() };
  }

  async connect(address: Address, timeoutMs: number): Promise<Connection> {
    // Only the connection shows which address a name stands for.
    const connection = await this.#transport.connect(address, timeoutMs);
    if (this.#admits(connection)) return connection;
    connection.close();
    throw new Error(this.#guard.reason);
  }
  #admits(connection: Connection): boolean {
    return this.#guard.admitsLocal && isLoopback(hostOf(connection));
  }

  holdDescriptor(): Descriptor | undefined {
    return this.#transport.holdDescriptor?.();
  }
}

function hostOf({ remote }: Connection): string {
  return remote.replace(/^\[|\]?:\d+$/g, "");
}
