/**
 * Keeps file descriptors free for what a node can't do without: links to its datastore and its peers, and files.
 *
 * Redis reads the limit of the process and accepts that many clients less 32. A node can't always read the limit, and
 * its own needs grow with the cluster. So it holds 32 descriptors that it doesn't use:
 *
 *     held  -- no other descriptor is free -->  released  -- more than 32 are free -->  held
 *
 * While they are released, a new client is accepted only if 32 descriptors stay free, or if a connection can be closed
 * that shows no sign of use, on any port.
 */
import { type Clock, everyTogether } from "./clock.ts";
import type { Logger } from "./logger.ts";
import type { Descriptor, Transport } from "./transport.ts";

export const RESERVED = 32;
const CHECK_MS = 250;
/** After a failed attempt to hold the reserve, the minimum time until a new connection triggers another attempt. */
const RETRY_MS = 10;
/** The shortage ends when this many are free, so that the state doesn't flap with every client. */
const AMPLE = 2 * RESERVED;
/** Unused connections that each port keeps in a shortage: new ones need a moment for their first request. */
const UNUSED_MAX = 8;

/** The runtime, the ports, the files and the links of a node in a small cluster use up to this many. */
const OWN = 64;

/** How many clients fit into `processes` with this limit each. An estimate: the reserve decides about each client. */
export function clientsWithin(descriptorLimit = Infinity, processes = 1): number {
  return Math.max(1, descriptorLimit - RESERVED - OWN) * processes;
}

/** A port whose connections can be closed. */
export interface InboundPort {
  /** Closes the connection that is least likely to be in use. Returns false if `keep` or fewer are unused. */
  closeUnused(keep: number): boolean;
}

export class DescriptorReserve {
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #ports: InboundPort[] = [];
  readonly #held: Descriptor[] = [];
  #isReleased = false;
  #triedAt = -Infinity;
  /** Clients were refused, and the end of the shortage isn't logged yet. */
  #refuses = false;
  readonly #cancel: () => void;

  constructor(transport: Transport, clock: Clock, logger: Logger) {
    this.#transport = transport;
    this.#clock = clock;
    this.#logger = logger;
    this.#cancel = transport.holdDescriptor === undefined
      ? () => {}
      : everyTogether(clock, CHECK_MS, () => this.#check());
    this.#check();
  }

  /** Connections of the port added first are closed first. */
  addPort(port: InboundPort): void {
    this.#ports.push(port);
  }

  /** Releases the reserve if `error` means that no descriptor is free. Returns true if the caller should try again. */
  release(error: unknown): boolean {
    if (!isExhaustion(error) || this.#held.length === 0) return false;
    this.#release();
    return true;
  }

  /** To be called for each new connection. Returns false if it has taken a descriptor of the reserve. */
  makeRoom(): boolean {
    if (!this.#isReleased) return true;
    const now = this.#clock.now();
    if (now - this.#triedAt >= RETRY_MS) {
      this.#triedAt = now;
      if (this.#hold(RESERVED)) return true;
    }
    return this.#ports.some((port) => port.closeUnused(UNUSED_MAX));
  }

  /** A client was refused because there was no room. */
  onRefused(): void {
    if (this.#refuses) return;
    this.#refuses = true;
    this.#logger.error(
      "refusing new clients: the process has fewer than {count} free file descriptors; raise its limit (ulimit -n)",
      { count: RESERVED },
    );
  }

  close(): void {
    this.#cancel();
    this.#closeHeld(0);
  }

  /** Checks for a shortage periodically, because other parts of the node don't report running out of descriptors. */
  #check(): void {
    if (this.#refuses && this.#hold(AMPLE)) {
      this.#refuses = false;
      this.#logger.notice("file descriptors are available again: accepting new clients");
    }
    if (this.#hold(RESERVED + 1)) this.#closeHeld(RESERVED);
  }

  /** Holds `count` descriptors, or releases all and returns false. Without a limit it holds none and returns true. */
  #hold(count: number): boolean {
    try {
      while (this.#held.length < count) {
        const descriptor = this.#transport.holdDescriptor?.();
        if (descriptor === undefined) break;
        this.#held.push(descriptor);
      }
      this.#isReleased = false;
      return true;
    } catch (error) {
      if (!isExhaustion(error)) throw error;
      this.#release();
      return false;
    }
  }
  #release(): void {
    this.#isReleased = true;
    this.#closeHeld(0);
  }
  #closeHeld(keep: number): void {
    for (const descriptor of this.#held.splice(keep)) descriptor.close();
  }
}

/** The process, or the machine, has no file descriptor left. */
function isExhaustion(error: unknown): boolean {
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  return code === "EMFILE" || code === "ENFILE";
}
