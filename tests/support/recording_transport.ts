import { concatBytes } from "../../core/lib/bytes.ts";
import type { Address, Connection, Listener, Transport } from "../../core/system/transport.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";

/** Sockets that keep a copy of everything that is sent from or to one of `ports`. */
export class RecordingTransport extends DenoTransport implements Transport {
  readonly #ports: readonly number[];
  readonly #recorded: Uint8Array[] = [];

  constructor(ports: readonly number[]) {
    super();
    this.#ports = ports;
  }

  get recorded(): Uint8Array {
    return concatBytes(...this.#recorded);
  }
  override listen(address: Address, options?: { readonly backlog?: number }): Listener {
    const listener = super.listen(address, options);
    const accept = listener.accept.bind(listener);
    listener.accept = async () => this.#record(await accept());
    return listener;
  }
  override async connect(address: Address, timeoutMs: number): Promise<Connection> {
    return this.#record(await super.connect(address, timeoutMs));
  }

  #record(connection: Connection): Connection {
    const isRecorded = this.#ports.some((port) => `${connection.local} ${connection.remote} `.includes(`:${port} `));
    if (!isRecorded) return connection;
    const write = connection.write.bind(connection);
    connection.write = (bytes) => {
      this.#recorded.push(bytes.slice());
      return write(bytes);
    };
    return connection;
  }
}
