/** "Did you mean": finds the known name that is most similar to a misspelled one. */

/** The Damerau-Levenshtein distance: insertions, deletions, replacements and swaps of neighbours. */
function editDistance(from: string, to: string): number {
  let beforePrevious: number[] = [];
  let previous = Array.from({ length: to.length + 1 }, (_, index) => index);
  for (let row = 1; row <= from.length; row++) {
    const current = [row];
    for (let column = 1; column <= to.length; column++) {
      const cost = from[row - 1] === to[column - 1] ? 0 : 1;
      let distance = Math.min(current[column - 1]! + 1, previous[column]! + 1, previous[column - 1]! + cost);
      const swapped = row > 1 && column > 1 && from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1];
      if (swapped) distance = Math.min(distance, beforePrevious[column - 2]! + 1);
      current.push(distance);
    }
    beforePrevious = previous;
    previous = current;
  }
  return previous[to.length]!;
}

/** Longer strings aren't misspelled names, and would take long to compare. */
const NAME_LENGTH_MAX = 64;

/**
 * The most similar name in `known`, or undefined when more than a third of the letters differ. A name that contains the
 * other also matches. Ignores case, and reads `-` as `_`.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * assertEquals(suggest("timout", ["timeout", "backlog"]), "timeout");
 * ```
 */
export function suggest(written: string, known: readonly string[]): string | undefined {
  if (written.length < 2 || written.length > NAME_LENGTH_MAX) return undefined;
  const normalized = written.toLowerCase().replaceAll("-", "_");
  let best: string | undefined;
  let bestDistance = Math.max(2, Math.floor(normalized.length / 3)) + 1;
  for (const name of known) {
    const distance = editDistance(normalized, name.toLowerCase().replaceAll("-", "_"));
    if (distance < bestDistance) {
      best = name;
      bestDistance = distance;
    }
  }
  const isPart = (part: string, name: string) => part.length >= 4 && name.includes(part);
  return best ?? known.find((name) => name.length >= 5 && (normalized.includes(name) || isPart(normalized, name)));
}
