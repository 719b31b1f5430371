/**
 * Replaces relative expiration times by absolute ones, in seconds since 1970. Memcached treats a number above 30 days
 * as an absolute time:
 *
 *     set k 0 60 5        set k 0 1766000060 5         also add, replace, cas, touch, gat and gats
 *     ms k 5 T60          ms k 5 T1766000060           also mg, md and ma, and the flag N
 */
import { ByteWriter, NINE, ZERO } from "../../core/lib/bytes.ts";
import type { ExpiryCodec, ServerTimes } from "../../core/contracts/expiry_codec.ts";
import { Request } from "../../core/pipeline/request.ts";
import { fixedReplies, type MemcachedCommand, Syntax, timeArgs } from "./commands.ts";
import { INT32_MAX } from "./numbers.ts";
import { readTime, usage } from "./usage.ts";

export const RELATIVE_SECONDS_MAX = 60 * 60 * 24 * 30;
/** The first absolute time, in January 1970. */
const LONG_AGO = RELATIVE_SECONDS_MAX + 1;
const LETTER_T = 84;
const LETTER_N = 78;

export class MemcachedExpiry implements ExpiryCodec {
  readonly serverTimes: ServerTimes = {
    query: usage.query,
    read: readTime,
    lagMs: 1_000,
    hasAbsoluteTime,
    convert: (write, nowMs, offsetMs) => this.#convert(write, nowMs, offsetMs, toServerTime),
  };
  readonly #out = new ByteWriter();
  readonly #request = new Request(fixedReplies.unknown);

  withAbsoluteTimes(write: Request, nowMs: number): Request {
    return this.#convert(write, nowMs, 0, toAbsolute);
  }
  #convert(write: Request, nowMs: number, offsetMs: number, convert: Conversion): Request {
    const { syntax } = write.command as MemcachedCommand;
    for (let arg = timeArgs[syntax]!, end = endOfTimes(write); arg < end; arg++) {
      const time = timeAt(write, arg);
      if (convert(time, nowMs, offsetMs) !== time) return this.#rewrite(write, nowMs, offsetMs, convert);
    }
    return write;
  }
  /** All versions of Memcached support absolute times. */
  readonly supportQuery = undefined;
  isSupported(): boolean {
    return true;
  }
  withRelativeTimes(write: Request): Request {
    return write;
  }

  #rewrite(write: Request, nowMs: number, offsetMs: number, convert: Conversion): Request {
    const { syntax } = write.command as MemcachedCommand;
    const first = timeArgs[syntax]!;
    const last = endOfTimes(write);
    const { bytes, start, end, argCount } = write;
    const request = this.#request;
    const out = this.#out;
    out.reset();
    // The offset up to which the request is copied, and how far the bytes after it have shifted.
    let copied = start;
    let shift = 0;
    request.cutStart = write.cutStart;
    request.cutEnd = write.cutEnd;
    for (let arg = 0; arg < argCount; arg++) {
      const [from, to] = [write.offsets[2 * arg]!, write.offsets[2 * arg + 1]!];
      const time = arg >= first && arg < last ? timeAt(write, arg) : 0;
      const converted = convert(time, nowMs, offsetMs);
      const before = shift;
      if (converted !== time) {
        const digits = start + from + (syntax >= Syntax.MetaGet ? 1 : 0);
        out.copy(bytes, copied, digits);
        out.decimal(converted);
        copied = start + to;
        shift = out.length - to;
        if (write.cutStart >= to) {
          request.cutStart = write.cutStart + shift;
          request.cutEnd = write.cutEnd + shift;
        }
      }
      request.setArg(arg, from + before, to + shift);
    }
    out.copy(bytes, copied, end);
    request.end = out.length;
    // The decoded form of a base64 key is stored after the frame.
    const keyArg = write.keyArg;
    const [keyStart, keyEnd] = [write.argStart(keyArg), write.argEnd(keyArg)];
    if (keyStart >= end) {
      out.copy(bytes, keyStart, keyEnd);
      request.setArg(keyArg, request.end, out.length);
    }
    request.bytes = out.bytes;
    request.start = 0;
    request.argCount = argCount;
    request.command = write.command;
    request.keyArg = keyArg;
    request.quiet = write.quiet;
    request.copyOrigin(write);
    return request;
  }
}

/** Takes and returns a time as a request has it. `offsetMs` is how far a server's clock is ahead. */
type Conversion = (time: number, nowMs: number, offsetMs: number) => number;

function toAbsolute(time: number, nowMs: number): number {
  return time > 0 && time <= RELATIVE_SECONDS_MAX ? Math.floor(nowMs / 1000) + time : time;
}
/** The time that means the same to a server whose clock is `offsetMs` ahead. */
export function toServerTime(time: number, nowMs: number, offsetMs: number): number {
  if (time <= RELATIVE_SECONDS_MAX) return time;
  const seconds = time - Math.floor(nowMs / 1000);
  if (seconds <= 0) return LONG_AGO;
  return seconds <= RELATIVE_SECONDS_MAX ? seconds : Math.min(time + Math.round(offsetMs / 1000), INT32_MAX);
}

/** The index after the last argument that can be a time. */
function endOfTimes({ command, argCount }: Request): number {
  const { syntax } = command as MemcachedCommand;
  // The last argument of `ms` is the data.
  return syntax >= Syntax.MetaGet ? argCount - (syntax === Syntax.MetaSet ? 1 : 0) : timeArgs[syntax]! + 1;
}
function hasAbsoluteTime(write: Request): boolean {
  for (let arg = write.command.expiresFrom!, end = endOfTimes(write); arg < end; arg++) {
    if (timeAt(write, arg) > RELATIVE_SECONDS_MAX) return true;
  }
  return false;
}
/** The time in an argument (in meta commands: in flag T or N), in seconds; 0 if there is none, or it is negative. */
function timeAt(write: Request, arg: number): number {
  const { bytes } = write;
  let offset = write.argStart(arg);
  const end = write.argEnd(arg);
  if ((write.command as MemcachedCommand).syntax >= Syntax.MetaGet) {
    const letter = bytes[offset++];
    if (letter !== LETTER_T && letter !== LETTER_N) return 0;
  }
  let value = 0;
  for (; offset < end; offset++) {
    const byte = bytes[offset]!;
    if (byte < ZERO || byte > NINE) return 0;
    value = value * 10 + byte - ZERO;
  }
  return value;
}
