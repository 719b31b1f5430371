/** Random elements of a collection, for HRANDFIELD, SRANDMEMBER, SPOP and ZRANDMEMBER. */
import type { Random } from "../../../system/random.ts";
import { CommandError, outOfRange } from "../command_error.ts";
import type { Collection } from "./collection.ts";

/** Limit of picks with repetition, to limit the size of the reply. */
const REPEATED_PICKS_MAX = 1 << 20;
/** Distinct elements are picked one by one if there are at least this many for each. */
const ELEMENTS_PER_PICK = 4;

/**
 * Picks elements of the key `id`: `count` distinct ones (all if there are fewer), or `-count` independent ones if it is
 * negative. They are in random order unless it returns all. Throws `ERR value is out of range`.
 */
export function pickElements(source: Collection, id: number, count: number, random: Random): number[] {
  if (count < -REPEATED_PICKS_MAX) throw new CommandError(outOfRange);
  const { elements } = source;
  const value = source.keyspace.valueOf(id);
  const isMany = elements.isPacked(value) ? Math.abs(count) > 1 : count * ELEMENTS_PER_PICK > elements.size(value);
  if (isMany) return pickFrom(source.elementsOf(id), count, random);
  if (count < 0) return Array.from({ length: -count }, () => elements.random(value, random));
  const picked = new Set<number>();
  while (picked.size < count) picked.add(elements.random(value, random));
  return [...picked];
}

/** Like `pickElements`, from a list that isn't empty. */
export function pickFrom(elements: number[], count: number, random: Random): number[] {
  if (count < -REPEATED_PICKS_MAX) throw new CommandError(outOfRange);
  return count >= elements.length
    ? elements
    : pickIndexes(elements.length, count, random).map((index) => elements[index]!);
}

/**
 * Picks indexes below `size`: `count` distinct ones in random order (`count` is less than `size`), or `-count`
 * independent ones if it is negative.
 */
export function pickIndexes(size: number, count: number, random: Random): number[] {
  if (count < 0) return Array.from({ length: -count }, () => random.below(size));
  // Robert Floyd's sampling algorithm: every subset is equally likely, and the cost depends only on `count`.
  const chosen = new Set<number>();
  for (let limit = size - count; limit < size; limit++) {
    const pick = random.below(limit + 1);
    chosen.add(chosen.has(pick) ? limit : pick);
  }
  const picks = [...chosen];
  for (let i = picks.length - 1; i > 0; i--) {
    const j = random.below(i + 1);
    [picks[i], picks[j]] = [picks[j]!, picks[i]!];
  }
  return picks;
}
