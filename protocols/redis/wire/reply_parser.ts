/**
 * Frames one RESP2 or RESP3 reply (https://redis.io/docs/latest/develop/reference/protocol-spec/): finds its end, and
 * whether it is an error. It skips over payload bytes without scanning them.
 *
 * Nested aggregates need no stack, only the number of values left: an aggregate of n elements adds n, every value
 * subtracts 1.
 */
import { CR, decode, LF, MINUS, NINE, SPACE, ZERO } from "../../../core/lib/bytes.ts";
import { INCOMPLETE, INVALID, type ReplyParser } from "../../../core/frontend/protocol.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import {
  ARRAY,
  ATTRIBUTE,
  BIG_NUMBER,
  BOOLEAN,
  BULK,
  BULK_ERROR,
  DOUBLE,
  ERROR,
  INTEGER,
  MAP,
  NULL,
  PUSH,
  SET,
  STATUS,
  VERBATIM,
} from "./type_bytes.ts";

/** A line holds a length, a number or an error text. */
const LINE_BYTES_MAX = 64 * 1024;
const ABOVE_LIMIT = "the reply is above the limit";

export class RedisReplyParser implements ReplyParser {
  readonly reply = new Reply();
  needed = 0;
  problem = "";
  /** The number of push messages within the last reply: Redis 7.0 sends them at once, even inside an array. */
  nestedPushes = 0;
  readonly #bytesMax: number;
  /** Bytes of the frame that are parsed. */
  #parsed = 0;
  /** Bytes after `#parsed` that were already searched for a line end. */
  #searched = 0;
  /** Values left. */
  #left = 0;
  #kind: ReplyKind = ReplyKind.Value;

  constructor(maxReplyBytes: number) {
    this.#bytesMax = maxReplyBytes;
  }

  reset(): void {
    this.#parsed = 0;
    this.#searched = 0;
    this.#left = 0;
    this.needed = 0;
  }

  parse(bytes: Uint8Array, frame: number, end: number): number {
    if (this.#parsed === 0) {
      this.#left = 1;
      this.nestedPushes = 0;
      this.#kind = ReplyKind.Value;
    }
    let offset = frame + this.#parsed;
    while (this.#left > 0) {
      let line = offset + this.#searched;
      while (line < end && bytes[line] !== LF) line++;
      if (line >= end) {
        if (end - offset > LINE_BYTES_MAX) return this.#invalid("a line is longer than 64 KB");
        if (end - frame > this.#bytesMax) return this.#invalid(ABOVE_LIMIT);
        this.#parsed = offset - frame;
        this.#searched = end - offset;
        this.needed = 0;
        return INCOMPLETE;
      }
      this.#searched = 0;
      if (line === offset || bytes[line - 1] !== CR) return this.#invalid("a line does not end with CR LF");
      const type = bytes[offset]!;
      const first = offset === frame;
      offset++;
      let size = 0;
      switch (type) {
        // The most frequent types first.
        case BULK:
        case BULK_ERROR:
        case VERBATIM: {
          size = length(bytes, offset, line - 1);
          if (size < -1 || size > this.#bytesMax) return this.#invalid("a bulk length is invalid or above the limit");
          if (first && type === BULK_ERROR) this.#kind = ReplyKind.Error;
          const after = line + 1 + (size < 0 ? 0 : size + 2);
          if (after > end) {
            // The next call parses this line again, but not the payload.
            this.#parsed = offset - 1 - frame;
            this.needed = after - frame;
            if (this.needed > this.#bytesMax) return this.#invalid(ABOVE_LIMIT);
            return INCOMPLETE;
          }
          if (size >= 0 && (bytes[after - 2] !== CR || bytes[after - 1] !== LF)) {
            return this.#invalid("a bulk does not end with CR LF");
          }
          offset = after;
          this.#left--;
          continue;
        }
        case STATUS:
        case INTEGER:
        case NULL:
        case BOOLEAN:
        case DOUBLE:
        case BIG_NUMBER:
          break;
        case ERROR:
          if (first) this.#kind = ReplyKind.Error;
          break;
        case ARRAY:
        case SET:
        case PUSH:
        case MAP:
        case ATTRIBUTE:
          size = length(bytes, offset, line - 1);
          if (size < -1) return this.#invalid("an aggregate length is invalid");
          if (size < 0) size = 0;
          if (type === MAP || type === ATTRIBUTE) size *= 2;
          // Attributes precede the value that they describe.
          if (type === ATTRIBUTE) size++;
          if (type === PUSH && first) this.#kind = ReplyKind.Push;
          else if (type === PUSH) {
            // A push message isn't an element of the enclosing reply.
            this.nestedPushes++;
            size++;
          }
          break;
        default:
          return this.#invalid(`a reply starts with byte ${type}`);
      }
      this.#left += size - 1;
      if (this.#left > this.#bytesMax) return this.#invalid("an aggregate has too many elements");
      offset = line + 1;
    }
    this.reset();
    const { reply } = this;
    reply.bytes = bytes;
    reply.start = frame;
    reply.end = offset;
    reply.kind = this.#kind;
    return offset;
  }

  #invalid(problem: string): number {
    this.problem = problem;
    return INVALID;
  }
}

/** True for a reply that is an error, in RESP2 or RESP3 (`!`). */
export function isError(bytes: Uint8Array, start: number): boolean {
  return bytes[start] === ERROR || bytes[start] === BULK_ERROR;
}

/** The longest error name in Redis has 16 letters. */
const NAME_BYTES_MAX = 32;

/** The first word of an error, such as `WRONGTYPE`: INFO errorstats counts by it. */
export function errorName(bytes: Uint8Array, start: number, end: number): string {
  let from = start + 1;
  if (bytes[start] === BULK_ERROR) {
    // `!21 CR LF SYNTAX invalid syntax CR LF`
    while (from < end && bytes[from] !== LF) from++;
    from++;
  }
  let to = from;
  while (to < end && to - from < NAME_BYTES_MAX && bytes[to] !== SPACE && bytes[to] !== CR) to++;
  return decode(bytes, from, to);
}

/** Parses a decimal length: -1 for null, -2 if it is invalid. */
function length(bytes: Uint8Array, offset: number, end: number): number {
  if (offset >= end || end - offset > 11) return -2;
  if (bytes[offset] === MINUS) return end - offset === 2 && bytes[offset + 1] === ZERO + 1 ? -1 : -2;
  let value = 0;
  for (; offset < end; offset++) {
    const byte = bytes[offset]!;
    if (byte < ZERO || byte > NINE) return -2;
    value = value * 10 + byte - ZERO;
  }
  return value;
}
