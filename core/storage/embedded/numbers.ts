import { decodeLatin1, MINUS, ZERO } from "../../lib/bytes.ts";

/**
 * Numbers in commands and values, parsed as Redis does. An integer has 64 bits and must be written exactly as Redis
 * prints it: no plus sign, no leading zero, no spaces. A float is what C's strtod accepts, except NaN and surrounding
 * spaces.
 */
export const INT64_MAX = 9223372036854775807n;
export const INT64_MIN = -9223372036854775808n;

const POINT = 46;
/** Longest 64-bit integer. */
const INTEGER_CHARS_MAX = 20;
/** A number of this many digits is always a safe integer. */
const SAFE_DIGITS = 15;

/**
 * Returns undefined if `bytes[start, end)` isn't a 64-bit integer. Returns a bigint only for an unsafe integer, because
 * bigints are slow.
 */
export function parseInteger(
  bytes: Uint8Array,
  start = 0,
  end: number = bytes.length,
): number | bigint | undefined {
  const length = end - start;
  if (length === 0 || length > INTEGER_CHARS_MAX) return undefined;
  const negative = bytes[start] === MINUS;
  let offset = negative ? start + 1 : start;
  if (offset === end) return undefined;
  if (bytes[offset] === ZERO) return length === 1 ? 0 : undefined;
  if (end - offset > SAFE_DIGITS) return parseLongInteger(bytes.subarray(start, end), offset - start);
  let value = 0;
  for (; offset < end; offset++) {
    const digit = bytes[offset]! - ZERO;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return negative ? -value : value;
}

function parseLongInteger(bytes: Uint8Array, firstDigit: number): number | bigint | undefined {
  for (let i = firstDigit; i < bytes.length; i++) if (bytes[i]! < ZERO || bytes[i]! > ZERO + 9) return undefined;
  const value = BigInt(decodeLatin1(bytes));
  if (value > INT64_MAX || value < INT64_MIN) return undefined;
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** Clamps a 64-bit integer to the safe integers: for counts, indexes and ranks. */
export function clampToSafe(value: number | bigint): number {
  if (typeof value === "number") return value;
  return value > 0n ? Number.MAX_SAFE_INTEGER : Number.MIN_SAFE_INTEGER;
}

/** The three forms of a float. Groups: sign, digits, exponent. */
export const DECIMAL = /^([+-]?)(\d+\.?\d*|\.\d+)(?:[eE]([+-]?\d+))?$/;
/** Groups: sign, integer digits, fraction digits, exponent. */
export const HEXADECIMAL = /^([+-]?)0[xX]([0-9a-fA-F]*)\.?([0-9a-fA-F]*)(?:[pP]([+-]?\d+))?$/;
/** Group: sign. */
export const INFINITE = /^([+-]?)inf(?:inity)?$/i;

/** Returns undefined if `bytes[start, end)` isn't a float, is NaN, or is out of range. */
export function parseDouble(
  bytes: Uint8Array,
  start = 0,
  end: number = bytes.length,
  needsDecimal = false,
): number | undefined {
  return parseShortDecimal(bytes, start, end) ?? parseLongDouble(bytes.subarray(start, end), needsDecimal);
}

/**
 * Reads a number such as 12 or -3.75 without creating a string. Up to 15 digits, the digits and the power of 10 are
 * exact, so their quotient is rounded correctly. Returns undefined for everything else.
 */
function parseShortDecimal(bytes: Uint8Array, start: number, end: number): number | undefined {
  const negative = bytes[start] === MINUS;
  const first = negative ? start + 1 : start;
  if (end > first + SAFE_DIGITS) return undefined;
  let value = 0;
  let digits = 0;
  let divisor = 0;
  for (let i = first; i < end; i++) {
    const digit = bytes[i]! - ZERO;
    if (digit >= 0 && digit <= 9) {
      value = value * 10 + digit;
      digits++;
      divisor *= 10;
    } else if (bytes[i] === POINT && divisor === 0) divisor = 1;
    else return undefined;
  }
  if (digits === 0) return undefined;
  if (divisor > 1) value /= divisor;
  return negative ? -value : value;
}

function parseLongDouble(bytes: Uint8Array, needsDecimal: boolean): number | undefined {
  const text = decodeLatin1(bytes);
  if (DECIMAL.test(text)) {
    const value = Number(text);
    if (!Number.isFinite(value)) return undefined;
    // An underflow: strtod reports a range error.
    if (value === 0 && /[1-9]/.test(text.replace(/[eE].*/, ""))) return undefined;
    return value;
  }
  const infinite = INFINITE.exec(text);
  if (infinite !== null) return infinite[1] === "-" ? -Infinity : Infinity;
  return needsDecimal ? undefined : parseHexadecimalDouble(text);
}

function parseHexadecimalDouble(text: string): number | undefined {
  const match = HEXADECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = "", fraction = "", exponent = "0"] = match;
  if (whole === "" && fraction === "") return undefined;
  const mantissa = Number(BigInt(`0x${whole}${fraction}`));
  const value = mantissa * 2 ** (Number(exponent) - 4 * fraction.length);
  if (!Number.isFinite(value) || (value === 0 && mantissa !== 0)) return undefined;
  return sign === "-" ? -value : value;
}
