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
  WrappedConnection,
} from "../system/transport.ts";

/** Returns why a connection is refused, and the way out; undefined to admit it. The answer can change at any time. */
export type Guard = (isLocal: boolean) => string | undefined;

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
        const reason = this.#guard(isLoopback(hostOf(connection)));
        if (reason === undefined) return new GuardedConnection(connection, this.#guard);
        connection.close();
        this.#logger.warn("connection from {host} refused: {reason}", { host: hostOf(connection), reason });
      }
    };
    return { address: listener.address, accept, close: () => listener.close() };
  }

  async connect(address: Address, timeoutMs: number): Promise<Connection> {
    // Only the connection shows which address a name stands for.
    const connection = await this.#transport.connect(address, timeoutMs);
    const reason = this.#guard(isLoopback(hostOf(connection)));
    if (reason === undefined) return new GuardedConnection(connection, this.#guard);
    connection.close();
    throw new Error(reason);
  }

  holdDescriptor(): Descriptor | undefined {
    return this.#transport.holdDescriptor?.();
  }
}

/** A local connection, which fails once the guard no longer admits it. */
class GuardedConnection extends WrappedConnection {
  readonly #guard: Guard;

  constructor(inner: Connection, guard: Guard) {
    super(inner);
    this.#guard = guard;
  }

  async read(into: Uint8Array): Promise<number | null> {
    const count = await this.inner.read(into);
    const reason = this.#guard(true);
    if (reason !== undefined) throw new Error(reason);
    return count;
  }
}

function hostOf({ remote }: Connection): string {
  return remote.replace(/^\[|\]?:\d+$/g, "");
}
