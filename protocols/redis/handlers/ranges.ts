/**
 * Ranges as Redis commands write them: of indexes (`0 -1`), of scores (`(1 +inf`), of members in byte order (`[a (b`,
 * `-`, `+`).
 */
import { decodeLatin1, MINUS } from "../../../core/lib/bytes.ts";
import { CommandError } from "../../../core/storage/embedded/command_error.ts";
import type { NameBound, NameRange, ScoreRange } from "../../../core/storage/embedded/data_types/sorted_sets.ts";
import { DECIMAL, parseDouble } from "../../../core/storage/embedded/numbers.ts";

/** Resolves negative indexes and clamps the range to `length` elements. Returns undefined if it is empty. */
export function clampRange(start: number, stop: number, length: number): [from: number, to: number] | undefined {
  const from = Math.max(0, start < 0 ? start + length : start);
  const to = Math.min(length - 1, stop < 0 ? stop + length : stop);
  return from > to ? undefined : [from, to];
}

const notBound = "ERR min or max is not a float";

/** Throws `ERR min or max is not a float`. */
export function parseScoreRange(min: Uint8Array, max: Uint8Array, needsDecimals = false): ScoreRange {
  if (needsDecimals && [min, max].some((bound) => /[\sx]/i.test(decodeLatin1(bound)))) throw new CommandError(notBound);
  const [low, high] = [parseScoreBound(min), parseScoreBound(max)];
  return { min: low.value, minExcluded: low.excluded, max: high.value, maxExcluded: high.excluded };
}

const OPEN_PARENTHESIS = 40;
const OPEN_BRACKET = 91;
const PLUS = 43;

function parseScoreBound(text: Uint8Array): { readonly value: number; readonly excluded: boolean } {
  const excluded = text[0] === OPEN_PARENTHESIS;
  const value = parseBoundValue(excluded ? text.subarray(1) : text);
  if (value === undefined) throw new CommandError(notBound);
  return { value, excluded };
}

/** Redis uses strtod's result without the checks that a score gets: an empty text is 0, 1e400 is infinite. */
function parseBoundValue(bytes: Uint8Array): number | undefined {
  const text = decodeLatin1(bytes).replace(/^[ \t\n\v\f\r]+/, "");
  if (text === "") return 0;
  if (DECIMAL.test(text)) return Number(text);
  return parseDouble(bytes.subarray(bytes.length - text.length));
}

/** Throws `ERR min or max not valid string range item`. The result refers to the bytes of the arguments. */
export function parseNameRange(min: Uint8Array, max: Uint8Array): NameRange {
  return { min: parseNameBound(min), max: parseNameBound(max) };
}

function parseNameBound(text: Uint8Array): NameBound {
  const value = text.subarray(1);
  const [first] = text;
  if (first === OPEN_PARENTHESIS || first === OPEN_BRACKET) {
    return { value, excluded: first === OPEN_PARENTHESIS, infinite: 0 };
  }
  if (text.length === 1 && (first === MINUS || first === PLUS)) {
    return { value, excluded: false, infinite: first === MINUS ? -1 : 1 };
  }
  throw new CommandError("ERR min or max not valid string range item");
}
