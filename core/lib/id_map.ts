/**
 * A map keyed by shard id that caches the last lookup. V8 is slow to hash such large numbers, and the same id is
 * usually looked up repeatedly.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const names = new IdMap<string>();
 * names.set(2 ** 47, "a");
 * assertEquals([names.get(2 ** 47), names.get(1)], ["a", undefined]);
 * ```
 */
export class IdMap<T> extends Map<number, T> {
  #lastId = NaN;
  #last: T | undefined;

  override get(id: number): T | undefined {
    if (id !== this.#lastId) {
      this.#last = super.get(id);
      this.#lastId = id;
    }
    return this.#last;
  }
  override set(id: number, value: T): this {
    this.#lastId = NaN;
    return super.set(id, value);
  }
  override delete(id: number): boolean {
    this.#lastId = NaN;
    return super.delete(id);
  }
  override clear(): void {
    this.#lastId = NaN;
    super.clear();
  }
}
