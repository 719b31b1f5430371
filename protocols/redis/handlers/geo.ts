/** Geo commands: locations are members of a sorted set, whose scores are geohashes. */
import { decodeToZero } from "../../../core/lib/bytes.ts";
import { ownValue } from "../../../core/lib/own_value.ts";
import { CommandError, fail, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import {
  type Area,
  centerOf,
  distanceBetween,
  distanceWithin,
  geohashOf,
  isInReach,
  LATITUDES,
  LONGITUDES,
  type Point,
  pointOf,
  rangesOf,
  reachOf,
  scoreOf,
  type Shape,
} from "../../../core/storage/embedded/data_types/geohash.ts";
import type { Call, Handler } from "./call.ts";
import { addMembers, noOptions } from "./sorted_sets.ts";

/** Meters per unit. */
const units: Readonly<Record<string, number>> = { m: 1, km: 1000, ft: 0.3048, mi: 1609.34 };

function readUnit(call: Call, index: number): number {
  const name = call.word(index);
  return ownValue(units, name) ?? fail("ERR unsupported unit provided. please use M, KM, FT, MI");
}
function readPoint(call: Call, index: number): Point {
  const [longitude, latitude] = [call.float(index), call.float(index + 1)];
  const isValid = longitude >= LONGITUDES.min && longitude <= LONGITUDES.max && latitude >= LATITUDES.min &&
    latitude <= LATITUDES.max;
  if (isValid) return { longitude, latitude };
  throw new CommandError(`ERR invalid longitude,latitude pair ${formatFixed(longitude)},${formatFixed(latitude)}`);
}
/** C's `%f`. */
function formatFixed(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? "inf" : "-inf";
  // `toFixed` writes larger numbers with an exponent.
  return Math.abs(value) < 1e21 ? value.toFixed(6) : `${BigInt(value)}.000000`;
}

/** Converts the coordinates to scores, and adds them as ZADD does. */
export function geoadd(call: Call): void {
  const options = { ...noOptions };
  for (; options.firstScore < call.argCount; options.firstScore++) {
    if (call.request.isWord(options.firstScore, "nx")) options.onlyNew = true;
    else if (call.request.isWord(options.firstScore, "xx")) options.onlyExisting = true;
    else if (call.request.isWord(options.firstScore, "ch")) options.countChanged = true;
    else break;
  }
  const left = call.argCount - options.firstScore;
  if (left === 0 || left % 3 !== 0 || (options.onlyNew && options.onlyExisting)) throw new CommandError(syntaxError);
  addMembers(call, options, 2, readScore);
}
const readScore = (call: Call, index: number): number => scoreOf(readPoint(call, index));

function pointOfMember({ dataset: { sortedSets } }: Call, id: number, member: Uint8Array): Point | undefined {
  const score = id === 0 ? undefined : sortedSets.score(id, member);
  return score === undefined ? undefined : pointOf(score);
}

/** Writes a distance with 4 decimal places. Halves are rounded to the even digit. */
function writeDistance({ out }: Call, distance: number): void {
  const scaled = distance * 1e4;
  const rounded = Math.round(scaled);
  const value = rounded - scaled === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
  const digits = String(value).padStart(5, "0");
  out.bulkText(`${digits.slice(0, -4)}.${digits.slice(-4)}`);
}
function writePoint({ out, dialect }: Call, { longitude, latitude }: Point): void {
  out.array(2);
  for (const value of [longitude, latitude]) {
    out.double(value, dialect.hasShortCoordinates ? undefined : value.toFixed(17).replace(/\.?0+$/, ""));
  }
}

/** GEOPOS and GEOHASH reply with one value for each member. */
function forMembers(write: (call: Call, point: Point | undefined) => void): Handler {
  return (call) => {
    const id = call.dataset.sortedSets.find(call.arg(1));
    call.out.array(call.argCount - 2);
    for (let i = 2; i < call.argCount; i++) write(call, pointOfMember(call, id, call.arg(i)));
  };
}
export const geopos = forMembers((call, point) => point === undefined ? call.out.nilArray() : writePoint(call, point));
export const geohash = forMembers(({ out }, point) => point === undefined ? out.nil() : out.bulkText(geohashOf(point)));

export function geodist(call: Call): void {
  const unit = call.argCount === 5 ? readUnit(call, 4) : 1;
  if (call.argCount > 5) throw new CommandError(syntaxError);
  const id = call.dataset.sortedSets.find(call.arg(1));
  const [from, to] = [2, 3].map((arg) => pointOfMember(call, id, call.arg(arg)));
  if (from === undefined || to === undefined) call.out.nil();
  else writeDistance(call, distanceBetween(from, to) / unit);
}

// ---- Searches
interface SearchKind {
  /** Index of the key. */
  readonly source: number;
  readonly center: "coordinates" | "member" | "option";
  readonly canStore: boolean;
}

class Search {
  /** Undefined if the key of the center doesn't exist. */
  area: Area | undefined;
  /** Meters per distance unit. */
  unit = 1;
  order: "" | "asc" | "desc" = "";
  count = 0;
  isAny = false;
  hasDistance = false;
  hasHash = false;
  hasPoint = false;
  /** Stores the result instead of replying with it. */
  target: Uint8Array | undefined;
  storesDistances = false;
}

/** Reads a radius and its unit, and sets `search.unit`. */
function readCircle(call: Call, index: number, search: Search): Shape {
  const distance = call.float(index, "ERR need numeric radius");
  if (distance < 0) throw new CommandError("ERR radius cannot be negative");
  search.unit = readUnit(call, index + 1);
  return { radius: distance * search.unit };
}
function readBox(call: Call, index: number, search: Search): Shape {
  const width = call.float(index, "ERR need numeric width");
  const height = call.float(index + 1, "ERR need numeric height");
  if (width < 0 || height < 0) throw new CommandError("ERR height or width cannot be negative");
  search.unit = readUnit(call, index + 2);
  return { width: width * search.unit, height: height * search.unit };
}

function readPolygon(call: Call, index: number): { readonly corners: readonly Point[] } {
  const count = call.count(index, "ERR invalid number of vertices");
  if (count < 3 || index + 2 * count >= call.argCount) {
    throw new CommandError("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
  }
  return { corners: Array.from({ length: count }, (_, i) => readPoint(call, index + 1 + 2 * i)) };
}

function readSearch(call: Call, { source, center: from, canStore }: SearchKind, id: number): Search {
  const search = new Search();
  if (source === 2) search.target = call.arg(1);
  const isOption = from === "option";
  let center: Point | undefined;
  let hasCenter = !isOption;
  let isMember = false;
  let shape: Shape | undefined;
  const missing = (arg: number) =>
    call.dialect.hasValkeyErrors
      ? `ERR member ${decodeToZero(call.arg(arg))} does not exist`
      : "ERR could not decode requested zset member";
  const memberPoint = (arg: number) =>
    id === 0 ? undefined : pointOfMember(call, id, call.arg(arg)) ?? fail(missing(arg));
  let i = source + 1;
  if (!isOption) {
    center = from === "member" ? memberPoint(2) : readPoint(call, 2);
    i = from === "member" ? 5 : 6;
    if (from === "coordinates" || id !== 0) shape = readCircle(call, i - 2, search);
  }
  for (; i < call.argCount; i++) {
    const word = call.word(i);
    const more = call.argCount - i - 1;
    // A polygon has a center of its own.
    const isPolygon = shape !== undefined && "corners" in shape;
    if (isPolygon && /^(frommember|fromlonlat|byradius|bybox)$/.test(word)) throw new CommandError(syntaxError);
    if (word === "withdist") search.hasDistance = true;
    else if (word === "withhash") search.hasHash = true;
    else if (word === "withcoord") search.hasPoint = true;
    else if (word === "any") search.isAny = true;
    else if (word === "asc" || word === "desc") search.order = word;
    else if (word === "count" && more > 0) {
      search.count = call.count(++i);
      if (search.count <= 0) throw new CommandError("ERR COUNT must be > 0");
    } else if ((word === "store" || word === "storedist") && more > 0 && canStore && !isOption) {
      search.target = call.arg(++i);
      search.storesDistances = word === "storedist";
    } else if (word === "storedist" && isOption && source === 2) search.storesDistances = true;
    else if (word === "frommember" && more > 0 && isOption && (!hasCenter || isMember)) {
      center = memberPoint(++i);
      hasCenter = isMember = true;
    } else if (word === "fromlonlat" && more > 1 && isOption && !isMember) {
      center = readPoint(call, i + 1);
      hasCenter = true;
      i += 2;
    } else if (word === "byradius" && more > 1 && isOption && !(shape !== undefined && "width" in shape)) {
      shape = readCircle(call, i + 1, search);
      i += 2;
    } else if (word === "bybox" && more > 2 && isOption && !(shape !== undefined && "radius" in shape)) {
      shape = readBox(call, i + 1, search);
      i += 3;
    } else if (word === "bypolygon" && more > 1 && isOption && (isPolygon || (!hasCenter && shape === undefined))) {
      shape = readPolygon(call, i + 1);
      center = centerOf(shape.corners);
      hasCenter = true;
      i += 1 + 2 * shape.corners.length;
    } else throw new CommandError(syntaxError);
  }
  const name = () => decodeToZero(call.arg(0));
  if (search.target !== undefined && (search.hasDistance || search.hasHash || search.hasPoint)) {
    const option = isOption ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
    throw new CommandError(`ERR ${option} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`);
  }
  if (!hasCenter) {
    throw new CommandError(`ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${name()}`);
  }
  if (isOption && shape === undefined) {
    throw new CommandError(`ERR exactly one of BYRADIUS and BYBOX can be specified for ${name()}`);
  }
  if (search.isAny && search.count === 0) throw new CommandError("ERR the ANY argument requires COUNT argument");
  if (center !== undefined && shape !== undefined) search.area = { center, ...shape };
  return search;
}

interface Found {
  /** Valid until the sorted set changes. */
  readonly member: number;
  readonly score: number;
  readonly point: Point;
  /** Distance from the center, in meters. */
  readonly distance: number;
}

function find({ dataset: { sortedSets } }: Call, id: number, search: Search, examinedMax = Infinity): Found[] {
  const { area, count, isAny, order } = search;
  if (id === 0 || area === undefined) return [];
  const found: Found[] = [];
  const reach = reachOf(area);
  const limit = isAny ? count : Infinity;
  for (const { min, max } of rangesOf(area)) {
    sortedSets.selectScores(id, { min, max, minExcluded: false, maxExcluded: true });
    sortedSets.read(id);
    for (let member = sortedSets.next(); member !== 0 && found.length < limit; member = sortedSets.next()) {
      if (examinedMax-- === 0) return found;
      const score = sortedSets.scoreOf(id, member);
      const point = pointOf(score);
      const distance = isInReach(area.center, reach, point) ? distanceWithin(area, point) : undefined;
      if (distance !== undefined) found.push({ member, score, point, distance });
    }
  }
  const sorted = order !== "" ? order : count > 0 && !isAny ? "asc" : "";
  if (sorted !== "") found.sort((a, b) => sorted === "asc" ? a.distance - b.distance : b.distance - a.distance);
  return count > 0 ? found.slice(0, count) : found;
}

/** A search with ANY ends at its first matches, which are often among this many members. */
const PROBED_MEMBERS = 256;

/** The number of members that a search would examine in the sorted set `id`. */
export function countCandidates(call: Call, id: number, source: number, center: SearchKind["center"]): number {
  const { sortedSets } = call.dataset;
  const search = readSearch(call, { source, center, canStore: true }, id);
  if (search.isAny && find(call, id, search, PROBED_MEMBERS).length === search.count) return PROBED_MEMBERS;
  const { area } = search;
  let count = 0;
  for (const { min, max } of area === undefined ? [] : rangesOf(area)) {
    sortedSets.selectScores(id, { min, max, minExcluded: false, maxExcluded: true });
    count += sortedSets.count;
  }
  return count;
}

function store({ dataset: { sortedSets }, out }: Call, id: number, found: readonly Found[], search: Search): void {
  let set = sortedSets.create();
  for (const { member, score, distance } of found) {
    const name = sortedSets.nameOf(id, member).slice();
    set = sortedSets.elements.add(set, search.storesDistances ? distance / search.unit : score, name);
  }
  out.integer(sortedSets.store(search.target!, set));
}

function searchCommand(kind: SearchKind): Handler {
  return (call) => {
    const { out } = call;
    const id = call.dataset.sortedSets.find(call.arg(kind.source));
    const search = readSearch(call, kind, id);
    const found = find(call, id, search);
    if (search.target !== undefined) return store(call, id, found, search);
    const { hasDistance, hasHash, hasPoint, unit } = search;
    const options = [hasDistance, hasHash, hasPoint].filter((isWanted) => isWanted).length;
    out.array(found.length);
    for (const { member, score, point, distance } of found) {
      if (options > 0) out.array(options + 1);
      call.dataset.sortedSets.writeName(id, member, out);
      if (hasDistance) writeDistance(call, distance / unit);
      if (hasHash) out.integer(score);
      if (hasPoint) writePoint(call, point);
    }
  };
}

export const georadius = searchCommand({ source: 1, center: "coordinates", canStore: true });
export const georadiusRo = searchCommand({ source: 1, center: "coordinates", canStore: false });
export const georadiusbymember = searchCommand({ source: 1, center: "member", canStore: true });
export const georadiusbymemberRo = searchCommand({ source: 1, center: "member", canStore: false });
export const geosearch = searchCommand({ source: 1, center: "option", canStore: false });
export const geosearchstore = searchCommand({ source: 2, center: "option", canStore: true });
