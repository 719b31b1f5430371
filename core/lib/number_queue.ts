const SIZE_MIN = 8;

/**
 * A FIFO queue of numbers with access by index. In a `Deque`, V8 would allocate an object for each large number, and
 * the garbage collector would copy and visit them all.
 */
export class NumberQueue {
  /** A circular buffer, whose size is a power of two. */
  #items = new Float64Array(SIZE_MIN);
  #head = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }
  /** The number at `index`, counted from the first one; 0 if there is none. */
  at(index: number): number {
    return index < 0 || index >= this.#length ? 0 : this.#items[this.#slotOf(index)]!;
  }
  /** An index past the end extends the queue, with zeros in between. */
  set(index: number, value: number): void {
    while (this.#length <= index) {
      if (this.#length === this.#items.length) this.#resize(2 * this.#length);
      this.#items[this.#slotOf(this.#length++)] = 0;
    }
    this.#items[this.#slotOf(index)] = value;
  }
  /** Keeps only the numbers in `[start, end)`, which must be a range of the queue. */
  keep(start: number, end: number): void {
    this.#head = this.#slotOf(start);
    this.#length = (end - start) | 0;
    if (this.#length === 0) this.#resize(SIZE_MIN);
  }

  #slotOf(index: number): number {
    return (this.#head + index) & (this.#items.length - 1);
  }
  #resize(size: number): void {
    const items = new Float64Array(size);
    for (let i = 0; i < this.#length; i++) items[i] = this.#items[this.#slotOf(i)]!;
    this.#items = items;
    this.#head = 0;
  }
}
