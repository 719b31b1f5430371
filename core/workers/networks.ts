/** The networks of a worker: ports that it shares with the other workers, and unix sockets to reach these. */
import { DenoTransport } from "../net/deno_transport.ts";
import { JoinedListener } from "../net/joined_listener.ts";
import {
  type Address,
  type Connection,
  type Descriptor,
  formatAddress,
  type Listener,
  type Transport,
} from "../system/transport.ts";

/**
 * Binds the shared ports only at `open`. The kernel gives a share of the new connections to every socket on a port, so
 * they would wait for a worker that is still reading its file.
 */
export class SharedPorts extends DenoTransport {
  readonly #shared: ReadonlySet<string>;
  readonly #opens: (() => void)[] = [];

  constructor(shared: readonly Address[]) {
    super();
    this.#shared = new Set(shared.map(formatAddress));
  }

  override listen(address: Address, options?: { readonly backlog?: number }): Listener {
    if (!this.#shared.has(formatAddress(address))) return super.listen(address, options);
    const opened = Promise.withResolvers<void>();
    let listener: Listener | undefined;
    let isClosed = false;
    this.#opens.push(() => {
      if (!isClosed) listener = super.listen(address, { ...options, isShared: true });
      opened.resolve();
    });
    return {
      address,
      async accept() {
        await opened.promise;
        if (listener === undefined) throw new Error("the listener is closed");
        return await listener.accept();
      },
      close() {
        isClosed = true;
        listener?.close();
        opened.resolve();
      },
    };
  }

  /** Throws if a port can't be bound. */
  open(): void {
    for (const open of this.#opens.splice(0)) open();
  }
}

/** The network between nodes. The workers of a machine use unix sockets, which need no encryption. */
export class WorkerLinks implements Transport {
  readonly #local = new DenoTransport();
  readonly #sockets: ReadonlyMap<string, Address>;
  readonly #machines: Transport | undefined;

  /** `sockets` has each worker by its `host:port`. `machines` is undefined if there are no other machines. */
  constructor(sockets: ReadonlyMap<string, Address>, machines: Transport | undefined) {
    this.#sockets = sockets;
    this.#machines = machines;
  }

  async listen(address: Address, options?: { readonly backlog?: number }): Promise<Listener> {
    const port = await this.#machines?.listen(address, options);
    const socket = this.#local.listen(this.#sockets.get(formatAddress(address))!);
    if (port !== undefined) return new JoinedListener([port, socket]);
    return { address, accept: () => socket.accept(), close: () => socket.close() };
  }
  connect(address: Address, timeoutMs: number): Promise<Connection> {
    const socket = this.#sockets.get(formatAddress(address));
    return socket === undefined ? this.#machines!.connect(address, timeoutMs) : this.#local.connect(socket, timeoutMs);
  }
  holdDescriptor(): Descriptor | undefined {
    return this.#local.holdDescriptor();
  }
}
