/** "Did you mean": finds the known name that is most similar to a misspelled one. */
import { levenshteinDistance } from "@std/text/levenshtein-distance";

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
    const distance = levenshteinDistance(normalized, name.toLowerCase().replaceAll("-", "_"));
    if (distance < bestDistance) {
      best = name;
      bestDistance = distance;
    }
  }
  const isPart = (part: string, name: string) => part.length >= 4 && name.includes(part);
  return best ?? known.find((name) => name.length >= 5 && (normalized.includes(name) || isPart(normalized, name)));
}
