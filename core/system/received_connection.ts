import { copyBytes } from "../lib/bytes.ts";
import type { Connection } from "./transport.ts";

/** A connection of which the first bytes were read before. They are read again. */
export class ReceivedConnection implements Connection {
  readonly remote: string;
  readonly local: string;
  readonly #connection: Connection;
  #received: Uint8Array;

  constructor(connection: Connection, received: Uint8Array) {
    this.remote = connection.remote;
    this.local = connection.local;
    this.#connection = connection;
    this.#received = received;
  }

  read(into: Uint8Array): Promise<number | null> {
    if (this.#received.length === 0) return this.#connection.read(into);
    const count = Math.min(into.length, this.#received.length);
    copyBytes(this.#received, 0, count, into, 0);
    this.#received = this.#received.subarray(count);
    return Promise.resolve(count);
  }
  write(bytes: Uint8Array): Promise<number> {
    return this.#connection.write(bytes);
  }
  closeWrite(): Promise<void> {
    return this.#connection.closeWrite();
  }
  close(): void {
    this.#connection.close();
  }
}
