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
  /**
   * Calls `Arena.relocate` for the blocks of the key `id`: those of about `count` elements from `cursor` on. Returns
   * the next cursor; 0 at the end. The key may change in any way between calls, so every cursor must be accepted.
   */
  relocate(id: number, cursor: number, count: number): number;
  /** Writes the elements of the key `id`, which has `size`, as changes. */
  record(id: number, size: number): void;
}

type Walk = (cursor: number) => number;

/** One step of `ValueType.relocate` for a value with two parts. The lowest bit of the cursor says whose turn it is. */
export function relocateBoth(cursor: number, first: Walk, second: Walk): number {
  if (cursor % 2 === 0 && (cursor = 2 * first(cursor / 2)) !== 0) return cursor;
  const next = second(Math.floor(cursor / 2));
  return next === 0 ? 0 : 2 * next + 1;
}
