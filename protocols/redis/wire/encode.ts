/**
 * Writes RESP2 and RESP3 values (https://redis.io/docs/latest/develop/reference/protocol-spec/). For RESP2 it converts
 * the types that RESP3 added as Redis does: a map to a flat array, a set to an array, a double to a bulk string, a
 * boolean to 0 or 1, null to `$-1` or `*-1`.
 */
import { type ByteWriter, copyBytes, CR, encode, isAscii, LF, SPACE, ZERO } from "../../../core/lib/bytes.ts";
import { formatShortest } from "../../../core/lib/format_double.ts";
import type { ValueWriter } from "../../../core/pipeline/reply_writer.ts";
import { writeLine } from "./build_request.ts";
import {
  ARRAY,
  BIG_NUMBER,
  BOOLEAN,
  BULK,
  DOUBLE,
  ERROR,
  INTEGER,
  MAP,
  PUSH,
  SET,
  STATUS,
  VERBATIM,
} from "./type_bytes.ts";

/** The protocol version of replies. It may be combined with the flag `NO_TOUCH`. */
export const ReplyFormat = { Resp2: 0, Resp3: 1 } as const;

export function isResp3(replyFormat: number): boolean {
  return (replyFormat & ReplyFormat.Resp3) !== 0;
}

/** The bytes around a bulk string: its type, a length of 10 digits, and two line ends. */
const BULK_FRAME_BYTES_MAX = 15;

/** An integer of 64 bits with its type, sign and line end. */
const INTEGER_BYTES_MAX = 23;

/** The reply to most writes. */
const OK = encode("+OK\r\n");

export class RespWriter implements ValueWriter {
  /** Servers differ in their digits. */
  formatDouble: (value: number) => string = formatShortest;
  out: ByteWriter;
  replyFormat: number;

  constructor(out: ByteWriter, replyFormat: number) {
    this.out = out;
    this.replyFormat = replyFormat & ReplyFormat.Resp3;
  }

  status(text: string): void {
    if (text === "OK") this.out.copy(OK, 0, OK.length);
    else this.#line(STATUS, text);
  }
  error(text: string): void {
    this.#line(ERROR, text);
  }
  /** An error that quotes a client's bytes, which may not be valid UTF-8. */
  errorParts(...parts: readonly (string | Uint8Array)[]): void {
    const { out } = this;
    out.byte(ERROR);
    for (const part of parts) {
      if (typeof part === "string") out.text(part);
      else for (const byte of part) out.byte(byte === CR || byte === LF ? SPACE : byte);
    }
    out.byte(CR);
    out.byte(LF);
  }
  integer(value: number | bigint): void {
    const { out } = this;
    out.reserve(INTEGER_BYTES_MAX);
    out.bytes[out.length++] = INTEGER;
    // Most integer replies are 0 or 1.
    if (value === 0 || value === 1) out.bytes[out.length++] = value === 0 ? ZERO : ZERO + 1;
    else out.decimal(value);
    out.bytes[out.length++] = CR;
    out.bytes[out.length++] = LF;
  }
  double(value: number, text: string = this.formatDouble(value)): void {
    if (this.replyFormat === ReplyFormat.Resp3) this.#line(DOUBLE, text);
    else this.bulkText(text);
  }
  boolean(value: boolean): void {
    if (this.replyFormat === ReplyFormat.Resp3) this.#line(BOOLEAN, value ? "t" : "f");
    else this.integer(value ? 1 : 0);
  }
  bulk(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    const { out } = this;
    const length = end - start;
    // Written at once, because replies can have thousands of short strings.
    out.reserve(length + BULK_FRAME_BYTES_MAX);
    out.bytes[out.length++] = BULK;
    if (length < 10) out.bytes[out.length++] = ZERO + length;
    else out.decimal(length);
    const target = out.bytes;
    let offset = out.length;
    target[offset++] = CR;
    target[offset++] = LF;
    offset = copyBytes(bytes, start, end, target, offset);
    target[offset++] = CR;
    target[offset++] = LF;
    out.length = offset;
  }
  bulkText(text: string): void {
    // For numbers and ids, a loop is faster than the encoder.
    if (!isAscii(text)) return this.bulk(encode(text));
    writeLine(BULK, text.length, this.out);
    this.out.ascii(text);
    this.out.byte(CR);
    this.out.byte(LF);
  }
  nil(): void {
    this.out.ascii(this.replyFormat === ReplyFormat.Resp3 ? "_\r\n" : "$-1\r\n");
  }
  nilArray(): void {
    this.out.ascii(this.replyFormat === ReplyFormat.Resp3 ? "_\r\n" : "*-1\r\n");
  }
  array(count: number): void {
    writeLine(ARRAY, count, this.out);
  }
  map(pairs: number): void {
    if (this.replyFormat === ReplyFormat.Resp3) writeLine(MAP, pairs, this.out);
    else writeLine(ARRAY, pairs * 2, this.out);
  }
  /** A message that answers no request. */
  push(count: number): void {
    writeLine(this.replyFormat === ReplyFormat.Resp3 ? PUSH : ARRAY, count, this.out);
  }
  set(count: number): void {
    writeLine(this.replyFormat === ReplyFormat.Resp3 ? SET : ARRAY, count, this.out);
  }
  bigNumber(text: string): void {
    if (this.replyFormat === ReplyFormat.Resp3) this.#line(BIG_NUMBER, text);
    else this.bulkText(text);
  }
  verbatim(text: string | Uint8Array, format = "txt"): void {
    const bytes = typeof text === "string" ? encode(text) : text;
    if (this.replyFormat !== ReplyFormat.Resp3) return this.bulk(bytes);
    writeLine(VERBATIM, bytes.length + 4, this.out);
    this.out.ascii(`${format.padEnd(3).slice(0, 3)}:`);
    this.out.copy(bytes);
    this.out.byte(CR);
    this.out.byte(LF);
  }

  /** A value of one line. Line breaks in `text` become spaces, as in Redis. */
  #line(type: number, text: string): void {
    const { out } = this;
    out.byte(type);
    const start = out.length;
    out.text(text);
    for (let i = start; i < out.length; i++) if (out.bytes[i] === CR || out.bytes[i] === LF) out.bytes[i] = SPACE;
    out.byte(CR);
    out.byte(LF);
  }
}
