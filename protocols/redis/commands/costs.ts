/**
 * The values of `Row.cost`: upper estimates of a command's work, from its arguments and the sizes of its keys. The unit
 * is the time to visit one element, about a microsecond or less. An estimate that is too high delays the command by a
 * turn of the event loop; one that is far too low can cause a failover. Estimates change no data.
 */
import { decodeLatin1, STAR } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import type { Call } from "../handlers/call.ts";
import { countCandidates } from "../handlers/geo.ts";
import { clampRange, parseNameRange, parseScoreRange } from "../handlers/ranges.ts";
import { readFirst, readId, readLast } from "../handlers/stream_arguments.ts";

/** The keys of the request. Those in a server have unknown sizes, and count as huge. */
export interface KeySizes {
  /** Undefined for a server. */
  readonly dataset: Dataset | undefined;
  /** The number of elements, or the bytes of a string, of the key in this argument. */
  countOf(arg: number): number;
  /** The id of the key in this argument; 0 unless it is known to have this type. */
  idOf(arg: number, type: KeyType): number;
  /** For each key from the `first` on, the cost of visiting its whole value. */
  weights(first: number): number[];
  readonly keyCount: number;
  /** The request as a handler sees it. Needs `dataset`. */
  readonly call: Call;
}

/** May throw the `CommandError` of an invalid argument. */
export type Cost = (request: Request, keys: KeySizes) => number;

/** A key up to this size isn't worth a closer estimate. */
const SMALL = 256;
const AREA_MEMBERS_MIN = 30_000;
/** Bytes that take one unit to compute with, to scan word by word, and to copy. */
export const COMPUTED_BYTES = 20;
const SCANNED_BYTES = 160;
export const COPIED_BYTES = 500;
/** The cost per element of building a collection, and of sorting. */
const BUILDING = 3;
const SORTING = 10;

/** 0 if the argument is missing or not a number. */
function numberAt(request: Request, arg: number): number {
  return arg < request.argCount && Number(decodeLatin1(request.arg(arg).subarray(0, 24))) || 0;
}
/** The index of the last `word` in the arguments `[from, end)`; 0 if there is none. */
function indexOf(request: Request, word: string, from: number, end = request.argCount): number {
  for (let arg = end - 1; arg >= from; arg--) if (request.isWord(arg, word)) return arg;
  return 0;
}
/** The positive number that stands `offset` arguments after `word`; Infinity without one. */
function limitOf(request: Request, word: string, offset = 1): number {
  const arg = indexOf(request, word, 1);
  const limit = arg === 0 ? 0 : numberAt(request, arg + offset);
  return limit > 0 ? limit : Infinity;
}
const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0);

// ---- Whole values
export const whole: Cost = (_, keys) => sum(keys.weights(0));
export const building: Cost = (request, keys) => BUILDING * whole(request, keys);
export const sorting: Cost = (request, keys) => SORTING * whole(request, keys);
/** Each pattern of SORT adds a lookup per element. */
export const sort: Cost = (request, keys) => {
  const by = indexOf(request, "by", 2, request.argCount - 1);
  // Without sorting, only the selected range of a list or sorted set is read.
  const isRange = by > 0 && !request.arg(by + 1).includes(STAR) &&
    (keys.idOf(1, KeyType.List) || keys.idOf(1, KeyType.SortedSet)) !== 0;
  return (SORTING + request.argCount) *
    Math.min(whole(request, keys), isRange ? limitOf(request, "limit", 2) : Infinity);
};
/** Looks up the members of the smallest key in the others. The keys before `first` are destinations. */
export const intersection = (first: number): Cost => (_, keys) => {
  const weights = keys.weights(first);
  return (BUILDING + weights.length) * weights.reduce((a, b) => Math.min(a, b), weights[0] ?? 0);
};
/** Looks up the members of the key `first` in the others. */
export const difference = (first: number, perMember = BUILDING): Cost => (_, keys) => {
  const weights = keys.weights(first);
  return (perMember + weights.length) * (weights[0] ?? 0);
};
export const sortedDifference = (first: number): Cost => difference(first, SORTING);
/** The embedded engine frees large values in the background. */
export const freeing: Cost = (_, keys) => keys.dataset === undefined ? keys.countOf(1) : 0;
export const lcs: Cost = (_, keys) => keys.countOf(1) * keys.countOf(2) / COMPUTED_BYTES;
export const restore: Cost = ({ start, end }) => (end - start) / COMPUTED_BYTES;
/** SETRANGE and SETBIT fill the string up to their offset. */
export const padding = (unitsPerByte: number): Cost => (request, keys) =>
  request.argEnd(2) - request.argStart(2) < 8
    ? 0
    : (numberAt(request, 2) / unitsPerByte - keys.countOf(1)) / COPIED_BYTES;
export const memoryUsage: Cost = (request, keys) =>
  request.argCount > 3 ? Math.min(keys.countOf(2), limitOf(request, "samples")) : 0;

// ---- All keys
/** Argument 1 is a pattern, which may be tried at each position of each name. */
export const allKeys: Cost = (request, keys) => (BUILDING + request.argEnd(1) - request.argStart(1)) * keys.keyCount;
export const scan: Cost = (request, keys) =>
  indexOf(request, "count", 2) && BUILDING * Math.min(keys.keyCount, limitOf(request, "count"));
export const debug: Cost = (request, keys) =>
  request.argCount > 2 && request.isWord(1, "sleep") ? 1e6 * numberAt(request, 2) : SORTING * keys.keyCount;

// ---- Parts of collections
/** Argument 2 is an optional count. With a negative one, elements may repeat. */
export const counted: Cost = (request, keys) => {
  const count = numberAt(request, 2);
  return BUILDING * (count > SMALL ? Math.min(count, keys.countOf(1)) : Math.abs(count));
};
/** Visits a few elements, unless the option COUNT asks for more. */
export const countOption: Cost = (request, keys) => {
  const count = indexOf(request, "count", 2) && limitOf(request, "count");
  return BUILDING * (count > SMALL ? Math.min(count, whole(request, keys)) : count);
};
/** Compares the elements of a list, which is faster than replying with them. */
export const search: Cost = (_, keys) => keys.countOf(1) / 10;

function countIndexes(request: Request, key: number, size: number): number {
  const [from, to] = clampRange(numberAt(request, key + 1), numberAt(request, key + 2), size) ?? [0, -1];
  return to - from + 1;
}
export const trim: Cost = (request, keys) => {
  const size = keys.countOf(1);
  return size <= SMALL ? size : size - countIndexes(request, 1, size);
};
/** The two arguments after `key` are a range. Without `kind`, the options of ZRANGE say of what. */
export const range = (kind?: "index" | "score" | "lex", key = 1): Cost => (request, keys) => {
  const size = keys.countOf(key);
  if (size <= SMALL) return size;
  const by = kind ??
    (indexOf(request, "byscore", key + 3) ? "score" : indexOf(request, "bylex", key + 3) ? "lex" : "index");
  if (by === "index") return countIndexes(request, key, size);
  const limit = Math.min(size, limitOf(request, "limit", 2));
  const id = limit > SMALL ? keys.idOf(key, KeyType.SortedSet) : 0;
  if (id === 0) return limit;
  const { sortedSets } = keys.dataset!;
  if (by === "lex") {
    // The bounds of a descending range are swapped.
    const { min, max } = parseNameRange(request.arg(key + 1), request.arg(key + 2));
    // With different scores, even finding the range visits the members.
    if (!sortedSets.hasEqualScores(id)) return size;
    sortedSets.selectNames(id, { min, max });
    if (sortedSets.count === 0) sortedSets.selectNames(id, { min: max, max: min });
    return Math.min(limit, sortedSets.count);
  }
  const { min, max } = parseScoreRange(request.arg(key + 1), request.arg(key + 2));
  sortedSets.selectScores(id, {
    min: Math.min(min, max),
    max: Math.max(min, max),
    minExcluded: false,
    maxExcluded: false,
  });
  return Math.min(limit, sortedSets.count);
};
/** BITCOUNT and BITPOS, whose optional range follows argument `before`. */
export const bitRange = (before: number): Cost => (request, keys) => {
  const size = keys.countOf(1);
  const perByte = indexOf(request, "bit", before + 3) ? 8 : 1;
  return (request.argCount > before + 2 ? countIndexes(request, before, size * perByte) / perByte : size) /
    SCANNED_BYTES;
};
/** Arguments 2 and 3 are indexes of an array. */
export const arrayRange: Cost = (request) => Math.abs(numberAt(request, 3) - numberAt(request, 2));
export const sparseRange: Cost = (request, keys) => Math.min(keys.countOf(1), arrayRange(request, keys));
export const area = (center: "coordinates" | "member" | "option", key = 1): Cost => (_, keys) => {
  const size = keys.countOf(key);
  const id = size > AREA_MEMBERS_MIN ? keys.idOf(key, KeyType.SortedSet) : 0;
  return BUILDING * (id === 0 ? size : countCandidates(keys.call, id, key, center));
};

// ---- Streams
export const streamRange = (first: number, last: number): Cost => (request, keys) => {
  const limit = Math.min(keys.countOf(1), limitOf(request, "count"));
  const id = limit > SMALL ? keys.idOf(1, KeyType.Stream) : 0;
  if (id === 0) return BUILDING * limit;
  const { streams } = keys.dataset!;
  const count = streams.countBelow(id, readLast(request.arg(last))) -
    streams.countBelow(id, readFirst(request.arg(first)));
  return BUILDING * Math.min(limit, count);
};
/** XREAD and XREADGROUP. */
export const streamRead: Cost = (request, keys) => {
  const first = indexOf(request, "streams", 1) + 1;
  const count = (request.argCount - first) >> 1;
  const limit = limitOf(request, "count");
  let entries = 0;
  for (let key = first; key < first + count; key++) {
    entries += limit <= SMALL ? limit : Math.min(limit, countUnread(request, keys, key, key + count));
  }
  return BUILDING * entries;
};
function countUnread(request: Request, keys: KeySizes, key: number, position: number): number {
  const word = decodeLatin1(request.arg(position).subarray(0, 2));
  if (word === "$" || word === "+") return 1;
  const [size, id] = [keys.countOf(key), keys.idOf(key, KeyType.Stream)];
  if (id === 0 || size <= SMALL) return size;
  const { streams, groups } = keys.dataset!;
  const after = word === ">" ? groups.group(id, request.arg(2))?.lastId ?? 0n : readId(request.arg(position));
  return size - streams.countBelow(id, after);
}
/** XTRIM, and the options of XADD. */
export const streamTrim: Cost = (request, keys) => {
  const end = Math.min(request.argCount - 1, 5);
  const byLength = indexOf(request, "maxlen", 2, end);
  let arg = (byLength || indexOf(request, "minid", 2, end)) + 1;
  if (arg === 1) return 0;
  const operator = decodeLatin1(request.arg(arg).subarray(0, 2));
  // An approximate trim is limited by default.
  if (operator === "~" && indexOf(request, "limit", arg) === 0) return 0;
  if ((operator === "~" || operator === "=") && ++arg === request.argCount) return 0;
  if (byLength) return keys.countOf(1) - numberAt(request, arg);
  const id = keys.idOf(1, KeyType.Stream);
  return id === 0 ? keys.countOf(1) : keys.dataset!.streams.countBelow(id, readId(request.arg(arg)));
};
/** XPENDING with a range. With IDLE, it may have to skip all entries. */
export const pending: Cost = (request, keys) =>
  request.argCount < 6 ? 0 : Math.min(keys.countOf(1), request.isWord(3, "idle") ? Infinity : numberAt(request, 5));
/** XGROUP DESTROY key group, and XGROUP DELCONSUMER key group consumer */
export const groupRemoval: Cost = (request, keys) => {
  const id = keys.idOf(2, KeyType.Stream);
  if (id === 0 || keys.dataset!.keyspace.records.isCold(id)) return keys.countOf(2);
  const { groups } = keys.dataset!;
  const group = request.arg(3);
  if (groups.group(id, group) === undefined) return 0;
  if (request.argCount === 4) return BUILDING * (groups.countPending(id, group) + groups.countConsumers(id, group));
  const consumer = request.arg(4);
  return groups.hasConsumer(id, group, consumer) ? BUILDING * groups.countPending(id, group, consumer) : 0;
};
