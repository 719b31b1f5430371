/**
 * Replaces relative expiry times by absolute ones, in ms since 1970:
 *
 *     SET k v EX 10       SET k v PXAT 1766000010000         GETEX in the same way
 *     SETEX k 10 v        SET k v PXAT 1766000010000         PSETEX in the same way
 *     EXPIRE k 10 NX      PEXPIREAT k 1766000010000 NX       PEXPIRE in the same way
 *     RESTORE k 10 data   RESTORE k 1766000000010 data ABSTTL
 *
 * A time that Redis would reject is left unchanged, so that the client gets Redis' error.
 */
import type { ExpiryCodec } from "../../../../core/contracts/expiry_codec.ts";
import { ByteWriter, decode, digitsOf, equalsIgnoreCase } from "../../../../core/lib/bytes.ts";
import type { Reply } from "../../../../core/pipeline/reply.ts";
import { type Command, Request } from "../../../../core/pipeline/request.ts";
import { parseInteger } from "../../../../core/storage/embedded/numbers.ts";
import { buildRequest, findWord } from "../../wire/build_request.ts";
import { CommandWriter, type WriterTable } from "../../wire/command_writer.ts";
import { ReplyCursor } from "../../wire/reply_cursor.ts";

/** Sums of larger numbers can exceed JavaScript's safe integer range. */
const INTEGER_LIMIT = 1e15;
/** The offset of an option's name after `$4 CR LF`. */
const NAME_START = 4;

/** The options of SET and GETEX, as one number: these flags, and above them the index of the expiry time. */
export const SetOption = {
  Nx: 1,
  Xx: 2,
  Get: 4,
  KeepTtl: 8,
  SeveralTimes: 16,
  /** IFEQ and the like, with a value (Redis 8.4, Valkey 8.1). */
  Compares: 32,
  /** An unknown option, which may change the meaning of the other options. */
  Unknown: 64,
} as const;
const TIME_SHIFT = 7;

/** Reads the options from argument `first` on. */
export function optionsOf({ bytes, start, offsets, argCount }: Request, first: number): number {
  let flags = 0;
  let timeArg = 0;
  for (let arg = first; arg < argCount; arg++) {
    const from = start + offsets[2 * arg]!;
    const to = start + offsets[2 * arg + 1]!;
    if (equalsIgnoreCase(bytes, from, to, "nx")) flags |= SetOption.Nx;
    else if (equalsIgnoreCase(bytes, from, to, "xx")) flags |= SetOption.Xx;
    else if (equalsIgnoreCase(bytes, from, to, "get")) flags |= SetOption.Get;
    else if (equalsIgnoreCase(bytes, from, to, "keepttl")) flags |= SetOption.KeepTtl;
    else if (isTime(bytes, from, to)) {
      if (timeArg > 0) flags |= SetOption.SeveralTimes;
      timeArg = ++arg;
    } else if (!equalsIgnoreCase(bytes, from, to, "persist")) {
      const isKnown = isComparison(bytes, from, to);
      flags |= isKnown ? SetOption.Compares : SetOption.Unknown;
      if (isKnown) arg++;
    }
  }
  return flags | (timeArg < argCount ? timeArg << TIME_SHIFT : 0);
}
function isTime(bytes: Uint8Array, start: number, end: number): boolean {
  return end - start === 2
    ? equalsIgnoreCase(bytes, start, end, "ex") || equalsIgnoreCase(bytes, start, end, "px")
    : equalsIgnoreCase(bytes, start, end, "exat") || equalsIgnoreCase(bytes, start, end, "pxat");
}
function isComparison(bytes: Uint8Array, start: number, end: number): boolean {
  return equalsIgnoreCase(bytes, start, end, "ifeq") || equalsIgnoreCase(bytes, start, end, "ifne") ||
    equalsIgnoreCase(bytes, start, end, "ifdeq") || equalsIgnoreCase(bytes, start, end, "ifdne");
}
/** The index of the expiry time, which follows the name of its option; 0 if there is none. */
export function timeArgOf(options: number): number {
  return options >> TIME_SHIFT;
}

/** The integer in an argument; NaN if it isn't one, or is very large. */
export function integerArg(request: Request, arg: number): number {
  const value = parseInteger(request.bytes, request.argStart(arg), request.argEnd(arg));
  return typeof value === "number" && Math.abs(value) < INTEGER_LIMIT ? value : NaN;
}

/** Returns `time`, or NaN if it isn't a safe integer. */
function exact(time: number): number {
  return Number.isSafeInteger(time) ? time : NaN;
}

/** The absolute expiry time in an argument of SET, GETEX, EXPIREAT or PEXPIREAT, in ms; NaN as for `integerArg`. */
export function timeAt(write: Request, arg: number): number {
  const { name } = write.command;
  const isInSeconds = name === "expireat" ||
    (name !== "pexpireat" && write.isWord(arg - 1, "exat"));
  return exact(integerArg(write, arg) * (isInSeconds ? 1000 : 1));
}

/** Converts the expiry times of single commands between relative and absolute. `RedisEffects` handles transactions. */
export class RedisExpiry implements ExpiryCodec {
  readonly #writer: CommandWriter;
  /** A separate writer, because the input of `withRelativeTimes` may be the output of `withAbsoluteTimes`. */
  readonly #relativeWriter: CommandWriter;
  readonly #absolute: OptionWriter;
  readonly #relative: OptionWriter;

  /** Tests for SET with PXAT by asking for GETEX, which was added in the same Redis version. */
  readonly supportQuery: Request;

  constructor(table: WriterTable) {
    this.supportQuery = buildRequest(table.find("command|info")!, "COMMAND", "INFO", "GETEX");
    this.#writer = new CommandWriter(table);
    this.#relativeWriter = new CommandWriter(table);
    this.#absolute = new OptionWriter(table.unknown, "PXAT");
    this.#relative = new OptionWriter(table.unknown, "PX");
  }

  isSupported(reply: Reply): boolean {
    const cursor = new ReplyCursor().begin(reply);
    return cursor.count === 1 && !cursor.next().isNull;
  }

  withAbsoluteTimes(write: Request, nowMs: number): Request {
    switch (write.command.name) {
      case "set":
        return write.argCount === 3 ? write : this.#fixOption(write, 3, nowMs);
      case "getex":
        return write.argCount === 2 ? write : this.#fixOption(write, 2, nowMs);
      case "setex":
        return this.#writeSet(write, 1000, nowMs);
      case "psetex":
        return this.#writeSet(write, 1, nowMs);
      case "expire":
        return this.#writeExpireAt(write, 1000, nowMs);
      case "pexpire":
        return this.#writeExpireAt(write, 1, nowMs);
      case "restore":
        return this.#writeRestore(write, nowMs);
      default:
        return write;
    }
  }

  #fixOption(write: Request, first: number, nowMs: number): Request {
    const options = optionsOf(write, first);
    const timeArg = timeArgOf(options);
    if (timeArg === 0 || (options & SetOption.Unknown) !== 0) return write;
    if ((options & SetOption.SeveralTimes) !== 0) return this.#fixRepeated(write, first, timeArg, nowMs);
    const isInSeconds = write.isWord(timeArg - 1, "ex");
    if (!isInSeconds && !write.isWord(timeArg - 1, "px")) return write;
    const time = exact(integerArg(write, timeArg) * (isInSeconds ? 1000 : 1) + nowMs);
    return time > nowMs ? this.#absolute.replace(write, timeArg, time) : write;
  }

  /** `EX 10 EX 20`: Redis uses the last time, but refuses different options. */
  #fixRepeated(write: Request, first: number, timeArg: number, nowMs: number): Request {
    const option = decode(write.arg(timeArg - 1)).toLowerCase();
    const out = this.#writer.clear();
    out.beginWith(write.command.name, write, 1, first);
    for (let arg = first; arg < write.argCount; arg++) {
      const isTime = write.isWord(arg, option);
      if (isTime && arg !== timeArg - 1) arg++;
      else out.copyArg(write, arg);
    }
    const single = out.finish(write);
    const hasOthers = (optionsOf(single, first) & SetOption.SeveralTimes) !== 0;
    return hasOthers ? write : this.#fixOption(single, first, nowMs);
  }

  /** SETEX key seconds value */
  #writeSet(write: Request, unit: number, nowMs: number): Request {
    const time = exact(integerArg(write, 2) * unit + nowMs);
    if (!(time > nowMs)) return write;
    const out = this.#writer.clear();
    out.beginWith("SET", write, 1);
    out.copyArg(write, 3);
    out.text("PXAT");
    out.number(time);
    return out.finish(write);
  }

  /** EXPIRE key seconds [option]. The time may be negative. */
  #writeExpireAt(write: Request, unit: number, nowMs: number): Request {
    const time = exact(integerArg(write, 2) * unit + nowMs);
    if (Number.isNaN(time)) return write;
    const out = this.#writer.clear();
    out.beginWith("PEXPIREAT", write, 1);
    out.number(Math.max(0, time));
    out.copyArgs(write, 3);
    return out.finish(write);
  }

  /** RESTORE key ttl data [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency] */
  #writeRestore(write: Request, nowMs: number): Request {
    const time = exact(integerArg(write, 2) + nowMs);
    if (!(time > nowMs) || findWord(write, "absttl", 4) > 0) return write;
    const out = this.#writer.clear();
    out.beginWith("RESTORE", write, 1);
    out.number(time);
    out.copyArgs(write, 3);
    out.text("ABSTTL");
    return out.finish(write);
  }

  /** SET with PXAT or EXAT needs Redis 6.2, RESTORE with ABSTTL 5.0. All versions know PEXPIREAT. */
  withRelativeTimes(write: Request, nowMs: number): Request {
    const { name } = write.command;
    if (name === "set" && write.argCount > 4) {
      const timeArg = timeArgOf(optionsOf(write, 3));
      if (timeArg === 0 || write.argEnd(timeArg - 1) - write.argStart(timeArg - 1) !== "pxat".length) return write;
      const time = timeAt(write, timeArg);
      return time > 0 ? this.#relative.replace(write, timeArg, Math.max(1, time - nowMs)) : write;
    }
    const option = name === "restore" ? findWord(write, "absttl", 4) : 0;
    const time = option > 0 ? exact(integerArg(write, 2)) : NaN;
    if (!(time > 0)) return write;
    const out = this.#relativeWriter.clear();
    out.beginWith("RESTORE", write, 1);
    out.number(Math.max(1, time - nowMs));
    out.copyArgs(write, 3, option);
    out.copyArgs(write, option + 1);
    return out.finish(write);
  }
}

/** Replaces `EX 10` in a copy of the frame, because SET and GETEX are frequent. */
class OptionWriter {
  readonly #out = new ByteWriter();
  readonly #request: Request;
  readonly #name: string;
  /**
   * The cached option, `$4 CR LF PXAT CR LF $13 CR LF 1766000010000`: the writes of a tick often have the same time.
   */
  readonly #option = new ByteWriter(64);
  #time = NaN;
  #digits = 0;

  constructor(command: Command, name: string) {
    this.#request = new Request(command);
    this.#name = name;
  }

  /** Returns a copy of the write with the new option and time. `timeArg` is the index of the option's value. */
  replace(write: Request, timeArg: number, time: number): Request {
    const { bytes, start, end, argCount, offsets } = write;
    const out = this.#out;
    const request = this.#request;
    out.reset();
    out.reserve(end - start + 32);
    const nameStart = offsets[2 * timeArg - 3]! + 2;
    out.copy(bytes, start, start + nameStart);
    if (time !== this.#time) this.#writeTime(time);
    out.copy(this.#option.bytes, 0, this.#option.length);
    const timeEnd = out.length;
    const shift = timeEnd - offsets[2 * timeArg + 1]!;
    out.copy(bytes, start + offsets[2 * timeArg + 1]!, end);
    // The argument count is unchanged, and the arguments before the option keep their offsets.
    if (request.offsets.length < offsets.length) request.offsets = new Int32Array(offsets.length);
    const target = request.offsets;
    for (let i = 0; i < 2 * timeArg - 2; i++) target[i] = offsets[i]!;
    target[2 * timeArg - 2] = nameStart + NAME_START;
    target[2 * timeArg - 1] = nameStart + NAME_START + this.#name.length;
    target[2 * timeArg] = timeEnd - this.#digits;
    target[2 * timeArg + 1] = timeEnd;
    for (let i = 2 * timeArg + 2; i < 2 * argCount; i++) target[i] = offsets[i]! + shift;
    request.bytes = out.bytes;
    request.start = 0;
    request.end = out.length;
    request.argCount = argCount;
    request.command = write.command;
    request.keyArg = write.keyArg;
    request.copyOrigin(write);
    return request;
  }

  #writeTime(time: number): void {
    const option = this.#option;
    this.#time = time;
    this.#digits = digitsOf(time);
    option.clear();
    option.ascii(`$${this.#name.length}\r\n${this.#name}\r\n$${this.#digits}\r\n`);
    option.decimal(time);
  }
}
