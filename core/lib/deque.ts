const SIZE_MIN = 8;
/** A larger buffer is freed when it is empty. */
const IDLE_SIZE_MAX = 8192;

/**
 * A list that grows at its end and loses items at its start, both in constant time.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const waiting = new Deque<string>();
 * waiting.push("a");
 * waiting.push("b");
 * assertEquals([waiting.shift(), waiting.at(0), waiting.length], ["a", "b", 1]);
 * ```
 */
export class Deque<T> {
  /** A circular buffer, whose size is a power of two. */
  #items: (T | undefined)[] = [];
  #head = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }
  /** The item at `index`, counted from the first one. */
  at(index: number): T | undefined {
    return index < 0 || index >= this.#length ? undefined : this.#items[this.#placeOf(index)];
  }
  #placeOf(index: number): number {
    return (this.#head + index) & (this.#items.length - 1);
  }
  push(item: T): void {
    if (this.#length === this.#items.length) this.#resize(Math.max(SIZE_MIN, 2 * this.#length));
    this.#items[this.#placeOf(this.#length++)] = item;
  }
  shift(): T | undefined {
    if (this.#length === 0) return undefined;
    const item = this.#items[this.#head];
    this.#items[this.#head] = undefined;
    this.#head = this.#placeOf(1);
    if (--this.#length === 0) this.clear();
    return item;
  }
  /** Removes all items from `length` on. */
  truncate(length: number): void {
    while (this.#length > Math.max(0, length)) this.#items[this.#placeOf(--this.#length)] = undefined;
  }
  /** Removes all items. Keeps the memory, unless it is large. */
  clear(): void {
    this.truncate(0);
    this.#head = 0;
    if (this.#items.length > IDLE_SIZE_MAX) this.#items = [];
  }
  slice(from: number, to: number = this.#length): T[] {
    const items: T[] = [];
    for (let i = from; i < Math.min(to, this.#length); i++) items.push(this.at(i)!);
    return items;
  }
  #resize(size: number): void {
    const items = new Array<T | undefined>(size).fill(undefined);
    for (let i = 0; i < this.#length; i++) items[i] = this.#items[this.#placeOf(i)];
    this.#items = items;
    this.#head = 0;
  }
}
