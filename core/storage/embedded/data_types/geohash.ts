/**
 * Locations on Earth as scores of a sorted set. The map is divided into cells of equal size in longitude and latitude;
 * a hash interleaves the bits of a cell's two coordinates. Nearby locations mostly have a common prefix, so an area is
 * a few ranges of scores.
 */
export interface Point {
  readonly longitude: number;
  readonly latitude: number;
}
interface Range {
  readonly min: number;
  readonly max: number;
}

export const LONGITUDES: Range = { min: -180, max: 180 };
/** The latitudes of the Mercator projection (EPSG:3857), which has no poles. */
export const LATITUDES: Range = { min: -85.05112878, max: 85.05112878 };
/** Bits per coordinate in a score. */
const BITS = 26;
/** A score has more bits than JavaScript's bit operations take: it is split into two parts. */
const HALF_BITS = 13;
const HALF = 2 ** (2 * HALF_BITS);
/** A point at the upper edge of the map has one more bit in each coordinate. */
const SCORES_END = 2 ** (2 * BITS + 2);
const EARTH_RADIUS = 6372797.560856;
const MERCATOR_MAX = 20037726.37;
const ALPHABET = "0123456789bcdefghjkmnpqrstuvwxyz";

/** The bits of `value`, up to 13, with a zero in front of each. */
function spread(value: number): number {
  value = (value | (value << 8)) & 0x00ff00ff;
  value = (value | (value << 4)) & 0x0f0f0f0f;
  value = (value | (value << 2)) & 0x33333333;
  return (value | (value << 1)) & 0x55555555;
}
/** The inverse of `spread`: extracts every second bit. */
function gather(value: number): number {
  value &= 0x55555555;
  value = (value | (value >> 1)) & 0x33333333;
  value = (value | (value >> 2)) & 0x0f0f0f0f;
  value = (value | (value >> 4)) & 0x00ff00ff;
  return (value | (value >> 8)) & 0x0000ffff;
}
function interleave(x: number, y: number): number {
  const mask = (1 << HALF_BITS) - 1;
  const high = spread(y >> HALF_BITS) | (spread(x >> HALF_BITS) << 1);
  const low = spread(y & mask) | (spread(x & mask) << 1);
  return high * HALF + low;
}

/** The number of the cell that contains `value`, if the range has 2^bits cells. */
function cellOf(value: number, { min, max }: Range, bits: number): number {
  return Math.floor((value - min) / (max - min) * (1 << bits));
}
function startOf(cell: number, { min, max }: Range, bits: number): number {
  return min + cell / (1 << bits) * (max - min);
}
function middle(cell: number, range: Range): number {
  const value = (startOf(cell, range, BITS) + startOf(cell + 1, range, BITS)) / 2;
  return Math.min(range.max, Math.max(range.min, value));
}

export function scoreOf({ longitude, latitude }: Point): number {
  return interleave(cellOf(longitude, LONGITUDES, BITS), cellOf(latitude, LATITUDES, BITS));
}
/** The middle of the cell that has this score. */
export function pointOf(score: number): Point {
  const bits = score >= 0 && score < SCORES_END ? Math.floor(score) : Math.floor(score) % SCORES_END;
  const high = Math.floor(bits / HALF);
  const low = bits - Math.trunc(bits / HALF) * HALF;
  return {
    longitude: middle((gather(high >> 1) << HALF_BITS) | gather(low >> 1), LONGITUDES),
    latitude: middle((gather(high) << HALF_BITS) | gather(low), LATITUDES),
  };
}

/** The standard geohash (https://en.wikipedia.org/wiki/Geohash) with 11 characters, the last of which is always 0. */
export function geohashOf({ longitude, latitude }: Point): string {
  const hash = interleave(cellOf(longitude, LONGITUDES, BITS), cellOf(latitude, { min: -90, max: 90 }, BITS));
  let text = "";
  for (let shift = 2 * BITS - 5; shift >= 0; shift -= 5) text += ALPHABET[Math.floor(hash / 2 ** shift) % 32];
  return `${text}0`;
}

const radians = (degrees: number) => degrees * (Math.PI / 180);
const degrees = (radians: number) => radians / (Math.PI / 180);

function latitudeDistance(a: number, b: number): number {
  return EARTH_RADIUS * Math.abs(radians(b) - radians(a));
}
/** Meters, by the haversine formula. */
export function distanceBetween(a: Point, b: Point): number {
  const v = Math.sin((radians(b.longitude) - radians(a.longitude)) / 2);
  if (v === 0) return latitudeDistance(a.latitude, b.latitude);
  const from = radians(a.latitude);
  const to = radians(b.latitude);
  const u = Math.sin((to - from) / 2);
  return 2 * EARTH_RADIUS * Math.asin(Math.sqrt(u * u + Math.cos(from) * Math.cos(to) * v * v));
}

/** A circle, a rectangle, or a polygon whose edges are straight on the map. Lengths are in meters. */
export type Shape =
  | { readonly radius: number }
  | { readonly width: number; readonly height: number }
  | { readonly corners: readonly Point[] };
export type Area = Shape & { readonly center: Point };

/** The centroid of the corners in 3D, projected onto the Earth's surface. */
export function centerOf(corners: readonly Point[]): Point {
  let [x, y, z] = [0, 0, 0];
  for (const { longitude, latitude } of corners) {
    x += Math.cos(radians(latitude)) * Math.cos(radians(longitude));
    y += Math.cos(radians(latitude)) * Math.sin(radians(longitude));
    z += Math.sin(radians(latitude));
  }
  return { longitude: degrees(Math.atan2(y, x)), latitude: degrees(Math.atan2(z, Math.sqrt(x * x + y * y))) };
}
/** True if a ray from the point eastward crosses an odd number of edges. */
function encloses(corners: readonly Point[], { longitude: x, latitude: y }: Point): boolean {
  let isInside = false;
  for (const [i, a] of corners.entries()) {
    const b = corners.at(i - 1)!;
    if ((a.latitude > y) === (b.latitude > y)) continue;
    const crossing = (b.longitude - a.longitude) * (y - a.latitude) / (b.latitude - a.latitude) + a.longitude;
    if (x < crossing) isInside = !isInside;
  }
  return isInside;
}

/** Upper bounds of the degrees by which a point in the area differs from its center, to rule out others cheaply. */
export function reachOf(area: Area): Point {
  // The extra meter covers rounding.
  const angle = "radius" in area ? (area.radius + 1) / EARTH_RADIUS : Infinity;
  const farthest = radians(Math.abs(area.center.latitude)) + angle;
  const longitude = farthest < Math.PI / 2 ? degrees(angle / Math.cos(farthest)) : Infinity;
  return { longitude, latitude: degrees(angle) };
}
export function isInReach(center: Point, reach: Point, { longitude, latitude }: Point): boolean {
  const across = Math.abs(longitude - center.longitude);
  return Math.abs(latitude - center.latitude) <= reach.latitude && Math.min(across, 360 - across) <= reach.longitude;
}

/** The distance of a point from the center, in meters. Undefined if it is outside. */
export function distanceWithin(area: Area, point: Point): number | undefined {
  const { center } = area;
  if ("radius" in area) {
    const distance = distanceBetween(center, point);
    return distance <= area.radius ? distance : undefined;
  }
  if ("corners" in area) return encloses(area.corners, point) ? distanceBetween(center, point) : undefined;
  if (latitudeDistance(point.latitude, center.latitude) > area.height / 2) return undefined;
  const sameLatitude = { longitude: center.longitude, latitude: point.latitude };
  if (distanceBetween(point, sameLatitude) > area.width / 2) return undefined;
  return distanceBetween(center, point);
}

/** The cells of the map with `2 ** bits` columns and rows. */
interface Cell {
  readonly x: number;
  readonly y: number;
}

/** The longitudes and latitudes that contain an area, and the distance of its corners from its center. */
function boundsOf(area: Area) {
  const { center, center: { longitude, latitude } } = area;
  if ("corners" in area) {
    const [xs, ys] = [area.corners.map(({ longitude }) => longitude), area.corners.map(({ latitude }) => latitude)];
    const [minX, minY] = [xs, ys].map((values) => values.reduce((a, b) => Math.min(a, b))) as [number, number];
    const [maxX, maxY] = [xs, ys].map((values) => values.reduce((a, b) => Math.max(a, b))) as [number, number];
    const distances = [minX, maxX].flatMap((longitude) =>
      [minY, maxY].map((latitude) => distanceBetween(center, { longitude, latitude }))
    );
    return { minX, maxX, minY, maxY, radius: Math.max(...distances) };
  }
  const [width, height] = "radius" in area ? [area.radius, area.radius] : [area.width / 2, area.height / 2];
  const latitudeDelta = degrees(height / EARTH_RADIUS);
  const narrowest = latitude < 0 ? latitude - latitudeDelta : latitude + latitudeDelta;
  const longitudeDelta = degrees(width / EARTH_RADIUS / Math.cos(radians(narrowest)));
  const [minX, maxX] = [longitude - longitudeDelta, longitude + longitudeDelta];
  const [minY, maxY] = [latitude - latitudeDelta, latitude + latitudeDelta];
  const radius = "radius" in area ? area.radius : Math.sqrt(width * width + height * height);
  return { minX, maxX, minY, maxY, radius };
}

/**
 * Ranges of scores, their ends excluded, that contain all points in the area: the cell of its center, then its
 * neighbors in the order in which Redis visits them.
 */
export function rangesOf(area: Area): Range[] {
  const { center: { longitude, latitude } } = area;
  const { minX, maxX, minY, maxY, radius } = boundsOf(area);
  let bits = bitsFor(radius, latitude);
  const wrap = (cell: number) => cell & (1 << bits) - 1;
  const cellOfCenter = (value: number, range: Range) => Math.min((1 << bits) - 1, cellOf(value, range, bits));
  const cellAt = (dx: number, dy: number): Cell => ({
    x: wrap(cellOfCenter(longitude, LONGITUDES) + dx),
    y: wrap(cellOfCenter(latitude, LATITUDES) + dy),
  });
  const west = ({ x }: Cell) => startOf(x, LONGITUDES, bits);
  const east = ({ x }: Cell) => startOf(x + 1, LONGITUDES, bits);
  const south = ({ y }: Cell) => startOf(y, LATITUDES, bits);
  const north = ({ y }: Cell) => startOf(y + 1, LATITUDES, bits);
  // Near the edge of a cell, its neighbor may not reach the edge of the area.
  const isCovered = north(cellAt(0, 1)) >= maxY && south(cellAt(0, -1)) <= minY && east(cellAt(1, 0)) >= maxX &&
    west(cellAt(-1, 0)) <= minX;
  if (bits > 1 && !isCovered) bits--;

  const center = cellAt(0, 0);
  const canSkip = bits >= 2;
  const isNeeded = (dx: number, dy: number) =>
    !canSkip || !((dy < 0 && south(center) < minY) || (dy > 0 && north(center) > maxY) ||
      (dx < 0 && west(center) < minX) || (dx > 0 && east(center) > maxX));
  const size = 2 ** (2 * (BITS - bits));
  const ranges: Range[] = [];
  for (const { 0: dx, 1: dy } of neighbors) {
    if (!isNeeded(dx, dy)) continue;
    const min = interleave(wrap(center.x + dx), wrap(center.y + dy)) * size;
    if (!ranges.some((range) => range.min === min)) ranges.push({ min, max: min + size });
  }
  return ranges;
}

const neighbors: readonly (readonly [dx: number, dy: number])[] = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
];

/** How fine the cells may be so that nine of them cover the radius. */
function bitsFor(radius: number, latitude: number): number {
  if (radius === 0) return BITS;
  let bits = 1;
  for (; radius < MERCATOR_MAX; radius *= 2) bits++;
  bits -= 2;
  // Towards the poles, cells are narrower.
  if (Math.abs(latitude) > 66) bits--;
  if (Math.abs(latitude) > 80) bits--;
  return Math.min(BITS, Math.max(1, bits));
}
