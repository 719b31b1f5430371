/**
 * Intersection, union and difference of sets. The result is a new table, which becomes the value of a key, or must be
 * freed. An operand is the table of a set; 0 if the key doesn't exist.
 */
import type { Sets } from "./sets.ts";

export class SetAlgebra {
  readonly #sets: Sets;

  constructor(sets: Sets) {
    this.#sets = sets;
  }

  /** Stops when the result has `limit` members. */
  intersection(operands: readonly number[], limit = Infinity): number {
    const { table } = this.#sets;
    if (operands.includes(0)) return table.create();
    // Iterate over the smallest set. Check the others from small to large, to rule out a member early.
    const [first, ...others] = operands.toSorted((a, b) => table.size(a) - table.size(b));
    return this.#select(first!, limit, (record) => others.every((other) => table.findSame(other, table, record) !== 0));
  }

  difference(operands: readonly number[]): number {
    const { table } = this.#sets;
    const [first, ...rest] = operands;
    if (first === 0) return table.create();
    const others = rest.filter((other) => other !== 0).sort((a, b) => table.size(b) - table.size(a));
    return this.#select(
      first!,
      Infinity,
      (record) => others.every((other) => table.findSame(other, table, record) === 0),
    );
  }

  union(operands: readonly number[]): number {
    const { table } = this.#sets;
    const result = table.create();
    for (const operand of operands) {
      if (operand !== 0) this.#sets.visit(operand, (record) => this.#sets.insertCopy(result, record));
    }
    return result;
  }

  /** Copies up to `limit` members that `matches` returns true for. */
  #select(operand: number, limit: number, matches: (record: number) => boolean): number {
    const { table } = this.#sets;
    const result = table.create();
    this.#sets.visit(operand, (record) => {
      if (matches(record)) this.#sets.insertCopy(result, record);
      return table.size(result) === limit;
    });
    return result;
  }
}
