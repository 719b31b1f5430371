/** Values of RESP2, as a client reads them: replies, and the commands of files and of replication. */
import { describeKey, TransferError } from "../../../../core/backup/errors.ts";
import { CR, decode, LF, MINUS, NINE, ZERO } from "../../../../core/lib/bytes.ts";
import type { Input } from "../input.ts";
import { ARRAY, BULK, INTEGER, STATUS } from "../type_bytes.ts";

export class ErrorReply {
  constructor(readonly text: string) {}
}
/** A string is a status, such as `OK`. */
export type Reply = Uint8Array | string | number | null | ErrorReply | readonly Reply[];
export type Command = readonly (string | Uint8Array)[];

/** The input isn't RESP. */
export class BadResp extends TransferError {}

const LINE_BYTES_MAX = 64 * 1024;
const STRING_BYTES_MAX = 2 ** 31 - 1;

/** The text of a string, a number or an error; empty for other replies. */
export function textOf(reply: Reply | undefined): string {
  if (reply instanceof Uint8Array) return decode(reply);
  if (reply instanceof ErrorReply) return reply.text;
  return typeof reply === "string" || typeof reply === "number" ? String(reply) : "";
}
/** The elements of an array; none for other replies. */
export function elementsOf(reply: Reply | undefined): readonly Reply[] {
  return Array.isArray(reply) ? reply : [];
}

export class RespParser {
  readonly #input: Input;
  /** The arrays that aren't complete, the outermost first. */
  readonly #open: { readonly elements: Reply[]; readonly count: number }[] = [];

  constructor(input: Input) {
    this.#input = input;
  }

  /** True if an array has been read only in part. */
  get isWithinValue(): boolean {
    return this.#open.length > 0;
  }

  /** Returns the next value, or undefined if the input needs more bytes. Throws `BadResp`. */
  next(): Reply | undefined {
    for (;;) {
      let value = this.#element();
      if (value === undefined) return undefined;
      for (let array = this.#open.at(-1);; array = this.#open.at(-1)) {
        if (array === undefined) return value;
        if (array.elements.push(value) < array.count) break;
        value = this.#open.pop()!.elements;
      }
    }
  }

  /** Returns the next leaf value, after opening the arrays that precede it. */
  #element(): Reply | undefined {
    const input = this.#input;
    for (;;) {
      const { bytes, start, end } = input;
      let lineEnd = start;
      while (lineEnd < end && bytes[lineEnd] !== LF) lineEnd++;
      if (lineEnd - start > LINE_BYTES_MAX) throw this.#unexpected();
      if (lineEnd === end) return undefined;
      const type = bytes[start];
      if (type === STATUS || type === MINUS) {
        const text = decode(bytes, start + 1, lineEnd - 1);
        input.start = lineEnd + 1;
        return type === STATUS ? text : new ErrorReply(text);
      }
      if ((type !== INTEGER && type !== BULK && type !== ARRAY) || bytes[lineEnd - 1] !== CR) throw this.#unexpected();
      const number = this.#integer(start + 1, lineEnd - 1);
      if (type === BULK && number >= 0) return this.#string(lineEnd + 1, number);
      input.start = lineEnd + 1;
      if (type === INTEGER) return number;
      if (number <= 0) return number < 0 ? null : [];
      this.#open.push({ elements: [], count: number });
    }
  }
  #string(start: number, length: number): Uint8Array | undefined {
    const input = this.#input;
    const end = start + length;
    if (length > STRING_BYTES_MAX) throw this.#unexpected();
    if (end + 2 > input.end) return undefined;
    if (input.bytes[end] !== CR || input.bytes[end + 1] !== LF) throw this.#unexpected();
    input.start = end + 2;
    return input.bytes.subarray(start, end);
  }
  #integer(start: number, end: number): number {
    const { bytes } = this.#input;
    const isNegative = bytes[start] === MINUS;
    let value = 0;
    for (let i = isNegative ? start + 1 : start; i < end; i++) {
      if (bytes[i]! < ZERO || bytes[i]! > NINE) throw this.#unexpected();
      value = value * 10 + bytes[i]! - ZERO;
    }
    return isNegative ? -value : value;
  }
  #unexpected(): BadResp {
    return new BadResp(`expected the protocol of Redis, got ${describeKey(0, this.#input.unread.subarray(0, 30))}`);
  }
}
