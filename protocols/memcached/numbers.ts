/**
 * Validates the decimal integers of a command line. Accepts only what every memcached 1.6 accepts; versions differ in
 * the rest (a plus sign, overflow). If the server rejected a line that is valid here, it would parse the data block
 * after it as commands.
 */
import { decode, encode, MINUS, NINE, SPACE, ZERO } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";

export const INT32_MAX = 2147483647;
const UINT32_MAX = 4294967295;
const UINT64_MAX = "18446744073709551615";

/** Parses up to ten digits; -1 if the text is invalid. */
function parseDigits(bytes: Uint8Array, start: number, end: number): number {
  if (start >= end || end - start > 10) return -1;
  let value = 0;
  for (let offset = start; offset < end; offset++) {
    const byte = bytes[offset]!;
    if (byte < ZERO || byte > NINE) return -1;
    value = value * 10 + byte - ZERO;
  }
  return value;
}

/** Client flags and log levels: 0 to 2^32 - 1. */
export function isUnsigned32(bytes: Uint8Array, start: number, end: number): boolean {
  const value = parseDigits(bytes, start, end);
  return value >= 0 && value <= UINT32_MAX;
}

/**
 * Validates the expiration time in an argument, after `skip` letters. memcached 1.6.18 truncates a 64-bit time to its
 * lower 32 bits, which can be in the past. So the request is rewritten in place with the nearest time that has 32 bits,
 * padded with spaces.
 */
export function acceptTime(request: Request, arg: number, skip = 0): boolean {
  const { bytes } = request;
  const start = request.argStart(arg) + skip;
  const end = request.argEnd(arg);
  const value = parseDigits(bytes, bytes[start] === MINUS && start < end ? start + 1 : start, end);
  if (value >= 0 && value <= INT32_MAX) return true;
  const text = decode(bytes, start, end);
  if (!/^-?\d{10,19}$/.test(text) || BigInt.asIntN(64, BigInt(text)) !== BigInt(text)) return false;
  // All negative times are in the past.
  const time = encode(String(text.startsWith("-") ? -1 : Math.min(Number(text), INT32_MAX)));
  bytes.fill(SPACE, start, end).set(time, start);
  request.setArg(arg, start - skip - request.start, start + time.length - request.start);
  return true;
}

/** Deltas and CAS values: 0 to 2^64 - 1. */
export function isUnsigned64(bytes: Uint8Array, start: number, end: number): boolean {
  const length = end - start;
  if (length < 1 || length > UINT64_MAX.length) return false;
  /** Sign of the comparison with UINT64_MAX, decided by the first different digit. */
  let order = 0;
  for (let i = 0; i < length; i++) {
    const byte = bytes[start + i]!;
    if (byte < ZERO || byte > NINE) return false;
    if (order === 0) order = byte - UINT64_MAX.charCodeAt(i);
  }
  return length < UINT64_MAX.length || order <= 0;
}

/** Parses the length of a data block; -1 if it is invalid. As in memcached, the limit leaves room for CR LF. */
export function parseDataLength(bytes: Uint8Array, start: number, end: number): number {
  const value = parseDigits(bytes, start, end);
  return value <= INT32_MAX - 2 ? value : -1;
}
