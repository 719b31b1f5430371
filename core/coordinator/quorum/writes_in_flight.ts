/** Tells when the leaderless writes that a node has sent so far have ended on all replicas, while later ones go on. */
import { assert } from "../../lib/assert.ts";

/** The writes that began between two calls of `drain`. */
export class WriteBatch {
  #count = 0;
  #onEmpty: (() => void) | undefined;

  begin(): this {
    this.#count++;
    return this;
  }
  /** Every replica has answered a write, or has failed. */
  end(): void {
    assert(this.#count > 0, "a write ends once");
    if (--this.#count === 0) this.#onEmpty?.();
  }
  whenEmpty(): Promise<void> {
    return new Promise((resolve) => this.#count === 0 ? resolve() : this.#onEmpty = resolve);
  }
}

export class WritesInFlight {
  #batch = new WriteBatch();
  #earlier = Promise.resolve();

  begin(): WriteBatch {
    return this.#batch.begin();
  }
  /** Resolves when all writes that have begun so far have ended. */
  drain(): Promise<void> {
    const last = this.#batch;
    this.#batch = new WriteBatch();
    return this.#earlier = this.#earlier.then(() => last.whenEmpty());
  }
}
