/**
 * Accepts the connections of one port until it is closed. A failure is logged once, and retried until an accept
 * succeeds. Without free file descriptors the reserve provides some, so that the next connection can at least be
 * refused.
 */
import { type Clock, sleep } from "./clock.ts";
import type { DescriptorReserve } from "./descriptor_reserve.ts";
import { type Logger, messageOf } from "./logger.ts";
import { type Connection, formatAddress, type Listener } from "./transport.ts";

const RETRY_MS = 100;

/** Owns the connection. Must not fail. The next connection is accepted when the promise settles. */
export type OpenConnection = (connection: Connection) => void | Promise<void>;

export interface AcceptParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly descriptors: DescriptorReserve;
}

export class AcceptLoop {
  readonly #listener: Listener;
  readonly #parts: AcceptParts;
  readonly #ended: Promise<void>;
  #closing = false;

  constructor(listener: Listener, parts: AcceptParts, open: OpenConnection) {
    this.#listener = listener;
    this.#parts = parts;
    this.#ended = this.#run(open);
  }

  /** Closes the port. `open` isn't called any more once this settles. */
  async close(): Promise<void> {
    this.#closing = true;
    this.#listener.close();
    await this.#ended;
  }

  async #run(open: OpenConnection): Promise<void> {
    const { clock, logger, descriptors } = this.#parts;
    let fails = false;
    while (!this.#closing) {
      try {
        const opening = open(await this.#listener.accept());
        if (opening !== undefined) await opening;
        fails = false;
      } catch (error) {
        if (this.#closing) return;
        if (descriptors.release(error)) continue;
        if (!fails) {
          logger.error("can't accept connections on {address}: {reason}; retrying every {ms} ms", {
            address: formatAddress(this.#listener.address),
            reason: messageOf(error),
            ms: RETRY_MS,
          });
        }
        fails = true;
        await sleep(RETRY_MS, clock);
      }
    }
  }
}
