/**
 * The estimate that decides about automatic groups (docs/internals/placement.md):
 *
 *     gain = CPU time saved - imbalance - cost of the move
 *
 * All terms are microseconds of CPU time per second. The price of a cross-shard request is rounded from
 * `bench spanning` and `bench keep_together`; those of pairs and hops are assumed. The others are policy: they say how
 * much CPU time a balanced, undisturbed cluster is worth.
 */
import { type Layout, sumOf, type Traffic } from "./layout.ts";
import type { Use } from "./proposals.ts";

export const CORE_US = 1_000_000;
const REQUEST_US = 40;
/** What a request costs more if its keys are apart: for each key, and for a change of owner in a pipeline. */
const APART_US = { key: 500, scripts: 300, commands: 50 };
/** The clients of a single shard are connected to its nodes, so a group on the new nodes costs each request a hop. */
const HOP_US = 20;
/** The half of a single shard that its nodes keep when others join (gossip/join/places.ts). */
export const KEPT_HALF = 1;

/** The price of misplacing all data. An empty node wastes at least the CPU time that it uses while idle. */
const ALL_DATA_US = 40_000;
/** Counts as spread data, so that a few keys in an empty cluster aren't "all data". */
const BASE_BYTES = 2 ** 20;
/** An excess load of this much CPU time costs as much again. The price grows with its square. */
const BUSY_US = CORE_US / 4;
/** This share of a shard's data always counts as room, so that a small group isn't blamed for a full node. */
const ROOM_SHARE_MIN = 0.05;
/** Each group lengthens lookups and announcements, and needs the census. */
export const UPKEEP_US = 400;

/** Gathering a group and spreading it again, in all. The fixed part doubles with every two recent moves. */
const MOVE_US = { fixed: 2 * CORE_US, byte: 0.05 };
/** The seconds in which a move must pay for itself. A name with a number may be that of a period, and soon unused. */
export const PAYBACK_S = { lasting: 600, numbered: 20 };
/** Requests count if they occur in this many periods, and in one of the last two. A burst predicts nothing. */
const PERIODS_MIN = 3;

/** The terms of a change from one layout to another. */
export interface Estimate {
  readonly saved: number;
  /** The added imbalance: of the shares of the data, of the room that nodes have left, and of requests. */
  readonly data: number;
  readonly room: number;
  readonly load: number;
  /** Infinity if a node has no room for the keys that it would receive. */
  readonly move: number;
}

/** `now` is the current layout. `before` may already include other changes of the same move. */
export function estimate(now: Layout, before: Layout, after: Layout, paybackS: number = PAYBACK_S.lasting): Estimate {
  const changed = now.observed.uses.filter((use) => before.isApart(use) !== after.isApart(use));
  const [from, to] = [imbalanceOf(now, before), imbalanceOf(now, after)];
  return {
    saved: lastingCostOf(changed.filter(before.isApart)) - costOf(changed.filter(after.isApart)) -
      (hopsOf(after) - hopsOf(before)),
    data: to.data - from.data,
    room: to.room - from.room,
    load: to.load - from.load,
    move: moveCostOf(now, before, after) / paybackS,
  };
}

/** The CPU time that these requests lose while their keys are apart. */
export function costOf(uses: readonly Use[]): number {
  return sumOf(uses, ({ names, rate, pair }) => rate * (pair ? APART_US[pair] : APART_US.key * names.length));
}
function lastingCostOf(uses: readonly Use[]): number {
  const periods = new Set(uses.map(({ period }) => period));
  return periods.size >= PERIODS_MIN && (periods.has(0) || periods.has(1)) ? costOf(uses) : 0;
}
/** False if no group for these cross-shard requests can have a gain, however small it is. Needs no census. */
export function mayGain(apart: readonly Use[], traffic: Pick<Traffic, "rangeOf" | "recentMoves">): boolean {
  return lastingCostOf(apart) > UPKEEP_US + fixedMoveCostOf(traffic) / PAYBACK_S.lasting;
}

function hopsOf(layout: Layout): number {
  if (!layout.isSingleRange) return 0;
  const away = layout.groups.filter(({ place }) => typeof place === "number" && layout.rangeAt(place) !== KEPT_HALF);
  return HOP_US * sumOf(away.flatMap((group) => layout.itemsOf(group)), ({ rate }) => rate);
}

function imbalanceOf(now: Layout, { excess }: Layout): Pick<Estimate, "data" | "room" | "load"> {
  const { free } = now.observed;
  const used = now.bytesByRange();
  const total = sumOf(used, (bytes) => bytes);
  const roomOf = (range: number) => {
    const left = now.isSingleRange ? free[0]! + total - used[range]! : free[range]!;
    return Math.max(1, left + now.excess[range]!.bytes - excess[range]!.bytes, ROOM_SHARE_MIN * used[range]!);
  };
  // The second term exceeds any saving before the excess is as large as the remaining room.
  const priceOf = (share: number) => CORE_US * (share / 2 + (1.5 * share) ** 8);
  return {
    data: ALL_DATA_US * sumOf(excess, ({ divisibleBytes }) => Math.max(0, divisibleBytes)) / (BASE_BYTES + total),
    room: sumOf(excess, ({ bytes }, range) => priceOf(Math.max(0, bytes) / roomOf(range))),
    load: sumOf(excess, ({ divisibleRate }) => (REQUEST_US * Math.max(0, divisibleRate)) ** 2 / BUSY_US),
  };
}

function fixedMoveCostOf({ rangeOf, recentMoves }: Pick<Traffic, "rangeOf" | "recentMoves">): number {
  return rangeOf === undefined ? 0 : MOVE_US.fixed * 2 ** (recentMoves / 2);
}
function moveCostOf(now: Layout, before: Layout, after: Layout): number {
  if (now.isSingleRange) return 0;
  const movedFrom = (from: Layout) => now.items.filter((item) => from.rangeOf(item) !== after.rangeOf(item));
  if (after.bytesByRange(movedFrom(now)).some((bytes, range) => bytes > now.observed.free[range]!)) return Infinity;
  return fixedMoveCostOf(now.observed) + MOVE_US.byte * sumOf(movedFrom(before), ({ bytes }) => bytes);
}
