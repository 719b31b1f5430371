/** Scales the timeouts for replies of the datastore and of peers while a node runs. */
import type { DataStore } from "../contracts/datastore.ts";
import type { Peers } from "../net/peers.ts";

interface TimedParts {
  readonly dataStore: Pick<DataStore, "scaleTimeout">;
  readonly peers: Pick<Peers, "list">;
}

export class Timeouts {
  readonly #node: TimedParts;
  #factor = 1;
  #scale = 1;

  constructor(node: TimedParts) {
    this.#node = node;
  }

  /** The factor that an operator has set on the stats port. */
  get factor(): number {
    return this.#factor;
  }
  set factor(factor: number) {
    this.#factor = factor;
    this.#apply();
  }
  /** The option timeout, as a multiple of its value at the start. */
  get scale(): number {
    return this.#scale;
  }
  set scale(scale: number) {
    this.#scale = scale;
    this.#apply();
  }
  get multiplier(): number {
    return this.#factor * this.#scale;
  }
  #apply(): void {
    this.#node.dataStore.scaleTimeout?.(this.multiplier);
    for (const peer of this.#node.peers.list()) peer.pool.scaleTimeout(this.multiplier);
  }
}
