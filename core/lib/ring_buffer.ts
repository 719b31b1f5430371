import { assert } from "./assert.ts";

/** Numbers stay small integers, which V8 doesn't allocate. */
const NUMBER_MASK = 0x3fffffff;

/**
 * The positions of a FIFO queue that stores its entries as one array per field (a struct of arrays), and allocates only
 * when it grows.
 *
 *     number    6    7    8                 entries are numbered in order of arrival
 *     index     6    7    0                 an entry is at `number & mask` in every array
 *     times   [ t8 | -  | -  | -  | -  | -  | t6 | t7 ]     head = 6, count = 3, mask = 7
 *
 * Its owner has the arrays. It calls `append` and fills the new index, reads the oldest entry at `headIndex`, and calls
 * `removeHead`. A number stays valid while its entry is in the queue, even when the queue grows.
 *
 * Queues have a RingBuffer instead of extending it: V8 optimizes code for objects of one shape, and each subclass has
 * its own.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * class Deadlines {
 *   readonly ring = new RingBuffer((capacity) => this.#grow(capacity));
 *   #times = new Float64Array(this.ring.capacity);
 *
 *   push(time: number): void {
 *     const index = this.ring.append() & this.ring.mask;
 *     this.#times[index] = time;
 *   }
 *   shift(): number {
 *     const time = this.#times[this.ring.headIndex]!;
 *     this.ring.removeHead();
 *     return time;
 *   }
 *   #grow(capacity: number): void {
 *     this.#times = this.ring.moved(this.#times, new Float64Array(capacity));
 *   }
 * }
 *
 * const deadlines = new Deadlines();
 * for (let i = 0; i < 20; i++) deadlines.push(i * 10);
 * assertEquals([deadlines.shift(), deadlines.shift(), deadlines.ring.count], [0, 10, 18]);
 * ```
 */
export class RingBuffer {
  /** Entries in the queue. */
  count = 0;
  /** Number of the oldest entry. */
  head = 0;
  /** The capacity less one: turns a number into an index. */
  mask: number;
  readonly #grow: (capacity: number) => void;

  /** `grow` replaces each array by `moved(array, new array of this capacity)`. `capacity` is a power of two. */
  constructor(grow: (capacity: number) => void, capacity = 8) {
    assert((capacity & (capacity - 1)) === 0, "a ring buffer's capacity is a power of two");
    this.#grow = grow;
    this.mask = capacity - 1;
  }

  get capacity(): number {
    return this.mask + 1;
  }
  /** Index of the oldest entry. */
  get headIndex(): number {
    return this.head & this.mask;
  }
  /** Index of the entry `offset` places after the oldest. */
  indexAt(offset: number): number {
    return (this.head + offset) & this.mask;
  }

  /** Number of the entry `offset` places after the oldest. */
  numberAt(offset: number): number {
    return (this.head + offset) & NUMBER_MASK;
  }
  /** The number that `append` returns next. */
  get nextNumber(): number {
    return (this.head + this.count) & NUMBER_MASK;
  }
  /** The number of the newest entry. */
  get lastNumber(): number {
    return (this.head + this.count - 1) & NUMBER_MASK;
  }
  /** True if the entry with this number is still in the queue. */
  has(number: number): boolean {
    return ((number - this.head) & NUMBER_MASK) < this.count;
  }

  /**
   * Adds an entry and returns its number. It may replace the arrays. Its index still holds the values of an earlier
   * entry.
   */
  append(): number {
    if (this.count > this.mask) {
      this.#grow(2 * this.capacity);
      this.mask = 2 * this.mask + 1;
    }
    return (this.head + this.count++) & NUMBER_MASK;
  }

  removeHead(): void {
    assert(this.count > 0, "a ring buffer has an entry to remove");
    this.head = (this.head + 1) & NUMBER_MASK;
    this.count--;
  }

  /** Copies the entries of `from` to their indexes in `to`, the larger array. An entry has `width` elements. */
  moved<T extends { [index: number]: unknown }>(from: T, to: T, width = 1): T {
    const mask = 2 * this.mask + 1;
    for (let i = 0; i < this.count; i++) {
      const [source, target] = [this.indexAt(i) * width, ((this.head + i) & mask) * width];
      for (let element = 0; element < width; element++) to[target + element] = from[source + element];
    }
    return to;
  }
}
