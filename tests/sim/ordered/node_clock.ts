/** The clocks of one simulated process. They may run slow or fast, and the monotonic one stands still in a suspend. */
import type { Clock } from "../../../core/system/clock.ts";
import type { Network } from "./network.ts";

/** The slowest clock runs at 0.79 of the fastest. A read lease assumes more than 0.75. */
export const DRIFT_MAX = 0.12;

export interface ClockOptions {
  /** Relative to the real time. */
  readonly rate: number;
}

export class NodeClock implements Pick<Clock, "now" | "wall" | "machineWall" | "after"> {
  readonly #network: Pick<Network<unknown>, "now" | "after">;
  readonly #id: number;
  readonly #options: ClockOptions;
  #suspendedMs = 0;
  #readAt = 0;

  constructor(network: Pick<Network<unknown>, "now" | "after">, id: number, options: ClockOptions) {
    this.#network = network;
    this.#id = id;
    this.#options = options;
  }

  now(): number {
    this.#readAt = this.#network.now;
    return (this.#readAt - this.#suspendedMs) * this.#options.rate;
  }
  /** The cluster's time, on which the nodes agree within 20 ms. */
  wall(): number {
    return Date.UTC(2026, 0, 1) + this.#network.now + (this.#id * 7) % 20;
  }
  machineWall(): number {
    return Date.UTC(2026, 0, 1) + this.#network.now * this.#options.rate;
  }
  after = (ms: number, run: () => void): () => void => {
    let isCancelled = false;
    const wait = (realMs: number, suspendedMs = this.#suspendedMs) =>
      this.#network.after(realMs, () => {
        if (this.#suspendedMs > suspendedMs) wait(this.#suspendedMs - suspendedMs);
        else if (!isCancelled) run();
      }, this.#id);
    wait(ms / this.#options.rate);
    return () => void (isCancelled = true);
  };
  /** To be called when the process goes on after `ms`. Another fault may have let it run in between. */
  resume(ms: number): void {
    this.#suspendedMs += Math.min(ms, this.#network.now - this.#readAt);
    this.#readAt = this.#network.now;
  }
}
