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
 * negative. Returns their records, in random order unless it returns all. Throws `ERR value is out of range`.
 */
export function pickRecords(source: Collection, id: number, count: number, random: Random): number[] {
  if (count < -REPEATED_PICKS_MAX) throw new CommandError(outOfRange);
  const table = source.tableOf(id);
  const size = source.table.size(table);
  if (count >= size) return source.records(id);
  if (count < 0) return Array.from({ length: -count }, () => source.table.random(table, random));
  if (count * ELEMENTS_PER_PICK > size) return pickFrom(source.records(id), count, random);
  const picked = new Set<number>();
  while (picked.size < count) picked.add(source.table.random(table, random));
  return [...picked];
}

/** Like `pickRecords`, from a list that isn't empty. */
export function pickFrom(records: number[], count: number, random: Random): number[] {
  if (count < -REPEATED_PICKS_MAX) throw new CommandError(outOfRange);
  return count >= records.length ? records : pickIndexes(records.length, count, random).map((index) => records[index]!);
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
