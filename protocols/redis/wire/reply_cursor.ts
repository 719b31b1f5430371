/** Reads the values of a reply one after the other, without copying them. RESP2 and RESP3 look the same. */
import { CR, decode, decodeLatin1, LF, MINUS, NO_BYTES, ZERO } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { ARRAY, BULK, BULK_ERROR, ERROR, MAP, NULL, PUSH, SET, VERBATIM } from "./type_bytes.ts";

export class ReplyCursor {
  bytes: Uint8Array = NO_BYTES;
  /** A string, a number or an error is `bytes[start, end)`. The range is empty for other values. */
  start = 0;
  end = 0;
  /** The number of elements that follow an aggregate's header, counting a map's keys and values. -1 for other types. */
  count = -1;
  isMap = false;
  isNull = false;
  isError = false;
  #next = 0;

  /** Goes to the first value. */
  begin({ bytes, start }: Reply): this {
    return this.beginAt(bytes, start);
  }
  /** Goes to the value at an offset. */
  beginAt(bytes: Uint8Array, offset: number): this {
    this.bytes = bytes;
    this.#next = offset;
    return this.next();
  }

  /** Positions the cursor so that `next` reads the value at `offset`. */
  goTo(offset: number): void {
    this.#next = offset;
  }
  /** Goes to the next value: after the head of an aggregate to its first element. */
  next(): this {
    const { bytes } = this;
    const type = bytes[this.#next]!;
    const line = this.#next + 1;
    let end = line;
    while (bytes[end] !== CR) end++;
    this.#next = end + 2;
    this.start = line;
    this.end = end;
    this.count = -1;
    this.isNull = type === NULL;
    this.isMap = type === MAP;
    this.isError = type === ERROR || type === BULK_ERROR;
    const isAggregate = type === ARRAY || type === SET || type === MAP || type === PUSH;
    if (!isAggregate && type !== BULK && type !== BULK_ERROR && type !== VERBATIM) return this;
    this.start = this.end = this.#next;
    if (bytes[line] === MINUS) {
      this.isNull = true;
      return this;
    }
    let length = 0;
    for (let offset = line; offset < end; offset++) length = length * 10 + bytes[offset]! - ZERO;
    if (isAggregate) this.count = type === MAP ? 2 * length : length;
    else {
      this.end = this.start + length;
      this.#next = this.end + 2;
    }
    return this;
  }

  /** Skips the elements of the current value, so that `next` is the value after it. */
  skip(): void {
    for (let left = this.count; left > 0; left--) {
      this.next();
      if (this.count > 0) left += this.count;
    }
  }

  /** The current string, number or error as UTF-8. */
  get text(): string {
    return decode(this.bytes, this.start, this.end);
  }
  /** The current string with one character for each byte. */
  get latin1(): string {
    return decodeLatin1(this.bytes, this.start, this.end);
  }
  /** The current string, borrowed. */
  get value(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }
  get integer(): number {
    return integerAt(this.bytes, this.start);
  }
  /** True for null, and for an aggregate without elements. */
  get isEmpty(): boolean {
    return this.isNull || this.count === 0;
  }
  /** The offset of the next value. */
  get offset(): number {
    return this.#next;
  }
}

/** The integer of a reply such as `:12`. */
export function integerAt(bytes: Uint8Array, start: number): number {
  const isNegative = bytes[start] === MINUS;
  let value = 0;
  for (let offset = isNegative ? start + 1 : start; bytes[offset] !== CR && bytes[offset] !== LF; offset++) {
    value = value * 10 + bytes[offset]! - ZERO;
  }
  return isNegative ? -value : value;
}

/** Element i of an aggregate reply is at [offsets[i], offsets[i + 1]). */
export function elementsOf({ bytes, start }: Pick<Reply, "bytes" | "start">): number[] {
  const count = integerAt(bytes, start + 1) * (bytes[start] === MAP ? 2 : 1);
  const offsets = [firstElement(bytes, start)];
  for (let i = 0; i < count; i++) offsets.push(valueEnd(bytes, offsets[i]!));
  return offsets;
}

/** Offset of the first element of the aggregate at `offset`, after its header line. */
export function firstElement(bytes: Uint8Array, offset: number): number {
  while (offset < bytes.length && bytes[offset] !== CR) offset++;
  return offset + 2;
}

/**
 * Offset after the value at `offset`, nested elements included. Faster than a cursor, which matters for transactions.
 */
export function valueEnd(bytes: Uint8Array, offset: number): number {
  for (let left = 1; left > 0; left--) {
    const type = bytes[offset]!;
    const isBulk = type === BULK || type === BULK_ERROR || type === VERBATIM;
    const isAggregate = type === ARRAY || type === SET || type === MAP;
    const count = isBulk || isAggregate ? integerAt(bytes, offset + 1) : 0;
    offset = firstElement(bytes, offset);
    if (isBulk && count >= 0) offset += count + 2;
    if (isAggregate && count > 0) left += type === MAP ? count * 2 : count;
  }
  return offset;
}

/** The integer on a reply's first line. */
export function integerOf({ bytes, start }: Reply): number {
  return integerAt(bytes, start + 1);
}
