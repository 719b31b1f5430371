/**
 * XXH3 without a seed: with 64 bits the hash of DIGEST, and with 128 that of XADD IDMPAUTO in Redis.
 * https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md
 */

const secret = viewOf(Uint8Array.fromHex(
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221" +
    "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
    "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb" +
    "170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e",
));

const PRIME32_1 = 0x9e3779b1;
const PRIME32_2 = 0x85ebca77n;
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const MIXER_1 = 0x165667919e3779f9n;
const MIXER_2 = 0x9fb21c651e98df25n;
const FIRST_LANES = [
  0xc2b2ae3dn,
  PRIME64_1,
  PRIME64_2,
  PRIME64_3,
  PRIME64_4,
  PRIME32_2,
  0x27d4eb2f165667c5n,
  BigInt(PRIME32_1),
];
const STRIPE_BYTES = 64;
const BLOCK_STRIPES = 16;
const WORD = 2 ** 32;

/** Returns 16 hexadecimal digits. */
export function xxh3(bytes: Uint8Array): string {
  const { length } = bytes;
  const hash = length <= 16 ? hashShort : length <= 240 ? hashMedium : hashLong;
  return hash(viewOf(bytes), length).toString(16).padStart(16, "0");
}

function hashShort(input: DataView, length: number): bigint {
  if (length > 8) {
    const low = read(input, 0) ^ keyAt(24);
    const high = read(input, length - 8) ^ keyAt(40);
    return avalanche(BigInt(length) + swapBytes(low) + high + fold(low, high));
  }
  if (length > 3) {
    let hash = (BigInt(input.getUint32(0, true)) << 32n | BigInt(input.getUint32(length - 4, true))) ^ keyAt(8);
    hash = wrap((hash ^ rotate(hash, 49n) ^ rotate(hash, 24n)) * MIXER_2);
    hash = wrap((hash ^ (hash >> 35n) + BigInt(length)) * MIXER_2);
    return hash ^ hash >> 28n;
  }
  let hash = keyAt(56);
  if (length > 0) {
    const word = input.getUint8(length >> 1) << 24 | input.getUint8(0) << 16 | length << 8 | input.getUint8(length - 1);
    hash = BigInt((word ^ secret.getUint32(0, true) ^ secret.getUint32(4, true)) >>> 0);
  }
  hash = wrap((hash ^ hash >> 33n) * PRIME64_2);
  hash = wrap((hash ^ hash >> 29n) * PRIME64_3);
  return hash ^ hash >> 32n;
}

function hashMedium(input: DataView, length: number): bigint {
  const mix = (offset: number, key: number) => mixWithSecret(input, offset, key);
  let hash = BigInt(length) * PRIME64_1;
  if (length <= 128) {
    for (let i = 0; 2 * i < length; i += 16) hash += mix(i, 2 * i) + mix(length - 16 - i, 2 * i + 16);
    return avalanche(hash);
  }
  for (let i = 0; i < 128; i += 16) hash += mix(i, i);
  hash = avalanche(hash);
  for (let i = 128; i + 16 <= length; i += 16) hash += mix(i, i - 125);
  return avalanche(hash + mix(length - 16, 119));
}

function hashLong(input: DataView, length: number): bigint {
  return mergeLanes(lanesOf(input, length), 11, BigInt(length) * PRIME64_1);
}

type Halves = [low: bigint, high: bigint];

/** Hashes at least 4 bytes. */
export function xxh128(bytes: Uint8Array): Halves {
  const [input, { length }] = [viewOf(bytes), bytes];
  if (length <= 240) return (length <= 16 ? hashShort128 : hashMedium128)(input, length);
  const lanes = lanesOf(input, length);
  return [mergeLanes(lanes, 11, BigInt(length) * PRIME64_1), mergeLanes(lanes, 117, ~(BigInt(length) * PRIME64_2))];
}

function hashShort128(input: DataView, length: number): Halves {
  if (length > 8) {
    const last = read(input, length - 8);
    const first = (read(input, 0) ^ last ^ keyAt(32)) * PRIME64_1;
    const keyed = last ^ keyAt(48);
    const high = wrap((first >> 64n) + keyed + (keyed & 0xffffffffn) * (PRIME32_2 - 1n));
    const second = (wrap(first + (BigInt(length - 1) << 54n)) ^ swapBytes(high)) * PRIME64_2;
    return [avalanche(second), avalanche((second >> 64n) + high * PRIME64_2)];
  }
  const word = BigInt(input.getUint32(length - 4, true)) << 32n | BigInt(input.getUint32(0, true));
  const product = (word ^ keyAt(16)) * (PRIME64_1 + BigInt(4 * length));
  const high = wrap((product >> 64n) + (product << 1n));
  let low = wrap(product) ^ high >> 3n;
  low = wrap((low ^ low >> 35n) * MIXER_2);
  return [low ^ low >> 28n, avalanche(high)];
}

function hashMedium128(input: DataView, length: number): Halves {
  let [low, high] = [BigInt(length) * PRIME64_1, 0n];
  const sumAt = (offset: number) => read(input, offset) + read(input, offset + 8);
  const mix = (first: number, second: number, key: number) => {
    low = (low + mixWithSecret(input, first, key)) ^ sumAt(second);
    high = (high + mixWithSecret(input, second, key + 16)) ^ sumAt(first);
  };
  if (length <= 128) {
    for (let i = 16 * (length - 1 >> 5); i >= 0; i -= 16) mix(i, length - 16 - i, 2 * i);
  } else {
    for (let i = 0; i < 128; i += 32) mix(i, i + 16, i);
    [low, high] = [avalanche(low), avalanche(high)];
    for (let i = 128; i + 32 <= length; i += 32) mix(i, i + 16, i - 125);
    mix(length - 16, length - 32, 103);
  }
  return [avalanche(low + high), wrap(-avalanche(low * PRIME64_1 + high * PRIME64_4 + BigInt(length) * PRIME64_2))];
}

/** Each of the eight lanes is two doubles, for its low and its high 32 bits, because bigints are slow. */
function lanesOf(input: DataView, length: number): Float64Array {
  const lanes = Float64Array.from(FIRST_LANES.flatMap((lane) => [Number(lane & 0xffffffffn), Number(lane >> 32n)]));
  const stripes = Math.floor((length - 1) / STRIPE_BYTES);
  for (let stripe = 0; stripe < stripes; stripe++) {
    accumulate(lanes, input, stripe * STRIPE_BYTES, stripe % BLOCK_STRIPES * 8);
    if (stripe % BLOCK_STRIPES === BLOCK_STRIPES - 1) scramble(lanes);
  }
  accumulate(lanes, input, length - STRIPE_BYTES, 121);
  return lanes;
}
function mergeLanes(lanes: Float64Array, key: number, hash: bigint): bigint {
  const keyed = (lane: number) =>
    wrap(BigInt(lanes[2 * lane]!) + (BigInt(lanes[2 * lane + 1]!) << 32n)) ^ read(secret, key + 8 * lane);
  for (let lane = 0; lane < 8; lane += 2) hash += fold(keyed(lane), keyed(lane + 1));
  return avalanche(hash);
}

/** The sums of one block are exact in a double, so the carry can wait for `scramble`. */
function accumulate(lanes: Float64Array, input: DataView, offset: number, key: number): void {
  for (let i = 0; i < 16; i += 2) {
    const low = input.getUint32(offset + 4 * i, true);
    const high = input.getUint32(offset + 4 * i + 4, true);
    const a = (low ^ secret.getUint32(key + 4 * i, true)) >>> 0;
    const b = (high ^ secret.getUint32(key + 4 * i + 4, true)) >>> 0;
    lanes[i ^ 2]! += low;
    lanes[(i ^ 2) + 1]! += high;
    lanes[i]! += Math.imul(a, b) >>> 0;
    lanes[i + 1]! += highProduct(a, b);
  }
}

function scramble(lanes: Float64Array): void {
  for (let i = 0; i < 16; i += 2) {
    const high = (lanes[i + 1]! + Math.floor(lanes[i]! / WORD)) >>> 0;
    const low = (lanes[i]! ^ high >>> 15 ^ secret.getUint32(128 + 4 * i, true)) >>> 0;
    lanes[i] = Math.imul(low, PRIME32_1) >>> 0;
    lanes[i + 1] = (highProduct(low, PRIME32_1) + Math.imul(high ^ secret.getUint32(132 + 4 * i, true), PRIME32_1)) >>>
      0;
  }
}

/** The upper half of the product of two 32-bit integers. A double is inexact only in the lower half. */
function highProduct(a: number, b: number): number {
  return Math.floor((a * b - (Math.imul(a, b) >>> 0)) / WORD + 0.5);
}

function keyAt(offset: number): bigint {
  return read(secret, offset) ^ read(secret, offset + 8);
}
function mixWithSecret(input: DataView, offset: number, key: number): bigint {
  return fold(read(input, offset) ^ read(secret, key), read(input, offset + 8) ^ read(secret, key + 8));
}
function avalanche(sum: bigint): bigint {
  let hash = wrap(sum);
  hash = wrap((hash ^ hash >> 37n) * MIXER_1);
  return hash ^ hash >> 32n;
}
/** Combines the halves of the 128-bit product. */
function fold(a: bigint, b: bigint): bigint {
  const product = a * b;
  return wrap(product) ^ product >> 64n;
}
/** Rotates 64 bits to the left. */
export function rotate(value: bigint, bits: bigint): bigint {
  return wrap(value << bits) | value >> 64n - bits;
}
function swapBytes(value: bigint): bigint {
  const view = new DataView(new ArrayBuffer(8));
  view.setBigUint64(0, value);
  return read(view, 0);
}
function wrap(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}
function read(view: DataView, offset: number): bigint {
  return view.getBigUint64(offset, true);
}
function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}
