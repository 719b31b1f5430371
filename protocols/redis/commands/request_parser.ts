/**
 * Parses one request from a client's bytes: a RESP array of bulk strings, or an inline command as typed into telnet
 * (https://redis.io/docs/latest/develop/reference/protocol-spec/).
 *
 * Like Redis' processMultibulkBuffer, it resumes from two counters: the arguments left, and the length of the one in
 * progress. It skips over payload bytes without scanning them.
 */
import {
  INCOMPLETE,
  INVALID,
  type ParserLimits,
  REQUEST_HEAD_BYTES,
  type RequestParser,
} from "../../../core/frontend/protocol.ts";
import * as ascii from "../../../core/lib/bytes.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { Session } from "../../../core/pipeline/session.ts";
import { writeBulk, writeLine } from "../wire/build_request.ts";
import { InlineArguments } from "../wire/inline.ts";
import { ARGUMENTS_MAX } from "../wire/transaction_codec.ts";
import * as typeBytes from "../wire/type_bytes.ts";
import type { CommandTable } from "./command_table.ts";

// V8 loads and checks an imported constant at each use, which would take a fifth of the time here.
const { CR, LF, MINUS, NINE, SPACE, ZERO } = ascii;
const { ARRAY, BULK } = typeBytes;

/** Redis' limit for a line, PROTO_INLINE_MAX_SIZE. */
const INLINE_BYTES_MAX = 64 * 1024;
/** Redis' limits for a client that hasn't authenticated yet: enough for HELLO and AUTH. */
const UNAUTHENTICATED_ARGUMENTS_MAX = 10;
const UNAUTHENTICATED_BULK_BYTES_MAX = 16 * 1024;
/** `shrink` frees buffers that are larger than these limits. */
const RETAINED_ARGUMENTS = 1024;
const RETAINED_INLINE_BYTES = 4096;
/**
 * A line of up to this length needs at most RETAINED_INLINE_BYTES as an array: an argument of one letter takes eight
 * bytes.
 */
const SHORT_LINE_BYTES = 512;
const DIGITS_MAX = 16;
const UNKNOWN = -1;
/** The limits of `parseShort`. They are within those for a client that hasn't authenticated. */
const SHORT_ARGUMENTS_MAX = 8;
const SHORT_DIGITS_MAX = 4;
/** `$1 CR LF x CR LF`. */
const BULK_BYTES_MIN = 7;

export class RedisRequestParser implements RequestParser {
  readonly request: Request;
  needed = 0;
  problem = "";
  readonly #table: CommandTable;
  readonly #bytesMax: number;
  readonly #session: Session | undefined;
  /** Bytes of the frame that are parsed. */
  #parsed = 0;
  /** UNKNOWN until the first line is complete. */
  #argCount = UNKNOWN;
  #argIndex = 0;
  /** Length of the argument in progress; UNKNOWN until its line is complete. */
  #bulkBytes = UNKNOWN;
  #inline = new ByteWriter();
  readonly #inlineArgs = new InlineArguments();
  /** True if `shrink`, which runs after every read, may have something to free. */
  #hasGrown = false;

  /** `session` tells whether the client has authenticated. Other nodes have none. */
  constructor(table: CommandTable, limits: ParserLimits, session?: Session) {
    this.#table = table;
    this.#session = session;
    this.#bytesMax = limits.maxRequestBytes;
    this.request = new Request(table.unknown);
  }

  reset(): void {
    this.#parsed = 0;
    this.#argCount = UNKNOWN;
    this.#argIndex = 0;
    this.#bulkBytes = UNKNOWN;
    this.needed = 0;
  }

  shrink(): void {
    if (!this.#hasGrown || this.#argCount !== UNKNOWN) return;
    this.#hasGrown = false;
    if (this.request.offsets.length > 2 * RETAINED_ARGUMENTS) this.request.shrinkArgs();
    if (this.#inline.bytes.length > RETAINED_INLINE_BYTES) this.#inline = new ByteWriter();
    this.#inlineArgs.shrink();
  }

  parse(bytes: Uint8Array, frame: number, end: number): number {
    const { request } = this;
    const isShort = this.#parsed === 0 && parseShort(bytes, frame, end, request) &&
      request.end - frame <= this.#bytesMax;
    if (!isShort) return this.#parseAny(bytes, frame, end);
    this.#resolve();
    return request.end;
  }
  #parseAny(bytes: Uint8Array, frame: number, end: number): number {
    if (this.#argCount === UNKNOWN) {
      if (frame >= end) return INCOMPLETE;
      if (bytes[frame] !== ARRAY) return this.#parseInline(bytes, frame, end);
      const offset = this.#parseLength(bytes, frame + 1, end);
      if (offset < 0) {
        return offset === INCOMPLETE
          ? this.#checkLineLength(frame, end, "too big mbulk count string")
          : this.#fail("invalid multibulk length");
      }
      // The writes of a script can have more arguments than any client's request.
      if (this.#value > ARGUMENTS_MAX && this.#bytesMax < Infinity) return this.#fail("invalid multibulk length");
      if (this.#value > UNAUTHENTICATED_ARGUMENTS_MAX && this.#isUnauthenticated) {
        return this.#fail("unauthenticated multibulk length");
      }
      if (this.#value <= 0) {
        this.request.argCount = 0;
        this.reset();
        return offset;
      }
      this.#argCount = this.#value;
      if (this.#value > RETAINED_ARGUMENTS) this.#hasGrown = true;
      this.#parsed = offset - frame;
    }
    const request = this.request;
    let offset = frame + this.#parsed;
    while (this.#argIndex < this.#argCount) {
      if (this.#bulkBytes === UNKNOWN) {
        if (offset >= end) break;
        if (bytes[offset] !== BULK) return this.#fail(`expected '$', got '${printable(bytes[offset]!)}'`);
        const after = this.#parseLength(bytes, offset + 1, end);
        if (after === INCOMPLETE) {
          this.#parsed = offset - frame;
          this.needed = 0;
          return this.#checkLineLength(offset, end, "too big bulk count string");
        }
        if (after === INVALID || this.#value < 0) return this.#fail("invalid bulk length");
        if (this.#value > UNAUTHENTICATED_BULK_BYTES_MAX && this.#isUnauthenticated) {
          return this.#fail("unauthenticated bulk length");
        }
        this.#bulkBytes = this.#value;
        offset = after;
      }
      const after = offset + this.#bulkBytes + 2;
      if (this.#bulkBytes > this.#bytesMax || after - frame > this.#bytesMax + REQUEST_HEAD_BYTES) {
        return this.#fail(`invalid bulk length: expected at most ${this.#bytesMax} bytes (max_request_bytes)`);
      }
      if (after > end) {
        this.#parsed = offset - frame;
        this.needed = after - frame;
        return INCOMPLETE;
      }
      if (bytes[after - 2] !== CR || bytes[after - 1] !== LF) return this.#fail("invalid bulk length");
      request.setArg(this.#argIndex++, offset - frame, after - 2 - frame);
      this.#bulkBytes = UNKNOWN;
      offset = after;
    }
    if (this.#argIndex < this.#argCount) {
      this.#parsed = offset - frame;
      this.needed = 0;
      return INCOMPLETE;
    }
    request.bytes = bytes;
    request.start = frame;
    request.end = offset;
    request.argCount = this.#argCount;
    this.#parsed = 0;
    this.#argCount = UNKNOWN;
    this.#argIndex = 0;
    this.needed = 0;
    this.#resolve();
    return offset;
  }

  get #isUnauthenticated(): boolean {
    return this.#session !== undefined && !this.#session.authenticated;
  }

  /** The result of #parseLength. */
  #value = 0;

  /**
   * Parses `digits CR LF` into `#value`. Returns the offset after it, INCOMPLETE or INVALID. As strict as Redis: no
   * leading zero and no plus sign.
   */
  #parseLength(bytes: Uint8Array, offset: number, end: number): number {
    let value = 0;
    let negative = false;
    let start = offset;
    for (; offset < end; offset++) {
      const byte = bytes[offset]!;
      if (byte >= ZERO && byte <= NINE) {
        if (offset > start && value === 0) return INVALID;
        if (offset - start >= DIGITS_MAX) return INVALID;
        value = value * 10 + byte - ZERO;
      } else if (byte === CR) {
        if (offset === start || (negative && value === 0)) return INVALID;
        if (offset + 1 >= end) return INCOMPLETE;
        if (bytes[offset + 1] !== LF) return INVALID;
        this.#value = negative ? -value : value;
        return offset + 2;
      } else if (byte === MINUS && offset === start && !negative) {
        negative = true;
        start = offset + 1;
      } else {
        return INVALID;
      }
    }
    return INCOMPLETE;
  }

  /** Rejects a line without an end before it fills the memory. */
  #checkLineLength(from: number, end: number, problem: string): number {
    return end - from > INLINE_BYTES_MAX ? this.#fail(problem) : INCOMPLETE;
  }

  /** Converts an inline command to a RESP array, the form in which it is forwarded. */
  #parseInline(bytes: Uint8Array, frame: number, end: number): number {
    let offset = frame + this.#parsed;
    while (offset < end && bytes[offset] !== LF) offset++;
    if (offset >= end) {
      this.#parsed = end - frame;
      return this.#checkLineLength(frame, end, "too big inline request");
    }
    this.#parsed = 0;
    if (offset - frame > INLINE_BYTES_MAX) return this.#fail("too big inline request");
    if (offset - frame > SHORT_LINE_BYTES) this.#hasGrown = true;
    const lineEnd = offset > frame && bytes[offset - 1] === CR ? offset - 1 : offset;
    const request = this.request;
    let start = frame;
    while (start < lineEnd && bytes[start] === SPACE) start++;
    if (start === lineEnd) {
      request.argCount = 0;
      return offset + 1;
    }
    const args = this.#inlineArgs;
    if (!args.split(bytes, start, lineEnd)) return this.#fail("unbalanced quotes in request");
    const out = this.#inline;
    out.clear();
    writeLine(ARRAY, args.count, out);
    for (let i = 0; i < args.count; i++) {
      const from = args.startOf(i);
      const to = args.startOf(i + 1);
      const offset = writeBulk(args.text.bytes, from, to, out);
      request.setArg(i, offset, offset + to - from);
    }
    request.bytes = out.bytes;
    request.start = 0;
    request.end = out.length;
    request.argCount = args.count;
    if (args.count > 0) this.#resolve();
    return offset + 1;
  }

  #resolve(): void {
    if (this.#session === undefined) this.#table.resolveFromNode(this.request);
    else this.#table.resolve(this.request);
  }

  #fail(problem: string): number {
    this.problem = `Protocol error: ${problem}`;
    return INVALID;
  }
}

/**
 * Parses the usual request in half the time: a complete and valid one, with few and short arguments. Returns false for
 * all others.
 */
function parseShort(bytes: Uint8Array, frame: number, end: number, request: Request): boolean {
  let offset = frame + 4;
  if (offset > end || bytes[frame] !== ARRAY || bytes[frame + 2] !== CR || bytes[frame + 3] !== LF) return false;
  const argCount = bytes[frame + 1]! - ZERO;
  if (argCount < 1 || argCount > SHORT_ARGUMENTS_MAX) return false;
  for (let arg = 0; arg < argCount; arg++) {
    if (offset + BULK_BYTES_MIN > end || bytes[offset++] !== BULK) return false;
    const last = offset + SHORT_DIGITS_MAX;
    let length = bytes[offset++]! - ZERO;
    if (length < 1 || length > 9) return false;
    for (let digit; offset < last && (digit = bytes[offset]! - ZERO) >= 0 && digit <= 9; offset++) {
      length = 10 * length + digit;
    }
    const after = offset + 2 + length;
    if (after + 2 > end || bytes[offset] !== CR || bytes[offset + 1] !== LF) return false;
    if (bytes[after] !== CR || bytes[after + 1] !== LF) return false;
    request.setArg(arg, offset + 2 - frame, after - frame);
    offset = after + 2;
  }
  request.bytes = bytes;
  request.start = frame;
  request.end = offset;
  request.argCount = argCount;
  return true;
}

/** A line break becomes a space, as in all errors of Redis. */
function printable(byte: number): string {
  if (byte === CR || byte === LF) return " ";
  return byte >= 32 && byte < 127 ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, "0")}`;
}
