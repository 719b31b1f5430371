// @ts-check
/** Numbers and times as text. */

const integer = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** Shown for a missing value. */
export const NONE = "–";

/**
 * A count: `1,234`, or `123K` from 100,000.
 *
 * @param {number | null | undefined} value
 */
export function count(value) {
  if (value === null || value === undefined || !Number.isFinite(value)) return NONE;
  return Math.abs(value) < 100_000 ? integer.format(value) : compact.format(value);
}

/**
 * A rate: `0.4`, `12.5`, `1,234`.
 *
 * @param {number | null | undefined} value
 */
export function rate(value) {
  if (value === null || value === undefined || !Number.isFinite(value)) return NONE;
  if (value === 0) return "0";
  return value < 100 ? String(Number(value.toPrecision(value < 1 ? 1 : 3))) : count(value);
}

/**
 * Microseconds: `340 µs`, `1.25 ms`, `2.5 s`.
 *
 * @param {number | null | undefined} us
 */
export function duration(us) {
  if (us === null || us === undefined || !Number.isFinite(us)) return NONE;
  if (us < 1000) return `${Math.round(us)} µs`;
  if (us < 1_000_000) return `${Number((us / 1000).toPrecision(3))} ms`;
  return `${Number((us / 1_000_000).toPrecision(3))} s`;
}

/**
 * A duration in its two largest units: `45 s`, `3 min 10 s`, `2 d 4 h`.
 *
 * @param {number} seconds
 */
export function span(seconds) {
  const units = /** @type {const} */ ([["d", 86_400], ["h", 3600], ["min", 60], ["s", 1]]);
  let rest = Math.max(0, Math.round(seconds));
  const from = Math.max(0, units.findIndex(([, size]) => rest >= size));
  if (rest === 0) return "0 s";
  const parts = [];
  for (const [name, size] of units.slice(from, from + 2)) {
    const number = Math.floor(rest / size);
    rest -= number * size;
    if (number > 0) parts.push(`${number} ${name}`);
  }
  return parts.join(" ");
}

/**
 * Bytes in units of 1024, as in the options and in `top`: `512 B`, `1.5 KB`, `95 MB`.
 *
 * @param {number | null | undefined} value
 */
export function bytes(value) {
  if (value === null || value === undefined || !Number.isFinite(value)) return NONE;
  const units = ["B", "KB", "MB", "GB"];
  let size = value;
  let unit = 0;
  for (; size >= 1000 && unit < units.length - 1; unit++) size /= 1024;
  return `${unit === 0 || size >= 1000 ? Math.round(size) : Number(size.toPrecision(3))} ${units[unit]}`;
}

/**
 * A percentage: `33.3 %`.
 *
 * @param {number | null | undefined} value 0 to 100
 */
export function percent(value) {
  if (value === null || value === undefined || !Number.isFinite(value)) return NONE;
  return `${Number(value.toFixed(value < 1 && value > 0 ? 2 : 1))} %`;
}

/**
 * A number and a noun: `1 node`, `2 nodes`.
 *
 * @param {number} number
 * @param {string} word
 */
export function plural(number, word) {
  return `${integer.format(number)} ${word}${number === 1 ? "" : "s"}`;
}

/**
 * Time of day: `14:03:22`.
 *
 * @param {number} ms wall-clock time
 */
export function timeOfDay(ms) {
  return new Date(ms).toLocaleTimeString("en-GB");
}

/**
 * The name of a key, so that different ones look different: `job:1`, `"job:1 "`, `base64: /w==`, `aaa… (300 bytes)`.
 *
 * @param {import("../../stats/shown_key.ts").ShownKey} shown
 */
export function keyName({ key, encoding, key_bytes }) {
  const escape = (/** @type {string} */ character) => `\\u{${character.codePointAt(0)?.toString(16)}}`;
  const visible = key.replace(/(?! )[\p{C}\p{Z}]| (?= )/gu, escape);
  const name = encoding ? `base64: ${key}` : visible !== key || /^$|^[ "]| $/.test(key) ? `"${visible}"` : key;
  return key_bytes === undefined ? name : `${name}… (${plural(key_bytes, "byte")})`;
}
