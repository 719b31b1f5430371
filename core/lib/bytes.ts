/** Functions for ranges of bytes, and `ByteWriter`, a growable buffer. */
import { allocateLarge, keepLarge, LARGE_BYTES, recycleLarge, takeLarge } from "./large_buffers.ts";
import { memoized } from "./memoized.ts";

export const CR = 13;
export const LF = 10;
export const SPACE = 32;
export const ZERO = 48;
export const NINE = 57;
export const QUOTE = 34;
export const DOLLAR = 36;
export const STAR = 42;
export const MINUS = 45;
export const DOT = 46;
export const BACKSLASH = 92;

/** Up to this length a loop is faster than `TypedArray.set`, which needs a view of its source. */
const LOOP_LIMIT = 64;
/** Between these lengths it is fastest to copy or compare eight bytes at a time. */
const WORDS_MIN = 24;
const WORDS_LIMIT = 200;
/** Only an array of this size is likely to be used often enough to repay its `DataView`. */
export const VIEWED_BYTES_MIN = 4096;
/** Up to this length it is faster to decode a few characters at a time. */
const SHORT_TEXT = 32;
/** The maximum number of arguments of one `String.fromCharCode` call. */
const CHARACTERS_MAX = 4096;
/** In Deno, even the smallest array is allocated outside the heap, which takes ten times as long as a view. */
const FIRST_BYTES = 64;
const RETAINED_BYTES_MAX = 64 * 1024;
const RETAKEN_BYTES_MAX = 4 * LARGE_BYTES;
const INT_MAX = 2 ** 31 - 1;
const BILLION = 1e9;
export const NO_BYTES: Uint8Array<ArrayBuffer> = new Uint8Array(0);
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Returns the UTF-8 bytes of a string. Too slow for the hot path. */
export function encode(text: string): Uint8Array<ArrayBuffer> {
  return text.length <= LOOP_LIMIT && isAscii(text)
    ? encodeLatin1(text)
    : encoder.encode(text) as Uint8Array<ArrayBuffer>;
}

export function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 127) return false;
  return true;
}

/** Reads `bytes[start, end)` as UTF-8. Invalid bytes become U+FFFD. */
export function decode(bytes: Uint8Array, start = 0, end: number = bytes.length): string {
  return decoder.decode(bytes.subarray(start, end));
}

/** Returns a string with one character for each byte (latin-1), which can be of any length. */
export function decodeLatin1(bytes: Uint8Array, start = 0, end: number = bytes.length): string {
  let text = "";
  if (end - start > SHORT_TEXT) {
    for (; start < end; start += CHARACTERS_MAX) {
      const part: ArrayLike<number> = bytes.subarray(start, Math.min(end, start + CHARACTERS_MAX));
      text += String.fromCharCode.apply(null, part as number[]);
    }
  }
  for (; start + 4 <= end; start += 4) {
    text += String.fromCharCode(bytes[start]!, bytes[start + 1]!, bytes[start + 2]!, bytes[start + 3]!);
  }
  for (let i = start; i < end; i++) text += String.fromCharCode(bytes[i]!);
  return text;
}
/** The reverse of `decodeLatin1`. */
export function encodeLatin1(text: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** Like `decode`, up to the first zero byte, as Redis quotes a client's words in errors. */
export function decodeToZero(bytes: Uint8Array): string {
  const zero = bytes.indexOf(0);
  return decode(bytes, 0, zero < 0 ? bytes.length : zero);
}

const viewOf = memoized((bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length));
/** Consecutive copies mostly have the same source: a request is copied to several places. */
let lastSource: Uint8Array = NO_BYTES;
let lastView = viewOf(NO_BYTES);

function viewOfSource(bytes: Uint8Array): DataView {
  if (bytes === lastSource) return lastView;
  if (bytes.length >= LARGE_BYTES) return viewOf(bytes);
  lastSource = bytes;
  return lastView = viewOf(bytes);
}

/** The same for targets: a data file's batch gets several parts of each write. */
let lastTarget: Uint8Array = NO_BYTES;
let lastTargetView = lastView;

function viewOfTarget(bytes: Uint8Array): DataView {
  if (bytes === lastTarget) return lastTargetView;
  if (bytes.length >= LARGE_BYTES) return viewOf(bytes);
  lastTarget = bytes;
  return lastTargetView = viewOf(bytes);
}

function takesWords(length: number, a: Uint8Array, b: Uint8Array): boolean {
  return length >= WORDS_MIN && length <= WORDS_LIMIT && a.length >= VIEWED_BYTES_MIN && b.length >= VIEWED_BYTES_MIN;
}
/** The optimizing compiler keeps these integers in registers. The last word may overlap the one before it. */
function copyWords(source: DataView, start: number, length: number, target: DataView, offset: number): void {
  const last = length - 8;
  const lastWord = source.getBigInt64(start + last, true);
  for (let i = 0; i < last; i += 8) target.setBigInt64(offset + i, source.getBigInt64(start + i, true), true);
  target.setBigInt64(offset + last, lastWord, true);
}
function equalWords(a: DataView, aStart: number, length: number, b: DataView, bStart: number): boolean {
  const last = length - 8;
  for (let i = 0; i < last; i += 8) {
    if (a.getBigInt64(aStart + i, true) !== b.getBigInt64(bStart + i, true)) return false;
  }
  return a.getBigInt64(aStart + last, true) === b.getBigInt64(bStart + last, true);
}

/**
 * Copies `source[start, end)` to `target` at `offset`. Returns the offset after the copy. If the two overlap, the target
 * must come first.
 */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, offset: number): number {
  const length = end - start;
  if (takesWords(length, source, target)) {
    copyWords(viewOfSource(source), start, length, viewOfTarget(target), offset);
    return offset + length;
  }
  if (length > LOOP_LIMIT) {
    target.set(source.subarray(start, end), offset);
    return offset + length;
  }
  // V8 doesn't unroll this loop, and its tests take a third of the time.
  let i = start;
  for (const last = end - 8; i <= last; i += 8, offset += 8) {
    target[offset] = source[i]!;
    target[offset + 1] = source[i + 1]!;
    target[offset + 2] = source[i + 2]!;
    target[offset + 3] = source[i + 3]!;
    target[offset + 4] = source[i + 4]!;
    target[offset + 5] = source[i + 5]!;
    target[offset + 6] = source[i + 6]!;
    target[offset + 7] = source[i + 7]!;
  }
  for (; i < end; i++) target[offset++] = source[i]!;
  return offset;
}

/** Like `copyBytes`, for a target whose owner keeps its `view`. That is faster, above all if the target is small. */
export function copyToViewed(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  view: DataView,
  offset: number,
): number {
  const length = end - start;
  if (!takesWords(length, source, source)) return copyBytes(source, start, end, target, offset);
  copyWords(viewOfSource(source), start, length, view, offset);
  return offset + length;
}

/** Returns whether `a[aStart, aEnd)` and `b[bStart, bEnd)` are equal. */
export function equalBytes(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart = 0,
  bEnd: number = b.length,
): boolean {
  if (aEnd - aStart !== bEnd - bStart) return false;
  if (takesWords(aEnd - aStart, a, b)) {
    return equalWords(viewOfSource(a), aStart, aEnd - aStart, viewOfTarget(b), bStart);
  }
  for (let i = aStart, j = bStart; i < aEnd; i++, j++) if (a[i] !== b[j]) return false;
  return true;
}

/** Negative if `a[aStart, aEnd)` comes before `b[bStart, bEnd)`, 0 if they are equal: the order of C's memcmp. */
export function compareBytes(
  a: Uint8Array,
  b: Uint8Array,
  aStart = 0,
  aEnd: number = a.length,
  bStart = 0,
  bEnd: number = b.length,
): number {
  const end = Math.min(aEnd, aStart + bEnd - bStart);
  for (let i = aStart, j = bStart; i < end; i++, j++) if (a[i] !== b[j]) return a[i]! - b[j]!;
  return aEnd - aStart - (bEnd - bStart);
}

export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const joined = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of parts) {
    joined.set(part, offset);
    offset += part.length;
  }
  return joined;
}

/** Returns whether `bytes[start, end)` is the ASCII text `word` in any case. `word` is in lower case. */
export function equalsIgnoreCase(bytes: Uint8Array, start: number, end: number, word: string): boolean {
  if (end - start !== word.length) return false;
  for (let i = 0; i < word.length; i++) {
    let byte = bytes[start + i]!;
    if (byte >= 65 && byte <= 90) byte |= 32;
    if (byte !== word.charCodeAt(i)) return false;
  }
  return true;
}

/** The number of decimal digits of an integer that isn't negative. */
export function digitsOf(value: number): number {
  let digits = 1;
  for (let limit = 10; value >= limit; limit *= 10) digits++;
  return digits;
}

/** `bytes[start, end)`. */
export interface ByteRange {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  /** Set if the bytes can be used after the call that they were passed to. */
  readonly loans?: Loans;
}
/** Counts the users of some bytes. Their owner doesn't overwrite them while there are any. */
export interface Loans {
  count: number;
}

/** Like `slice`. A large copy uses mapped memory if there is some, so its `buffer` can be longer. */
export function sliceBytes(bytes: Uint8Array, start: number, end: number): Uint8Array<ArrayBuffer> {
  const copy = end - start < LARGE_BYTES ? undefined : takeLarge(end - start)?.subarray(0, end - start);
  copy?.set(bytes.subarray(start, end));
  return copy ?? bytes.slice(start, end);
}

const SLAB_BYTES = 16 * 1024;
let slab = new Uint8Array(0);
let slabEnd = 0;

/** Like `sliceBytes`, but much faster for short copies. They share a buffer, so none may be kept for long. */
export function sliceBriefly(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length > SLAB_BYTES / 8) return sliceBytes(bytes, start, end);
  if (slabEnd + length > slab.length) [slab, slabEnd] = [new Uint8Array(SLAB_BYTES), 0];
  slab.set(bytes.subarray(start, end), slabEnd);
  return slab.subarray(slabEnd, slabEnd += length);
}

/** Like `sliceBytes`, for a caller that only reads the result. A large part of a shared buffer isn't copied. */
export function keepBytes(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return (end - start < LARGE_BYTES ? undefined : keepLarge(bytes, start, end)) ?? sliceBytes(bytes, start, end);
}

export function copyRange({ bytes, start, end }: ByteRange): ByteRange {
  return { bytes: sliceBytes(bytes, start, end), start: 0, end: end - start };
}

function allocate(size: number): Uint8Array<ArrayBuffer> {
  return size < LARGE_BYTES ? new Uint8Array(size) : allocateLarge(size);
}

/** A growable buffer. Its content is `bytes[0, length)`; `bytes` is replaced when it grows. */
export class ByteWriter {
  bytes: Uint8Array<ArrayBuffer>;
  length = 0;
  /** The memory that `reset` has given up. Under a steady load, it is needed again before it is collected. */
  #released: WeakRef<Uint8Array<ArrayBuffer>> | undefined;
  /** The size of the memory that `recycle` has given up, if many values rather than one may have filled it. */
  #recycledBytes = 0;

  /** A large buffer may get more than `capacity`, with arbitrary content. */
  constructor(capacity = 0) {
    this.bytes = capacity === 0 ? NO_BYTES : allocate(capacity);
  }

  /** Empties the buffer, and keeps its memory. */
  clear(): void {
    this.length = 0;
  }

  /** Like `clear`, but frees memory that a large content has needed. */
  reset(): void {
    this.length = 0;
    if (this.bytes.length <= RETAINED_BYTES_MAX) return;
    this.#released = new WeakRef(this.bytes);
    this.bytes = NO_BYTES;
  }

  /** Like `clear`, but large memory goes to other buffers: nothing may refer to the content any more. */
  recycle(): void {
    this.length = 0;
    if (this.bytes.length < LARGE_BYTES) return;
    recycleLarge(this.bytes);
    this.#recycledBytes = this.bytes.length <= RETAKEN_BYTES_MAX ? this.bytes.length : 0;
    this.bytes = NO_BYTES;
  }

  /** Makes room for `count` more bytes. */
  reserve(count: number): void {
    const needed = this.length + count;
    if (needed > this.bytes.length) this.#grow(needed);
  }
  #grow(needed: number): void {
    const size = Math.max(needed, this.bytes.length * 2, FIRST_BYTES);
    const released = size > RETAINED_BYTES_MAX / 4 ? this.#released?.deref() : undefined;
    const isReused = released !== undefined && released.length >= size;
    // `recycle` may give it away.
    if (isReused) this.#released = undefined;
    const grown = isReused ? released : this.#takeLarge(needed) ?? allocate(size);
    copyBytes(this.bytes, 0, this.length, grown, 0);
    this.bytes = grown;
  }
  #takeLarge(needed: number): Uint8Array<ArrayBuffer> | undefined {
    if (needed >= LARGE_BYTES) return takeLarge(needed);
    // Under a steady load, the buffer would grow to its last size again, by copying into new memory.
    return needed > RETAINED_BYTES_MAX / 4 && this.#recycledBytes > 0
      ? takeLarge(this.#recycledBytes, false)
      : undefined;
  }

  byte(value: number): void {
    if (this.length === this.bytes.length) this.reserve(1);
    this.bytes[this.length++] = value;
  }

  copy(source: Uint8Array, start = 0, end: number = source.length): void {
    this.reserve(end - start);
    this.length = copyBytes(source, start, end, this.bytes, this.length);
  }

  /** Like `copy`. A subclass may take a loan instead. */
  range({ bytes, start, end }: ByteRange): void {
    this.copy(bytes, start, end);
  }

  /** Writes an ASCII-only string. */
  ascii(text: string): void {
    this.reserve(text.length);
    for (let i = 0; i < text.length; i++) this.bytes[this.length++] = text.charCodeAt(i);
  }

  /** Writes a string as UTF-8. Short ones are mostly ASCII (`OK`), for which a loop is faster than the encoder. */
  text(text: string): void {
    if (text.length > LOOP_LIMIT) return this.copy(encoder.encode(text));
    const start = this.length;
    this.reserve(text.length);
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code > 127) {
        this.length = start;
        return this.copy(encoder.encode(text));
      }
      this.bytes[this.length++] = code;
    }
  }

  /** Writes an integer in decimal. */
  decimal(value: number | bigint): void {
    if (typeof value === "bigint" || value < -INT_MAX || value > INT_MAX) return this.#largeDecimal(value);
    if (value < 0) {
      this.byte(45);
      value = -value;
    }
    let digits = 1;
    for (let limit = 10; value >= limit && digits < 10; limit *= 10) digits++;
    this.reserve(digits);
    let offset = this.length += digits;
    let rest = value | 0;
    do {
      const quotient = (rest / 10) | 0;
      this.bytes[--offset] = ZERO + rest - quotient * 10;
      rest = quotient;
    } while (rest > 0);
  }

  #largeDecimal(value: number | bigint): void {
    if (typeof value === "bigint" || value < 0 || value > Number.MAX_SAFE_INTEGER) return this.ascii(value.toString());
    // Writes a large integer, such as a time in ms, without creating a string.
    const high = Math.floor(value / BILLION) | 0;
    this.decimal(high);
    this.reserve(9);
    const { bytes, length } = this;
    let rest = (value - high * BILLION) | 0;
    for (let offset = length + 8; offset >= length; offset--) {
      const quotient = (rest / 10) | 0;
      bytes[offset] = ZERO + rest - quotient * 10;
      rest = quotient;
    }
    this.length = length + 9;
  }

  /** Returns a copy of the content. */
  take(): Uint8Array<ArrayBuffer> {
    return this.bytes.slice(0, this.length);
  }
}
