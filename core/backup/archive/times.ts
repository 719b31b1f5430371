/** Times as operators write and read them, in the time zone of this process. */

/** `2027-01-05T14:31:07.123+01:00`, which `parseTime` reads in any time zone. */
export function formatTime(ms: number): string {
  const offsetMs = offsetAt(ms);
  const offset = `${offsetMs < 0 ? "-" : "+"}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
  return new Date(ms + offsetMs).toISOString().replace("Z", offsetMs === 0 ? "Z" : offset);
}

export function timeZone(): string {
  return new Intl.DateTimeFormat().resolvedOptions().timeZone ?? "UTC";
}

const DAY_MS = 86_400_000;
const UNITS_MS: Readonly<Record<string, number>> = { d: DAY_MS, h: 3_600_000, m: 60_000, s: 1000 };
const FORM = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?:(:\d\d)(?:[.,](\d+))?)? ?(Z|UTC|([+-])([01]\d)(?::?([0-5]\d))?)?$/i;

function offsetAt(ms: number): number {
  return -60_000 * new Date(ms).getTimezoneOffset();
}

/**
 * Reads a date with a time, a time of day (its last occurrence), `-1h30m` (before `now`), or Unix time in seconds or ms.
 * Returns Unix ms, or why the text is invalid. `localOffsetAt` is the time zone of a text without an offset.
 */
export function parseTime(
  text: string,
  localOffsetAt: (ms: number) => number = offsetAt,
  now: number = Date.now(),
): number | string {
  if (/^-(\d{1,6}[dhms])+$/.test(text)) {
    return text.match(/\d+./g)!.reduce((time, part) => time - parseInt(part) * UNITS_MS[part.at(-1)!]!, now);
  }
  // Fewer digits are more likely a mistake, such as 1431 for 14:31, than a time before 2001.
  const [, seconds, fraction = "", ms] = /^@?(\d{10})(?:\.(\d+)|(\d{3}))?$/.exec(text) ?? [];
  if (seconds !== undefined) return Number(seconds + (ms ?? fraction.padEnd(3, "0").slice(0, 3)));
  if (!/^\d\d?:/.test(text)) return parseDate(text, localOffsetAt);
  for (let day = now + DAY_MS;; day -= DAY_MS) {
    const dated = `${new Date(day).toISOString().slice(0, 11)}${text.replace(/^\d:/, "0$&")}`;
    // A time that a change of the clocks skips or repeats is an error only if it is due.
    const approximate = parseDate(dated, () => localOffsetAt(now));
    if (typeof approximate === "string" || approximate <= now) return parseDate(dated, localOffsetAt);
  }
}

function parseDate(text: string, localOffsetAt: (ms: number) => number): number | string {
  const [, date, time, seconds = ":00", fraction = "", zone, sign, hours = 0, minutes = 0] = FORM.exec(text) ?? [];
  if (date === undefined) return "unknown format";
  const written = `${date}T${time}${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}Z`;
  const ms = Date.parse(written);
  // Date.parse takes February 30 for a day in March.
  if (new Date(ms).toJSON() !== written) return "no such date or time";
  if (zone !== undefined) return ms - (sign === "-" ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes));
  const offsets = [...new Set([ms - DAY_MS, ms + DAY_MS].map(localOffsetAt))]
    .filter((offset) => localOffsetAt(ms - offset) === offset);
  if (offsets.length === 1) return ms - offsets[0]!;
  return `a change of the clocks ${offsets.length === 0 ? "skips" : "repeats"} that time; add an offset such as +01:00`;
}
