/** Numbers, sizes and times as people read them. */

/** Formats an integer with thousands separators: `12,345`. */
export function count(value: number): string {
  return String(Math.round(value)).replaceAll(/\B(?=(\d{3})+$)/g, ",");
}

/** Formats a number with its noun: `1 key`, `12,345 keys`. */
export function amount(number: number, noun: string): string {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}

/** `ap, eu and us`. */
export function listOf(items: readonly string[]): string {
  return new Intl.ListFormat("en-GB").format(items);
}

/** The two largest units: `3 d 4 h`, `12 s`, `0.3 s`. */
export function duration(milliseconds: number): string {
  const seconds = milliseconds / 1000;
  if (seconds < 10) return `${seconds.toFixed(1)} s`;
  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} m ${Math.floor(seconds % 60)} s`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} m`;
  return `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3600)} h`;
}

/** `640 B`, `12.3 KB`, `96.0 MB`, in units of 1024. */
export function bytes(value: number): string {
  let size = value;
  for (const unit of ["B", "KB", "MB", "GB"]) {
    if (size < 1000 || unit === "GB") return unit === "B" ? `${Math.round(size)} B` : `${threeDigits(size)} ${unit}`;
    size /= 1024;
  }
  throw new Error("unreachable: GB has no upper limit");
}

/** Formats a number with three digits: `1.23`, `45.6`, `789`. */
export function threeDigits(value: number): string {
  return value < 10 ? value.toFixed(2) : value < 100 ? value.toFixed(1) : value.toFixed(0);
}

const byteUnits = [["gb", 1024 ** 3], ["mb", 1024 ** 2], ["kb", 1024], ["b", 1]] as const;

/** `67108864` as `64mb`: in the largest unit that divides it. */
export function formatBytes(bytes: number): string {
  for (const [name, factor] of byteUnits) {
    if (factor > 1 && bytes >= factor && bytes % factor === 0) return `${bytes / factor}${name}`;
  }
  return String(bytes);
}

/** Reads an integer with an optional unit: b, kb, mb or gb (powers of 1024), in any case. NaN for anything else. */
export function parseBytes(text: string): number {
  const [, digits, unit] = /^([0-9]+)\s?([a-z]*)$/.exec(text.toLowerCase()) ?? [];
  const factor = unit === "" ? 1 : byteUnits.find(([name]) => name === unit)?.[1];
  return Number(digits) * (factor ?? NaN);
}

/** `0.50%`; a small value never looks like 0. */
export function percent(value: number): string {
  return value > 0 && value < 0.01 ? "<0.01%" : `${value.toFixed(2)}%`;
}

const memoryUnits: Readonly<Record<string, number>> = {
  ...{ "": 1, b: 1, k: 1e3, m: 1e6, g: 1e9 },
  ...{ kb: 2 ** 10, mb: 2 ** 20, gb: 2 ** 30 },
};

/** Parses a size as Redis does, where `k` is 1000 and `kb` 1024. Returns undefined if it is invalid. */
export function parseMemory(text: string): number | undefined {
  const [, digits, unit = "?"] = /^(\d{1,15})([a-z]{0,2})$/.exec(text.toLowerCase()) ?? [];
  const bytes = Number(digits) * (memoryUnits[unit] ?? NaN);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}
