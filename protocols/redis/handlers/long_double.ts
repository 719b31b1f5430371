/**
 * The x87 long double (64 bits of mantissa), which Redis uses for INCRBYFLOAT and HINCRBYFLOAT. With doubles 0.1 + 0.2
 * would be 0.30000000000000004; Redis replies 0.3.
 *
 * A value is `mantissa * 2^exponent`. Every result is rounded to nearest, ties to even, as the processor does.
 */
import { decodeLatin1, DOT, MINUS, ZERO } from "../../../core/lib/bytes.ts";
import { formatDigits } from "../../../core/lib/format_double.ts";
import { DECIMAL, HEXADECIMAL, INFINITE } from "../../../core/storage/embedded/numbers.ts";

const MANTISSA_BITS = 64;
/** Range of the exponent for an integer mantissa of 64 bits, subnormal values included. */
const EXPONENT_MIN = -16445;
const EXPONENT_MAX = 16320;
/** Redis refuses a longer text. */
export const TEXT_MAX = 5119;
/** A number with a larger decimal exponent is out of range however many digits it has. */
const DECIMAL_RANGE = 11000;
const MANTISSA_END = 1n << BigInt(MANTISSA_BITS);
/** The digits after the point in a result. */
const PLACES = 17;
/** A number of this many digits is always a safe integer. */
const SAFE_DIGITS = 15;
const POWERS_OF_TEN = Array.from({ length: 2 * SAFE_DIGITS + 1 }, (_, i) => 10n ** BigInt(i));

export class LongDouble {
  static readonly ZERO: LongDouble = new LongDouble(0n, 0);
  /** The largest finite value. */
  static readonly MAX: LongDouble = new LongDouble(MANTISSA_END - 1n, EXPONENT_MAX);

  /** Signed, at most 64 bits. The sign of an infinity. */
  readonly #mantissa: bigint;
  readonly #exponent: number;

  private constructor(mantissa: bigint, exponent: number) {
    this.#mantissa = mantissa;
    this.#exponent = exponent;
  }

  /**
   * Parses what C's strtold accepts. Returns undefined for anything else, for NaN, and if the number is out of range.
   */
  static parse(bytes: Uint8Array): LongDouble | undefined {
    if (bytes.length > TEXT_MAX) return undefined;
    const plain = parsePlain(bytes);
    if (plain !== undefined) return LongDouble.#rounded(plain[0], plain[1], 0);
    const text = decodeLatin1(bytes);
    const infinite = INFINITE.exec(text);
    if (infinite !== null) return new LongDouble(infinite[1] === "-" ? -1n : 1n, Infinity);
    const value = parseDecimal(text) ?? parseHexadecimal(text);
    if (value === undefined) return undefined;
    const [numerator, denominator, exponent] = value;
    const rounded = LongDouble.#rounded(numerator, denominator, exponent);
    const outOfRange = !rounded.isFinite || (rounded.#mantissa === 0n && numerator !== 0n);
    return outOfRange ? undefined : rounded;
  }

  /** Converts a safe integer. */
  static of(integer: number): LongDouble {
    return new LongDouble(BigInt(integer), 0);
  }

  get isFinite(): boolean {
    return this.#exponent !== Infinity;
  }

  negated(): LongDouble {
    return new LongDouble(-this.#mantissa, this.#exponent);
  }
  isLess(other: LongDouble): boolean {
    if (!this.isFinite || !other.isFinite) {
      return (this.isFinite ? 0n : this.#mantissa) < (other.isFinite ? 0n : other.#mantissa);
    }
    const shift = BigInt(this.#exponent - other.#exponent);
    return shift > 0n ? this.#mantissa << shift < other.#mantissa : this.#mantissa < other.#mantissa << -shift;
  }

  /** The part before the point; undefined for an infinity. */
  truncated(): bigint | undefined {
    if (!this.isFinite) return undefined;
    const exponent = BigInt(this.#exponent);
    return exponent >= 0n ? this.#mantissa << exponent : this.#mantissa / (1n << -exponent);
  }

  /** Returns undefined if the sum is NaN or infinite. */
  plus(other: LongDouble): LongDouble | undefined {
    const sum = this.plusAny(other);
    return sum?.isFinite ? sum : undefined;
  }
  /** Returns undefined if the sum is NaN. */
  plusAny(other: LongDouble): LongDouble | undefined {
    if (!other.isFinite) return this.isFinite || this.#mantissa === other.#mantissa ? other : undefined;
    if (!this.isFinite) return this;
    const exponent = Math.min(this.#exponent, other.#exponent);
    const mantissa = (this.#mantissa << BigInt(this.#exponent - exponent)) +
      (other.#mantissa << BigInt(other.#exponent - exponent));
    return LongDouble.#rounded(mantissa, 1n, exponent);
  }

  /** Formats the value like C's `%.17Lg`. */
  toSignificant(): string {
    if (!this.isFinite || this.#mantissa === 0n) return this.toString();
    const negative = this.#mantissa < 0n;
    const magnitude = negative ? -this.#mantissa : this.#mantissa;
    // m / 2^n is m * 5^n / 10^n.
    const places = Math.max(0, -this.#exponent);
    const exact = (magnitude << BigInt(this.#exponent + places)) * 5n ** BigInt(places);
    const dropped = Math.max(0, String(exact).length - 17);
    const digits = String(divide(exact, 10n ** BigInt(dropped)));
    return (negative ? "-" : "") + formatDigits(digits.replace(/0+$/, ""), digits.length - 1 + dropped - places, 17);
  }

  /** Returns at most 17 fraction digits, without trailing zeros or an exponent: 3000 for `3.0e3`. */
  toString(): string {
    if (!this.isFinite) return this.#mantissa < 0n ? "-inf" : "inf";
    const negative = this.#mantissa < 0n;
    const magnitude = negative ? -this.#mantissa : this.#mantissa;
    const scaled = shiftRight(magnitude * POWERS_OF_TEN[PLACES]!, -this.#exponent);
    if (scaled === 0n) return "0";
    const digits = scaled.toString().padStart(PLACES + 1, "0");
    const point = digits.length - PLACES;
    let end = digits.length;
    while (end > point && digits.charCodeAt(end - 1) === ZERO) end--;
    return `${negative ? "-" : ""}${digits.slice(0, point)}${end === point ? "" : `.${digits.slice(point, end)}`}`;
  }

  /** `numerator / denominator * 2^exponent`, rounded to 64 bits. */
  static #rounded(numerator: bigint, denominator: bigint, exponent: number): LongDouble {
    if (numerator === 0n) return new LongDouble(0n, 0);
    const negative = numerator < 0n;
    const magnitude = negative ? -numerator : numerator;
    // Scale the quotient to 64 bits, unless the exponent would get too small. The estimate may be one too low.
    let shift = Math.ceil(log2(magnitude) - log2(denominator) - 1e-9) - MANTISSA_BITS;
    for (;;) {
      if (exponent + shift < EXPONENT_MIN) shift = EXPONENT_MIN - exponent;
      const quotient = denominator === 1n
        ? shiftRight(magnitude, shift)
        : shift > 0
        ? divide(magnitude, denominator << BigInt(shift))
        : divide(magnitude << BigInt(-shift), denominator);
      if (quotient >= MANTISSA_END) {
        shift++;
        continue;
      }
      const scale = exponent + shift;
      if (scale > EXPONENT_MAX) return new LongDouble(negative ? -1n : 1n, Infinity);
      return new LongDouble(negative ? -quotient : quotient, quotient === 0n ? 0 : scale);
    }
  }
}

/** Returns the numerator and denominator of a short number such as -3.75, without creating a string. */
function parsePlain(bytes: Uint8Array): [bigint, bigint] | undefined {
  const isNegative = bytes[0] === MINUS;
  let high = 0, low = 0, count = 0, point = -1;
  for (let i = isNegative ? 1 : 0; i < bytes.length; i++) {
    const digit = bytes[i]! - ZERO;
    if (bytes[i] === DOT && point < 0) point = count;
    else if (digit < 0 || digit > 9 || ++count > 2 * SAFE_DIGITS) return undefined;
    else if (count <= SAFE_DIGITS) high = 10 * high + digit;
    else low = 10 * low + digit;
  }
  if (count === 0) return undefined;
  const digits = count <= SAFE_DIGITS ? BigInt(high) : BigInt(high) * POWERS_OF_TEN[count - SAFE_DIGITS]! + BigInt(low);
  return [isNegative ? -digits : digits, POWERS_OF_TEN[point < 0 ? 0 : count - point]!];
}

/** Returns numerator, denominator and binary exponent. */
function parseDecimal(text: string): [bigint, bigint, number] | undefined {
  const match = DECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, number = "", exponentText = "0"] = match;
  const point = number.indexOf(".");
  const digits = BigInt(number.replace(".", ""));
  if (digits === 0n) return [0n, 1n, 0];
  const signed = sign === "-" ? -digits : digits;
  const exponent = Number(exponentText) - (point < 0 ? 0 : number.length - point - 1);
  // Out of range: return any number that rounds to infinity or zero, to save computing with thousands of digits.
  if (exponent > DECIMAL_RANGE) return [signed, 1n, 4 * DECIMAL_RANGE];
  if (exponent < -DECIMAL_RANGE) return [sign === "-" ? -1n : 1n, 1n, -4 * DECIMAL_RANGE];
  return exponent >= 0 ? [signed * 10n ** BigInt(exponent), 1n, 0] : [signed, 10n ** BigInt(-exponent), 0];
}

function parseHexadecimal(text: string): [bigint, bigint, number] | undefined {
  const match = HEXADECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = "", fraction = "", exponentText = "0"] = match;
  if (whole === "" && fraction === "") return undefined;
  const digits = BigInt(`0x${whole}${fraction}`);
  const exponent = Math.max(-99999, Math.min(99999, Number(exponentText))) - 4 * fraction.length;
  return [sign === "-" ? -digits : digits, 1n, exponent];
}

function log2(value: bigint): number {
  const number = Number(value);
  return number === Infinity ? 900 + log2(value >> 900n) : Math.log2(number);
}

/** Like `divide`, by `2 ** count`. */
function shiftRight(value: bigint, count: number): bigint {
  if (count <= 0) return value << BigInt(-count);
  const halves = value >> BigInt(count - 1);
  const isEvenTie = (halves & 3n) === 1n && BigInt.asUintN(count - 1, value) === 0n;
  return (isEvenTie ? halves : halves + 1n) >> 1n;
}

/** The quotient, rounded to nearest, ties to even. */
function divide(numerator: bigint, denominator: bigint): bigint {
  const quotient = numerator / denominator;
  const twice = (numerator - quotient * denominator) * 2n;
  if (twice < denominator) return quotient;
  return twice > denominator || (quotient & 1n) === 1n ? quotient + 1n : quotient;
}
