/** Assigns watched keys to the logs that have them after a ring change (replication/log/ended_logs.ts). */
import type { ByRange } from "../../contracts/spanning.ts";
import type { RangeWatch } from "./attempt.ts";
import type { Ranges } from "./ranges.ts";

/** Takes watches by the log in which they began. Returns undefined if the keys count as changed. */
export function carryWatches(watches: ByRange<RangeWatch>, ranges: Ranges): ByRange<RangeWatch> | undefined {
  if (watches.keys().every((log) => ranges.has(log))) return watches;
  if (!ranges.carriesWatches) return undefined;
  const pieces = [...watches].flatMap(([log, watch]) =>
    [...Map.groupBy(watch.watched.keys, ranges.rangeOf)].map(([range, keys]) => ({ ...watch, log, range, keys }))
  );
  return new Map([...Map.groupBy(pieces, ({ range }) => range)].map(([range, own]) => {
    const keys = own.flatMap(({ keys }) => keys);
    const byLog = own.map(({ log, keys, watched: { since } }) => ({ log, keys, since }));
    const deadlines = own.flatMap(({ deadline }) => deadline ?? []);
    return [range, {
      watched: { ...own[0]!.watched, keys, byLog },
      awaited: own.every(({ awaited }) => awaited.length > 0) ? keys : [],
      deadline: deadlines.length > 0 ? Math.min(...deadlines) : undefined,
    }];
  }));
}
