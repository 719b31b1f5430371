/**
 * A compact binary form for objects, described as data:
 *
 *     const epochStart = struct<EpochStart>({ epoch: integer, start: integer, isDegraded: flag });
 *     epochStart.write(value, out);
 *     const value = epochStart.read(new BinaryReader(bytes, 0, bytes.length));
 *
 * The fields follow each other in the order of the description, without names. A reader checks each length against the
 * bytes that are left, and throws `BinaryError` for everything that a writer can't have written.
 */
import { assert } from "./assert.ts";
import {
  type ByteRange,
  ByteWriter,
  decode,
  decodeLatin1,
  encode,
  equalBytes,
  keepBytes,
  NO_BYTES,
  sliceBytes,
} from "./bytes.ts";
import { LARGE_BYTES, loansOf } from "./large_buffers.ts";
import { memoized } from "./memoized.ts";

export class BinaryError extends Error {}

export interface Codec<T> {
  write(value: T, out: ByteWriter): void;
  read(input: BinaryReader): T;
}

/** Reads `bytes[offset, end)`. */
export class BinaryReader {
  bytes: Uint8Array;
  offset: number;
  end: number;

  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length) {
    this.bytes = bytes;
    this.offset = start;
    this.end = end;
  }
  /** Points the reader at other bytes. */
  set(bytes: Uint8Array, start = 0, end: number = bytes.length): this {
    this.bytes = bytes;
    this.offset = start;
    this.end = end;
    return this;
  }

  byte(): number {
    if (this.offset >= this.end) throw new BinaryError("the bytes end within a value");
    return this.bytes[this.offset++]!;
  }
  /** Returns the offset of the next `length` bytes, and skips them. */
  take(length: number): number {
    const start = this.offset;
    if (length > this.end - start) throw new BinaryError(`${length} bytes announced, ${this.end - start} left`);
    this.offset = start + length;
    return start;
  }
  /** The number of elements or bytes that follow. Each element takes at least one byte. */
  count(max = Infinity): number {
    const count = integer.read(this);
    if (count > max) throw new BinaryError(`expected a length of at most ${max}, got ${count}`);
    if (count > this.end - this.offset) {
      throw new BinaryError(`a length of ${count}, ${this.end - this.offset} bytes left`);
    }
    return count;
  }
}

const INTEGER_BYTES_MAX = 8;
/** An integer from 0 to 2 ** 53 - 1: 7 bits per byte, the lowest first. The last byte has no high bit. */
export const integer: Codec<number> = {
  write(value, out) {
    // Most integers fit in one byte.
    if ((value & 127) === value) return out.byte(value);
    assert(value >= 0 && Number.isSafeInteger(value), "an encoded number is an integer from 0 to 2 ** 53 - 1");
    out.reserve(INTEGER_BYTES_MAX);
    const { bytes } = out;
    let { length } = out;
    for (; value > 0x7fffffff; value = Math.floor(value / 128)) bytes[length++] = value | 128;
    let rest = value | 0;
    for (; rest > 127; rest >>= 7) bytes[length++] = rest | 128;
    bytes[length] = rest;
    out.length = length + 1;
  },
  read(input) {
    let byte = input.byte();
    if (byte < 128) return byte;
    let value = byte & 127;
    let factor = 128;
    while (byte > 127) {
      byte = input.byte();
      value += (byte & 127) * factor;
      factor *= 128;
      if (value > Number.MAX_SAFE_INTEGER || factor > 2 ** 56) throw new BinaryError("a number above 2 ** 53 - 1");
    }
    return value;
  },
};

/** The number of bytes that `integer` writes for a value. */
export function sizeOfInteger(value: number): number {
  let size = 1;
  for (let limit = 128; value >= limit; limit *= 128) size++;
  return size;
}

/** Bytes of an integer that `writeFixed` has written. */
export const FIXED_BYTES = 7;
/** Writes an integer from 0 to 2 ** 53 - 1, the lowest byte first. Faster than `integer` for large ones. */
export function writeFixed(value: number, target: Uint8Array, offset: number): void {
  const low = value >>> 0;
  const high = (value / 2 ** 32) | 0;
  target[offset] = low;
  target[offset + 1] = low >>> 8;
  target[offset + 2] = low >>> 16;
  target[offset + 3] = low >>> 24;
  target[offset + 4] = high;
  target[offset + 5] = high >>> 8;
  target[offset + 6] = high >>> 16;
}
export function readFixed(bytes: Uint8Array, offset: number): number {
  const high = bytes[offset + 4]! | (bytes[offset + 5]! << 8) | (bytes[offset + 6]! << 16);
  return high * 2 ** 32 + readLength(bytes, offset);
}
/** A length in four bytes, which can be written after what it measures. */
export function writeLength(value: number, target: Uint8Array, offset: number): void {
  target[offset] = value;
  target[offset + 1] = value >>> 8;
  target[offset + 2] = value >>> 16;
  target[offset + 3] = value >>> 24;
}
export function readLength(bytes: Uint8Array, offset: number): number {
  return (bytes[offset]! | (bytes[offset + 1]! << 8) | (bytes[offset + 2]! << 16) | (bytes[offset + 3]! << 24)) >>> 0;
}

export const flag: Codec<boolean> = {
  write: (value, out) => out.byte(value ? 1 : 0),
  read(input) {
    const byte = input.byte();
    if (byte > 1) throw new BinaryError(`expected 0 or 1, got ${byte}`);
    return byte === 1;
  },
};

/** The result of `read` owns its memory. */
export const byteString: Codec<Uint8Array> = {
  write(value, out) {
    integer.write(value.length, out);
    out.copy(value);
  },
  read(input) {
    const length = input.count();
    if (length === 0) return NO_BYTES;
    const start = input.take(length);
    return sliceBytes(input.bytes, start, start + length);
  },
};

/** Like `byteString`, but the result of `read` is borrowed: a part of the bytes that are read. */
export const byteRange: Codec<ByteRange> = {
  write(range, out) {
    integer.write(range.end - range.start, out);
    out.range(range);
  },
  read(input) {
    const start = input.take(input.count());
    return { bytes: input.bytes, start, end: input.offset };
  },
};

/** Like `byteString`, for bytes that nothing changes. If they are large, neither side copies them. */
export const keptBytes: Codec<Uint8Array> = {
  write(bytes, out) {
    const loans = bytes.length < LARGE_BYTES ? undefined : loansOf(bytes);
    byteRange.write({ bytes, start: 0, end: bytes.length, loans }, out);
  },
  read: (input) => keepBytes(input.bytes, input.take(input.count()), input.offset),
};

/** A string with one byte for each character. */
export const latin1: Codec<string> = {
  write(value, out) {
    integer.write(value.length, out);
    out.ascii(value);
  },
  read(input) {
    const length = input.count();
    const start = input.take(length);
    return decodeLatin1(input.bytes, start, start + length);
  },
};

export const text: Codec<string> = {
  write: (value, out) => byteString.write(encode(value), out),
  read: (input) => decode(byteString.read(input)),
};

/** One of the values 0 to `max`. */
export function choice<T extends number>(max: T): Codec<T> {
  return {
    write: (value, out) => out.byte(value),
    read(input) {
      const value = input.byte();
      if (value > max) throw new BinaryError(`expected a value from 0 to ${max}, got ${value}`);
      return value as T;
    },
  };
}

export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    write(value, out) {
      out.byte(value === undefined ? 0 : 1);
      if (value !== undefined) codec.write(value, out);
    },
    read: (input) => flag.read(input) ? codec.read(input) : undefined,
  };
}

/** A trailing field that the previous release may not write. It reads as undefined if the message ends before it. */
export function added<T>(codec: Codec<T>): Codec<T | undefined> {
  const { write, read } = optional(codec);
  return { write, read: (input) => input.offset === input.end ? undefined : read(input) };
}

/** A field that began as `added`, and so has a flag, but that every supported release writes. */
export function required<T>(codec: Codec<T>): Codec<T> {
  const { write, read } = added(codec);
  return {
    write,
    read(input) {
      const value = read(input);
      if (value === undefined) throw new BinaryError("a field is missing; the sender's release may be too old");
      return value;
    },
  };
}

/** A field, and after it a fixed `value` that only the previous release reads. Fields are known by their position. */
export function followedBy<T, U>(codec: Codec<T>, unused: Codec<U>, value: U): Codec<T> {
  return converted(
    struct({ first: codec, second: unused }),
    (first) => ({ first, second: value }),
    ({ first }) => first,
  );
}

export function list<T>(codec: Codec<T>, countMax = Infinity): Codec<readonly T[]> {
  return {
    write(values, out) {
      integer.write(values.length, out);
      for (let i = 0; i < values.length; i++) codec.write(values[i]!, out);
    },
    read(input) {
      const values: T[] = [];
      for (let count = input.count(countMax); count > 0; count--) values.push(codec.read(input));
      return values;
    },
  };
}

/** A value that is written as another one, such as a map as a list. */
export function converted<T, W>(codec: Codec<W>, toWritten: (value: T) => W, fromWritten: (value: W) => T): Codec<T> {
  return { write: (value, out) => codec.write(toWritten(value), out), read: (input) => fromWritten(codec.read(input)) };
}

export type Fields<T> = { readonly [K in keyof T]-?: Codec<T[K]> };

/** How many values `recurring` remembers. */
const RECENT_MAX = 8;
/** For large values that never change, and that many senders repeat: the same bytes are read only once. */
export function recurring<T extends object>(codec: Codec<T>): Codec<T> {
  const recent: { readonly bytes: Uint8Array; readonly value: T }[] = [];
  const bytesOf = memoized((value: T) => {
    const out = new ByteWriter();
    codec.write(value, out);
    return out.bytes.slice(0, out.length);
  });
  return {
    write: (value, out) => out.copy(bytesOf(value)),
    read(input) {
      const { bytes, offset, end } = input;
      const known = recent.find((one) =>
        equalBytes(bytes, offset, Math.min(end, offset + one.bytes.length), one.bytes)
      );
      if (known !== undefined) {
        input.take(known.bytes.length);
        return known.value;
      }
      const value = codec.read(input);
      if (recent.unshift({ bytes: bytes.slice(offset, input.offset), value }) > RECENT_MAX) recent.pop();
      return value;
    },
  };
}

/** An object with these fields. */
export function struct<T extends object>(fields: Fields<T>): Codec<T> {
  const names = Object.keys(fields) as (keyof T)[];
  const codecs = names.map((name) => fields[name] as Codec<unknown>);
  return {
    write(value, out) {
      for (let i = 0; i < names.length; i++) codecs[i]!.write(value[names[i]!], out);
    },
    read(input) {
      const value = {} as T;
      for (let i = 0; i < names.length; i++) value[names[i]!] = codecs[i]!.read(input) as T[keyof T];
      return value;
    },
  };
}

type Typed = { readonly type: string };
/** For each variant of a union its fields, or a function that returns a codec which is hand-written for speed. */
export type Variants<T extends Typed> = {
  readonly [K in T["type"]]: Fields<Omit<Extract<T, { type: K }>, "type">> | (() => Codec<Extract<T, { type: K }>>);
};

export interface UnionCodec<T> extends Codec<T> {
  /** False for the first byte of an object whose type was added by a later version. */
  knows(firstByte: number): boolean;
  typeOf(firstByte: number): string | undefined;
}

/** A union that is discriminated by `type`. The wire tag is the index in `variants`, so only append new variants. */
export function union<T extends Typed>(variants: Variants<T>): UnionCodec<T> {
  const types = Object.keys(variants) as T["type"][];
  const numbers = new Map(types.map((type, number) => [type, number]));
  // `type` is the first field, so that all objects of a variant have the same shape.
  const codecs = types.map((type) => {
    const variant = variants[type];
    if (typeof variant === "function") return variant() as unknown as Codec<T>;
    const constant: Codec<string> = { write() {}, read: () => type };
    return struct<Typed>({ type: constant, ...variant }) as unknown as Codec<T>;
  });
  return {
    knows: (firstByte) => firstByte < codecs.length,
    typeOf: (firstByte) => types[firstByte],
    write(value, out) {
      const number = numbers.get(value.type as T["type"])!;
      out.byte(number);
      codecs[number]!.write(value, out);
    },
    read(input) {
      const codec = codecs[input.byte()];
      if (codec === undefined) throw new BinaryError("an unknown type");
      return codec.read(input);
    },
  };
}
