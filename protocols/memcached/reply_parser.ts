/**
 * Frames one reply of a memcached server (doc/protocol.txt). Most replies are one line; the others are:
 *
 *     VALUE <key> <flags> <bytes> [<cas unique>]   and a data block, repeated until END or an error
 *     VA <bytes> <flag>*                           and a data block
 *     STAT <name> <value>                          repeated until END
 *
 * It skips over data blocks without scanning them. A line ends with CR LF; it may contain a single LF, because keys of
 * meta commands can have any bytes.
 */
import { CR, LF, NINE, SPACE, ZERO } from "../../core/lib/bytes.ts";
import { INCOMPLETE, INVALID, type ReplyParser } from "../../core/frontend/protocol.ts";
import { Reply, ReplyKind } from "../../core/pipeline/reply.ts";

/** Far above the longest valid line: a key, an opaque token and a few numbers. */
const LINE_BYTES_MAX = 64 * 1024;

export class MemcachedReplyParser implements ReplyParser {
  readonly reply = new Reply();
  needed = 0;
  problem = "";
  readonly #bytesMax: number;
  /** Bytes of the frame that are parsed. */
  #parsed = 0;
  /** Bytes after `#parsed` that were already searched for a line end. */
  #searched = 0;
  /** Length of the data block at `#parsed`, CR LF included; 0 for none. */
  #block = 0;
  /** The reply ends after the data block. */
  #isLast = false;

  constructor(maxReplyBytes: number) {
    this.#bytesMax = maxReplyBytes;
  }

  reset(): void {
    this.#parsed =
      this.#searched =
      this.#block =
      this.needed =
        0;
    this.#isLast = false;
  }

  parse(bytes: Uint8Array, frame: number, end: number): number {
    for (;;) {
      if (this.#block > 0) {
        const after = frame + this.#parsed + this.#block;
        if (after > end) {
          this.needed = after - frame;
          return INCOMPLETE;
        }
        if (bytes[after - 2] !== CR || bytes[after - 1] !== LF) {
          return this.#fail("a data block does not end with CR LF");
        }
        this.#parsed += this.#block;
        this.#block = 0;
        if (this.#isLast) return this.#finish(bytes, frame, ReplyKind.Value);
      }
      const start = frame + this.#parsed;
      const lineEnd = this.#findLineEnd(bytes, start, end);
      if (lineEnd < 0) return lineEnd;
      this.#parsed = lineEnd + 2 - frame;
      if (startsWith(bytes, start, lineEnd, "VALUE ")) this.#block = parseDataLength(bytes, start, lineEnd, 3) + 2;
      else if (startsWith(bytes, start, lineEnd, "VA ")) {
        this.#block = parseDataLength(bytes, start, lineEnd, 1) + 2;
        this.#isLast = true;
      } else if (!startsWith(bytes, start, lineEnd, "STAT ")) {
        return this.#finish(bytes, frame, isError(bytes, start, lineEnd) ? ReplyKind.Error : ReplyKind.Value);
      } else continue;
      if (this.#block < 2) return this.#fail("the length of a data block is invalid");
      if (this.#parsed + this.#block > this.#bytesMax) return this.#fail("the reply is above the limit");
    }
  }

  /** Offset of the CR, INCOMPLETE or INVALID. */
  #findLineEnd(bytes: Uint8Array, start: number, end: number): number {
    let offset = start + this.#searched;
    while (offset < end && (bytes[offset] !== LF || offset === start || bytes[offset - 1] !== CR)) offset++;
    if (offset - start > LINE_BYTES_MAX) return this.#fail("a line is longer than 64 KB");
    if (offset - start + this.#parsed > this.#bytesMax) return this.#fail("the reply is above the limit");
    this.#searched = 0;
    if (offset < end) return offset - 1;
    this.#searched = offset - start;
    this.needed = 0;
    return INCOMPLETE;
  }

  #finish(bytes: Uint8Array, frame: number, kind: ReplyKind): number {
    const after = frame + this.#parsed;
    this.reply.set(bytes, frame, after, kind);
    this.reset();
    return after;
  }

  #fail(problem: string): number {
    this.problem = problem;
    return INVALID;
  }
}

/** True for ERROR, CLIENT_ERROR and SERVER_ERROR. */
export function isError(bytes: Uint8Array, start: number, end: number): boolean {
  return startsWith(bytes, start, end, "ERROR") || startsWith(bytes, start, end, "CLIENT_ERROR") ||
    startsWith(bytes, start, end, "SERVER_ERROR");
}

/** True if `bytes[start, end)` starts with the ASCII text. */
export function startsWith(bytes: Uint8Array, start: number, end: number, text: string): boolean {
  if (end - start < text.length) return false;
  for (let i = 0; i < text.length; i++) if (bytes[start + i] !== text.charCodeAt(i)) return false;
  return true;
}

/** Parses word `word` of a line as an integer; -2 if it is invalid. */
function parseDataLength(bytes: Uint8Array, start: number, end: number, word: number): number {
  let offset = start;
  for (let left = word; left > 0; offset++) {
    if (offset >= end) return -2;
    if (bytes[offset] === SPACE) left--;
  }
  let value = 0;
  const first = offset;
  for (; offset < end && bytes[offset] !== SPACE; offset++) {
    const byte = bytes[offset]!;
    if (byte < ZERO || byte > NINE || offset - first > 9) return -2;
    value = value * 10 + byte - ZERO;
  }
  return offset > first ? value : -2;
}
