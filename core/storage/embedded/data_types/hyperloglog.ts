/**
 * HyperLogLog: estimates how many different elements were added, with a standard error of 0.81 %. It is a string in the
 * representation of Redis, so it can be copied between both:
 *
 *     HYLL | encoding | 3 zeros | cached count (8 bytes) | 16384 registers
 *
 *     dense    6 bits for each register
 *     sparse   runs of equal registers:  00nnnnnn  n + 1 zeros       01nnnnnn nnnnnnnn  n + 1 zeros
 *                                        1vvvvvnn  n + 1 times v + 1
 *
 * Estimation: Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", arXiv:1702.01284.
 */

const REGISTERS = 16384;
const INDEX_BITS = 14;
const HASH_BITS = 50;
const HEADER_BYTES = 16;
const DENSE_BYTES = HEADER_BYTES + REGISTERS * 6 / 8;
const SPARSE_VALUE_MAX = 32;
const Encoding = { Dense: 0, Sparse: 1 } as const;
const MAGIC = [72, 89, 76, 76];
/** Set in the last byte of the cached count if that is out of date. */
const IS_STALE = 0x80;
const DENSE_HEADER = headerOf(Encoding.Dense);
const SPARSE_HEADER = headerOf(Encoding.Sparse);

/** True if the string can be a HyperLogLog: its header is valid. */
export function isHyperLogLog(value: Uint8Array): boolean {
  return value.length >= HEADER_BYTES && MAGIC.every((byte, i) => value[i] === byte) &&
    (value[4] === Encoding.Sparse || (value[4] === Encoding.Dense && value.length === DENSE_BYTES));
}

/** The index of an element's register, and the minimum value of that register once the element is added. */
function registerOf(element: Uint8Array): [index: number, value: number] {
  const hash = murmurHash(element);
  const low = Number(BigInt.asIntN(32, hash));
  const zeros = low >>> INDEX_BITS !== 0
    ? trailingZeros(low >>> INDEX_BITS)
    : 32 - INDEX_BITS + trailingZeros(Number(BigInt.asIntN(32, hash >> 32n)));
  return [low & REGISTERS - 1, zeros + 1];
}
function trailingZeros(word: number): number {
  return 32 - Math.clz32(~word & word - 1);
}

/** A change of a string. */
export type Patch = readonly [offset: number, bytes: Uint8Array];

/**
 * What adding an element changes in a valid HyperLogLog, without decoding all of it. Undefined if it has to be decoded:
 * it is sparse, and changes or is damaged.
 */
export function patchesFor(value: Uint8Array, element: Uint8Array): readonly Patch[] | undefined {
  const [index, wanted] = registerOf(element);
  if (value[4] === Encoding.Sparse) return sparseRegister(value, index) >= wanted ? [] : undefined;
  const bit = HEADER_BYTES * 8 + 6 * index;
  const [offset, shift] = [bit >> 3, bit & 7];
  const word = value[offset]! | (value[offset + 1] ?? 0) << 8;
  if ((word >> shift & 63) >= wanted) return [];
  const changed = word & ~(63 << shift) | wanted << shift;
  const register: Patch = [offset, shift > 2 ? Uint8Array.of(changed, changed >> 8) : Uint8Array.of(changed)];
  return DENSE_HEADER.every((byte, i) => value[i] === byte) ? [register] : [register, [0, DENSE_HEADER]];
}
/** Reads a register of a sparse HyperLogLog; -1 if the runs end before it. */
function sparseRegister(value: Uint8Array, index: number): number {
  for (let i = HEADER_BYTES, end = value.length | 0; i < end; i++) {
    const code = value[i]!;
    index -= (code & 0xc0) === 0x40 ? longRun(code, value[++i] ?? 0) : shortRun(code);
    if (index < 0) return valueOfRun(code);
  }
  return -1;
}
// These have no branches, because the processor can't predict whether a run has zeros.
const shortRun = (code: number): number => (code & 63 >> (code >> 5 & 4)) + 1;
const longRun = (code: number, next: number): number => ((code & 63) << 8 | next) + 1;
const valueOfRun = (code: number): number => (code >> 2 & 31) + 1 & -(code >> 7);

/** A decoded HyperLogLog. Allocating one takes longer than most commands, so it is reused with `clear`. */
export class HyperLogLog {
  /** One byte per register. */
  readonly registers: Uint8Array = new Uint8Array(REGISTERS);
  isDense = false;
  /** The registers in groups of four. */
  readonly #groups = new DataView(this.registers.buffer);
  /** Unless it is dense, a bit for each register that isn't 0. */
  readonly #used = new Int32Array(REGISTERS / 32);
  readonly #histogram = new Int32Array(64);
  /** The sparse encoding has at most a byte per register. */
  readonly #encoded = new Uint8Array(HEADER_BYTES + REGISTERS);

  clear(): this {
    this.registers.fill(0);
    this.#used.fill(0);
    this.isDense = false;
    return this;
  }

  /** Raises the registers to those of `value`, a valid HyperLogLog. Returns false if its registers are damaged. */
  merge(value: Uint8Array): boolean {
    if (value[4] === Encoding.Sparse) return this.#mergeSparse(value);
    this.isDense = true;
    const groups = this.#groups;
    const packed = new DataView(value.buffer, value.byteOffset, value.length);
    for (let i = 0, offset = HEADER_BYTES; i < REGISTERS; i += 4, offset += 3) {
      const bits = packed.getInt32(offset - 1, true) >> 8;
      const other = bits & 0x3f | bits << 2 & 0x3f00 | bits << 4 & 0x3f0000 | bits << 6 & 0x3f000000;
      const own = groups.getInt32(i, true);
      // In each byte, the subtraction borrows bit 6 if the other register is larger.
      const kept = ((own | 0x40404040) - other >> 6 & 0x01010101) * 63;
      groups.setInt32(i, own & kept | other & ~kept, true);
    }
    return true;
  }
  #mergeSparse(value: Uint8Array): boolean {
    let index = 0;
    for (let i = HEADER_BYTES; i < value.length; i++) {
      const code = value[i]!;
      if (code < 0x80) index += code < 0x40 ? code + 1 : longRun(code, value[++i] ?? 0);
      else {
        const end = index + shortRun(code);
        if (end > REGISTERS) return false;
        while (index < end) this.#raise(index++, valueOfRun(code));
      }
    }
    return index === REGISTERS;
  }
  #raise(index: number, value: number): boolean {
    if (value <= this.registers[index]!) return false;
    this.registers[index] = value;
    this.#used[index >> 5]! |= 1 << index;
    return true;
  }
  /** The first register from `index` on that isn't 0, or `REGISTERS`. Not for a dense HyperLogLog. */
  #nextUsed(index: number): number {
    const used = this.#used;
    for (; index < REGISTERS; index = (index | 31) + 1) {
      const bits = used[index >> 5]! >> index;
      if (bits !== 0) return index + trailingZeros(bits);
    }
    return REGISTERS;
  }

  /** Returns true if this changes a register. */
  add(element: Uint8Array): boolean {
    return this.#raise(...registerOf(element));
  }

  count(): number {
    const { registers } = this;
    const histogram = this.#histogram.fill(0);
    if (this.isDense) { for (let i = 0; i < REGISTERS; i++) histogram[registers[i]!]!++; }
    else {
      let zeros = REGISTERS;
      for (let i = this.#nextUsed(0); i < REGISTERS; i = this.#nextUsed(i + 1), zeros--) histogram[registers[i]!]!++;
      histogram[0] = zeros;
    }
    let z = REGISTERS * tau((REGISTERS - histogram[HASH_BITS + 1]!) / REGISTERS);
    for (let value = HASH_BITS; value >= 1; value--) z = (z + histogram[value]!) * 0.5;
    z += REGISTERS * sigma(histogram[0]! / REGISTERS);
    return Math.round(0.5 / Math.LN2 * REGISTERS * REGISTERS / z);
  }

  /** The string without a cached count, valid until the next call. `sparseMax`: bytes above which it becomes dense. */
  encode(sparseMax: number): Uint8Array {
    const sparse = this.isDense ? undefined : this.#encodeSparse(sparseMax);
    if (sparse !== undefined) return sparse;
    this.isDense = true;
    const [bytes, groups] = [this.#encoded, this.#groups];
    bytes.set(DENSE_HEADER);
    const packed = new DataView(bytes.buffer);
    for (let i = 0, offset = HEADER_BYTES; i < REGISTERS; i += 4, offset += 3) {
      const four = groups.getInt32(i, true);
      packed.setInt32(offset, four & 0x3f | four >> 2 & 0xfc0 | four >> 4 & 0x3f000 | four >> 6 & 0xfc0000, true);
    }
    return bytes.subarray(0, DENSE_BYTES);
  }
  /** Undefined if the dense encoding has to be used. */
  #encodeSparse(bytesMax: number): Uint8Array | undefined {
    const { registers } = this;
    const bytes = this.#encoded;
    let length = HEADER_BYTES;
    for (let i = 0, end; i < REGISTERS; i = end) {
      const value = registers[i]!;
      if (value > SPARSE_VALUE_MAX) return undefined;
      if (value === 0) {
        end = this.#nextUsed(i);
        if (end - i > 64) bytes[length++] = 0x40 | end - i - 1 >> 8;
        bytes[length++] = end - i - 1;
      } else {
        for (end = i + 1; end < REGISTERS && registers[end] === value && end < i + 4;) end++;
        bytes[length++] = 0x80 | value - 1 << 2 | end - i - 1;
      }
    }
    if (length - HEADER_BYTES > bytesMax) return undefined;
    bytes.set(SPARSE_HEADER);
    return bytes.subarray(0, length);
  }
}

function headerOf(encoding: number): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  bytes.set([...MAGIC, encoding]);
  bytes[HEADER_BYTES - 1] = IS_STALE;
  return bytes;
}

function sigma(x: number): number {
  if (x === 1) return Infinity;
  let y = 1;
  let z = x;
  for (let before = -1; before !== z;) {
    x *= x;
    before = z;
    z += x * y;
    y += y;
  }
  return z;
}
function tau(x: number): number {
  if (x === 0 || x === 1) return 0;
  let y = 1;
  let z = 1 - x;
  for (let before = -1; before !== z;) {
    x = Math.sqrt(x);
    before = z;
    y *= 0.5;
    z -= (1 - x) ** 2 * y;
  }
  return z / 3;
}

const MULTIPLIER = 0xc6a4a7935bd1e995n;
const SEED = 0xadc83b19n;

// V8 computes with machine words where each result is cut to 64 bits.
const multiply = (word: bigint): bigint => BigInt.asUintN(64, word * MULTIPLIER);
const mix = (word: bigint): bigint => BigInt.asUintN(64, word ^ BigInt.asUintN(64, word) >> 47n);

/** MurmurHash64A. */
function murmurHash(bytes: Uint8Array): bigint {
  let hash = BigInt.asUintN(64, SEED ^ multiply(BigInt(bytes.length | 0)));
  for (let offset = 0; offset < bytes.length; offset += 8) {
    const word = BigInt.asUintN(
      64,
      BigInt.asUintN(32, BigInt(readInt32(bytes, offset))) | BigInt(readInt32(bytes, offset + 4)) << 32n,
    );
    hash = offset + 8 <= bytes.length ? multiply(hash ^ multiply(mix(multiply(word)))) : multiply(hash ^ word);
  }
  return mix(multiply(mix(hash)));
}
/** Little-endian. Missing bytes count as 0. */
function readInt32(bytes: Uint8Array, offset: number): number {
  let word = 0;
  for (let i = Math.min(offset + 4, bytes.length) - 1; i >= offset; i--) word = word << 8 | bytes[i]!;
  return word;
}
