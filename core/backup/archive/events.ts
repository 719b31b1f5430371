/** The events in an archive that an operator may want to undo. The names say which segments have to be read for them. */
import type { Store } from "../stores/store.ts";
import type { Catalog, Period } from "./catalog.ts";
import { type Changes, NO_PARENT, readObject, type Segment, unlessBad } from "./format.ts";

/** A segment has a burst if it has this many deletions, and this many times those of the median segment. */
const BURST_KEYS_MIN = 100;
const BURST_RATIO = 10;
/** A longer pause ends a burst. */
const BURST_PAUSE_MS = 2000;
/** Only the newest segments with bursts are read. */
const BURST_SEGMENTS_MAX = 100;

export interface Flush {
  readonly time: number;
  readonly command: string;
  /** The id of its segment, the index of its record there, and the time of the frame before it. */
  readonly segment: string;
  readonly index: number;
  readonly before: number;
  /** About how many keys the datacenter had before it, if the agent has counted them. */
  readonly keysBefore?: number | undefined;
}
/** `from` is the last moment before the burst. */
export interface Burst extends Period {
  keys: number;
  readonly keysBefore?: number | undefined;
}
export interface Gap extends Period {
  readonly reason: string;
}

/**
 * The segments that cover each time once, newest first, even if several agents have recorded it. The frames after
 * `until` belong to the next segment's time.
 */
function timelineOf(catalog: Catalog): { segment: Segment; until: number }[] {
  const timeline: { segment: Segment; until: number }[] = [];
  const { periods } = catalog;
  const isRestorable = (time: number) => periods.some(({ from, to }) => from <= time && time < to);
  let until = Infinity;
  for (const last of catalog.segments.toReversed()) {
    if (last.from >= until) continue;
    for (let segment: Segment | undefined = last; segment !== undefined; segment = catalog.find(segment.parent)) {
      const period = catalog.periodOf(segment);
      // Another agent may be able to restore the time of this one's first snapshot.
      if (period === undefined && isRestorable(segment.from)) break;
      timeline.push({ segment, until });
      until = Math.min(until, segment.from);
    }
  }
  return timeline;
}

/** Yields the flushes, newest first; with `time`, only those at that time. Throws `BadObject`. */
export async function* findFlushes(store: Store, catalog: Catalog, time?: number): AsyncGenerator<Flush> {
  for (const { segment: { name, id, from, to, flushes: count }, until } of timelineOf(catalog)) {
    if (count === 0 || (time !== undefined && (time < from || time > to))) continue;
    const flushes: Flush[] = [];
    let before = from;
    for (const [index, record] of (await readObject(store, name)).entries()) {
      if (record.type !== "changes" || record.time > until) continue;
      if (record.flush !== undefined && record.time === (time ?? record.time)) {
        flushes.push({ time: record.time, command: record.flush, segment: id, index, before, ...keysBeforeOf(record) });
      }
      before = record.time;
    }
    yield* flushes.reverse();
  }
}

/** Returns the bursts of deletions, oldest first. Throws `BadObject`. */
export async function findBursts(store: Store, catalog: Catalog): Promise<Burst[]> {
  const timeline = timelineOf(catalog);
  const counts = timeline.map(({ segment }) => segment.deletions);
  const usual = counts.toSorted((a, b) => a - b)[(counts.length - 1) >> 1] ?? 0;
  const keysMin = Math.max(BURST_KEYS_MIN, BURST_RATIO * usual);
  // A burst can begin and end in the neighbouring segments.
  const suspects = timeline.filter((_, i) => counts[i]! > 0 && [i - 1, i, i + 1].some((j) => counts[j]! >= keysMin));
  const bursts: Burst[] = [];
  for (const { segment, until } of suspects.slice(0, BURST_SEGMENTS_MAX).reverse()) {
    const frames = (await readObject(store, segment.name)).filter((record) => record.type === "changes");
    for (const frame of frames) {
      const { time, deletions } = frame;
      if (time > until || deletions <= BURST_RATIO / 2 * usual / frames.length) continue;
      if (time - (bursts.at(-1)?.to ?? 0) > BURST_PAUSE_MS) {
        bursts.push({ from: time - 1, to: time, keys: 0, ...keysBeforeOf(frame) });
      }
      bursts.at(-1)!.to = time;
      bursts.at(-1)!.keys += deletions;
    }
  }
  return bursts.filter(({ keys }) => keys >= keysMin / 2);
}

function keysBeforeOf({ keys }: Changes): { keysBefore?: number } {
  return keys === undefined ? {} : { keysBefore: keys };
}

/** About how many keys the datacenter had at the end of a period. Throws `BadObject`. */
export async function countAtEnd(store: Store, catalog: Catalog, { to }: Period): Promise<number | undefined> {
  const { name } = catalog.plan(to)!.segments.at(-1)!;
  const last = (await readObject(store, name)).findLast((record) => record.type === "changes");
  return last?.flush === undefined ? last?.keys : undefined;
}

/** The times between the restorable periods. */
export function gapsOf({ periods }: Catalog): Period[] {
  return periods.slice(1).map(({ from }, i) => ({ from: periods[i]!.to, to: from }));
}

export async function explainGap(store: Store, catalog: Catalog, gap: Period): Promise<Gap> {
  const isWithin = (time: number) => time >= gap.from && time <= gap.to;
  const missing = catalog.missing.find(({ time }) => isWithin(time));
  if (missing !== undefined) return { ...gap, reason: `${missing.name} is missing` };
  const root = catalog.segments.find(({ parent, from }) => parent === NO_PARENT && isWithin(from));
  const records = root && await readObject(store, root.name).catch(unlessBad);
  return { ...gap, reason: records?.find((record) => record.type === "gap")?.reason ?? "no changes were recorded" };
}
