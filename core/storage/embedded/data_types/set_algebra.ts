/**
 * Intersection, union and difference of sets. The result is a new set, which becomes the value of a key, or must be
 * freed. An operand is the value of a key; 0 if the key doesn't exist.
 */
import type { MemberSets } from "../memory/member_sets.ts";

/** Gets a member. Returns true to stop. */
type Taker = (bytes: Uint8Array, start: number, end: number) => boolean | void;

export class SetAlgebra {
  readonly #sets: MemberSets;

  constructor(sets: MemberSets) {
    this.#sets = sets;
  }

  intersection(operands: readonly number[]): number {
    return this.#collect((take) => this.#visitCommon(operands, take));
  }
  /** The size of the intersection. Stops counting at `limit`. */
  countCommon(operands: readonly number[], limit: number): number {
    let count = 0;
    this.#visitCommon(operands, () => ++count === limit);
    return count;
  }
  #visitCommon(operands: readonly number[], take: Taker): void {
    if (operands.includes(0)) return;
    // Iterate over the smallest set. Check the others from small to large, to rule out a member early.
    const [first, ...others] = operands.toSorted((a, b) => this.#sets.size(a) - this.#sets.size(b));
    this.#select(first!, others, true, take);
  }

  difference([first, ...rest]: readonly number[]): number {
    const sets = this.#sets;
    if (first === 0) return sets.create();
    const others = rest.filter((other) => other !== 0).sort((a, b) => sets.size(b) - sets.size(a));
    const total = others.reduce((sum, other) => sum + sets.size(other), 0);
    const without = (excluded: number[]) => this.#collect((take) => this.#select(first!, excluded, false, take));
    if (sets.size(first!) * (others.length - 1) <= 2 * total) return without(others);
    // With many small operands, it is cheaper to look each member up only once.
    const excluded = this.union(others);
    const result = without([excluded]);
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

  /** Visits the members of `operand` that all others have, or those that none has. */
  #select(operand: number, others: readonly number[], isInOthers: boolean, take: Taker): void {
    const sets = this.#sets;
    sets.visit(operand, (member) => {
      const { bytes, start, end } = sets.name(operand, member);
      for (const other of others) if ((sets.find(other, bytes, start, end) !== 0) !== isInOthers) return false;
      return take(bytes, start, end);
    });
  }
  #collect(visit: (take: Taker) => void): number {
    let result = this.#sets.create();
    visit((bytes, start, end) => void (result = this.#sets.add(result, bytes, start, end)));
    return result;
  }
}
