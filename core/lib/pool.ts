import { assert } from "./assert.ts";

/** Reuses objects: `acquire` one, and `release` it when nothing refers to it any more. */
export class Pool<T> {
  readonly #create: () => T;
  readonly #idleMax: number;
  readonly #idle: T[] = [];
  /** Objects created since the start. */
  created = 0;

  /** Keeps at most `idleMax` released objects. */
  constructor(create: () => T, idleMax: number) {
    this.#create = create;
    this.#idleMax = idleMax;
  }

  get idleCount(): number {
    return this.#idle.length;
  }

  acquire(): T {
    const item = this.#idle.pop();
    if (item !== undefined) return item;
    this.created++;
    return this.#create();
  }

  release(item: T): void {
    const idle = this.#idle;
    // Finds most double releases for the price of a comparison.
    assert(idle.length === 0 || idle[idle.length - 1] !== item, "an object is released to its pool once");
    if (idle.length < this.#idleMax) idle.push(item);
  }
}
