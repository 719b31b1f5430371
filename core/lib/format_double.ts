import { digitsOf } from "./bytes.ts";

/**
 * Formats a double as C's `%g` does with `precision` digits, 17 in the replies of Redis 7.0: 3, 3.1000000000000001,
 * 1e+20, inf, -inf, nan.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * assertEquals([formatDouble(3.1), formatDouble(1e20)], ["3.1000000000000001", "1e+20"]);
 * ```
 */
export function formatDouble(value: number, precision = 17): string {
  if (Number.isNaN(value)) return "nan";
  if (!Number.isFinite(value)) return value > 0 ? "inf" : "-inf";
  if (value === 0) return Object.is(value, -0) ? "-0" : "0";
  if (Number.isInteger(value) && Math.abs(value) < 1e15 && digitsOf(Math.abs(value)) <= precision) return String(value);
  if (precision === 17 && Math.abs(value) >= 1e-4 && Math.abs(value) < 1e15) {
    // Up to 10 binary places, the shortest text is exact: 1.5, 0.125.
    if (Number.isInteger(value * 2 ** 10) && Math.abs(value) < 1e6) return String(value);
    // A tie (see below) has at most 25 binary places.
    if (!Number.isInteger(value * 2 ** 25)) return value.toPrecision(17).replace(/0+$/, "");
  }
  let [mantissa, exponentText] = value.toExponential(precision - 1).split("e") as [string, string];
  // In a tie (the digits after the last one are 5000...) JavaScript rounds up, C to the even digit. 2^-25 is an
  // example.
  if (/5$/.test(value.toExponential(precision).split("e")[0]!)) {
    const [exact, exactExponent] = value.toExponential(100).split("e") as [string, string];
    const sign = exact.startsWith("-") ? 1 : 0;
    const end = sign + precision + (precision > 1 ? 1 : 0);
    if (/^50*$/.test(exact.slice(end).replace(".", "")) && Number(exact[end - 1]) % 2 === 0) {
      mantissa = exact.slice(0, end);
      exponentText = exactExponent;
    }
  }
  const sign = mantissa.startsWith("-") ? "-" : "";
  const digits = mantissa.replace(/[-.]/g, "").replace(/0+$/, "");
  return sign + formatDigits(digits, Number(exponentText), precision);
}

/** Formats d.ddd * 10^exponent. */
export function formatDigits(digits: string, exponent: number, precision: number): string {
  if (exponent < -4 || exponent >= precision) {
    const exponentDigits = String(Math.abs(exponent)).padStart(2, "0");
    const fraction = digits.length > 1 ? `.${digits.slice(1)}` : "";
    return `${digits[0]}${fraction}e${exponent < 0 ? "-" : "+"}${exponentDigits}`;
  }
  if (exponent < 0) return `0.${"0".repeat(-exponent - 1)}${digits}`;
  if (digits.length <= exponent + 1) return digits.padEnd(exponent + 1, "0");
  return `${digits.slice(0, exponent + 1)}.${digits.slice(exponent + 1)}`;
}

/**
 * Formats a double with the fewest digits that identify it, and with an exponent where Redis 7.2 and later write one.
 */
export function formatShortest(value: number): string {
  if (!Number.isFinite(value) || value === 0) return formatDouble(value);
  const size = Math.abs(value);
  if (Number.isSafeInteger(value) || (size >= 1e-3 && size < 1e4)) return String(value);
  if (Number.isInteger(value) && size <= 2 ** 62) return BigInt(value).toString();
  const scientific = value.toExponential();
  const [mantissa, exponent] = scientific.split("e") as [string, string];
  const digits = mantissa.replace(".", "");
  const zeros = Number(exponent) + 1 - digits.replace("-", "").length;
  if (zeros >= 0) return zeros < 8 ? digits + "0".repeat(zeros) : scientific;
  return zeros > -7 ? String(value) : scientific;
}
