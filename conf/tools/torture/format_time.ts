/** Time since the start of the run: `1:02`. */
export function formatTime(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

/** Time since the start of the run, with milliseconds: `1:02.345`. */
export function formatExactTime(ms: number): string {
  return `${formatTime(ms)}.${String(Math.floor(ms % 1000)).padStart(3, "0")}`;
}

/** Formats a duration: `0.35 s`, `2.1 s`, `12 s`. */
export function formatSeconds(ms: number): string {
  const seconds = ms / 1000;
  return `${seconds < 1 ? seconds.toFixed(2) : seconds < 10 ? seconds.toFixed(1) : Math.round(seconds)} s`;
}
