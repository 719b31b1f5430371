/**
 * Validates a command line and completes its request: the row of the command table, the key, the length of the data
 * block, and the words that aren't forwarded. An invalid line gets the row of its error.
 *
 * The server must accept every line that is accepted here. If it rejected one, it would parse the data block as
 * commands, and its replies would no longer match the requests. So the words that it ignores aren't forwarded, and
 * integers are validated strictly.
 *
 * `noreply` and the flag q aren't forwarded either: the server replies to every request, and this node drops the
 * unwanted replies.
 */
import { CR, decodeLatin1, LF } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import {
  findCommand,
  fixedReplies,
  httpRequest,
  legacyProbe,
  type MemcachedCommand,
  metaGetOfReplica,
  metaGetWrite,
  PROBED_KEY,
  Quiet,
  Syntax,
} from "./commands.ts";
import { decodeBase64 } from "./base64.ts";
import { MetaFlags } from "./meta_flags.ts";
import { acceptTime, isUnsigned32, isUnsigned64, parseDataLength } from "./numbers.ts";

export const KEY_BYTES_MAX = 250;
/** The request has no data block. */
export const NO_DATA = -1;
/** memcached's limit for a meta command, name and key included. */
const META_WORDS_MAX = 19;
const NOREPLY = "noreply";
const HTTP = "HTTP/";

export class CommandLine {
  /** Length of the data block without CR LF, or NO_DATA. */
  dataBytes = NO_DATA;
  /** Length of the decoded key in `key`; 0 if the key isn't in base64. */
  keyBytes = 0;
  readonly key = new Uint8Array(KEY_BYTES_MAX);
  readonly #flags = new MetaFlags();

  /**
   * Sets the fields of a request whose arguments are all words of the line. A line with a control character is
   * rejected, because keys can't contain one.
   */
  complete(request: Request, hasControlCharacter: boolean): void {
    this.dataBytes = NO_DATA;
    this.keyBytes = 0;
    request.quiet = Quiet.Nothing;
    request.cutStart = request.cutEnd = 0;
    request.keyArg = 0;
    if (request.argCount === 0 || request.argEnd(0) - request.argStart(0) < 2) {
      request.command = fixedReplies.unknown;
      request.argCount = 1;
      request.setArg(0, 0, 0);
      return;
    }
    const command = findCommand(request.bytes, request.argStart(0), request.argEnd(0));
    if (command === undefined) {
      request.command = beginsWith(request, request.argCount - 1, HTTP) ? httpRequest : fixedReplies.unknown;
    } else if (hasControlCharacter) {
      request.command = fixedReplies.badFormat;
    } else {
      request.command = command;
      request.command = this.#check(request, command.syntax) ?? request.command;
    }
  }

  /** Returns the row of the error, or another row for the request; undefined if the command's own row is right. */
  #check(request: Request, syntax: Syntax): MemcachedCommand | undefined {
    switch (syntax) {
      case Syntax.Retrieval:
        return this.#checkRetrieval(request, 1);
      case Syntax.RetrievalTouch:
        return this.#checkRetrieval(request, 2);
      case Syntax.Storage:
        return this.#checkStorage(request, 5);
      case Syntax.Cas:
        return this.#checkStorage(request, 6);
      case Syntax.Delete:
        return checkDelete(request);
      case Syntax.Arithmetic:
        if (request.argCount === 3 && request.isWord(1, PROBED_KEY) && request.isWord(2, "0")) return legacyProbe;
        return checkKeyAndNumber(request, isDelta, fixedReplies.badDelta);
      case Syntax.Touch:
        return checkKeyAndNumber(request, acceptTime, fixedReplies.badExptime);
      case Syntax.FlushAll:
        return checkFlushAll(request);
      case Syntax.Verbosity:
        return checkVerbosity(request);
      case Syntax.MetaGet:
        return this.#checkMetaGet(request);
      case Syntax.MetaSet:
        return this.#checkMetaSet(request);
      case Syntax.MetaDelete:
        return this.#checkMetaDelete(request);
      case Syntax.MetaArithmetic:
        return this.#checkMetaArithmetic(request);
      case Syntax.MetaDebug:
        return this.#checkMetaDebug(request);
      case Syntax.Cursor:
        return request.argCount === 2 && /^\d{1,16}$/.test(decodeLatin1(request.arg(1)))
          ? undefined
          : fixedReplies.badFormat;
      case Syntax.EncodedKey:
        return this.#checkEncodedKey(request);
      default:
        return undefined;
    }
  }

  #checkRetrieval(request: Request, firstKey: number): MemcachedCommand | undefined {
    if (request.argCount < 2) return fixedReplies.unknown;
    if (firstKey === 2) {
      if (!acceptTime(request, 1)) return fixedReplies.badExptime;
      if (request.argCount === 2) return fixedReplies.nothing;
    }
    for (let arg = firstKey; arg < request.argCount; arg++) if (isTooLong(request, arg)) return fixedReplies.badFormat;
    request.keyArg = firstKey;
    return undefined;
  }

  /** Validates a storage command. `wordCount` excludes `noreply`. */
  #checkStorage(request: Request, wordCount: number): MemcachedCommand | undefined {
    const { bytes } = request;
    if (request.argCount !== wordCount && request.argCount !== wordCount + 1) return fixedReplies.unknown;
    readNoreply(request);
    if (isTooLong(request, 1)) return fixedReplies.badFormat;
    const length = parseDataLength(bytes, request.argStart(4), request.argEnd(4));
    if (
      length < 0 || !isUnsigned32(bytes, request.argStart(2), request.argEnd(2)) ||
      !acceptTime(request, 3) ||
      (wordCount === 6 && !isUnsigned64(bytes, request.argStart(5), request.argEnd(5)))
    ) return fixedReplies.badFormat;
    this.dataBytes = length;
    request.keyArg = 1;
    omitFrom(request, wordCount);
    return undefined;
  }

  #checkMeta(request: Request, flagsTooLong: MemcachedCommand): MemcachedCommand | undefined {
    if (request.argCount < 2) return fixedReplies.unknown;
    if (isTooLong(request, 1)) return fixedReplies.badFormat;
    return request.argCount > META_WORDS_MAX ? flagsTooLong : undefined;
  }

  #checkMetaGet(request: Request): MemcachedCommand | undefined {
    const problem = this.#checkMeta(request, fixedReplies.getFlagsTooLong) ?? this.#readFlags(request, 2);
    if (problem !== undefined) return problem;
    if (this.#flags.isOpaqueTooLong(request)) return fixedReplies.opaqueTooLong;
    this.#accept(request, Quiet.Miss);
    const writes = this.#flags.has("T") || this.#flags.has("N") || this.#flags.has("R");
    if (writes) return metaGetWrite;
    const flags = this.#flags;
    const isOfReplica = flags.has("c") || flags.has("C") || flags.has("h") || flags.has("l") || flags.has("t");
    return isOfReplica ? metaGetOfReplica : undefined;
  }

  #checkMetaSet(request: Request): MemcachedCommand | undefined {
    if (request.argCount < 2) return fixedReplies.unknown;
    if (request.argCount === 2) return fixedReplies.badFormat;
    const problem = this.#checkMeta(request, fixedReplies.flagsTooLong);
    if (problem !== undefined) return problem;
    const length = parseDataLength(request.bytes, request.argStart(2), request.argEnd(2));
    if (length < 0) return fixedReplies.badFormat;
    // Now that the length is known, the request parser skips the data block of an invalid request.
    this.dataBytes = length;
    const flagProblem = this.#readFlags(request, 3);
    if (flagProblem !== undefined) return flagProblem;
    if (!"EAPRS".includes(this.#flags.mode(request))) return fixedReplies.badSetMode;
    if (this.#flags.isOpaqueTooLong(request)) return fixedReplies.opaqueTooLong;
    this.#accept(request, Quiet.Done);
    return undefined;
  }

  #checkMetaDelete(request: Request): MemcachedCommand | undefined {
    const problem = this.#checkMeta(request, fixedReplies.flagsTooLong);
    if (problem !== undefined) return problem;
    if (this.#readFlags(request, 2) !== undefined) return fixedReplies.invalidOrDuplicateFlag;
    if (this.#flags.isOpaqueTooLong(request)) return fixedReplies.opaqueTooLong;
    this.#accept(request, Quiet.Done);
    return undefined;
  }

  #checkMetaArithmetic(request: Request): MemcachedCommand | undefined {
    const problem = this.#checkMeta(request, fixedReplies.flagsTooLong);
    if (problem !== undefined) return problem;
    if (this.#readFlags(request, 2) !== undefined) return fixedReplies.invalidOrDuplicateFlag;
    if (!"I+D-".includes(this.#flags.mode(request))) return fixedReplies.badArithmeticMode;
    if (this.#flags.isOpaqueTooLong(request)) return fixedReplies.opaqueTooLong;
    this.#accept(request, Quiet.Result);
    return undefined;
  }

  #checkMetaDebug(request: Request): MemcachedCommand | undefined {
    if (request.argCount < 2 || isTooLong(request, 1)) return fixedReplies.badFormat;
    request.keyArg = 1;
    const isBase64 = request.argCount >= 3 && request.argEnd(2) - request.argStart(2) === 1 &&
      beginsWith(request, 2, "b");
    if (!isBase64) return undefined;
    if (!this.#decodeKey(request)) return fixedReplies.badFormat;
    return this.#keyHasLineEnd() ? fixedReplies.unprintableKey : undefined;
  }

  #checkEncodedKey(request: Request): MemcachedCommand | undefined {
    if (request.argCount !== 2 || !this.#decodeKey(request) || this.keyBytes > KEY_BYTES_MAX) {
      return fixedReplies.badFormat;
    }
    request.keyArg = 1;
    return undefined;
  }

  /** Reads the flags from argument `first` on, and decodes a base64 key. */
  #readFlags(request: Request, first: number): MemcachedCommand | undefined {
    const problem = this.#flags.read(request, first);
    if (problem === fixedReplies.duplicateFlag || problem === fixedReplies.invalidFlag) return problem;
    if (this.#flags.has("b") && !this.#decodeKey(request)) return problem ?? fixedReplies.badKeyCode;
    // Some versions of memcached return the decoded key, and a line end in it would split the reply.
    if (this.#flags.has("k") && this.#keyHasLineEnd()) return problem ?? fixedReplies.unprintableKey;
    return problem;
  }

  #decodeKey(request: Request): boolean {
    this.keyBytes = decodeBase64(request.bytes, request.argStart(1), request.argEnd(1), this.key, 0);
    return this.keyBytes > 0;
  }

  #keyHasLineEnd(): boolean {
    const { key, keyBytes } = this;
    for (let i = 0; i + 1 < keyBytes; i++) if (key[i] === CR && key[i + 1] === LF) return true;
    return false;
  }

  /** Completes a valid meta command. The flag q isn't forwarded. */
  #accept(request: Request, quiet: number): void {
    request.keyArg = 1;
    const arg = this.#flags.find("q");
    if (arg === 0) return;
    request.quiet = quiet;
    request.cutStart = request.argStart(arg) - request.start - 1;
    request.cutEnd = request.argEnd(arg) - request.start;
  }
}

function isTooLong(request: Request, arg: number): boolean {
  return request.argEnd(arg) - request.argStart(arg) > KEY_BYTES_MAX;
}

function beginsWith(request: Request, arg: number, text: string): boolean {
  const start = request.argStart(arg);
  if (request.argEnd(arg) - start < text.length) return false;
  for (let i = 0; i < text.length; i++) if (request.bytes[start + i] !== text.charCodeAt(i)) return false;
  return true;
}

function isWord(request: Request, arg: number, text: string): boolean {
  return request.argEnd(arg) - request.argStart(arg) === text.length && beginsWith(request, arg, text);
}

/** Returns true if the last word is noreply, which suppresses errors too. */
function readNoreply(request: Request): boolean {
  const isQuiet = isWord(request, request.argCount - 1, NOREPLY);
  if (isQuiet) request.quiet = Quiet.Everything;
  return isQuiet;
}

/** Doesn't forward the words from `arg` on: noreply, or words that memcached ignores. */
function omitFrom(request: Request, arg: number): void {
  if (arg >= request.argCount) return;
  request.cutStart = request.argEnd(arg - 1) - request.start;
  request.cutEnd = request.argEnd(request.argCount - 1) - request.start;
  request.argCount = arg;
}

function checkDelete(request: Request): MemcachedCommand | undefined {
  const { argCount } = request;
  if (argCount < 2 || argCount > 4) return fixedReplies.unknown;
  if (argCount > 2) {
    const hasZero = isWord(request, 2, "0");
    const quiet = readNoreply(request);
    const valid = argCount === 3 ? hasZero || quiet : hasZero && quiet;
    if (!valid) return fixedReplies.badDelete;
  }
  if (isTooLong(request, 1)) return fixedReplies.badFormat;
  request.keyArg = 1;
  omitFrom(request, 2);
  return undefined;
}

function isDelta(request: Request, arg: number): boolean {
  return isUnsigned64(request.bytes, request.argStart(arg), request.argEnd(arg));
}

function checkKeyAndNumber(
  request: Request,
  isNumber: (request: Request, arg: number) => boolean,
  problem: MemcachedCommand,
): MemcachedCommand | undefined {
  if (request.argCount !== 3 && request.argCount !== 4) return fixedReplies.unknown;
  readNoreply(request);
  if (isTooLong(request, 1)) return fixedReplies.badFormat;
  if (!isNumber(request, 2)) return problem;
  request.keyArg = 1;
  omitFrom(request, 3);
  return undefined;
}

function checkFlushAll(request: Request): MemcachedCommand | undefined {
  if (request.argCount > 3) return fixedReplies.unknown;
  const quiet = request.argCount > 1 && readNoreply(request);
  const words = quiet && request.argCount === 2 ? 1 : Math.min(request.argCount, 2);
  if (words === 2 && !acceptTime(request, 1)) return fixedReplies.badExptime;
  omitFrom(request, words);
  return undefined;
}

function checkVerbosity(request: Request): MemcachedCommand | undefined {
  if (request.argCount !== 2 && request.argCount !== 3) return fixedReplies.unknown;
  readNoreply(request);
  if (!isUnsigned32(request.bytes, request.argStart(1), request.argEnd(1))) return fixedReplies.badFormat;
  omitFrom(request, 2);
  return undefined;
}
