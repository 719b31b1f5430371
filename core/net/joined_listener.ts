import type { Address, Connection, Listener } from "../system/transport.ts";

/** Several addresses as one listener. Its address is the first one. */
export class JoinedListener implements Listener {
  readonly #listeners: readonly Listener[];
  /** The accepted connection, or error, that each listener waits for. */
  readonly #pending: (Promise<Connection> | undefined)[] = [];

  constructor(listeners: readonly Listener[]) {
    this.#listeners = listeners;
  }

  get address(): Address {
    return this.#listeners[0]!.address;
  }
  get lastAddress(): Address {
    return this.#listeners.at(-1)!.address;
  }
  accept(): Promise<Connection> {
    return Promise.race(this.#listeners.map((listener, i) => this.#pending[i] ??= this.#acceptFrom(listener, i)));
  }
  close(): void {
    for (const listener of this.#listeners) listener.close();
  }

  async #acceptFrom(listener: Listener, index: number): Promise<Connection> {
    try {
      return await listener.accept();
    } finally {
      this.#pending[index] = undefined;
    }
  }
}
