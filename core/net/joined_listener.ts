import type { Address, Connection, Listener } from "../system/transport.ts";

/** Several addresses as one listener. Its address is the first one. One `accept` may wait at a time. */
export class JoinedListener implements Listener {
  readonly #listeners: readonly Listener[];
  /** The listeners that wait for a connection, or have one in `#settled`. */
  readonly #busy = new Set<Listener>();
  /** Connections and errors that `accept` hasn't returned yet, at most one of each listener. */
  readonly #settled: { readonly listener: Listener; readonly outcome: Promise<Connection> }[] = [];
  #wake: (() => void) | undefined;
  #isClosed = false;

  constructor(listeners: readonly Listener[]) {
    this.#listeners = listeners;
  }

  get address(): Address {
    return this.#listeners[0]!.address;
  }
  async accept(): Promise<Connection> {
    for (const listener of this.#listeners) if (!this.#busy.has(listener)) this.#acceptFrom(listener);
    while (this.#settled.length === 0) await new Promise<void>((resolve) => this.#wake = resolve);
    const { listener, outcome } = this.#settled.shift()!;
    this.#busy.delete(listener);
    return await outcome;
  }
  close(): void {
    this.#isClosed = true;
    for (const listener of this.#listeners) listener.close();
    for (const { outcome } of this.#settled) discard(outcome);
  }

  #acceptFrom(listener: Listener): void {
    this.#busy.add(listener);
    const outcome = listener.accept();
    const onSettled = () => {
      if (this.#isClosed) discard(outcome);
      this.#settled.push({ listener, outcome });
      this.#wake?.();
    };
    outcome.then(onSettled, onSettled);
  }
}

function discard(outcome: Promise<Connection>): void {
  outcome.then((connection) => connection.close(), () => {});
}
