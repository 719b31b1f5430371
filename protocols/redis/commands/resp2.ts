/**
 * Converts RESP3 replies to what Redis 7 sends to a RESP2 client. Most types have a fixed RESP2 form:
 *
 *     RESP3   _      ,1.5       #t   %2     ~2   =7 txt:abc   (123
 *     RESP2   $-1    $3 1.5     :1   *4     *2   $3 abc       $3 123
 *
 * Some commands differ (`Row.resp2`): their null is `*-1`, their pairs have no arrays of their own, or their map is
 * an array of pairs.
 */
import { ByteWriter, CR, NO_BYTES } from "../../../core/lib/bytes.ts";
import { Reply } from "../../../core/pipeline/reply.ts";
import { type Command, Request } from "../../../core/pipeline/request.ts";
import { writeBulk, writeLine } from "../wire/build_request.ts";
import { integerAt } from "../wire/reply_cursor.ts";
import { FIRST_COMMAND, readCommand } from "../wire/transaction_codec.ts";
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
} from "../wire/type_bytes.ts";
import type { CommandTable, RedisCommand } from "./command_table.ts";

const NULL_BULK = "$-1\r\n";
const NULL_ARRAY = "*-1\r\n";
/** `txt:` */
const FORMAT_BYTES = 4;
const TRUE = "t".charCodeAt(0);

export class Resp2Replies {
  readonly #table: CommandTable;
  readonly #out = new ByteWriter(1024);
  readonly #part: Request;
  readonly #converted = new Reply();
  #bytes: Uint8Array = NO_BYTES;
  /** The value that is converted next. */
  #next = 0;
  #nullElement = NULL_BULK;

  constructor(table: CommandTable) {
    this.#table = table;
    this.#part = new Request(table.unknown);
  }

  /**
   * Returns the reply to a command with `argCount` arguments: itself, or a converted one that is valid until the next
   * call. `transaction` is the request, and is needed only if that is a transaction.
   */
  convert(command: Command, argCount: number, reply: Reply, transaction?: Request): Reply {
    const { bytes, start, kind } = reply;
    const type = bytes[start]!;
    if (type === BULK || type === STATUS || type === INTEGER || type === ERROR) return reply;
    const out = this.#out;
    out.reset();
    this.#bytes = bytes;
    this.#next = start;
    if (transaction === undefined || type !== ARRAY) this.#reply(command, argCount);
    else {
      writeLine(ARRAY, this.#line(), this.#out);
      for (let arg = FIRST_COMMAND; arg < transaction.argCount;) {
        arg = readCommand(this.#table, transaction, arg, this.#part);
        this.#reply(this.#part.command, this.#part.argCount);
      }
    }
    this.#bytes = NO_BYTES;
    return this.#converted.set(out.bytes, 0, out.length, kind);
  }

  #reply(command: Command, argCount: number): void {
    const form = (command as RedisCommand).row.resp2;
    const isStreams = form === "streams" || form === "group streams";
    const bytes = this.#bytes;
    const type = bytes[this.#next];
    if (type === NULL) {
      this.#line();
      const isArray = form === "null array" || isStreams || command.byPrimary === "transaction" ||
        (argCount > 2 && form === "counted pop") || (argCount > 3 && form === "rank");
      return this.#out.ascii(isArray ? NULL_ARRAY : NULL_BULK);
    }
    this.#nullElement = form === "null elements" || form === "group streams" ? NULL_ARRAY : NULL_BULK;
    if (type === MAP && isStreams) {
      const count = this.#line();
      writeLine(ARRAY, count, this.#out);
      for (let i = 0; i < count; i++) {
        writeLine(ARRAY, 2, this.#out);
        this.#value();
        this.#value();
      }
    } else if (type === MAP && form === "similar") this.#similar();
    else if (type === ARRAY && form === "pairs") this.#pairs();
    else if (type === ARRAY && form === "summary") this.#summary();
    else this.#value();
  }
  #pairs(): void {
    const count = this.#line();
    const arePairs = count > 0 && this.#bytes[this.#next] === ARRAY;
    writeLine(ARRAY, arePairs ? 2 * count : count, this.#out);
    for (let i = 0; i < count; i++) {
      if (arePairs) {
        this.#line();
        this.#value();
      }
      this.#value();
    }
  }
  /** VSIM WITHSCORES WITHATTRIBS: a map of elements to arrays, which is a flat array in RESP2. */
  #similar(): void {
    const count = this.#line();
    const first = this.#next;
    if (count > 0) this.#skipText();
    const valueCount = count > 0 && this.#bytes[this.#next] === ARRAY ? this.#line() : 0;
    this.#next = first;
    writeLine(ARRAY, count * (1 + (valueCount || 1)), this.#out);
    for (let i = 0; i < count; i++) {
      this.#value();
      if (valueCount > 0) this.#line();
      for (let left = valueCount || 1; left > 0; left--) this.#value();
    }
  }
  /** XPENDING without a range: a count, the first and the last ID, and an array of consumers. */
  #summary(): void {
    const count = this.#line();
    writeLine(ARRAY, count, this.#out);
    for (let i = 0; i < count; i++) {
      if (i === 3) this.#nullElement = NULL_ARRAY;
      this.#value();
    }
  }

  /** Converts the next value with its elements. A script can nest them deeper than the stack allows. */
  #value(): void {
    for (let left = 1; left > 0; left--) {
      const type = this.#bytes[this.#next];
      if (type === ARRAY || type === SET || type === PUSH || type === MAP) {
        const count = this.#line() * (type === MAP ? 2 : 1);
        writeLine(ARRAY, count, this.#out);
        left += Math.max(0, count);
      } else this.#single();
    }
  }
  #single(): void {
    const bytes = this.#bytes;
    const out = this.#out;
    const start = this.#next;
    const type = bytes[start]!;
    switch (type) {
      case BULK:
        this.#skipText();
        return out.copy(bytes, start, this.#next);
      case NULL:
        this.#line();
        return out.ascii(this.#nullElement);
      case BOOLEAN:
        this.#line();
        return out.ascii(bytes[start + 1] === TRUE ? ":1\r\n" : ":0\r\n");
      case DOUBLE:
      case BIG_NUMBER: {
        this.#line();
        const end = this.#next - 2;
        return void writeBulk(bytes, start + 1, end, out);
      }
      case VERBATIM: {
        const length = this.#skipText();
        const end = this.#next - 2;
        return void writeBulk(bytes, end - length + FORMAT_BYTES, end, out);
      }
      case BULK_ERROR: {
        const length = this.#skipText();
        const end = this.#next - 2;
        out.byte(ERROR);
        out.copy(bytes, end - length, end);
        return out.ascii("\r\n");
      }
      case ATTRIBUTE: {
        const { length } = out;
        for (let left = 2 * this.#line(); left > 0; left--) this.#value();
        out.length = length;
        return this.#value();
      }
      default:
        this.#line();
        return out.copy(bytes, start, this.#next);
    }
  }

  /** Skips the line, and returns the integer in it. */
  #line(): number {
    const bytes = this.#bytes;
    const start = this.#next + 1;
    let end = start;
    while (bytes[end] !== CR) end++;
    this.#next = end + 2;
    return integerAt(bytes, start);
  }
  /** Skips a length-prefixed string, and returns its length. */
  #skipText(): number {
    const length = this.#line();
    if (length >= 0) this.#next += length + 2;
    return length;
  }
}
