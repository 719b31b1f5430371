/**
 * What the keyspace needs of a type with elements. `value` is the handle that the key's record has
 * (`Keyspace.valueOf`). The same type in another database accepts it, because MOVE and SWAPDB carry values over.
 */
export interface ValueType {
  /** Returns the value of a new key. */
  create(): number;
  /**
   * Frees a value that no key has any more: at least `count` elements from `cursor` on. Returns the next cursor; 0 when
   * all of it is free.
   */
  free(value: number, cursor?: number, count?: number): number;
  /** Returns a copy of a value. */
  copy(value: number): number;
  /** Writes the elements of the key `id`, which has `size`, as changes. */
  record(id: number, size: number): void;
}
