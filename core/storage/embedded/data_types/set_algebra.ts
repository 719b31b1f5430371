/**
 * Intersection, union and difference of sets. The result is a new set, which becomes the value of a key, or must be
 * freed. An operand is the value of a key; 0 if the key doesn't exist.
 */
import type { MemberSets } from "../memory/member_sets.ts";

export class SetAlgebra {
  readonly #sets: MemberSets;

  constructor(sets: MemberSets) {
    this.#sets = sets;
  }

  /** Stops when the result has `limit` members. */
  intersection(operands: readonly number[], limit = Infinity): number {
    const sets = this.#sets;
    if (operands.includes(0)) return sets.create();
    // Iterate over the smallest set. Check the others from small to large, to rule out a member early.
    const [first, ...others] = operands.toSorted((a, b) => sets.size(a) - sets.size(b));
    return this.#select(first!, others, true, limit);
  }

  difference([first, ...rest]: readonly number[]): number {
    const sets = this.#sets;
    if (first === 0) return sets.create();
    const others = rest.filter((other) => other !== 0).sort((a, b) => sets.size(b) - sets.size(a));
    const total = others.reduce((sum, other) => sum + sets.size(other), 0);
    if (sets.size(first!) * (others.length - 1) <= 2 * total) return this.#select(first!, others, false);
    // With many small operands, it is cheaper to look each member up only once.
    const excluded = this.union(others);
    const result = this.#select(first!, [excluded], false);
    sets.free(excluded);
    return result;
  }

  union(operands: readonly number[]): number {
    const sets = this.#sets;
    const [first, ...others] = operands.filter((operand) => operand !== 0);
    let result = first === undefined ? sets.create() : sets.copy(first);
    for (const other of others) {
      sets.visit(other, (member) => {
        const { bytes, start, end } = sets.name(other, member);
        if (sets.find(result, bytes, start, end) === 0) result = sets.add(result, bytes, start, end);
      });
    }
    return result;
  }

  /** Copies up to `limit` members of `operand`: those that all others have, or those that none has. */
  #select(operand: number, others: readonly number[], isInOthers: boolean, limit = Infinity): number {
    const sets = this.#sets;
    let result = sets.create();
    sets.visit(operand, (member) => {
      const { bytes, start, end } = sets.name(operand, member);
      for (const other of others) if ((sets.find(other, bytes, start, end) !== 0) !== isInOthers) return false;
      result = sets.add(result, bytes, start, end);
      return sets.size(result) === limit;
    });
    return result;
  }
}
