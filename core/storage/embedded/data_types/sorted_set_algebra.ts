/**
 * Union, intersection and difference of sorted sets and sets. Members of a set have the score 1.
 *
 * Scores are combined in the same order as in Redis, smallest source first, because a sum of doubles depends on the
 * order.
 */
import type { ByteRange } from "../../../lib/bytes.ts";
import type { NamedElements } from "../memory/named_elements.ts";
import type { ScoredTables } from "../memory/scored_tables.ts";
import { KeyType } from "../schema.ts";
import type { Collection } from "./collection.ts";
import type { SortedSets } from "./sorted_sets.ts";

/** A sorted set or a set. Id and size are 0 if the key doesn't exist. */
export interface Source {
  readonly id: number;
  readonly type: KeyType | 0;
  readonly size: number;
  /** The multiplier for this source's scores. */
  weight: number;
}

/** How the scores of a member are combined. `count` is the sum if all scores were 1. */
export type Aggregate = "sum" | "min" | "max" | "count";

const aggregates: Readonly<Record<Aggregate, (score: number, other: number) => number>> = {
  sum: (score, other) => numberOr0(score + other),
  count: (score, other) => numberOr0(score + other),
  min: (score, other) => other < score ? other : score,
  max: (score, other) => other > score ? other : score,
};

/** A source that exists, with its value. */
interface Operand {
  readonly source: Source;
  readonly elements: NamedElements;
  readonly value: number;
}

/** The methods with a result return a set of `ScoredTables` that belongs to no key. Its members have no order yet. */
export class SortedSetAlgebra {
  readonly #sets: Collection;
  readonly #sortedSets: SortedSets;
  readonly #results: ScoredTables;

  constructor(sets: Collection, sortedSets: SortedSets) {
    this.#sets = sets;
    this.#sortedSets = sortedSets;
    this.#results = sortedSets.elements.large;
  }

  union(sources: readonly Source[], aggregate: Aggregate): number {
    const results = this.#results;
    const operands = this.#smallestFirst(sources);
    const result = results.create();
    results.members.reserve(results.tableOf(result), operands.at(-1)?.source.size ?? 0);
    for (const operand of operands) {
      operand.elements.visit(operand.value, (member) => {
        const score = numberOr0(this.#scoreOf(operand, member, aggregate));
        const { bytes, start, end } = operand.elements.name(operand.value, member);
        const known = results.find(result, bytes, start, end);
        if (known === 0) results.append(result, score, bytes, start, end);
        else results.setUnorderedScore(known, aggregates[aggregate](results.scoreOf(known), score));
      });
    }
    return result;
  }

  intersection(sources: readonly Source[], aggregate: Aggregate): number {
    const result = this.#results.create();
    this.#findCommon(sources, aggregate, (score, { bytes, start, end }) => {
      this.#results.append(result, score, bytes, start, end);
    });
    return result;
  }
  /** The size of the intersection. Stops counting at `limit`. */
  countCommon(sources: readonly Source[], limit: number): number {
    let count = 0;
    this.#findCommon(sources, "sum", () => ++count >= limit);
    return count;
  }

  difference([first, ...others]: readonly Source[]): number {
    const results = this.#results;
    if (first!.id === 0) return results.create();
    const operand = this.#operandOf(first!);
    // With many small sources, it is cheaper to look each member up only once.
    const total = others.reduce((sum, { size }) => sum + size, 0);
    const union = first!.size * (others.length - 1) > 2 * total ? this.union(others, "sum") : 0;
    const excluded = union === 0 ? this.#smallestFirst(others) : [{ elements: results, value: union }];
    const result = results.create();
    operand.elements.visit(operand.value, (member) => {
      const { bytes, start, end } = operand.elements.name(operand.value, member);
      for (const { elements, value } of excluded) if (elements.find(value, bytes, start, end) !== 0) return;
      results.append(result, this.#scoreOf(operand, member), bytes, start, end);
    });
    if (union !== 0) results.free(union);
    return result;
  }

  /** Calls `visit` for each member that all sources have, until it returns true. */
  #findCommon(
    sources: readonly Source[],
    aggregate: Aggregate,
    visit: (score: number, name: ByteRange) => boolean | void,
  ): void {
    if (sources.some(({ id }) => id === 0)) return;
    const [first, ...others] = this.#smallestFirst(sources);
    const { elements, value } = first!;
    elements.visit(value, (member) => {
      let score = numberOr0(this.#scoreOf(first!, member, aggregate));
      const name = elements.name(value, member);
      for (const other of others) {
        const same = other.elements.find(other.value, name.bytes, name.start, name.end);
        if (same === 0) return false;
        score = aggregates[aggregate](score, this.#scoreOf(other, same, aggregate));
      }
      return visit(score, name);
    });
  }

  /** Sorts the sources by size, and leaves out those that don't exist. */
  #smallestFirst(sources: readonly Source[]): Operand[] {
    return sources.filter(({ id }) => id !== 0).sort((a, b) => a.size - b.size).map((source) =>
      this.#operandOf(source)
    );
  }
  #operandOf(source: Source): Operand {
    const { elements, keyspace } = source.type === KeyType.Set ? this.#sets : this.#sortedSets;
    return { source, elements, value: keyspace.valueOf(source.id) };
  }
  #scoreOf({ source, value }: Operand, member: number, aggregate?: Aggregate): number {
    const hasScore = source.type !== KeyType.Set && aggregate !== "count";
    return source.weight * (hasScore ? this.#sortedSets.elements.scoreOf(value, member) : 1);
  }
}

/** NaN counts as 0, as in Redis. */
function numberOr0(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}
