/**
 * The compact form of one element in memory: a tag, and the bytes that it announces.
 *
 *     0 to 126      a string of that length
 *     127           a longer string, after a length of 4 bytes
 *     128 to 135    a negative integer of 8 to 1 bytes, inverted
 *     136 to 246    the integers 0 to 110
 *     247 to 254    a positive integer of 1 to 8 bytes
 *     255           a double
 *
 * A string that spells a 64-bit integer as Redis prints it is stored as that integer, big-endian: the last nine digits
 * take the low 30 bits, and the other digits the rest, so no conversion needs a bigint.
 *
 * Invariants: equal elements have equal bytes, and the bytes of integers sort like their values. The form is never
 * written to a file or sent to a peer.
 */
import { readLength, writeLength } from "../../../lib/binary_codec.ts";
import { type ByteRange, copyBytes, MINUS, NO_BYTES, ZERO } from "../../../lib/bytes.ts";

/** V8 doesn't fold an exported constant, so this file uses its own. */
const LONG = 127;
export const LONG_TAG = LONG;
/** The tag and the length of a long string. */
export const LONG_HEAD_BYTES = 5;
const ZERO_TAG = 136;
const TINY_MAX = 110;
const TINY_TAG_MAX = ZERO_TAG + TINY_MAX;
/** Positive integers up to this tag have at most three bytes, which are simply their value. */
const SHORT_TAG_MAX = TINY_TAG_MAX + 3;
const DOUBLE_TAG = 255;

const LOW_DIGITS = 9;
const LOW_LIMIT = 1e9;
const LOW_BITS = 30;
const LOW_MASK = (1 << LOW_BITS) - 1;
/** The two parts of 2^63 - 1, and the number of its digits. */
const [HIGH_MAX, LOW_MAX, DIGITS_MAX] = [9_223_372_036, 854_775_807, 19];

/** The size of an element by its tag, except for `LONG`. */
const sizes = Uint8Array.from({ length: 256 }, (_, tag) => {
  if (tag <= LONG) return 1 + tag;
  return tag === DOUBLE_TAG ? 9 : 1 + Math.max(ZERO_TAG - tag, tag - TINY_TAG_MAX, 0);
});
const double = new Float64Array(1);
const doubleBytes = new Uint8Array(double.buffer);

/** Returns the offset after the element at `offset`. */
export function skipPacked(bytes: Uint8Array, offset: number): number {
  const tag = bytes[offset]!;
  if (tag < LONG) return offset + 1 + tag;
  return offset + (tag === LONG ? LONG_HEAD_BYTES + readLength(bytes, offset + 1) : sizes[tag]!);
}

export function isNumberTag(tag: number): boolean {
  return tag > LONG;
}

export function isNegativeTag(tag: number): boolean {
  return tag > LONG && tag < ZERO_TAG;
}

/** Reads an element that was written after `Packer.setNumber`. */
export function readNumber(bytes: Uint8Array, offset: number): number {
  const tag = bytes[offset]!;
  if (tag === DOUBLE_TAG) {
    for (let i = 0; i < 8; i++) doubleBytes[i] = bytes[offset + 1 + i]!;
    return double[0]!;
  }
  if (tag >= ZERO_TAG && tag <= SHORT_TAG_MAX) return lowWordOf(bytes, offset);
  const word = lowWordOf(bytes, offset);
  const magnitude = highPartOf(bytes, offset, word) * LOW_LIMIT + (word & LOW_MASK);
  return tag < ZERO_TAG ? -magnitude : magnitude;
}

/** The low 32 bits of an integer's magnitude. */
function lowWordOf(bytes: Uint8Array, offset: number): number {
  const tag = bytes[offset]!;
  const end = offset + sizes[tag]!;
  return end === offset + 1 ? tag - ZERO_TAG : readWord(bytes, offset + 1, end, tag < ZERO_TAG);
}
/** The digits of an integer before its last nine. */
function highPartOf(bytes: Uint8Array, offset: number, lowWord: number): number {
  const tag = bytes[offset]!;
  if (sizes[tag]! <= 5) return lowWord >>> LOW_BITS;
  return 4 * (readWord(bytes, offset + 1, offset + sizes[tag]! - 4, tag < ZERO_TAG) >>> 0) + (lowWord >>> LOW_BITS);
}
function readWord(bytes: Uint8Array, start: number, end: number, isInverted: boolean): number {
  let word = isInverted ? -1 : 0;
  for (let i = start; i < end; i++) word = word << 8 | bytes[i]!;
  return isInverted ? ~word : word;
}

/** Holds one element, to write it or to search for it. It borrows the bytes of a string. */
export class Packer {
  tag = 0;
  /** The size of the packed element. */
  size = 0;
  /** What follows the tag and the length: `#bytes[#start, #end)`. */
  #bytes: Uint8Array = NO_BYTES;
  #start = 0;
  #end = 0;
  readonly #number = new Uint8Array(8);
  readonly #numberView = new DataView(this.#number.buffer);

  set(bytes: Uint8Array, start = 0, end: number = bytes.length): this {
    const length = end - start;
    if (length > 0 && length <= DIGITS_MAX + 1 && bytes[start]! <= ZERO + 9 && this.#parse(bytes, start, end)) {
      return this;
    }
    return this.#hold(Math.min(length, LONG), bytes, start, end);
  }
  /** Sets a number for `readNumber`. -0 becomes 0. */
  setNumber(value: number): this {
    if (!Number.isSafeInteger(value)) {
      double[0] = value;
      copyBytes(doubleBytes, 0, 8, this.#number, 0);
      return this.#hold(DOUBLE_TAG, this.#number, 0, 8);
    }
    const magnitude = Math.abs(value);
    const high = Math.floor(magnitude / LOW_LIMIT);
    return this.#setInteger(value < 0, high, magnitude - high * LOW_LIMIT | 0);
  }

  /** Returns the offset after the element. */
  write(target: Uint8Array, offset: number): number {
    target[offset] = this.tag;
    if (this.tag !== LONG) return copyBytes(this.#bytes, this.#start, this.#end, target, offset + 1);
    writeLength(this.#end - this.#start, target, offset + 1);
    return copyBytes(this.#bytes, this.#start, this.#end, target, offset + LONG_HEAD_BYTES);
  }
  /** True if the element at `offset` is equal to this one. */
  isAt(bytes: Uint8Array, offset: number): boolean {
    if (bytes[offset] !== this.tag) return false;
    if (this.tag === LONG && skipPacked(bytes, offset) !== offset + this.size) return false;
    // Similar names mostly differ at the end.
    const own = this.#bytes;
    for (let i = this.#end - 1, j = offset + this.size - 1; i >= this.#start; i--, j--) {
      if (own[i] !== bytes[j]) return false;
    }
    return true;
  }
  /** The offset of this element in `bytes[offset, end)`; -1 if it is absent. `inPairs` skips every second element. */
  indexIn(bytes: Uint8Array, offset: number, end: number, inPairs: boolean): number {
    const { tag, size } = this;
    const last = size === 1 ? tag : this.#bytes[this.#end - 1]!;
    // Neighbors mostly have equal tags. A predicted branch then spares the processor its wait for each size.
    const sizedTag = tag === LONG ? -1 : tag;
    let valueTag = 0;
    let valueSize = 1;
    while (offset < end) {
      const found = bytes[offset]!;
      const next = (found === sizedTag ? offset + size : skipPacked(bytes, offset)) | 0;
      if (bytes[next - 1] === last && found === tag && this.isAt(bytes, offset)) return offset;
      if (inPairs && (bytes[next] !== valueTag || valueTag === LONG)) {
        valueTag = bytes[next]!;
        valueSize = skipPacked(bytes, next) - next | 0;
      }
      offset = inPairs ? next + valueSize | 0 : next;
    }
    return -1;
  }
  /** True if this integer is greater than the one at `offset`. */
  isAbove(bytes: Uint8Array, offset: number): boolean {
    let difference = this.tag - bytes[offset]!;
    for (let i = this.#start; difference === 0 && i < this.#end; i++) difference = this.#number[i]! - bytes[++offset]!;
    return difference > 0;
  }

  /** Returns false if the bytes aren't an integer. */
  #parse(bytes: Uint8Array, start: number, end: number): boolean {
    const isNegative = bytes[start] === MINUS;
    const first = isNegative ? start + 1 : start;
    if (first === end || (bytes[first] === ZERO && end - start > 1)) return false;
    let high = 0;
    let low = 0;
    for (let i = first; i < end; i++) {
      const digit = bytes[i]! - ZERO;
      if (digit < 0 || digit > 9) return false;
      if (i < end - LOW_DIGITS) high = 10 * high + digit;
      else low = 10 * low + digit;
    }
    if (high > HIGH_MAX || (high === HIGH_MAX && low > (isNegative ? LOW_MAX + 1 : LOW_MAX))) return false;
    this.#setInteger(isNegative, high, low);
    return true;
  }
  #setInteger(isNegative: boolean, high: number, low: number): this {
    if (!isNegative && high === 0 && low <= TINY_MAX) return this.#hold(ZERO_TAG + low, this.#number, 0, 0);
    const highWord = high / 4 | 0;
    const lowWord = high << LOW_BITS | low;
    const count = highWord === 0 ? 4 - (Math.clz32(lowWord) >> 3) : 8 - (Math.clz32(highWord) >> 3);
    this.#numberView.setInt32(0, isNegative ? ~highWord : highWord);
    this.#numberView.setInt32(4, isNegative ? ~lowWord : lowWord);
    return this.#hold(isNegative ? ZERO_TAG - count : TINY_TAG_MAX + count, this.#number, 8 - count, 8);
  }
  #hold(tag: number, bytes: Uint8Array, start: number, end: number): this {
    this.tag = tag;
    this.size = (tag === LONG ? LONG_HEAD_BYTES : 1) + end - start;
    this.#bytes = bytes;
    this.#start = start;
    this.#end = end;
    return this;
  }
}

/** The string of the element that was read last. It is borrowed until the next read, or until data changes. */
export class Unpacker implements ByteRange {
  bytes: Uint8Array = NO_BYTES;
  start = 0;
  end = 0;
  readonly #digits = new Uint8Array(DIGITS_MAX + 1);

  /** Reads an element that was written after `Packer.set`. Returns the offset after it. */
  read(bytes: Uint8Array, offset: number): number {
    const tag = bytes[offset]!;
    const end = skipPacked(bytes, offset);
    if (isNumberTag(tag)) this.#print(bytes, offset);
    else this.set(bytes, offset + (tag === LONG ? LONG_HEAD_BYTES : 1), end);
    return end;
  }
  /** Refers to a string that isn't packed. */
  set(bytes: Uint8Array, start: number, end: number): this {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    return this;
  }
  view(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }

  #print(bytes: Uint8Array, offset: number): void {
    const digits = this.#digits;
    const word = lowWordOf(bytes, offset);
    const high = highPartOf(bytes, offset, word);
    let start = printBefore(word & LOW_MASK, high > 0 ? LOW_DIGITS : 1, digits, digits.length);
    if (high > 0) {
      const top = high / LOW_LIMIT | 0;
      start = printBefore(high - top * LOW_LIMIT | 0, top > 0 ? LOW_DIGITS : 1, digits, start);
      if (top > 0) digits[--start] = ZERO + top;
    }
    if (bytes[offset]! < ZERO_TAG) digits[--start] = MINUS;
    this.set(digits, start, digits.length);
  }
}

/** Writes at least `width` digits that end at `end`. Returns their start. */
function printBefore(value: number, width: number, target: Uint8Array, end: number): number {
  for (const start = end - width, zero = ZERO; value > 0 || end > start;) {
    const rest = (value >>> 0) / 10 | 0;
    target[--end] = zero + value - 10 * rest;
    value = rest;
  }
  return end;
}
