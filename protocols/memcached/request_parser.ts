/**
 * Parses one request from a client's bytes: a line of words, for some commands followed by a data block. It scans each
 * byte of the line once, and skips over the data block.
 *
 *     line -> words -> command_line.ts -> [data block] -> request
 *                           '-> invalid: the request is the error, and the data block is skipped if its length is known
 *
 * A `set` or `ms` above the size limit becomes two requests: a quiet `delete`, because memcached deletes the old value
 * too, and the error.
 *
 * Since 1.6.40, Memcached doesn't reply exactly once to two valid requests, so they are forwarded in another form: a
 * line that starts with spaces, and `delete noreply`.
 */
import { ByteWriter, CR, LF, SPACE } from "../../core/lib/bytes.ts";
import { INCOMPLETE, INVALID, type ParserLimits, type RequestParser } from "../../core/frontend/protocol.ts";
import { Request } from "../../core/pipeline/request.ts";
import { CommandLine, NO_DATA } from "./command_line.ts";
import {
  deleteCommand,
  findCommand,
  fixedReplies,
  inspectCommand,
  type MemcachedCommand,
  Quiet,
  rewriteCommand,
  Syntax,
} from "./commands.ts";

/**
 * Maximum line length of a command with one key. memcached's is 2 KB, but only if the line arrives in several reads.
 */
const LINE_BYTES_MAX = 8 * 1024;
/** Maximum line length of a command with many keys. */
const KEYS_LINE_BYTES_MAX = 8 * 1024 * 1024;
const BINARY_REQUEST = 0x80;
/** The next request frees buffers larger than this. */
const RETAINED_OFFSETS = 4096;
const RETAINED_SCRATCH_BYTES = 64 * 1024;
const NO_WORD = -1;

export class MemcachedRequestParser implements RequestParser {
  readonly request = new Request(fixedReplies.unknown);
  needed = 0;
  problem = "";
  readonly #bytesMax: number;
  readonly #line = new CommandLine();
  /** Bytes of the line that are scanned. */
  #scanned = 0;
  /** Offset of the word in progress, or NO_WORD. */
  #word = NO_WORD;
  #wordCount = 0;
  /** Control characters in the line. */
  #controlCharacters = 0;
  /** Length of the line; 0 until it is complete. */
  #lineBytes = 0;
  /** Bytes left of a data block that is skipped. */
  #skipBytes = 0;
  /** The `delete` for a value that is too large comes first; its error follows with this `quiet`. */
  #hasPendingError = false;
  #pendingErrorQuiet: number = Quiet.Nothing;
  /** Bytes of a request that differs from what the client sent. */
  readonly #scratch = new ByteWriter();

  /** With `isInternal`, it also accepts the commands that only nodes send. */
  constructor(limits: ParserLimits, readonly isInternal = false) {
    this.#bytesMax = limits.maxRequestBytes;
  }

  reset(): void {
    this.#skipBytes = 0;
    this.#hasPendingError = false;
    this.#begin();
  }

  parse(bytes: Uint8Array, frame: number, end: number): number {
    if (frame >= end) return INCOMPLETE;
    if (this.#skipBytes > 0) return this.#skip(frame, end);
    if (this.#lineBytes === 0) {
      if (bytes[frame] === BINARY_REQUEST) {
        return this.#fail("binary protocol request on a text protocol connection");
      }
      const offset = this.#scan(bytes, frame, end);
      if (offset < 0) return offset;
      this.#completeLine(bytes, frame, offset);
    }
    const { request } = this;
    const { dataBytes } = this.#line;
    let after = frame + this.#lineBytes;
    if (dataBytes !== NO_DATA) {
      after += dataBytes + 2;
      if (after > end) {
        this.needed = after - frame;
        return INCOMPLETE;
      }
      if (bytes[after - 2] !== CR || bytes[after - 1] !== LF) this.#replaceByError(fixedReplies.badDataChunk);
      else request.setArg(request.argCount++, this.#lineBytes, after - 2 - frame);
    }
    request.bytes = bytes;
    request.start = frame;
    request.end = after;
    if (bytes[frame] === SPACE) removeIndent(request);
    if (this.#hasPendingError) this.#replaceByDelete(request);
    else if (deletesNoreply(request)) this.#writeDelete(request);
    else if (this.#line.keyBytes > 0 && (request.command as MemcachedCommand).fixedReply === undefined) {
      this.#appendDecodedKey(request);
    }
    this.#begin();
    return after;
  }

  #begin(): void {
    this.#scanned = 0;
    this.#word = NO_WORD;
    this.#wordCount = 0;
    this.#controlCharacters = 0;
    this.#lineBytes = 0;
    this.needed = 0;
  }

  /** Splits the line into words. Returns the offset after it, INCOMPLETE or INVALID. */
  #scan(bytes: Uint8Array, frame: number, end: number): number {
    const { request } = this;
    if (this.#scanned === 0 && request.offsets.length > RETAINED_OFFSETS) request.offsets = new Int32Array(32);
    request.bytes = bytes;
    request.start = frame;
    let offset = frame + this.#scanned;
    let word = this.#word;
    for (; offset < end; offset++) {
      const byte = bytes[offset]!;
      if (byte === SPACE) {
        if (word < 0) continue;
        request.setArg(this.#wordCount++, word, offset - frame);
        word = NO_WORD;
        continue;
      }
      if (byte === LF) break;
      if (word < 0) word = offset - frame;
      if (byte < SPACE) this.#controlCharacters++;
    }
    this.#word = word;
    this.#scanned = offset - frame;
    if (this.#scanned > LINE_BYTES_MAX && this.#scanned > this.#lineBytesMax()) {
      return this.#fail(`a line is longer than ${this.#lineBytesMax()} bytes`);
    }
    return offset < end ? offset + 1 : INCOMPLETE;
  }

  /** Handles the complete line `bytes[frame, after)`. */
  #completeLine(bytes: Uint8Array, frame: number, after: number): void {
    const { request } = this;
    const line = this.#line;
    this.#lineBytes = after - frame;
    let end = this.#lineBytes - 1;
    // For memcached, CR LF alone is a word of one character, an unknown command.
    if (end > 1 && bytes[frame + end - 1] === CR) {
      end--;
      this.#controlCharacters--;
    }
    if (this.#word >= 0 && this.#word < end) request.setArg(this.#wordCount++, this.#word, end);
    request.argCount = this.#wordCount;
    line.complete(request, this.#controlCharacters > 0);
    if (request.command === fixedReplies.unknown) request.command = this.#findInternal() ?? request.command;
    if (line.dataBytes === NO_DATA) return;
    if ((request.command as MemcachedCommand).fixedReply === undefined) {
      if (line.dataBytes <= this.#bytesMax) return;
      const { name } = request.command;
      this.#replaceByError(fixedReplies.tooLarge);
      this.#hasPendingError = (name === "set" || name === "ms") && line.keyBytes === 0;
    }
    this.#skipBytes = line.dataBytes + 2;
    line.dataBytes = NO_DATA;
  }

  #findInternal(): MemcachedCommand | undefined {
    if (!this.isInternal || this.#wordCount < 2) return undefined;
    return [inspectCommand, rewriteCommand].find(({ name }) => this.request.isWord(0, name));
  }

  #lineBytesMax(): number {
    const { request } = this;
    if (this.#findInternal() !== undefined) return KEYS_LINE_BYTES_MAX;
    const command = this.#wordCount > 0
      ? findCommand(request.bytes, request.argStart(0), request.argEnd(0))
      : undefined;
    const isLong = command?.syntax === Syntax.Retrieval || command?.syntax === Syntax.RetrievalTouch;
    return isLong ? Math.min(KEYS_LINE_BYTES_MAX, this.#bytesMax) : LINE_BYTES_MAX;
  }

  /** Replaces a request with a valid line by an error. A quiet meta command gets the error too. */
  #replaceByError(error: MemcachedCommand): void {
    const { request } = this;
    if ((request.command as MemcachedCommand).syntax === Syntax.MetaSet) request.quiet = Quiet.Nothing;
    request.command = error;
    request.keyArg = request.cutStart = request.cutEnd = 0;
  }

  /** Skips the available part of a data block. */
  #skip(frame: number, end: number): number {
    const count = Math.min(this.#skipBytes, end - frame);
    this.#skipBytes -= count;
    const { request } = this;
    request.argCount = 0;
    if (this.#hasPendingError) {
      this.#hasPendingError = false;
      request.argCount = 1;
      request.setArg(0, 0, 0);
      this.#replaceByError(fixedReplies.tooLarge);
      request.quiet = this.#pendingErrorQuiet;
    }
    return frame + count;
  }

  /** Replaces a write that is too large by a quiet delete of its key. */
  #replaceByDelete(request: Request): void {
    this.#pendingErrorQuiet = request.quiet;
    request.command = deleteCommand;
    request.quiet = Quiet.Everything;
    this.#writeDelete(request);
  }

  /** Gives a `delete` a frame of its own. */
  #writeDelete(request: Request): void {
    const out = this.#scratch;
    out.clear();
    out.ascii("delete ");
    const start = out.length;
    out.copy(request.bytes, request.argStart(1), request.argEnd(1));
    const end = out.length;
    out.ascii(deletesNoreply(request) ? " 0\r\n" : "\r\n");
    request.bytes = out.bytes;
    request.start = 0;
    request.end = out.length;
    request.argCount = 2;
    request.setArg(0, 0, start - 1);
    request.setArg(1, start, end);
    request.keyArg = 1;
    request.cutStart = request.cutEnd = 0;
  }

  /** Appends the decoded key to a copy of the frame, so that the key's argument is the key that routing needs. */
  #appendDecodedKey(request: Request): void {
    const out = this.#scratch;
    const { key, keyBytes } = this.#line;
    out.clear();
    if (out.bytes.length > RETAINED_SCRATCH_BYTES) out.bytes = new Uint8Array(0);
    out.copy(request.bytes, request.start, request.end);
    out.copy(key, 0, keyBytes);
    request.bytes = out.bytes;
    request.end -= request.start;
    request.start = 0;
    request.setArg(1, request.end, request.end + keyBytes);
  }

  #fail(problem: string): number {
    this.problem = problem;
    return INVALID;
  }
}

/** True for a `delete` of the key "noreply". Its frame ends with the optional 0, so that the key isn't last. */
export function deletesNoreply(request: Request): boolean {
  return request.command === deleteCommand && request.isWord(1, "noreply");
}

/** Makes the frame start at its first word. */
function removeIndent(request: Request): void {
  const { offsets } = request;
  const indent = offsets[0]!;
  request.start += indent;
  for (let i = 0; i < 2 * request.argCount; i++) offsets[i]! -= indent;
  if (request.cutEnd === 0) return;
  request.cutStart -= indent;
  request.cutEnd -= indent;
}
